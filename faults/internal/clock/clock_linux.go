package clock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/internal/sys/proc"
)

// Signed returns the requested clock offset, which is negative for direction: back.
func Signed(d fault.Dose) time.Duration {
	if d.String("direction") == "back" {
		return -d.Duration("add")
	}
	return d.Duration("add")
}

// probeOffset lets a child live in a time namespace and compares its uptime with ours.
func (b *Bench) probeOffset(ctx context.Context) error {
	no := func(err error) error {
		return &fault.Unsupported{What: "clock.offset by time namespaces", Why: err.Error(), Cure: "use Linux 5.6 or " +
			"later with CONFIG_TIME_NS, and run as root"}
	}
	var err error
	proc.OnSpareThread(func() {
		if e := unix.Unshare(unix.CLONE_NEWTIME); e != nil {
			err = no(fmt.Errorf("unshare: %w", e))
			return
		}
		const shift = 100_000 // seconds
		text := fmt.Sprintf("monotonic %d 0\nboottime %d 0\n", shift, shift)
		if e := os.WriteFile(fmt.Sprintf("/proc/%d/timens_offsets", unix.Gettid()), []byte(text), 0); e != nil {
			err = no(e)
			return
		}
		cmd := exec.CommandContext(ctx, "/proc/self/exe", "_spin", "-uptime")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		out, e := cmd.Output()
		if errors.Is(e, unix.EINVAL) {
			// A Go program starts others by vfork. Before commit 2b5f9dad32ed ("fs/exec:
			// switch timens when a task gets a new mm") no child of a vfork could enter.
			err = &fault.Unsupported{What: "clock.offset by time namespaces", Why: "on this kernel a process started " +
				"by vfork, as the nodes are, cannot enter a time namespace", Cure: "use Linux 6.3 or later"}
			return
		}
		if e != nil {
			err = fmt.Errorf("read a clock in a time namespace: %w", e)
			return
		}
		theirs, e := strconv.ParseInt(strings.TrimSpace(string(out)), 10, 64)
		if off := (theirs - fault.Monotonic()) / int64(time.Second); e != nil || off < shift-5 || off > shift+5 {
			err = no(fmt.Errorf("a child's clock offset is %ds instead of %ds (%v)", off, shift, e))
		}
	})
	return err
}

func (b *Bench) injectOffset(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.clocks.Inject(ctx, site.Nodes, d, offsetOf)
}

func offsetOf(d fault.Dose) (time.Duration, error) {
	off := Signed(d)
	if up := time.Duration(fault.Monotonic()); off < -up {
		return 0, fmt.Errorf("cannot set clocks back by %v: the maximum is this host's uptime, %v", -off,
			up.Round(time.Second))
	}
	if off == 0 {
		return 0, errors.New("the clock offset is 0")
	}
	return off, nil
}

// setClock restarts a node with its clocks off by the sum of what is asked.
func (b *Bench) setClock(ctx context.Context, n *cluster.Node, asked []time.Duration) error {
	var sum time.Duration
	for _, off := range asked {
		sum += off
	}
	if least := -time.Duration(fault.Monotonic()); sum < least { // each may be possible, and all together not
		return fmt.Errorf("cannot set the clocks of %s back by %v in total: the maximum is this host's uptime, %v",
			n.Name(), -sum, -least)
	}
	n.ShiftClocks(sum)
	processes := process.At(b.Bench)
	down, err := processes.Downs.Inject(ctx, []string{n.Name()}, nil,
		func(fault.Dose) (syscall.Signal, error) { return syscall.SIGKILL, nil })
	if err != nil {
		return err
	}
	if err := down.Heal(ctx); err != nil {
		return err
	}
	return processes.WaitBack(ctx, n)
}

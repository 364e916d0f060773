package clock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
	"brownout/kvserver"
)

// probeTimeNamespaces checks that time namespaces work: it starts a child in one and compares the child's uptime with
// this process's.
func (b *Bench) probeTimeNamespaces(ctx context.Context) error {
	unsupported := func(err error) error {
		return &fault.Unsupported{What: "clock.offset by time namespaces", Why: err.Error(), Cure: "use Linux 5.6 or " +
			"later with CONFIG_TIME_NS, and run as root"}
	}
	var err error
	proc.RunOnDisposableThread(func() {
		if e := unix.Unshare(unix.CLONE_NEWTIME); e != nil {
			err = unsupported(fmt.Errorf("unshare: %w", e))
			return
		}
		const shift = 100_000 // the offset of the child's clocks, in seconds
		text := fmt.Sprintf("monotonic %d 0\nboottime %d 0\n", shift, shift)
		if e := os.WriteFile(fmt.Sprintf("/proc/%d/timens_offsets", unix.Gettid()), []byte(text), 0); e != nil {
			err = unsupported(e)
			return
		}
		cmd := exec.CommandContext(ctx, "/proc/self/exe", "_spin", "-uptime")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
		out, e := cmd.Output()
		if errors.Is(e, unix.EINVAL) {
			// Go starts child processes with vfork. Before kernel commit 2b5f9dad32ed ("fs/exec: switch timens when a
			// task gets a new mm"), such a child could not enter a time namespace.
			err = &fault.Unsupported{What: "clock.offset by time namespaces", Why: "on this kernel a process started " +
				"by vfork, as the nodes are, cannot enter a time namespace", Cure: "use Linux 6.3 or later"}
			return
		}
		if e != nil {
			err = fmt.Errorf("read a clock in a time namespace: %w", e)
			return
		}
		childUptime, e := strconv.ParseInt(strings.TrimSpace(string(out)), 10, 64)
		if off := (childUptime - fault.Monotonic()) / int64(time.Second); e != nil || off < shift-5 || off > shift+5 {
			err = unsupported(fmt.Errorf("a child's clock offset is %ds instead of %ds (%v)", off, shift, e))
		}
	})
	return err
}

func (b *Bench) injectOffset(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.offsets.Inject(ctx, site.Nodes, d, parseOffset)
}

// parseOffset returns the requested clock offset, or an error if it is zero or would make the monotonic clock negative.
func parseOffset(d fault.Dose) (time.Duration, error) {
	off := RequestedOffset(d)
	if up := time.Duration(fault.Monotonic()); off < -up {
		return 0, fmt.Errorf("cannot set clocks back by %v: the maximum is this host's uptime, %v", -off,
			up.Round(time.Second))
	}
	if off == 0 {
		return 0, errors.New("the clock offset is 0")
	}
	return off, nil
}

// restartWithOffset restarts a node with its clocks shifted by the sum of the requested offsets.
func (b *Bench) restartWithOffset(ctx context.Context, n *cluster.Node, requested []time.Duration) error {
	var sum time.Duration
	for _, off := range requested {
		sum += off
	}
	if minOffset := -time.Duration(fault.Monotonic()); sum < minOffset { // offsets that are each valid may have an invalid sum
		return fmt.Errorf("cannot set the clocks of %s back by %v in total: the maximum is this host's uptime, %v",
			n.Name(), -sum, -minOffset)
	}
	n.ShiftClocks(sum)
	processes := process.BenchOf(b.Bench)
	down, err := processes.Downs.Inject(ctx, []string{n.Name()}, nil,
		func(fault.Dose) (syscall.Signal, error) { return syscall.SIGKILL, nil })
	if err != nil {
		return err
	}
	if err := down.Heal(ctx); err != nil {
		return err
	}
	return processes.WaitReadyAfterRestart(ctx, n)
}

// ReadOffset reads a remote clock several times, and returns its offset from the local clock. It uses the reading with
// the shortest round trip.
func ReadOffset(ctx context.Context, local func() int64, remote func(context.Context) (int64, error)) (Sample, error) {
	var best Sample
	for i := range ReadsPerSample {
		before := local()
		at := time.Now()
		got, err := remote(ctx)
		after := local()
		if err != nil {
			return best, err
		}
		half := time.Duration(after-before) / 2
		sample := Sample{When: at, Off: time.Duration(got-before) - half, Err: half + time.Microsecond}
		if i == 0 || sample.Err < best.Err {
			best = sample
		}
	}
	return best, nil
}

// An offsetMeter verifies clock.offset by reading the nodes' monotonic clocks through their admin sockets. For a target
// that does not report its clocks, it reads the offset from the kernel.
type offsetMeter struct {
	b     *Bench
	nodes []*cluster.Node
	// maps each node to the number of other clock.offset faults that were active on it at baseline
	otherFaultCounts map[string]int
	requested        time.Duration
}

func newOffsetMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	return &offsetMeter{b: b, nodes: nodes, requested: RequestedOffset(d)}, err
}

// readOffsets measures the offsets of a node's monotonic and boot clocks.
func (m *offsetMeter) readOffsets(ctx context.Context, n *cluster.Node) (mono, boot Sample, err error) {
	if !servesClock(n) {
		off, err := readKernelOffset(n)
		return Sample{When: time.Now(), Off: off}, Sample{When: time.Now(), Off: off}, err
	}
	read := func(which func(kvserver.Clocks) int64) func(context.Context) (int64, error) {
		return func(ctx context.Context) (int64, error) {
			var c kvserver.Clocks
			err := admin.NewClient(n).Call(ctx, http.MethodGet, "/clock", nil, &c)
			return which(c), err
		}
	}
	if mono, err = ReadOffset(ctx, fault.Monotonic,
		read(func(c kvserver.Clocks) int64 { return c.MonotonicNS })); err != nil {
		return
	}
	boot, err = ReadOffset(ctx, fault.Boottime, read(func(c kvserver.Clocks) int64 { return c.BoottimeNS }))
	return
}

// servesClock reports whether a node's target serves its clock readings at /clock.
func servesClock(n *cluster.Node) bool { return cluster.Serves(n.Target(), "/clock") }

// readKernelOffset returns by how much the kernel shifts the clocks of a node's processes. It returns an error if the
// processes have different offsets.
func readKernelOffset(n *cluster.Node) (time.Duration, error) {
	pids, err := n.Pids()
	if err != nil {
		return 0, err
	}
	var offsets []time.Duration
	for _, pid := range pids {
		if !tenant.InNodePIDNamespace(n, pid) { // skip the probe processes of other faults, which share only the node's cgroup
			continue
		}
		if off, err := proc.ClockOffset(pid); err == nil { // an error means that the process has exited
			offsets = append(offsets, off)
		}
	}
	slices.Sort(offsets)
	offsets = slices.Compact(offsets)
	if len(offsets) == 0 {
		return 0, fmt.Errorf("%s has no process", n.Name())
	} else if len(offsets) > 1 {
		return 0, fmt.Errorf("the processes of %s have different clock offsets: %v", n.Name(), offsets)
	}
	return offsets[0], nil
}

func (m *offsetMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.otherFaultCounts = map[string]int{}
	for _, n := range m.nodes {
		m.otherFaultCounts[n.Name()] = m.b.offsets.NumFaults(n.Name())
	}
	mono, _, err := m.readOffsets(ctx, m.nodes[0])
	return fault.Reading{Values: map[string]any{"off_ns": int64(mono.Off)}}, err
}

func (m *offsetMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.VerifyTimeout)
	defer cancel()

	samples := offsetSamples{ReadByTarget: servesClock(m.nodes[0])}
	for _, n := range m.nodes {
		mono, boot, err := m.readOffsets(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, fmt.Errorf("read the clocks of %s: %w", n.Name(), err)
		}
		samples.Nodes = append(samples.Nodes, offsetSample{Node: n.Name(), Monotonic: mono, Boot: boot})
	}
	return fault.Judge(judgeOffset, samples, d)
}

// Healed reads the clock of one node after another, until one of them does not confirm the heal.
func (m *offsetMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	var samples []offsetHealSample
	for _, n := range m.nodes {
		mono, _, err := m.readOffsets(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}

		hasOtherFaults := m.b.offsets.HasOtherFaults(n.Name(), m.otherFaultCounts[n.Name()])
		samples = append(samples, offsetHealSample{
			Node: n.Name(), Monotonic: mono, HasOtherFaults: hasOtherFaults, Requested: m.requested,
		})
		if _, answer, _ := judgeOffsetHeal(samples); !answer.Yes {
			break
		}
	}
	return fault.JudgeHeal(judgeOffsetHeal, samples)
}

func (m *offsetMeter) Close() error { return nil }

// Undone returns a reason if the kernel reports another clock offset than the requested one for a node's process.
func (m *offsetMeter) Undone(_ context.Context, d fault.Dose) string {
	want := RequestedOffset(d)
	for _, n := range m.nodes {
		pids, err := n.Pids()
		if err != nil || !m.b.offsets.HasAtMostOneFault(n.Name()) {
			continue
		}
		for _, pid := range pids { // there are no processes while the node is down
			if !tenant.InNodePIDNamespace(n, pid) { // skip the probe processes of other faults, which share only the node's cgroup
				continue
			}
			off, err := proc.ClockOffset(pid)
			if err == nil && off != want {
				return fmt.Sprintf("%s: process %d has clock offset %s (requested %s)", n.Name(), pid, off, want)
			}
		}
	}
	return ""
}

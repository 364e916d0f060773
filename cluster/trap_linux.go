package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/internal/faultfs"
	"brownout/internal/sys/seccomp"
)

// A syscallTrap intercepts the target's file system calls with seccomp and applies disk fault rules to them, on any
// kind of disk. It cannot be removed while the target runs; without rules, an intercepted call costs a few
// microseconds. It also implements syncfs(2) and sync(2) on disks that can lose power.
type syscallTrap struct {
	classes      []faultfs.Op
	disk         diskPaths
	opBySyscall  map[int]faultfs.Op
	createdAt    time.Time
	engine       atomic.Pointer[faultfs.Engine]
	rulesChanged atomic.Pointer[chan struct{}] // closed and replaced when the rules change
	counts       map[faultfs.Op]*faultfs.StoreOpCounter
	syncfs       func(tid int) syscall.Errno // implements syncfs(2) and sync(2); nil if those calls go to the kernel
	// installErr is the reason why the seccomp filter could not be installed. It is set only for a filter that
	// intercepts nothing but syncfs(2) and sync(2).
	installErr error
}

// newSyscallTrap returns a trap that intercepts the given classes of file operations, such as writes or fsyncs.
// [faultfs.All] selects every class that can be intercepted.
func newSyscallTrap(classes []faultfs.Op, disk diskPaths, syncfs func(tid int) syscall.Errno) *syscallTrap {
	t := &syscallTrap{
		classes: classes, disk: disk, syncfs: syncfs, createdAt: time.Now(),
		opBySyscall: map[int]faultfs.Op{}, counts: map[faultfs.Op]*faultfs.StoreOpCounter{},
	}
	if syncfs != nil {
		for _, nr := range seccomp.SyncfsCalls {
			t.opBySyscall[nr] = faultfs.Fsync
		}
	}
	for _, op := range faultfs.Ops {
		t.counts[op] = new(faultfs.StoreOpCounter)
	}
	add := func(op faultfs.Op, nrs []int) {
		if slices.Contains(classes, op) || slices.Contains(classes, faultfs.All) {
			for _, nr := range nrs {
				t.opBySyscall[nr] = op
			}
		}
	}
	add(faultfs.Fsync, slices.Concat(seccomp.SyncCalls, seccomp.SyncfsCalls))
	add(faultfs.Write, seccomp.WriteCalls)
	add(faultfs.Read, seccomp.ReadCalls)
	add(faultfs.Open, slices.Sorted(maps.Keys(seccomp.Opens)))
	add(faultfs.Rename, slices.Sorted(maps.Keys(seccomp.Renames)))
	change := make(chan struct{})
	t.rulesChanged.Store(&change)
	_ = t.setRules(faultfs.Rules{}) // empty rules are always valid
	return t
}

func (t *syscallTrap) setRules(r faultfs.Rules) error {
	if len(r.Limit)+len(r.Corrupt)+len(r.Full)+len(r.Scoped) > 0 {
		return fmt.Errorf("seccomp supports only delays, hangs and errors of all files")
	}
	e, err := faultfs.NewEngine(r, t.engine.Load())
	if err != nil {
		return err
	}
	t.engine.Store(e)
	next := make(chan struct{})
	close(*t.rulesChanged.Swap(&next))
	return nil
}

// install installs the seccomp filter on this thread and its future children, and serves their intercepted calls until
// all of them have exited.
func (t *syscallTrap) install() error {
	nrs := slices.Sorted(maps.Keys(t.opBySyscall))
	l, err := seccomp.Install(nrs)
	// If no classes were requested, the filter intercepts only syncfs(2) and sync(2), which matter only for a power
	// loss. Report the error later, when the tracking of unsynced data is requested.
	if err != nil && len(t.classes) == 0 {
		t.installErr = err
		return nil
	}
	if err != nil {
		return err
	}
	go func() {
		defer l.Close()
		_ = l.Serve(func(c seccomp.Call) { t.handleCall(l, c) }) // Serve returns when the target has exited
	}()
	return nil
}

// handleCall applies the fault rules to one intercepted call. It does not block.
func (t *syscallTrap) handleCall(l *seccomp.Listener, c seccomp.Call) {
	op := t.opBySyscall[c.Number]
	e := t.engine.Load()
	serves := t.syncfs != nil && slices.Contains(seccomp.SyncfsCalls, c.Number)
	if !e.HasRulesFor(op) && !serves {
		l.Continue(c.ID)
		return
	}
	go func() {
		// Let calls on files outside the node's disk, such as sockets, pipes and logs, continue unaffected.
		where, err := c.FilePath()
		if c.Number != syscall.SYS_SYNC && (err != nil || (!t.disk.contains(where) && !isProbeFile(where))) {
			l.Continue(c.ID)
			return
		}
		decide := e.Decide
		if isProbeFile(where) {
			decide = e.DecideForProbe
		}
		d := decide(op, 0, time.Since(t.createdAt))
		if c.Number == syscall.SYS_SYNC || !isProbeFile(where) {
			t.counts[op].Begin(faultfs.Call{}, d)
			defer t.counts[op].End(d, d.Errno)
		}
		begin := time.Now()
		switch {
		case d.Hang:
			t.delayCall(l, c.ID, begin.Add(100*365*24*time.Hour), func(e *faultfs.Engine) bool { return e.Hangs(op) })
		case d.Delay > 0:
			t.delayCall(l, c.ID, begin.Add(d.Delay), func(e *faultfs.Engine) bool { return e.HasRulesFor(op) })
		}
		errno := d.Errno
		switch {
		case errno == 0 && !serves:
			l.Continue(c.ID)
			return
		case errno == 0 && l.IsPending(c.ID):
			errno = t.syncfs(c.TID)
		}
		if c.Number == syscall.SYS_SYNC { // sync(2) never returns an error
			errno = 0
		}
		l.Fail(c.ID, errno)
	}()
}

// delayCall blocks until the time end. It returns early if stillApplies is false for the current fault rules, or if the
// process that made the intercepted call is gone.
func (t *syscallTrap) delayCall(
	l *seccomp.Listener, id uint64, end time.Time, stillApplies func(*faultfs.Engine) bool,
) {
	const pollInterval = 200 * time.Millisecond // how often to check whether the caller was killed
	for left := time.Until(end); left > faultfs.PreciseSleepWindow; left = time.Until(end) {
		change := *t.rulesChanged.Load()
		if !stillApplies(t.engine.Load()) || !l.IsPending(id) {
			return
		}
		timer := time.NewTimer(min(left-faultfs.PreciseSleepWindow, pollInterval))
		select {
		case <-timer.C:
		case <-change:
			timer.Stop()
		}
	}
	faultfs.SleepPreciselyUntil(end)
}

// SetTrap replaces the fault rules for the system calls that seccomp intercepts. It returns [errors.ErrUnsupported]
// without [Config.Trap].
func (n *Node) SetTrap(ctx context.Context, r faultfs.Rules) error {
	if len(n.sandbox.cluster.cfg.Trap) == 0 {
		return fmt.Errorf("trap calls of %s: %w", n.name, errNoSeccompFilter)
	}
	return n.sendRequest(ctx, "trap calls", request{Verb: verbTrapRules, Rules: &r})
}

var errNoSeccompFilter = fmt.Errorf("the node was started without the seccomp filter, which cannot be added later: %w",
	syscall.ENOTSUP)

// TrapStats returns, for each class of file operation, how many of the node's calls the rules of [Node.SetTrap]
// affected. The calls of brownout's probes are not counted.
func (n *Node) TrapStats(ctx context.Context) (map[faultfs.Op]faultfs.Own, error) {
	r, err := n.sandbox.call(ctx, request{Verb: verbTrapStats})
	if err != nil {
		return nil, fmt.Errorf("read the seccomp statistics of %s: %w", n.name, err)
	}
	return r.TrapStats, nil
}

// Trapped returns the classes of file operations that seccomp intercepts; see [Config.Trap].
func (n *Node) Trapped() []faultfs.Op { return n.sandbox.cluster.cfg.Trap }

// StartBeside starts a sidecar: an extra program that runs in the sandbox next to the node's own. The sidecar runs as
// the target's user and with the same seccomp filter, but outside the node's cgroup. StartBeside returns its PID inside
// the sandbox.
func (n *Node) StartBeside(ctx context.Context, cmd Command) (pid int, err error) {
	r, err := n.sandbox.call(ctx, request{Verb: verbStartSidecar, Run: &cmd})
	if err != nil {
		return 0, fmt.Errorf("start %s on %s: %w", strings.Join(cmd.Argv, " "), n.name, err)
	}
	return r.PID, nil
}

// KillBeside kills a sidecar program that [Node.StartBeside] started.
func (n *Node) KillBeside(ctx context.Context, pid int) error {
	_, err := n.sandbox.call(ctx, request{Verb: verbKillSidecar, PID: pid})
	return err
}

package sandbox

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/sys/seccomp"
	"brownout/internal/sys/sysmon"
)

// A syscallTrap intercepts the target's file system calls with seccomp and applies disk fault rules to them, on any
// kind of disk. It cannot be removed while the target runs; without rules, an intercepted call costs a few
// microseconds. It also implements syncfs(2) and sync(2) on disks that can lose power, and passes fsyncs to slowfs.
type syscallTrap struct {
	classes      []faultfs.Op
	disk         *diskServer
	holds        *faultfs.HoldLog // nil on slowfs, which logs the calls itself
	tallies      faultfs.TallyBook
	opBySyscall  map[int]faultfs.Op
	createdAt    time.Time
	engine       atomic.Pointer[faultfs.Engine]
	rulesChanged atomic.Pointer[chan struct{}] // closed and replaced when the rules change
	servesSyncfs bool                          // syncfs(2) and sync(2) go to the disk server instead of the kernel
	servesFsync  bool                          // likewise fsync(2) and fdatasync(2); see [faultfs.Server.Fsync]
	// skipsFsync is set if fsyncs do nothing. The disk then has no faults, so no power loss can show that.
	skipsFsync bool
	// seesFlaggedSyncs is set if the filter intercepts [seccomp.FlaggedSyncCalls].
	seesFlaggedSyncs bool
	// installErr is the reason why the seccomp filter could not be installed. It is set only if there are no classes.
	installErr error
}

// newSyscallTrap returns the trap of a sandbox, or nil if the sandbox needs none.
func newSyscallTrap(s *Spec, disk *diskServer) *syscallTrap {
	classes := s.TrappedOps
	onSlowFS := s.Disk == plan.DiskSlowFS
	t := &syscallTrap{
		classes: classes, disk: disk, createdAt: time.Now(),
		servesSyncfs: onSlowFS || s.UseLoopDevice, servesFsync: s.ServesFsync,
		opBySyscall: map[int]faultfs.Op{},
	}
	interceptsCalls := len(classes) > 0 || t.servesSyncfs
	t.skipsFsync = s.SkipHostSync && !interceptsCalls
	if !interceptsCalls && !t.skipsFsync {
		return nil
	}
	if !onSlowFS {
		t.holds = &disk.holds
	}

	for _, nr := range slices.Concat(seccomp.SyncfsCalls, seccomp.FsyncCalls) {
		if t.serves(nr) {
			t.opBySyscall[nr] = faultfs.Fsync
		}
	}
	traps := func(op faultfs.Op) bool { return slices.Contains(classes, op) || slices.Contains(classes, faultfs.All) }
	t.seesFlaggedSyncs = traps(faultfs.Fsync) || (t.servesFsync && s.Pass)
	add := func(op faultfs.Op, nrs []int) {
		if traps(op) {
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

// serves reports whether the disk server performs the system call nr.
func (t *syscallTrap) serves(nr int) bool {
	return (t.servesSyncfs && slices.Contains(seccomp.SyncfsCalls, nr)) ||
		(t.servesFsync && slices.Contains(seccomp.FsyncCalls, nr))
}

// opsOf returns the file operations that a call performs. A write with RWF_DSYNC has two.
func (t *syscallTrap) opsOf(c seccomp.Call) (ops []faultfs.Op) {
	if op, ok := t.opBySyscall[c.Number]; ok {
		ops = append(ops, op)
	}
	if c.HasSyncFlag() {
		ops = append(ops, faultfs.Fsync)
	}
	return ops
}

func (t *syscallTrap) setRules(r faultfs.Rules) error {
	if len(r.Limit)+len(r.Corrupt)+len(r.Full)+len(r.Scoped) > 0 {
		return fmt.Errorf("seccomp supports only delays, hangs and errors of all files")
	}
	e, err := faultfs.NewEngine(r, t.engine.Load())
	if err != nil {
		return err
	}
	e.StartTraces(time.Since(t.createdAt))
	t.engine.Store(e)
	t.tallies.SetRules(r)
	next := make(chan struct{})
	close(*t.rulesChanged.Swap(&next))
	return nil
}

// install installs the seccomp filter on this thread and its future children, and serves their intercepted calls until
// all of them have exited.
func (t *syscallTrap) install() error {
	if t.skipsFsync {
		_ = seccomp.Skip(seccomp.FsyncCalls) // Without the filter, the node is only slower.
		return nil
	}

	nrs := slices.Sorted(maps.Keys(t.opBySyscall))
	if t.seesFlaggedSyncs {
		nrs = append(nrs, seccomp.FlaggedSyncCalls...)
	}

	l, err := seccomp.Install(nrs)
	// If no classes were requested, only a power loss cannot do without the filter. Report the error later, when the
	// tracking of unsynced data is requested.
	if err != nil && len(t.classes) == 0 {
		t.installErr = err
		return nil
	}
	if err != nil {
		return err
	}
	go t.serve(l)
	return nil
}

// serve answers a listener's calls until its processes have exited.
func (t *syscallTrap) serve(l *seccomp.Listener) {
	defer l.Close()
	if t.servesFsync {
		_ = l.ServeConcurrently(func(c seccomp.Call) { t.handleCall(l, c) })
		return
	}

	// Most calls continue at once, for which a single goroutine is fastest.
	_ = l.Serve(func(c seccomp.Call) {
		if !slices.ContainsFunc(t.opsOf(c), t.engine.Load().HasRulesFor) && !t.serves(c.Number) {
			l.Continue(c.ID)
			return
		}
		sysmon.ReserveProc()
		go func() {
			defer sysmon.ReleaseProc()
			t.handleCall(l, c)
		}()
	})
}

// handleCall applies the fault rules to one intercepted call, and answers it.
func (t *syscallTrap) handleCall(l *seccomp.Listener, c seccomp.Call) {
	var errno syscall.Errno
	for _, op := range t.opsOf(c) {
		if errno = t.applyRules(l, c, op); errno != 0 {
			break
		}
	}

	done := errno != 0
	isForDiskServer := t.serves(c.Number) || (t.servesFsync && c.HasSyncFlag())
	if !done && isForDiskServer {
		errno, done = t.perform(l, c)
	}

	switch {
	case !done:
		l.Continue(c.ID)
	case c.Number == syscall.SYS_SYNC: // sync(2) never returns an error
		l.Fail(c.ID, 0)
	default:
		l.Fail(c.ID, errno)
	}
}

// locate reports whether a call acts on the node's disk, unlike one on a socket, a pipe or a log, and whether it acts
// on a probe's file.
func (t *syscallTrap) locate(c seccomp.Call) (onDisk, byProbe bool) {
	if c.Number == syscall.SYS_SYNC {
		return true, false
	}
	path, err := c.FilePath()
	return err == nil && (t.disk.paths.contains(path) || isProbeFile(path)), isProbeFile(path)
}

// applyRules holds a call for as long as the fault rules demand, and returns the error that they inject, if any.
func (t *syscallTrap) applyRules(l *seccomp.Listener, c seccomp.Call, op faultfs.Op) syscall.Errno {
	e := t.engine.Load()
	if !e.HasRulesFor(op) {
		return 0
	}
	begin := time.Now()
	onDisk, byProbe := t.locate(c)
	if !onDisk {
		return 0
	}

	call := faultfs.Call{Op: op, Own: !byProbe}
	receipt := t.tallies.Open(call)
	e = t.engine.Load() // no older than the receipt
	decide := e.Decide
	if byProbe {
		decide = e.DecideForProbe
	}
	d := decide(op, 0, begin.Sub(t.createdAt))
	if call.Own {
		receipt.Begin(call, d)
	}
	switch {
	case d.Hang:
		t.delayCall(l, c.ID, begin.Add(100*365*24*time.Hour), func(e *faultfs.Engine) bool { return e.Hangs(op) })
	case d.Delay > 0:
		t.delayCall(l, c.ID, begin.Add(d.Delay), func(e *faultfs.Engine) bool { return e.HasRulesFor(op) })
		if held := time.Since(begin); l.IsPending(c.ID) {
			t.holds.Add(call, clock.MonotonicNow()-int64(held), held)
			receipt.Held(d, held)
		}
	}
	if receipt != nil && l.IsPending(c.ID) {
		receipt.End(call, d, d.Errno)
	} else if d.Hang {
		receipt.End(call, d, syscall.EINTR)
	}
	return d.Errno
}

// perform has the disk server perform a call. If done is false, the call must continue into the kernel.
func (t *syscallTrap) perform(l *seccomp.Listener, c seccomp.Call) (errno syscall.Errno, done bool) {
	if slices.Contains(seccomp.SyncfsCalls, c.Number) {
		if onDisk, _ := t.locate(c); !onDisk || !l.IsPending(c.ID) {
			return 0, false
		}
		return t.disk.syncfs(c.TID), true
	}

	if l.IsInterruptible() { // each signal would begin the fsync and its delay again
		return 0, false
	}

	server := t.disk.server.Load()
	call := faultfs.InterceptedFsync{
		TID: c.TID, FileLink: c.FileLink, IsPending: func() bool { return l.IsPending(c.ID) },
		DataOnly: c.Number == unix.SYS_FDATASYNC, IsWrite: c.Number == unix.SYS_PWRITEV2,
	}
	if c.HasSyncFlag() {
		errno = server.BeforeFlaggedSync(call)
		return errno, errno != 0
	}
	return server.Fsync(call)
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

var ErrNoSeccompFilter = fmt.Errorf("the node was started without the seccomp filter, which cannot be added later: %w",
	syscall.ENOTSUP)

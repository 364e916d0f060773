package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/seed"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// pauseProviderNames are the providers of process.pause, in order of preference.
var pauseProviderNames = []string{"freezer2", "sigstop", "freezer1"}

// A pauseProvider freezes all processes of a node.
type pauseProvider struct {
	bench *Bench
	name  string
}

// PauseProviderFor returns the constructor of a process.pause provider: "freezer2", "sigstop" or "freezer1".
func PauseProviderFor(provider string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &pauseProvider{b, provider} }
}

func (p *pauseProvider) Probe(ctx context.Context) error {
	if p.name == "sigstop" {
		return probeSIGSTOP(ctx)
	}
	if p.name == "freezer2" && !liveness.CanDetectFreezer() {
		return &fault.Unsupported{
			What: "process.pause by freezer2", Cure: "provider: sigstop",
			Why: "the kernel does not report where a thread sleeps (/proc/PID/wchan), which verifies the freeze",
		}
	}
	h, err := cgroup.Discover()
	if err != nil {
		return err
	}
	return tenant.WithProbeGroup(p.bench.Bench, h, func(g *cgroup.Group) error {
		fr, err := g.Freezer(freezerVersion(p.name))
		if err != nil {
			return err
		}
		if err := fr.Freeze(ctx); err != nil {
			return err
		}
		return fr.Thaw(ctx)
	})
}

func freezerVersion(provider string) int {
	if provider == "freezer1" {
		return 1
	}
	return 2
}

// probeSIGSTOP checks that SIGSTOP works by stopping a child process. It fails only in a sandbox that filters system
// calls.
func probeSIGSTOP(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "_spin", "-wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	in, err := cmd.StdinPipe() // the child idles until its stdin is closed
	if err != nil {
		return err
	}
	runtime.LockOSThread() // Pdeathsig kills the child when this thread exits
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return err
	}
	defer func() { in.Close(); _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	if err := setStopped(ctx, []int{cmd.Process.Pid}, true, func() bool { return false }); err != nil {
		return &fault.Unsupported{What: "process.pause by SIGSTOP", Why: err.Error(), Cure: "run outside the sandbox " +
			"that forbids kill(2)"}
	}
	return nil
}

// Inject freezes the nodes at once and thaws them after the time in the parameter "length". If the parameter "every" is
// set, a new pause starts at that interval.
func (p *pauseProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return fault.InjectIndependently(ctx, site, d, p.pauseTogether)
}

func (p *pauseProvider) pauseTogether(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if d.Has("process") {
		return p.bench.pauseNamed(ctx, site, d)
	}
	l := p.bench.Frozen[p.name]
	hold := l.NewInjection(site.Nodes, func(fault.Dose) (bool, error) { return true, nil })
	if !d.Has("length_ns") {
		return pauseUntilHealed(ctx, hold, d)
	}
	return StartPauseLoop(ctx, d, nil, p.bench.PauseLengthGenerator(site.Nodes),
		fault.NewIntervalGenerator(p.bench.Seed, site.Nodes), hold.Heal, hold.Pulse)
}

// pauseUntilHealed begins a pause that has no length.
func pauseUntilHealed(ctx context.Context, hold fault.Injection, d fault.Dose) (fault.Injection, error) {
	if err := hold.Set(ctx, d); err != nil {
		return nil, fault.HealAfterError(ctx, err, hold)
	}
	return hold, nil
}

// firstPauseProvider returns the first provider of process.pause that this host supports.
func (b *Bench) firstPauseProvider(ctx context.Context) (*pauseProvider, error) {
	var errs []error
	for _, provider := range pauseProviderNames {
		f := &pauseProvider{b, provider}
		err := f.Probe(ctx)
		if err == nil {
			return f, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// IsPaused reports whether a fault has frozen a node.
func (b *Bench) IsPaused(node string) bool {
	return slices.ContainsFunc(pauseProviderNames, func(how string) bool { return b.Frozen[how].HasFault(node) })
}

// setFrozen freezes or thaws a node, and returns when all its processes are stopped or running. A node that is down has
// nothing to freeze.
func (b *Bench) setFrozen(ctx context.Context, provider, node string, frozen bool) error {
	n, err := b.Node(node)
	if err != nil {
		return err
	}
	stuck := stuckThreadScanner{
		bySIGSTOP: provider == "sigstop",
		lastScan:  time.Now().Add(firstStuckScanDelay - stuckScanInterval),
	}
	stoppedEnough := func() bool {
		fault.UnblockNode(ctx) // a thread that is blocked by a trigger stops before it runs any user code
		return stuck.onlyStuckRemain(n)
	}
	if provider == "sigstop" {
		err := setNodeStopped(ctx, n, frozen, stoppedEnough)
		if frozen {
			b.stuckThreads.Store(node, stuck.String())
		}
		return stuck.annotate(err)
	}
	fr, err := n.Group().Freezer(freezerVersion(provider))
	if err != nil {
		return err
	}
	if !frozen {
		return fr.Thaw(ctx)
	}
	err = fr.FreezeOr(ctx, stoppedEnough)
	if fr.Version == 2 { // skipped for cgroup v1, whose frozen threads also appear to be in uninterruptible sleep
		b.stuckThreads.Store(node, stuck.String())
	}
	return stuck.annotate(err)
}

// setNodeStopped calls setStopped for a node's processes, including those that are forked before their parent stops.
func setNodeStopped(ctx context.Context, n *cluster.Node, stopped bool, stoppedEnough func() bool) error {
	var done []int
	for {
		pids, err := n.Pids()
		pids = slices.DeleteFunc(pids, func(pid int) bool { return slices.Contains(done, pid) })
		if len(pids) == 0 {
			return err
		}
		if err := setStopped(ctx, pids, stopped, stoppedEnough); err != nil || !stopped {
			return err
		}
		done = append(done, pids...)
	}
}

// setStopped sends SIGSTOP or SIGCONT to processes and waits until the kernel reports the new state. The wait for a
// stop also ends when stoppedEnough reports that the remaining threads cannot run before they stop. A process that
// exits meanwhile is not an error.
func setStopped(ctx context.Context, pids []int, stopped bool, stoppedEnough func() bool) error {
	sig := syscall.SIGCONT
	if stopped {
		sig = syscall.SIGSTOP
	}
	var errs []error
	for _, pid := range pids {
		if err := syscall.Kill(pid, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			errs = append(errs, fmt.Errorf("send %v to %d: %w", sig, pid, err))
		}
		if !stopped {
			continue
		}
		// The kernel picks one thread to stop all the others. That thread may be in uninterruptible sleep, so signal
		// every thread. SIGCONT cancels all of these signals.
		tids, _ := proc.Threads(pid)
		for _, tid := range tids {
			_ = unix.Tgkill(pid, tid, sig) // the thread may have exited
		}
	}
	for _, pid := range pids {
		for {
			st, err := proc.ReadStat(pid)
			// The state 't' is a stop under ptrace. It outlasts SIGCONT if code.delay holds the thread.
			halted := st.State == 'T' || (stopped && st.State == 't')
			if errors.Is(err, os.ErrNotExist) || (err == nil && halted == stopped) || (stopped && stoppedEnough()) {
				break
			}
			if err != nil {
				errs = append(errs, err)
				break
			}
			if !clock.Sleep(ctx, 100*time.Microsecond) {
				errs = append(errs, fmt.Errorf("wait for %v of %d: %w", sig, pid, ctx.Err()))
				break
			}
		}
	}
	return errors.Join(errs...)
}

// PauseLoop is an active fault that causes one pause or periodic pauses.
type PauseLoop struct {
	cancel context.CancelFunc
	// called by Heal to end a pause that is still in effect after an error; may be nil
	endPause func(context.Context) error
	done     chan struct{}          // closed when the last pause is over
	endedAt  time.Time              // when the last pause ended; valid once done is closed
	Validate func(fault.Dose) error // validates new parameters; if nil, all parameters are accepted

	mu   sync.Mutex
	Dose fault.Dose
}

// StartPauseLoop starts a fault of one pause or periodic pauses. It returns an error of the first pause, and leaves
// errors of later pauses for the meter to detect. It takes these callbacks:
//
//   - validate, if not nil, checks the parameters.
//   - nextLength returns the length of the next pause.
//   - nextInterval returns the time from the start of a pause to the start of the next one.
//   - onHeal, if not nil, is called when the fault is healed.
//   - pauseOnce performs one pause. It calls begun when the pause starts, and returns when the pause ends.
func StartPauseLoop(
	ctx context.Context, d fault.Dose, validate func(fault.Dose) error, nextLength func(fault.Dose) time.Duration,
	nextInterval fault.IntervalGenerator, onHeal func(context.Context) error,
	pauseOnce func(ctx context.Context, d fault.Dose, begun func()) error,
) (fault.Injection, error) {
	p := &PauseLoop{endPause: onHeal, done: make(chan struct{}), Validate: validate}
	if err := p.Set(ctx, d); err != nil {
		return nil, err
	}
	// The pauses outlive Inject's context. The caller ends them with Heal.
	loopCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p.cancel = cancel
	first := make(chan error, 1)
	report := func(err error) {
		select {
		case first <- err:
		default: // an earlier result is already in the channel
		}
	}
	go func() {
		defer close(p.done)
		for {
			start := time.Now()
			p.mu.Lock()
			d := p.Dose.Clone()
			p.mu.Unlock()
			d["length_ns"] = int64(nextLength(d))
			report(pauseOnce(loopCtx, d, func() { report(nil) }))
			p.endedAt = time.Now()
			if every := nextInterval(d); every <= 0 || !fault.AwaitRepetition(loopCtx, start.Add(every), every) {
				return
			}
		}
	}()
	var err error
	select {
	case err = <-first:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, fault.HealAfterError(ctx, err, p)
	}
	if d.Duration("every") <= 0 {
		return singlePause{p}, nil
	}
	return p, nil
}

// Set changes the length and the interval of the pauses, starting with the next pause.
func (p *PauseLoop) Set(_ context.Context, d fault.Dose) error {
	if d.Duration("length") <= 0 {
		return fmt.Errorf("pause of %v: the length must be above 0", d.Duration("length"))
	}
	if p.Validate != nil {
		if err := p.Validate(d); err != nil {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Dose = d
	return nil
}

// Heal ends the current pause, if it can be interrupted, and waits for its end.
func (p *PauseLoop) Heal(ctx context.Context) error {
	p.cancel()
	select {
	case <-p.done:
	case <-ctx.Done():
		return fmt.Errorf("wait for the end of a pause: %w", ctx.Err())
	}
	if p.endPause == nil {
		return nil
	}
	return p.endPause(ctx)
}

// A singlePause is a fault with only one pause, so it ends by itself.
type singlePause struct{ *PauseLoop }

func (p singlePause) Done() <-chan struct{} { return p.done }

// EndedAt returns when the pause ended.
func (p singlePause) EndedAt() time.Time { return p.endedAt }

// PauseLengthGenerator returns a generator of pause lengths. It depends only on the seed and the nodes, so that the
// meter can reproduce the lengths.
func (b *Bench) PauseLengthGenerator(nodes []string) func(fault.Dose) time.Duration {
	rng := seed.Stream(b.Seed, "pauses/"+strings.Join(nodes, ","))
	return func(d fault.Dose) time.Duration {
		length := d.Duration("length")
		if d.String("dist") != "pareto" {
			return length
		}
		return fault.RandomParetoDuration(rng, length)
	}
}

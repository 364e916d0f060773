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
	"brownout/internal/seed"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

var pauseNames = []string{"freezer2", "sigstop", "freezer1"}

// A pauseFault freezes all processes of a node.
type pauseFault struct {
	b   *Bench
	how string
}

func NewPause(how string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &pauseFault{b, how} }
}

func (f *pauseFault) Probe(ctx context.Context) error {
	if f.how == "sigstop" {
		return probeStop(ctx)
	}
	if f.how == "freezer2" && !liveness.SeesFreezer() {
		return &fault.Unsupported{
			What: "process.pause by freezer2", Cure: "provider: sigstop",
			Why: "the kernel does not report where a thread sleeps (/proc/PID/wchan), which verifies the freeze",
		}
	}
	h, err := cgroup.Discover()
	if err != nil {
		return err
	}
	return tenant.WithProbeGroup(f.b.Bench, h, func(g *cgroup.Group) error {
		fr, err := g.Freezer(freezerVersion(f.how))
		if err != nil {
			return err
		}
		if err := fr.Freeze(ctx); err != nil {
			return err
		}
		return fr.Thaw(ctx)
	})
}

func freezerVersion(how string) int {
	if how == "freezer1" {
		return 1
	}
	return 2
}

// probeStop stops a process of ours. Only a sandbox that filters system calls
// would refuse.
func probeStop(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "_spin", "-wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	in, err := cmd.StdinPipe() // open until Wait: it waits for our word
	if err != nil {
		return err
	}
	runtime.LockOSThread() // the death signal comes with the end of this thread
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

// Inject freezes at once, thaws after length, and freezes again from start to
// start if every says so.
func (f *pauseFault) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if d.Has("process") {
		return f.b.pauseNamed(ctx, site, d)
	}
	l := f.b.Frozen[f.how]
	hold := l.Post(site.Nodes, func(fault.Dose) (bool, error) { return true, nil })
	return StartPulses(ctx, d, nil, f.b.PauseLengths(site.Nodes), hold.Heal, hold.Pulse)
}

// freezer returns the first provider of process.pause that this host supports.
func (b *Bench) freezer(ctx context.Context) (*pauseFault, error) {
	var errs []error
	for _, how := range pauseNames {
		f := &pauseFault{b, how}
		err := f.Probe(ctx)
		if err == nil {
			return f, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// Paused reports whether a fault has frozen a node.
func (b *Bench) Paused(node string) bool {
	return slices.ContainsFunc(pauseNames, func(how string) bool { return b.Frozen[how].Asked(node) })
}

// setFrozen stops or thaws a node. It returns when all its processes stand
// still, or run. A node that is down has nothing to freeze.
func (b *Bench) setFrozen(ctx context.Context, how, node string, frozen bool) error {
	n, err := b.Node(node)
	if err != nil {
		return err
	}
	stuck := stuckTasks{stops: how == "sigstop", when: time.Now().Add(stuckAfter - stuckLook)}
	enough := func() bool {
		fault.InPlace(ctx) // a held thread stops before it runs any user code
		return stuck.only(n)
	}
	if how == "sigstop" {
		err := stopAll(ctx, n, frozen, enough)
		if frozen {
			b.stuck.Store(node, stuck.String())
		}
		return stuck.named(err)
	}
	fr, err := n.Group().Freezer(freezerVersion(how))
	if err != nil {
		return err
	}
	if !frozen {
		return fr.Thaw(ctx)
	}
	err = fr.FreezeOr(ctx, enough)
	if fr.Version == 2 { // whom v1 has frozen looks asleep as well
		b.stuck.Store(node, stuck.String())
	}
	return stuck.named(err)
}

// stopAll is setStopped for a node's processes, including those that are forked before their parent stops.
func stopAll(ctx context.Context, n *cluster.Node, stopped bool, enough func() bool) error {
	var done []int
	for {
		pids, err := n.Pids()
		pids = slices.DeleteFunc(pids, func(pid int) bool { return slices.Contains(done, pid) })
		if len(pids) == 0 {
			return err
		}
		if err := setStopped(ctx, pids, stopped, enough); err != nil || !stopped {
			return err
		}
		done = append(done, pids...)
	}
}

// setStopped sends SIGSTOP or SIGCONT to processes and waits until the kernel
// says that they obeyed, or enough that those which have to stop cannot run
// before they do. Processes that end meanwhile are no error.
func setStopped(ctx context.Context, pids []int, stopped bool, enough func() bool) error {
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
		// The kernel leaves it to one thread to stop all. That one may be in
		// uninterruptible sleep, so each gets the signal; SIGCONT takes all back.
		tids, _ := proc.Threads(pid)
		for _, tid := range tids {
			_ = unix.Tgkill(pid, tid, sig) // it may have ended
		}
	}
	for _, pid := range pids {
		for {
			st, err := proc.ReadStat(pid)
			halted := st.State == 'T' || st.State == 't' // the latter under the tracer of clock.skew
			if errors.Is(err, os.ErrNotExist) || err == nil && halted == stopped || stopped && enough() {
				break
			}
			if err != nil {
				errs = append(errs, err)
				break
			}
			if !fault.Sleep(ctx, 100*time.Microsecond) {
				errs = append(errs, fmt.Errorf("wait for %v of %d: %w", sig, pid, ctx.Err()))
				break
			}
		}
	}
	return errors.Join(errs...)
}

// Pulses are an active fault that causes one pause or periodic pauses.
type Pulses struct {
	cancel context.CancelFunc
	end    func(context.Context) error // of a pause that would not end; nil if there is nothing to do
	done   chan struct{}               // closed when no pause is on, nor will be
	ended  time.Time                   // of the last pause; valid then
	May    func(fault.Dose) error      // validates a dose; nil accepts any

	mu   sync.Mutex
	Dose fault.Dose
}

// StartPulses calls pulse for each pause; pulse calls begun when the pause starts and returns when it ends. An error of
// the first pulse is returned, and a later one is left for the meter to detect. may, if not nil, validates a dose.
// lengths returns the length of the next pause.
func StartPulses(ctx context.Context, d fault.Dose, may func(fault.Dose) error, lengths func(fault.Dose) time.Duration, end func(context.Context) error, pulse func(ctx context.Context, d fault.Dose, begun func()) error) (fault.Injection, error) {
	p := &Pulses{end: end, done: make(chan struct{}), May: may}
	if err := p.Set(ctx, d); err != nil {
		return nil, err
	}
	// It outlives Inject's context; whoever injected heals.
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p.cancel = cancel
	first := make(chan error, 1)
	tell := func(err error) {
		select {
		case first <- err:
		default: // told
		}
	}
	go func() {
		defer close(p.done)
		for {
			start := time.Now()
			p.mu.Lock()
			d := p.Dose.Clone()
			p.mu.Unlock()
			d["length_ns"] = int64(lengths(d))
			tell(pulse(own, d, func() { tell(nil) }))
			p.ended = time.Now()
			if every := d.Duration("every"); every <= 0 || !fault.Sleep(own, time.Until(start.Add(every))) {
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
		return nil, fault.Abort(ctx, err, p)
	}
	if d.Duration("every") <= 0 {
		return onePulse{p}, nil
	}
	return p, nil
}

// Set changes length and every from the next pause on.
func (p *Pulses) Set(_ context.Context, d fault.Dose) error {
	if d.Duration("length") <= 0 {
		return fmt.Errorf("pause of %v: the length must be above 0", d.Duration("length"))
	}
	if p.May != nil {
		if err := p.May(d); err != nil {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Dose = d
	return nil
}

// Heal ends the current pause, if it can be interrupted, and waits for its end.
func (p *Pulses) Heal(ctx context.Context) error {
	p.cancel()
	select {
	case <-p.done:
	case <-ctx.Done():
		return fmt.Errorf("wait for the end of a pause: %w", ctx.Err())
	}
	if p.end == nil {
		return nil
	}
	return p.end(ctx)
}

// A onePulse ends by itself.
type onePulse struct{ *Pulses }

func (p onePulse) Done() <-chan struct{} { return p.done }

// EndedAt is when the pause ended.
func (p onePulse) EndedAt() time.Time { return p.ended }

// PauseLengths returns a generator of pause lengths. It depends only on the seed and the nodes, so that the meter can
// reproduce the lengths.
func (b *Bench) PauseLengths(nodes []string) func(fault.Dose) time.Duration {
	rng := seed.Stream(b.Seed, "pauses/"+strings.Join(nodes, ","))
	return func(d fault.Dose) time.Duration {
		length := d.Duration("length")
		if d.String("dist") != "pareto" {
			return length
		}
		return fault.HeavyTailed(rng, length)
	}
}

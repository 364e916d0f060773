package process

import (
	"cmp"
	"context"
	"errors"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

// A killProvider sends SIGKILL or SIGTERM to a node's processes, and later starts the node's program again.
type killProvider struct {
	bench *Bench
	sig   syscall.Signal
}

func killProviderFor(sig syscall.Signal) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &killProvider{b, sig} }
}

// Probe has nothing to check: a host that can start a node can kill it.
func (p *killProvider) Probe(context.Context) error { return nil }

// Inject signals all nodes at the same time and returns when the last one is down. The
// downtime of each node counts from the exit of its own last process.
func (p *killProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if _, err := p.bench.Nodes(site.Nodes); err != nil {
		return nil, err
	}
	restart := d.Duration("restart")
	all, err := injectOnEachNode(ctx, site.Nodes, func(node string) (fault.Injection, error) {
		dead, err := p.takeDown(ctx, node, d)
		if err != nil || d.StaysDown() {
			return dead, err
		}
		died := time.Now()
		if err := p.bench.ChangeAddressIfRequested(ctx, node, d); err != nil {
			return nil, fault.HealAfterError(ctx, err, dead)
		}
		return p.bench.newKillInjection(ctx, []string{node}, dead, died, restart), nil
	})
	if err != nil {
		return nil, err
	}
	if d.StaysDown() {
		return p.bench.KeepDownPermanently(ctx, site.Nodes, all)
	}
	return withRestart(all, restart), nil
}

// gracePeriodOf returns the time that a program has to exit after SIGTERM. The default of 10 s is the same as Docker's.
func gracePeriodOf(d fault.Dose) time.Duration { return cmp.Or(d.Duration("grace"), 10*time.Second) }

// takeDown signals a node and waits until it has no process. A graceful shutdown runs without holding the node's lock
// in [DownNodes], because it may take long, and another fault may kill the node meanwhile.
func (p *killProvider) takeDown(ctx context.Context, node string, d fault.Dose) (fault.Injection, error) {
	if d.Has("process") {
		return p.killNamed(ctx, node, d)
	}
	if p.sig != syscall.SIGTERM {
		return p.bench.Downs.injectSignal(ctx, node, p.sig)
	}
	n, err := p.bench.Node(node)
	if err != nil {
		return nil, err
	}
	hold, err := p.bench.Downs.injectSignal(ctx, node, NoSignal)
	if err != nil {
		return nil, err
	}
	if err := n.Terminate(ctx, gracePeriodOf(d)); err != nil {
		return nil, fault.HealAfterError(ctx, err, hold)
	}
	return hold, nil
}

// RestartOnHeal wraps an injection that keeps nodes down. The returned injection restarts the nodes when it is healed.
// If restartDelay is positive, it also restarts them by itself at killedAt plus restartDelay.
func (b *Bench) RestartOnHeal(
	ctx context.Context, nodes []string, keepDown fault.Injection, killedAt time.Time, restartDelay time.Duration,
) fault.Injection {
	return withRestart(perNodeInjections{b.newKillInjection(ctx, nodes, keepDown, killedAt, restartDelay)}, restartDelay)
}

// A killInjection keeps nodes down until it is healed or their restart is due.
type killInjection struct {
	bench    *Bench
	nodes    []string
	keepDown fault.Injection

	cancel       context.CancelFunc
	nodesStarted chan struct{} // closed when the restart timer has started the nodes, or never will
	timerDone    chan struct{} // closed when the restart timer's goroutine has returned
	readyAt      time.Time     // when the nodes were ready again, or zero; valid once timerDone is closed
}

// newKillInjection wraps an injection that keeps nodes down. If restartDelay is positive, it starts a timer that
// restarts the nodes at killedAt plus restartDelay.
func (b *Bench) newKillInjection(
	ctx context.Context, nodes []string, keepDown fault.Injection, killedAt time.Time, restartDelay time.Duration,
) *killInjection {
	k := &killInjection{
		bench: b, nodes: nodes, keepDown: keepDown, nodesStarted: make(chan struct{}),
		timerDone: make(chan struct{}),
	}
	ctx, k.cancel = context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(k.timerDone)
		// If the start or the wait fails here, Heal repeats it and reports the error.
		isDue := restartDelay > 0 && clock.Sleep(ctx, time.Until(killedAt.Add(restartDelay)))
		up := isDue && keepDown.Heal(context.WithoutCancel(ctx)) == nil
		close(k.nodesStarted)
		if up && k.waitUntilReady(ctx) == nil {
			k.readyAt = time.Now()
		}
	}()
	return k
}

// Set does nothing, because a kill has no intensity to change.
func (k *killInjection) Set(context.Context, fault.Dose) error { return nil }

// Heal starts the nodes again if they are down, and returns when all are ready.
func (k *killInjection) Heal(ctx context.Context) error {
	k.cancel()
	<-k.timerDone
	if !k.readyAt.IsZero() {
		return nil
	}
	return errors.Join(k.keepDown.Heal(ctx), k.waitUntilReady(ctx))
}

// waitUntilReady waits until all restarted nodes are ready.
func (k *killInjection) waitUntilReady(ctx context.Context) error {
	nodes, err := k.bench.Nodes(k.nodes)
	if err != nil {
		return err
	}
	return fault.RunConcurrently(len(nodes), func(i int) error { return k.bench.WaitReadyAfterRestart(ctx, nodes[i]) })
}

// A timedRestart is a set of kills whose nodes restart after a given time, so that the fault ends by itself.
type timedRestart struct {
	perNodeInjections
	done chan struct{}
}

// withRestart makes kills a [fault.FiniteInjection], which ends by itself, if their nodes restart after a given time.
func withRestart(kills perNodeInjections, after time.Duration) fault.Injection {
	if after <= 0 {
		return kills
	}
	r := timedRestart{kills, make(chan struct{})}
	go func() {
		defer close(r.done)
		for _, k := range kills {
			<-k.(*killInjection).nodesStarted
		}
	}()
	return r
}

func (r timedRestart) Done() <-chan struct{} { return r.done }

// EndedAt returns when the last node was ready again, or zero if a node was not ready before the heal.
func (r timedRestart) EndedAt() (last time.Time) {
	for _, k := range r.perNodeInjections {
		ready := k.(*killInjection).readyAt
		if ready.IsZero() {
			return ready
		}
		last = fault.Latest(last, ready)
	}
	return last
}

// WaitReadyAfterRestart waits until a restarted node is ready. It returns nil if another fault has taken the node down,
// since that fault will restart it, or if the node is not a full member.
func (b *Bench) WaitReadyAfterRestart(ctx context.Context, n *cluster.Node) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	notMember := func() bool { return n.Membership() != cluster.Member }
	go func() {
		for !notMember() && clock.Sleep(ctx, 100*time.Millisecond) {
		}
		stop()
	}()
	for {
		lives := n.Lives()
		err := b.WaitReady(ctx, n)
		if notMember() {
			return nil
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		if b.Downs.IsKeptDown(n.Name()) { // this call waits for a kill or a start that is in progress
			return nil
		}
		if n.Lives() == lives && !n.Running() {
			return err // the process exited on its own
		}
	}
}

// startAgain starts a node that is not running, unless a fault keeps it down.
func (b *Bench) startAgain(ctx context.Context, node string) error {
	hold, err := b.Downs.injectSignal(ctx, node, NoSignal)
	if err != nil {
		return err
	}
	return hold.Heal(ctx)
}

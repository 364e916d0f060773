package process

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

// respawnTimeout is how long a heal waits for the node to replace a killed process before it restarts the whole node.
const respawnTimeout = time.Second

// A namedKill is an active kill of only those processes of a node that have a given name.
type namedKill struct {
	bench      *Bench
	node       *cluster.Node
	name       string
	startCount int // how often the node had been started before the kill
	// stopKeepingSurvivors ends the effect of [cluster.Node.KeepSurvivors], which lets the node's other processes
	// outlive its main process.
	stopKeepingSurvivors func()
}

// killNamed signals the processes whose name the fault's parameters give, and returns when they have exited.
func (p *killProvider) killNamed(ctx context.Context, node string, d fault.Dose) (fault.Injection, error) {
	n, err := p.bench.Node(node)
	if err != nil {
		return nil, err
	}
	k := &namedKill{bench: p.bench, node: n, name: d.String("process"), startCount: n.Lives()}
	victims, err := openPidfdsByName(n, k.name)
	defer victims.close()
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	if k.stopKeepingSurvivors, err = n.KeepSurvivors(); err != nil {
		return nil, err
	}
	if err = victims.signalAndWait(ctx, p.sig, gracePeriodOf(d)); err != nil {
		err = victims.signalAndWait(context.WithoutCancel(ctx), syscall.SIGKILL, fault.ApplyTimeout)
	}
	if err != nil {
		return nil, fault.HealAfterError(ctx, fmt.Errorf("kill %s on %s: %w", k.name, node, err), k)
	}
	return k, nil
}

// signalAndWait sends a signal to all processes and waits for them to exit.
func (all pidfdList) signalAndWait(ctx context.Context, sig syscall.Signal, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, fd := range all {
		_ = fd.Signal(sig) // the process may have exited already
	}
	for _, fd := range all {
		if err := fd.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Set does nothing, because the processes have already exited.
func (k *namedKill) Set(context.Context, fault.Dose) error { return nil }

// Heal waits for the node to replace the killed processes, and restarts the node if it does not.
func (k *namedKill) Heal(ctx context.Context) error {
	defer k.stopKeepingSurvivors()
	for deadline := time.Now().Add(respawnTimeout); k.node.Running() && time.Now().Before(deadline); {
		if _, err := pidsByName(k.node, k.name); err == nil || k.node.Lives() != k.startCount {
			return nil
		}
		// Stop keeping the other processes only once the exit of the node's main process has been reported.
		if k.node.Outlived() {
			k.stopKeepingSurvivors()
		}
		if !clock.Sleep(ctx, 5*time.Millisecond) {
			return ctx.Err()
		}
	}
	down, err := k.bench.Downs.injectSignal(ctx, k.node.Name(), syscall.SIGKILL)
	if err != nil {
		return err
	}
	return down.Heal(ctx)
}

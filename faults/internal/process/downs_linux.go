package process

import (
	"context"
	"errors"
	"sync"
	"syscall"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
)

// Special values that [DownNodes.Inject] accepts in place of a signal.
const (
	// NoSignal sends no signal. It only keeps the node from being started while some other mechanism takes it down.
	NoSignal = syscall.Signal(0)
	// PowerCut sends SIGKILL, and also blocks the node's network from before the signal until the node's restart.
	PowerCut = syscall.Signal(-1)
)

// DownNodes records which faults keep a node down. The node is started when the last of these faults is healed. Each
// node is tracked and locked separately, so the nodes of one fault go down at the same time, and a node that is slow to
// exit or to start does not delay other nodes.
type DownNodes struct {
	bench          *fault.Bench
	requestsByNode sync.Map // maps a node's name to a *fault.RequestLedger of the signals that faults requested

	mu             sync.Mutex
	neverRestarted []*cluster.Node // nodes that faults with "restart: never" have taken down permanently
}

// Inject takes nodes down with the signal that signalOf returns for d. It returns when the last of their processes has
// exited. Healing the injection starts the nodes again.
func (dn *DownNodes) Inject(
	ctx context.Context, nodes []string, d fault.Dose, signalOf func(fault.Dose) (syscall.Signal, error),
) (fault.Injection, error) {
	if _, err := dn.bench.Nodes(nodes); err != nil {
		return nil, err
	}
	return injectOnEachNode(ctx, nodes, func(node string) (fault.Injection, error) {
		return dn.requestsFor(node).Inject(ctx, []string{node}, d, signalOf)
	})
}

// IsKeptDown reports whether a fault keeps a node down. It waits for a kill or a start in progress.
func (dn *DownNodes) IsKeptDown(node string) bool { return dn.requestsFor(node).HasFault(node) }

// injectSignal calls Inject for one node and a fixed signal.
func (dn *DownNodes) injectSignal(ctx context.Context, node string, sig syscall.Signal) (fault.Injection, error) {
	return dn.Inject(ctx, []string{node}, nil, func(fault.Dose) (syscall.Signal, error) { return sig, nil })
}

func (dn *DownNodes) requestsFor(node string) *fault.RequestLedger[string, syscall.Signal] {
	l, _ := dn.requestsByNode.LoadOrStore(node, &fault.RequestLedger[string, syscall.Signal]{Apply: dn.apply})
	return l.(*fault.RequestLedger[string, syscall.Signal])
}

// apply kills a node with the most recently requested signal, or starts it again if no request is left.
func (dn *DownNodes) apply(ctx context.Context, node string, requested []syscall.Signal) error {
	n, err := dn.bench.Node(node)
	if err != nil {
		return err
	}
	if len(requested) == 0 {
		if n.Membership() == cluster.Down {
			return nil
		}
		if m := n.Membership(); n.Running() || m == cluster.Spare || m == cluster.Removed {
			return n.PowerOn() // the node is already running or must not be started, so only restore its network
		}
		return admin.StartNode(ctx, dn.bench, n)
	}
	sig := requested[len(requested)-1]
	switch sig {
	case NoSignal:
		return nil
	case PowerCut:
		if err := n.PowerOff(); err != nil {
			return err
		}
		sig = syscall.SIGKILL
	}
	if err := n.Kill(ctx, sig); !errors.Is(err, cluster.ErrNotRunning) {
		return err
	}
	return nil
}

// perNodeInjections is a fault that consists of one injection for each node.
type perNodeInjections []fault.Injection

// injectOnEachNode calls inject for all nodes at the same time. If one injection fails, it heals the others.
func injectOnEachNode(
	ctx context.Context, nodes []string, inject func(string) (fault.Injection, error),
) (perNodeInjections, error) {
	all := make(perNodeInjections, len(nodes))
	err := fault.RunConcurrently(len(nodes), func(i int) error {
		inj, err := inject(nodes[i])
		if err == nil {
			all[i] = inj
		}
		return err
	})
	if err != nil {
		return nil, fault.HealAfterError(ctx, err, all)
	}
	return all, nil
}

// Set does nothing, because a node's being down has no intensity to change.
func (perNodeInjections) Set(context.Context, fault.Dose) error { return nil }

// Heal heals all nodes at the same time.
func (all perNodeInjections) Heal(ctx context.Context) error {
	return fault.RunConcurrently(len(all), func(i int) error {
		if all[i] == nil {
			return nil
		}
		return all[i].Heal(ctx)
	})
}

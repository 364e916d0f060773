package process

import (
	"context"
	"errors"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/fault"
)

// A permanentKill is an active fault with "restart: never".
type permanentKill struct {
	fault.Injection // keeps the nodes down until it is healed
	nodes           []*cluster.Node
}

// KeepDownPermanently wraps an injection that keeps nodes down, so that healing it does not restart them. It returns an
// error if no replica would be left.
func (b *Bench) KeepDownPermanently(
	ctx context.Context, names []string, dead fault.Injection,
) (fault.Injection, error) {
	nodes, err := b.Nodes(names)
	b.Downs.mu.Lock()
	doomed := slices.Concat(b.Downs.neverRestarted, nodes)
	survives := func(n *cluster.Node) bool { return !slices.Contains(doomed, n) }
	if slices.ContainsFunc(b.Cluster.Nodes(), survives) {
		b.Downs.neverRestarted = doomed
	} else {
		err = errors.New("restart: never would leave no replica to judge")
	}
	b.Downs.mu.Unlock()
	if err != nil {
		return nil, fault.HealAfterError(ctx, err, dead)
	}
	return permanentKill{dead, nodes}, nil
}

// Set does nothing, because a kill has no intensity to change.
func (permanentKill) Set(context.Context, fault.Dose) error { return nil }

// Heal marks the nodes as down for the rest of the run. A node that an action has removed or added meanwhile keeps that
// membership.
func (k permanentKill) Heal(ctx context.Context) error {
	for _, n := range k.nodes {
		if m := n.Membership(); m == cluster.Member || m == cluster.Leaving {
			n.ChangeMembership(cluster.Down)
		}
	}
	return k.Injection.Heal(ctx)
}

// VerifyStillDown verifies the end of a fault with "restart: never": none of its nodes may have a process.
func (m *KillMeter) VerifyStillDown() (fault.Reading, fault.Answer, error) {
	var nodes []abandonedNode
	for _, n := range m.Nodes {
		pids, err := n.Pids()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		nodes = append(nodes, abandonedNode{n.Name(), len(pids), n.Membership() == cluster.Down})
	}
	return fault.JudgeHeal(judgeStillDown, nodes)
}

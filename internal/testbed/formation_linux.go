package testbed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/analysis/traffic"
	"brownout/internal/plan"
	"brownout/internal/target/program"
)

const (
	// ReplicationTimeout is how long a leader may take to send anything to its replicas after a write.
	ReplicationTimeout = 10 * time.Second
	// HeartbeatTimeout is how long to wait for traffic between replicas that may have nothing to exchange.
	HeartbeatTimeout = 2 * time.Second

	trafficPollInterval = 20 * time.Millisecond
)

// ExplainDisagreement returns a [NoClusterError] if err says that the nodes of a user's program were ready after their
// first start, but agreed on no leader. It returns any other error unchanged.
func ExplainDisagreement(t plan.Target, err error) error {
	e, ok := errors.AsType[*cluster.NotReadyError](err)
	if !ok || e.Group == nil || e.Unmatched || t.ReplicaProgram() == nil || !cluster.OnlyNotReady(err) {
		return err
	}
	return &NoClusterError{e.Error()}
}

// A Formation tests, before any fault, that the replicas of a user's program are one cluster with a known leader.
type Formation struct {
	*TrafficMeter
	plan *plan.Plan

	needsLeader bool
}

// WatchFormation starts to count the traffic of a cluster whose nodes are ready.
func WatchFormation(p *plan.Plan, c *cluster.Cluster) *Formation {
	return &Formation{TrafficMeter: StartTrafficMeter(c), plan: p, needsLeader: p.SelectsRoles()}
}

// ConfirmLeaders tests the leaders that were inferred from logs, writes or numbers, and that there is a leader if the
// plan needs one. Its error is a [program.UnknownLeaderError] or a [NoClusterError], unless ctx ends.
func (f *Formation) ConfirmLeaders(ctx context.Context) error {
	layout := f.plan.Target.Layout()
	for _, set := range layout.Sets() {
		first, _ := f.cluster.Node(layout.InSet(set).Example(0))
		if !program.InfersLeader(first) {
			continue
		}
		if err := f.confirmLeaderOf(ctx, first); err != nil {
			return err
		}
	}

	isSearch := f.plan.Search != nil // It has other faults too.
	hasLeader := slices.ContainsFunc(f.cluster.Leaders(), func(name string) bool { return name != "" })
	if hasLeader || isSearch || !f.plan.SelectsRoles() {
		return nil
	}
	return &program.UnknownLeaderError{
		Why:    "the faults select a role, but the nodes report none",
		Remedy: program.SuggestLeaderProbe(f.cluster.Nodes()),
	}
}

// ReconfirmLeaders is like [Formation.ConfirmLeaders] once the clients rely on the leader, and cannot do without it.
func (f *Formation) ReconfirmLeaders(ctx context.Context) error {
	f.needsLeader = true
	return f.ConfirmLeaders(ctx)
}

// confirmLeaderOf tests the inferred leader of n's replica set.
func (f *Formation) confirmLeaderOf(ctx context.Context, n *cluster.Node) error {
	doubt := program.ConfirmLeader(ctx, n)
	if doubt == nil { // The answers may have another meaning now.
		return f.cluster.WaitReady(ctx)
	}

	if !f.needsLeader && !program.DeclaresLeader(n) { // The run goes on without roles.
		return f.cluster.WaitReady(ctx)
	}
	if err := f.ConfirmContact(ctx, n.Set()); err != nil { // Then each node leads a cluster of its own.
		return err
	}
	return doubt
}

// ConfirmContact waits until all replicas of a set have exchanged data, and have no competing leaders. Its leader must
// have acknowledged a write. The error is a [NoClusterError], unless ctx ends.
func (f *Formation) ConfirmContact(ctx context.Context, set string) error {
	layout := f.plan.Target.Layout()
	missesWrite := func(s traffic.Split) bool { return s.HasLeader && layout.InSet(set).Named(s.Parts[0][0]) != nil }
	if splits, _ := f.AwaitContact(ctx, f.plan.Target, ReplicationTimeout, missesWrite); splits != nil {
		evidence := fmt.Sprintf("%s within %v of a write", splits[0], ReplicationTimeout)
		return errors.Join(context.Cause(ctx), &NoClusterError{evidence})
	}
	return f.awaitOneLeader(ctx)
}

// awaitOneLeader waits while several nodes claim to lead. The others may have elected themselves only after the first.
func (f *Formation) awaitOneLeader(ctx context.Context) error {
	deadline := time.Now().Add(ReplicationTimeout)
	for tick := time.Tick(f.cluster.WatchInterval()); ctx.Err() == nil; <-tick {
		group, _ := cluster.Disagreement(f.cluster.Statuses(ctx))
		if group.Rivals() == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return &NoClusterError{group.Views() + group.In()}
		}
	}
	return context.Cause(ctx)
}

// AwaitContact waits until the replica sets have no split that matters, and returns those that remain at the timeout.
// isMeasured is false if the meter has no counters.
func (m *TrafficMeter) AwaitContact(
	ctx context.Context, target plan.Target, timeout time.Duration, matters func(traffic.Split) bool,
) (splits []traffic.Split, isMeasured bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for tick := time.Tick(trafficPollInterval); ; <-tick {
		data, ok := m.Read()
		if !ok {
			return nil, false
		}

		splits = nil
		for _, s := range (traffic.Graph{Target: target, Nodes: target.Layout(), TrafficData: data}).Splits() {
			if matters(s) {
				splits = append(splits, s)
			}
		}
		if splits == nil || ctx.Err() != nil {
			return splits, true
		}
	}
}

// AnySplit makes [TrafficMeter.AwaitContact] wait for all replica sets.
func AnySplit(traffic.Split) bool { return true }

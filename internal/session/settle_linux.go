package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	systems "brownout/internal/target"
	"brownout/internal/testbed"
)

// These constants limit the wait for a store to recover.
const (
	minRecoveryTimeout = 15 * time.Second // lower bound of [recoveryTimeout]
	maxCountedOutage   = 2 * time.Minute  // longest outage that extends the timeout; TCP retransmits at least this often
	// minCountedStartTime applies only to runs with [Options.Lean]. If a node has already spent at least this long
	// starting up during the load, that time is subtracted from the recovery timeout.
	minCountedStartTime = 12 * time.Second
	// minFinalWait is how long to wait at least, after the load has ended, for a node that is still starting up. The
	// host's external load is measured during that wait.
	minFinalWait = 3 * time.Second
)

// verifyFinalState runs after the last fault has been healed. It waits until the nodes agree, reads every key once
// more, and runs the scenario's check commands. It records a failure if the store does not recover.
func (s *session) verifyFinalState(ctx context.Context) error {
	v, verifies := s.load.(recoveryVerifier)
	if verifies {
		if err := v.closeClients(ctx); err != nil {
			return fmt.Errorf("close the load's clients: %w", err)
		}
	}
	began := s.clock.Now()
	endMeasurement, err := s.measureStarvation(ctx)
	if err != nil {
		return err
	}
	defer endMeasurement(nil)
	readTimeout := finalReadTimeout
	healthy := true
	unknown := s.cluster.Reconcile(ctx)
	record := func(f *storeFailure) {
		if f != nil && ctx.Err() == nil {
			f.UnknownMembers = unknown
			f.Start = cmp.Or(f.Start, int64(began))
			f.End = int64(s.clock.Now())
			readTimeout = unhealthyReadTimeout
			healthy = false
			endMeasurement(&f.FailureData)
			s.recordFailure(f)
		}
	}
	failed := s.awaitReplicasCaughtUp(ctx)
	if failed != nil && failed.Stage == run.StageReady && verifies && s.isReadyWithoutStatefulClients(ctx, v) {
		failed = s.awaitReplicasCaughtUp(ctx)
	}
	record(failed)
	// Check the sandboxes even after a failure, because a node is not at fault if the FUSE server of its disk hangs.
	sandboxErr := s.checkSandboxes(ctx)
	if sandboxErr != nil && ctx.Err() == nil {
		s.events.Emit(run.Event{Type: run.TestbedFailed, Text: sandboxErr.Error()})
		readTimeout = unhealthyReadTimeout
	}
	if failed != nil && !slices.ContainsFunc(s.cluster.Nodes(), (*cluster.Node).Running) {
		readTimeout = allDownReadTimeout
	}
	settled := failed == nil && sandboxErr == nil
	s.recordReplicaDigests(ctx, settled)
	if verifies {
		err = v.verify(ctx, readTimeout, settled, record)
	}
	if err == nil && healthy && settled {
		err = errors.Join(s.removeCanaries(ctx), s.runChecks(ctx))
	}
	return cmp.Or(context.Cause(ctx), err)
}

// isReadyWithoutStatefulClients closes the long-lived connections of the load's watchers, lease holders and consumers,
// because they may have used up the store's connection limit. It reports whether the nodes then become ready.
func (s *session) isReadyWithoutStatefulClients(ctx context.Context, v recoveryVerifier) bool {
	if !v.closeStatefulClients(ctx) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sandboxReplyTimeout)
	defer cancel()
	return s.cluster.WaitReady(ctx) == nil
}

// recoveryTimeout returns how long a store gets to recover after the load has ended. It exceeds the default if the
// store's own failover timeouts are longer, or after a long outage, since retries back off for as long as the outage
// lasted.
func recoveryTimeout(p *plan.Plan) time.Duration {
	wait := minRecoveryTimeout
	if k, ok := systems.LookupKind(p.Target.Kind); ok && k.FailoverTime != nil {
		wait = max(wait, k.FailoverTime(k.WithDefaults(p.Target.Config)))
	}
	for _, f := range p.Faults {
		stopsServing := f.Effects().Any(plan.EndsProcess | plan.StallsProcess | plan.DelaysCode)
		if stopsServing || plan.SubsystemOf(f.Kind) == plan.SubsystemNetwork {
			wait = max(wait, min(f.End-f.Start, maxCountedOutage))
		}
	}
	return wait
}

// waitReady waits until the nodes are ready and agree on their leaders. The target's start timeout extends the wait
// only while a node is starting.
func (s *session) waitReady(ctx context.Context, wait time.Duration) error {
	began := time.Now()
	if rest, ok := remainingWait(max(wait, s.Plan.Target.StartTimeout), s.startTimeUnderLoad()); ok {
		if err := s.waitRestarted(ctx, rest); err != nil {
			return err
		}
	}
	for limit := wait; ; limit = min(limit+wait, s.Plan.Target.StartTimeout) {
		ready, cancel := context.WithDeadlineCause(ctx, began.Add(limit), fmt.Errorf("timeout after %v", limit))
		err := s.cluster.WaitReady(ready)
		expired := ready.Err() != nil
		cancel()
		if !expired || ctx.Err() != nil || limit >= s.Plan.Target.StartTimeout || !s.mayStillBeStarting(err) {
			return err
		}
	}
}

// recordDisturbanceTime records the time of the latest event that may have delayed a node's start.
func (s *session) recordDisturbanceTime(e run.Event) {
	switch e.Type {
	case run.NodeStarted, run.FaultFired, run.FaultHealed, run.ActionStarted:
		s.lastDisturbance.Store(clock.MonotonicNow())
	}
}

// startTimeUnderLoad returns how long a node has spent starting up, counted from the last event that may have delayed
// its start. It returns 0 if no node is starting, or if [Options.Lean] is not set.
func (s *session) startTimeUnderLoad() time.Duration {
	if !s.Lean || !slices.ContainsFunc(s.cluster.Nodes(), (*cluster.Node).Starting) {
		return 0
	}
	return time.Duration(clock.MonotonicNow() - s.lastDisturbance.Load())
}

// remainingWait returns how much longer to wait for a node that has been starting up for the duration startingFor,
// given a total timeout of limit. ok is false if startingFor is too short to be subtracted, since the load may have
// slowed the node.
func remainingWait(limit, startingFor time.Duration) (rest time.Duration, ok bool) {
	return max(limit-startingFor, minFinalWait), startingFor >= minCountedStartTime
}

// waitRestarted waits until the nodes that are still starting after a restart have become ready.
func (s *session) waitRestarted(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timeout after %v", limit))
	defer cancel()
	for _, n := range s.cluster.Nodes() {
		if !n.Starting() {
			continue
		}
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// mayStillBeStarting reports whether an unfinished start can explain why the nodes are not ready.
func (s *session) mayStillBeStarting(err error) bool {
	e, ok := errors.AsType[*cluster.NotReadyError](err)
	if ok && e.Group != nil { // a node may pass its ready probe before it has a role
		return e.Group.Rivals() == nil && s.anyNodeRestarted()
	}
	return ok && slices.ContainsFunc(s.cluster.Boxes(), (*cluster.Node).Starting)
}

func (s *session) anyNodeRestarted() bool {
	return slices.ContainsFunc(s.cluster.Boxes(), func(n *cluster.Node) bool { return n.Lives() > 1 })
}

// servingTimeout returns the time that ready nodes get to catch up and serve requests. It is longer after a restart,
// since the node may still be loading its data.
func (s *session) servingTimeout() time.Duration {
	if s.anyNodeRestarted() {
		return max(recoveryTimeout(s.Plan), s.Plan.Target.StartTimeout)
	}
	return recoveryTimeout(s.Plan)
}

// leadershipContestedSince returns the time on the run's clock, in nanoseconds, since which several nodes have claimed
// to be the leader. It returns 0 if that time is unknown.
func (s *session) leadershipContestedSince(st []cluster.Status) int64 {
	g, found := cluster.Disagreement(st)
	since := s.cluster.ContestedSince(g.Set, g.Shard)
	if !found || since.IsZero() {
		return 0
	}
	return int64(since.Sub(s.clock.Time(0)))
}

// awaitReplicasCaughtUp waits until every node is ready and has applied as much of the log as the others, so that the
// final reads see the store's final state. It returns a failure if the nodes do not get there in time.
func (s *session) awaitReplicasCaughtUp(ctx context.Context) *storeFailure {
	began := time.Now()
	waited := s.startTimeUnderLoad()
	if err := s.waitReady(ctx, recoveryTimeout(s.Plan)); err != nil && !isStoreError(err) {
		if e, ok := testbed.StepFailureEvent(s.Plan.Target, err); ok && ctx.Err() == nil {
			s.events.Emit(e)
		} else if ctx.Err() == nil {
			s.events.Emit(run.Event{Type: run.TestbedFailed}.WithError(fmt.Errorf("wait for the nodes after the run: %w", err)))
		}
		return nil
	} else if err != nil {
		st := s.cluster.Statuses(ctx)
		if f := newNotReadyFailure(st); f != nil {
			if waited >= minCountedStartTime {
				f.Start = int64(s.clock.Now() - time.Since(began) - waited)
			}
			f.MultipleLeadersSince = s.leadershipContestedSince(st)
			return f
		}
	}
	return s.awaitCatchUp(ctx)
}

// formatLeaders describes the leaders of each replica set, shard by shard.
func (s *session) formatLeaders() string {
	var sets []string
	for _, set := range s.Plan.Target.Layout().Sets() {
		var shards []string
		for shard := range testbed.NumShards(s.target) {
			shards = append(shards, strings.Join(s.cluster.LeadersOf(set, shard), " and "))
		}
		text := "leader " + shards[0]
		switch leaders := s.cluster.LeadersOf(set, 0); {
		case len(shards) > 1:
			text = "shard leaders " + strings.Join(shards, ", ")
		case len(leaders) > 1:
			text = "leaders " + strings.Join(leaders, ", ")
		case leaders == nil:
			text = "no leader"
		}
		if set != "" {
			text += " in " + set
		}
		sets = append(sets, text)
	}
	return strings.Join(sets, "; ")
}

// checkSandboxes verifies that every node's init process responds. If init hangs, the node's disk hangs too. After all
// faults have healed, that is a failure of the testbed.
func (s *session) checkSandboxes(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, sandboxReplyTimeout,
		fmt.Errorf("no answer within %v", sandboxReplyTimeout))
	defer cancel()
	for _, n := range s.cluster.Nodes() {
		if _, err := n.DiskStats(ctx); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return fmt.Errorf("the sandbox of %s is not responding: %w", n.Name(), err)
		}
	}
	return nil
}

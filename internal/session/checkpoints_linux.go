package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/testbed/replication"
)

const (
	// time for replicas under load to report hashes of their state at the same log index
	digestTimeout      = time.Second
	nodePollInterval   = 20 * time.Millisecond // time between two polls of the nodes
	healthPollInterval = 10 * time.Millisecond // time between two checks of whether the load's requests succeed
	// additional time that the store gets to recover under load, beyond the recovery timeout
	recoveryGracePeriod = 8 * time.Second
)

// errNotRecovered ends a run whose nodes had not recovered from one group of faults before the next was due.
var errNotRecovered = errors.New("the nodes did not recover from a fault, so no further one was injected")

// checkRecovery waits until the store has recovered from a trial, which is one group of faults in a search. The store
// has recovered if it serves the clients, and all replicas apply new writes and are equal.
//
// If the store does not recover, checkRecovery returns an error that ends the trials. The faults of a later trial might
// otherwise repair the store by chance, or be blamed for its failure.
//
// If needsStreak is set, the store must also serve an unbroken series of requests.
func (s *session) checkRecovery(ctx context.Context, needsStreak bool) error {
	began := s.clock.Now()
	if s.cluster.Reconcile(ctx) != nil { // the membership is unknown, so a node may be down on purpose
		s.awaitServing(ctx)
		return nil
	}

	timeout := s.Trials.Recover + recoveryGracePeriod + s.positions.MaxExtraTime()
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s.load.Health(waiting, began, began)
	s.awaitServingSince(waiting, began)

	// The store has served requests by now, so the replicas must apply writes from after the heal.
	catchUp := s.positions.StartCatchUp(time.Now(), timeout)
	var replicas []replication.Result
	keyed := s.Plan.Load.Source().Keyed
	recovered := s.pollUntil(waiting, nodePollInterval, func() bool {
		statuses := s.cluster.Statuses(waiting)
		if waiting.Err() != nil {
			return false
		}
		replicas = catchUp.Update(statuses, time.Now())
		anyUnready := slices.ContainsFunc(statuses, func(st cluster.Status) bool { return !st.Ready })
		if anyUnready || slices.ContainsFunc(replicas, isPending) {
			return false
		}
		if needsStreak {
			return s.load.Health(waiting, began, s.clock.Now()).Stable
		}
		return !keyed || s.load.Health(waiting, began, s.clock.Now()).Served
	})

	if ctx.Err() != nil {
		return nil //nolint:nilerr // The caller reports why the run was canceled.
	}
	if err := s.compareReplicasUnderLoad(ctx); err != nil {
		return err
	}
	if !recovered {
		s.events.Emit(run.Event{
			T: int64(began), Type: run.NodesNotRecovered,
			Text: cmp.Or(describePending(replicas), "a node is not ready, or requests still fail"),
		})
		return errNotRecovered
	}
	return nil
}

// awaitEmptyBacklog waits until no request waits for a free client. It gives up silently after the recovery timeout.
func (s *session) awaitEmptyBacklog(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.Trials.Recover)
	defer cancel()
	s.pollUntil(ctx, healthPollInterval, func() bool { return s.load.Progress().Queued == 0 })
}

// awaitServing waits until the store serves an unbroken series of the load's requests.
func (s *session) awaitServing(ctx context.Context) { s.awaitServingSince(ctx, s.clock.Now()) }

// awaitServingSince waits until the store has served an unbroken series of requests that were sent after the given
// time. It gives up silently after the recovery timeout, because some loads always have errors, and a hang is detected
// when the run is checked. It reports whether the store has served the series.
func (s *session) awaitServingSince(ctx context.Context, since time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, s.Trials.Recover+digestTimeout)
	defer cancel()
	return s.pollUntil(ctx, healthPollInterval, func() bool { return s.load.Health(ctx, since, s.clock.Now()).Stable })
}

// pollUntil calls cond at each interval. It reports whether cond returned true before ctx ended or a cluster member
// stopped running.
func (s *session) pollUntil(ctx context.Context, interval time.Duration, cond func() bool) bool {
	gone := func(n *cluster.Node) bool { return !n.Running() && n.Membership() == cluster.Member }
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for ; ctx.Err() == nil && !slices.ContainsFunc(s.cluster.Nodes(), gone); <-tick.C {
		if cond() {
			return true
		}
	}
	return false
}

package session

import (
	"context"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/testbed/replication"
)

// awaitCatchUp waits until every replica has reached its leader's position or has run out of time, and records the
// outcomes. It returns a failure if a replica is stuck or still catching up.
func (s *session) awaitCatchUp(ctx context.Context) *storeFailure {
	waiting := cluster.StartWait(s.events.Emit, "the replicas to catch up")
	defer waiting.End()
	tick := time.NewTicker(nodePollInterval)
	defer tick.Stop()

	catchUp := s.positions.StartCatchUp(time.Now(), s.servingTimeout())
	for {
		results := catchUp.Update(s.cluster.Statuses(ctx), time.Now())
		if ctx.Err() != nil {
			return nil
		}
		if !slices.ContainsFunc(results, isPending) || slices.ContainsFunc(results, isStuck) {
			s.recordCatchUp(results)
			return newCatchUpFailure(results)
		}
		waiting.For("the replicas to catch up: " + describePending(results))
		<-tick.C
	}
}

func isPending(r replication.Result) bool { return r.Pending }

func isStuck(r replication.Result) bool { return r.Outcome == run.ReplicaStuck }

func describePending(results []replication.Result) string {
	var sentences []string
	for _, r := range results {
		if r.Pending {
			sentences = append(sentences, r.Node+" "+r.Why)
		}
	}
	return strings.Join(sentences, "; ")
}

func (s *session) recordCatchUp(results []replication.Result) {
	if isBeforeLoad := s.clock.Zero() == 0; isBeforeLoad { // A preload also waits for the replicas.
		return
	}

	var data run.CatchUpData
	s.caughtUpLogs = map[string]string{}
	for _, r := range results {
		if r.Outcome == run.ReplicaCaughtUp {
			s.caughtUpLogs[r.Node] = r.Details.Log
		}

		replica := run.ReplicaCatchUp{
			Node: r.Node, Outcome: r.Outcome, Why: r.Why, Unit: r.Details.Unit, Delay: int64(r.Details.Delay),
			NeverMoved: r.NeverMoved,
		}
		if !r.ReachedAt.IsZero() {
			replica.ReachedAt = int64(r.ReachedAt.Sub(s.clock.Time(0)))
		}
		data.Replicas = append(data.Replicas, replica)
	}
	s.events.Emit(run.Event{Type: run.CatchUpEnded, Data: run.Pack(data)})
}

// newCatchUpFailure returns a failure that lists the stuck replicas, or else those that are still catching up. It
// returns nil if there are neither.
func newCatchUpFailure(results []replication.Result) *storeFailure {
	f := &storeFailure{run.FailureData{Stage: run.StageCatchUp}}
	f.StillCatchingUp = !slices.ContainsFunc(results, isStuck)
	for _, r := range results {
		if isStuck(r) || (f.StillCatchingUp && r.Outcome == run.ReplicaCatchingUp) {
			f.addNode(r.Node, r.Why)
		}
	}
	if f.Nodes == nil {
		return nil
	}
	return f
}

package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	systems "brownout/internal/target"
	"brownout/internal/testbed"
)

// Bounds of the wait for a store to recover.
const (
	recoverWithin = 15 * time.Second // at least; see [patience]
	longestOutage = 2 * time.Minute  // that adds to it: TCP retransmits at least this often
	catchUpRounds = 4                // times the patience, for replicas that still advance
)

// settle runs after the last heal: wait until the nodes agree, read every key
// once more, and run the checks. It records a store that does not recover.
func (s *session) settle(ctx context.Context) error {
	v, verifies := s.load.(verifier)
	if verifies {
		if err := v.hangUp(ctx); err != nil {
			return fmt.Errorf("close the load's clients: %w", err)
		}
	}
	began := s.clock.Now()
	measured, err := s.watchWait(ctx)
	if err != nil {
		return err
	}
	defer measured(nil)
	within := readWithin
	healthy := true
	unknown := s.cluster.Reconcile(ctx)
	record := func(f *failure) {
		if f != nil && unknown != nil { // brownout's own change may have cost the quorum
			within = readHasty
			healthy = false
			s.note("members    %s %s, but the membership of %s is unknown", f.Nodes[0].Node, f.Nodes[0].State,
				strings.Join(unknown, ", "))
		} else if f != nil && ctx.Err() == nil {
			f.Start = int64(began)
			f.End = int64(s.clock.Now())
			within = readHasty
			healthy = false
			measured(&f.FailureData)
			s.recordFailure(f)
		}
	}
	failed := s.quiesce(ctx)
	if failed != nil && failed.Stage == run.AtReady && verifies && s.readyWithoutActors(ctx, v) {
		failed = s.quiesce(ctx)
	}
	record(failed)
	// Also after a failure: a node whose disk server hangs is not to blame.
	hangs := s.checkBoxes(ctx)
	if hangs != nil && ctx.Err() == nil {
		s.events.Emit(run.Event{Type: run.TestbedFailed, Text: hangs.Error()})
		within = readHasty
	}
	settled := failed == nil && hangs == nil
	s.compareReplicas(ctx, settled)
	if verifies {
		err = v.verify(ctx, within, settled, record)
	}
	if err == nil && healthy && settled {
		s.runChecks(ctx)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// readyWithoutActors closes the connections of watchers, lease holders and consumers, which may be all that the store
// accepts. It reports whether the nodes are ready then.
func (s *session) readyWithoutActors(ctx context.Context, v verifier) bool {
	if !v.releaseActors(ctx) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, boxWithin)
	defer cancel()
	return s.cluster.WaitReady(ctx) == nil
}

// patience is how long a store gets to recover after the load has ended. Its own timeouts may need longer than
// usual, and so may its retries, which back off for as long as an outage lasted.
func patience(p *plan.Plan) time.Duration {
	wait := max(recoverWithin, p.Target.StartTimeout)
	if k, ok := systems.Named(p.Target.Kind); ok && k.Failover != nil {
		wait = max(wait, k.Failover(k.WithDefaults(p.Target.Config)))
	}
	for _, f := range p.Faults {
		if family, _, _ := strings.Cut(f.Kind, "."); family == "net" || family == "process" || family == "power" {
			wait = max(wait, min(f.End-f.Start, longestOutage))
		}
	}
	return wait
}

// quiesce waits until every node is ready and has applied as much as the
// others, so that the final reads see what a client would see for good.
func (s *session) quiesce(ctx context.Context) *failure {
	wait := patience(s.Plan)
	began := time.Now()
	ready, cancel := context.WithTimeoutCause(ctx, wait, fmt.Errorf("timeout after %v", wait))
	defer cancel()
	if err := s.cluster.WaitReady(ready); err != nil && !byStore(err) {
		if e, ok := testbed.StepFailure(s.Plan.Target, err); ok && ctx.Err() == nil {
			s.events.Emit(e)
		} else if ctx.Err() == nil {
			s.events.Emit(run.Event{Type: run.TestbedFailed, Text: "wait for the nodes after the run: " + err.Error()})
		}
		return nil
	} else if err != nil {
		if f := notReady(s.cluster.Statuses(ctx)); f != nil {
			return f
		}
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	progress := catchUp{}
	for ; ctx.Err() == nil; <-tick.C {
		st := s.cluster.Statuses(ctx)
		if agreed(st) {
			return nil
		}
		f, stuckFor := progress.behind(st, time.Now())
		f.Advancing = stuckFor < wait
		if !f.Advancing || time.Since(began) > catchUpRounds*wait {
			return f
		}
	}
	return nil
}

func agreed(st []cluster.Status) bool {
	for shard := range cluster.Shards(st) {
		all := cluster.Shard(st, shard)
		for _, s := range all {
			if s.Err != nil || s.Applied != all[0].Applied {
				return false
			}
		}
	}
	return true
}

func applied(st []cluster.Status) string {
	var words []string
	shards := cluster.Shards(st)
	for shard := range shards {
		for _, s := range cluster.Shard(st, shard) {
			word := fmt.Sprintf("%s %d", s.Node, s.Applied)
			if s.Err != nil {
				word = s.Node + " does not answer"
			}
			if shards > 1 {
				word += fmt.Sprintf(" of shard %d", shard)
			}
			words = append(words, word)
		}
	}
	return strings.Join(words, ", ")
}

// led says who leads, shard by shard.
func led(leaders []string) string {
	if len(leaders) == 1 && leaders[0] == "" {
		return "no leader"
	}
	if len(leaders) == 1 {
		return "leader " + leaders[0]
	}
	return "shard leaders " + strings.Join(leaders, ", ")
}

// checkBoxes asks the init of every node for a sign of life. One that hangs
// hangs its node's disk too, which no plan asked for once all faults are healed.
func (s *session) checkBoxes(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, boxWithin, fmt.Errorf("no answer within %v", boxWithin))
	defer cancel()
	for _, n := range s.cluster.Nodes() {
		if _, err := n.DiskStats(ctx); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return fmt.Errorf("the sandbox of %s is not responding: %w", n.Name(), err)
		}
	}
	return nil
}

package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	systems "brownout/internal/target"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// Bounds of the wait for a store to recover.
const (
	recoverWithin = 15 * time.Second // at least; see [patience]
	longestOutage = 2 * time.Minute  // that adds to it: TCP retransmits at least this often
	catchUpRounds = 4                // times the patience, for replicas that still advance
	probeKey      = "bo-probe-1"
)

// settle runs after the last heal: wait until the nodes agree, read every key
// once more, and run the checks. It records a store that does not recover.
func (s *session) settle(ctx context.Context) error {
	if s.clients != nil {
		if err := s.clients.HangUp(ctx, s.spec()); err != nil {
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
	if failed != nil && failed.Stage == run.AtReady && s.readyWithoutActors(ctx) {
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
	if s.clients != nil {
		err = s.readBack(ctx, within, settled, record)
	}
	if err == nil && healthy && settled {
		s.runChecks(ctx)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// readyWithoutActors closes the connections of watchers, lease holders and consumers, which may be all that the store
// accepts. It reports whether the nodes are ready then.
func (s *session) readyWithoutActors(ctx context.Context) bool {
	w, _ := catalog.Named(s.Plan.Load.Kind)
	if w.Actors == nil || s.clients.Release(ctx, s.spec(), readHasty) != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, boxWithin)
	defer cancel()
	return s.cluster.WaitReady(ctx) == nil
}

// readBack reads every written key, and records a settled store that serves no request.
func (s *session) readBack(ctx context.Context, within time.Duration, settled bool, record func(*failure)) error {
	back, err := s.clients.ReadBack(ctx, s.spec(), nil, within)
	if err == nil {
		err = s.clients.Release(ctx, s.spec(), 0)
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("final reads: %w", err)
	}
	ended := s.clock.Now()
	defer func() {
		s.events.Emit(run.Event{T: int64(ended), Type: run.FinalReads, Data: run.Pack(run.FinalReadsData{
			Keys: int64(back.Keys), Unread: int64(len(back.Missing)), Took: int64(back.Took),
		})})
	}()
	// Nodes may report that they are ready and serve nothing. One client alone confirms it, since many at
	// once can overload a correct store.
	var failed *failure
	switch w, _ := catalog.Named(s.Plan.Load.Kind); {
	case !settled || ctx.Err() != nil:
	case len(back.Missing) > 0:
		failed, err = s.confirm(ctx, run.AtReads, w.Final(back.Missing[0]))
		record(failed)
		if failed == nil && err == nil { // the store serves one client, so that one reads the rest
			rest, err := s.clients.ReadBack(ctx, s.spec(), back.Missing, within)
			if err != nil {
				return fmt.Errorf("final reads: %w", err)
			}
			back.Missing = rest.Missing
		}
	case s.unanswered && len(s.Plan.Faults)+len(s.Plan.Actions) > 0 && back.Keys > 0:
		failed, err = s.confirm(ctx, run.AtWrites, w.Write(probeKey))
		record(failed)
	}
	return err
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

// confirm sends one request with one client, again and again, and returns a failure if it never succeeds.
func (s *session) confirm(ctx context.Context, stage run.Stage, req history.Request) (*failure, error) {
	refusal, err := s.clients.Probe(ctx, s.spec(), workload.Probe{Request: req, Within: patience(s.Plan)})
	if refusal == nil {
		return nil, testbed.Wrap("probe the store", err)
	}
	f := &failure{run.FailureData{Stage: stage}}
	f.add(cmp.Or(refusal.Node, s.firstNode()), fmt.Sprintf("serves no %s: %s", req.Kind, refusal.Error))
	return f, nil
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

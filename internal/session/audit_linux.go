package session

import (
	"cmp"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// auditSpec returns the settings for the load generator's audit of a plan's store. hasLeader is true if the nodes
// report a leader.
func auditSpec(p *plan.Plan, g *run.Guarantees, led bool) workload.AuditSpec {
	var linearizable, durable, timed bool
	for _, e := range p.Expect {
		switch s, _ := expect.Parse(e.Text); s.Check { // cannot fail: the scenario was validated
		case expect.Linearizable:
			linearizable = true
		case expect.Durable:
			durable = true
		default:
			timed = true
		}
	}
	a := workload.AuditSpec{Replicated: p.Target.Nodes > 1}
	a.EveryWrite = a.Replicated && !led && (durable || linearizable) && !timed
	if g == nil || cmp.Or(p.Load.Kind, catalog.Default) != catalog.Default {
		return a
	}
	stale := g.Consistency.Promised == run.PromisedNo
	a.Lagging = stale || a.Replicated && (!led || g.Consistency.Promised != run.PromisedYes)
	// For a built-in target, stale reads are reported unless the scenario expects only durability.
	a.Converge = stale && !linearizable && (durable || p.Target.Program != nil)
	return a
}

// hasLeader reports whether the nodes report a leader.
func (s *session) hasLeader() bool {
	return slices.ContainsFunc(s.cluster.Leaders(), func(name string) bool { return name != "" })
}

// A lossDetector converts a run's events into notices that mark, for the load's audit, when writes may have been lost.
type lossWatch struct {
	replicated, led bool
	open            map[string]bool // active faults, and nodes that exited and are not ready yet
	failedOver      bool            // the leader has changed since active was last empty
}

// notice returns the audit notice for an event. It returns false if the event is irrelevant to the audit.
func (w *lossWatch) notice(e run.Event) (workload.Notice, bool) {
	var loss bool
	unannounced := w.replicated && !w.led // without leader events, assume that any fault causes a failover
	switch e.Type {
	case run.NodeExited:
		w.open["node "+e.Node] = true
		loss = true
	case run.NodeReady:
		loss = w.replicated && w.open["node "+e.Node] // other replicas served the reads while this node was down
		delete(w.open, "node "+e.Node)
	case run.LeaderChanged:
		w.failedOver = true
		loss = w.replicated && e.Node != ""
	case run.FaultFired:
		w.open[e.Fault] = true
		loss = unannounced
	case run.FaultHealed, run.FaultFailed:
		delete(w.open, e.Fault)
		loss = unannounced || w.replicated && w.failedOver // a deposed leader discards its writes
	case run.ActionStarted, run.ActionEnded:
		loss = unannounced
	default:
		return workload.Notice{}, false
	}
	w.failedOver = w.failedOver && len(w.open) > 0
	return workload.Notice{Loss: loss, Faulty: len(w.open) > 0}, true
}

// forwardEvents passes all further events to the load's audit and to the heal tracker.
func (s *session) follow() {
	s.heals = newHeals(s.Plan)
	w := &lossWatch{replicated: s.audit.Replicated, led: s.hasLeader(), open: map[string]bool{}}
	a, audits := s.load.(auditor)
	s.follower.Store(new(func(e run.Event) {
		s.heals.take(e)
		if n, ok := w.notice(e); ok && audits {
			a.Notify(n)
		}
	}))
}

// onEvent is the event log's watch function. It is never called concurrently.
func (s *session) onEvent(e run.Event) {
	s.noteChange(e)
	if f := s.follower.Load(); f != nil {
		(*f)(e)
	}
	if s.Event != nil {
		s.Event(e)
	}
}

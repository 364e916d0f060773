package session

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// newAuditSpec returns the settings with which the load generator looks for lost writes. After a crash or a failover,
// the generator reads each key before it next writes that key, because the write would hide a lost value. hasLeader is
// true if the nodes report a leader.
func newAuditSpec(p *plan.Plan, g *run.Guarantees, hasLeader bool) workload.AuditSpec {
	var linearizable, durable, expectsMetrics bool
	for _, e := range p.Expect {
		switch s, _ := expect.Parse(e.Text); s.Kind { // cannot fail: the scenario was validated
		case expect.Linearizable:
			linearizable = true
		case expect.Durable:
			durable = true
		default:
			expectsMetrics = true
		}
	}
	a := workload.AuditSpec{Replicated: p.Target.Nodes > 1}
	a.Leaderless = a.Replicated && !hasLeader
	a.ReadBeforeEveryWrite = a.Leaderless && (durable || linearizable) && !expectsMetrics
	a.ClaimsLeaderReads = linearizable || testbed.ClaimsLeaderReadsByDefault(p, g)
	if g == nil || cmp.Or(p.Load.Kind, catalog.Default) != catalog.Default {
		return a
	}
	stale := g.Consistency.Promised == run.PromisedNo
	a.StaleReads = stale || (a.Replicated && (!hasLeader || g.Consistency.Promised != run.PromisedYes))
	// If reads may be stale, the final reads can retry until they see the latest value. For a built-in target, they do
	// so only if the scenario expects durability but not linearizability; otherwise the stale reads are reported.
	a.AwaitConvergence = stale && !linearizable && (durable || p.Target.Program != nil)

	// A key-value API over HTTP may have a cache, even on a single node.
	if isHTTPAPI := p.Load.RemovesKeys; isHTTPAPI && g.Consistency.Promised != run.PromisedYes {
		a.StaleReads = true
		a.RereadOldValues = true
	}
	return a
}

// hasLeader reports whether the nodes report a leader.
func (s *session) hasLeader() bool {
	return slices.ContainsFunc(s.cluster.Leaders(), func(name string) bool { return name != "" })
}

// A lossDetector watches a run's events for moments at which the store may have lost writes, such as crashes and
// failovers. It turns them into notices for the load generator, which then reads each key before overwriting it.
type lossDetector struct {
	replicated, hasLeader bool
	isSearch              bool // its faults end before they are measured
	// activeDisruptions has the active faults, and the nodes that have exited and are not ready yet.
	activeDisruptions map[string]disruption
	failedOver        bool // whether the leader has changed since activeDisruptions was last empty
}

type disruption struct {
	effects plan.Effects
	nodes   []string
	targets []string // the nodes that all its links have in common
	// awaitsCall is set for a fault on calls that a read may make, until it is verified.
	awaitsCall bool
}

func newDisruption(fired run.Event) disruption {
	effects := plan.EffectsOf(fired.Kind, fired.Requested)
	isOnDiskReads := plan.SubsystemOf(fired.Kind) == plan.SubsystemDisk && fired.Requested["op"] == "read"

	d := disruption{effects: effects, awaitsCall: isOnDiskReads || effects.Any(plan.DelaysCode)}
	return d.alsoAt(fired.Site())
}

// alsoAt returns the disruption with the nodes that a site touches. A node that a fault has left stays in it, since the
// node may still be in its last pause.
func (d disruption) alsoAt(site run.Site) disruption {
	nodes := slices.Concat(d.nodes, site.Nodes)
	for _, link := range site.Links {
		nodes = append(nodes, link.From, link.To)
	}

	slices.Sort(nodes)
	d.nodes = slices.Compact(nodes)
	d.targets = site.CommonEndpoints()
	return d
}

// noticeFor returns the notice to send to the load generator for an event. It returns false if the event needs no
// notice.
func (d *lossDetector) noticeFor(e run.Event, isFailover bool) (workload.AuditNotice, bool) {
	notice := workload.AuditNotice{At: time.Duration(e.T), Failover: isFailover}
	silentFailover := d.replicated && !d.hasLeader // without leader events, assume that any fault causes a failover

	switch e.Type {
	case run.NodeExited:
		d.activeDisruptions["node "+e.Node] = disruption{effects: plan.EndsProcess}
		notice.Loss = true
		notice.Exited = e.Node
	case run.NodeReady:
		_, wasDown := d.activeDisruptions["node "+e.Node]
		notice.Loss = d.replicated && wasDown // other replicas served the reads while this node was down
		notice.Returned = e.Node
		delete(d.activeDisruptions, "node "+e.Node)
	case run.LeaderChanged:
		d.failedOver = d.failedOver || isFailover
		notice.Loss = d.replicated && isFailover
	case run.FaultFired:
		fault := newDisruption(e)
		d.activeDisruptions[e.Fault] = fault
		if fault.effects.Any(plan.DropsConnections) {
			notice.Hit = fault.nodes
		}
		notice.Loss = silentFailover
	case run.FaultChanged:
		fault, isActive := d.activeDisruptions[e.Fault]
		if hasMoved := len(e.Nodes) > 0; !isActive || !hasMoved {
			return workload.AuditNotice{}, false
		}
		d.activeDisruptions[e.Fault] = fault.alsoAt(e.Site())
	case run.FaultMeasured:
		fault := d.activeDisruptions[e.Fault]
		if !fault.awaitsCall || e.Bit != run.EffectVerified {
			return workload.AuditNotice{}, false
		}
		fault.awaitsCall = false
		d.activeDisruptions[e.Fault] = fault
	case run.FaultHealed, run.FaultFailed:
		delete(d.activeDisruptions, e.Fault)
		notice.Loss = silentFailover || (d.replicated && d.failedOver) // a deposed leader discards its writes
	case run.ActionStarted, run.ActionEnded:
		notice.Loss = silentFailover
		notice.Handover = e.Type == run.ActionStarted && (e.Kind == plan.LeaderMove || e.Kind == plan.Exec)
	default:
		return workload.AuditNotice{}, false
	}

	d.failedOver = d.failedOver && len(d.activeDisruptions) > 0
	d.addActiveDisruptions(&notice)
	return notice, true
}

func (d *lossDetector) addActiveDisruptions(notice *workload.AuditNotice) {
	var effects plan.Effects
	for _, active := range d.activeDisruptions {
		effects |= active.effects
		if !active.effects.Any(plan.EndsProcess) {
			notice.Impaired = append(notice.Impaired, active.nodes...)
		}
		if active.awaitsCall && !d.isSearch {
			notice.Unread = append(notice.Unread, active.nodes...)
		}
		if active.effects.Any(plan.StallsProcess | plan.DropsConnections) {
			notice.Severed = append(notice.Severed, active.nodes...)
			notice.Isolated = append(notice.Isolated, active.targets...)
		}
	}

	notice.Faulty = len(d.activeDisruptions) > 0
	notice.RequestFault = effects.Any(plan.AltersRequests)
	notice.Starved = effects.Any(plan.StarvesProcess)
	notice.ReplicaOutage = d.replicated && effects.Any(plan.EndsProcess|plan.DropsConnections)
}

// forwardEvents passes all further events to the tracker of healed faults and, as notices of possible write loss, to
// the load generator.
func (s *session) forwardEvents() {
	s.healTracker = newHealTracker(s.Plan)
	w := &lossDetector{
		replicated: s.auditSpec.Replicated, hasLeader: s.hasLeader(),
		activeDisruptions: map[string]disruption{},
	}
	w.isSearch = s.isSearch()
	a, audits := s.load.(onlineChecker)
	s.eventHook.Store(new(func(e run.Event, isFailover bool) {
		s.healTracker.onEvent(e)
		if s.steering != nil {
			s.steering.onEvent(e)
		}
		if n, ok := w.noticeFor(e, isFailover); ok && audits {
			a.Notify(n)
		}
	}))
}

// onEvent is called by the event log for each event. It is never called concurrently.
func (s *session) onEvent(e run.Event) {
	s.recordDisturbanceTime(e)
	s.notePlannedChange(e)
	isFailover := s.leaders.IsFailover(e)
	if f := s.eventHook.Load(); f != nil {
		(*f)(e, isFailover)
	}
	if s.Event != nil {
		s.Event(e)
	}
}

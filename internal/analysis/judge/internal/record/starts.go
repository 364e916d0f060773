package record

import (
	"math"
	"slices"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A startTracker knows when a node's application had certainly started. Before that, and while it shuts down, the web
// server around it may answer every request with 404.
type startTracker struct {
	nodes map[string]*nodeStarts
}

// nodeStarts divides a node's time into lives. One begins whenever its process starts, or may begin to end.
type nodeStarts struct {
	beginnings []int64 // of each life but the first, sorted
	startedAt  []int64 // for each life, the time of the first evidence that the application runs
}

func newStartTracker(rec *Record) *startTracker {
	t := &startTracker{nodes: map[string]*nodeStarts{}}
	for _, node := range rec.Nodes {
		n := &nodeStarts{}
		t.nodes[node.Name] = n
		for _, e := range rec.Events {
			if e.T > 0 && beginsLife(e, node.Name) {
				n.beginnings = append(n.beginnings, e.T-FaultTimeSlackNanos)
			}
		}
		slices.Sort(n.beginnings)
		n.startedAt = slices.Repeat([]int64{math.MaxInt64}, len(n.beginnings)+1)

		program := rec.ProgramOf(node.Name)
		probesApplication := DeclaresReadiness(program) || program.Leader.HTTP != ""
		for _, e := range rec.Events {
			if e.Type == run.NodeReady && e.Node == node.Name && probesApplication {
				n.noteEvidence(n.lifeAt(e.T), e.T)
			}
		}
	}
	return t
}

func beginsLife(e run.Event, node string) bool {
	switch e.Type {
	case run.NodeStarted:
		return e.Node == node
	case run.FaultFired:
		return EffectsOfEvent(e).Any(plan.EndsProcess) && e.Site().Touches(node)
	}
	return e.Type == run.ActionStarted && (e.Nodes == nil || e.Site().Touches(node))
}

// add takes an operation as evidence, and reports whether its node had started when it was sent. t may be nil.
func (t *startTracker) add(o *history.Op) (hadStarted bool) {
	if t == nil || t.nodes[o.Node] == nil {
		return false
	}

	n := t.nodes[o.Node]
	life := n.lifeAt(o.Return)
	hasServed := o.Outcome == history.OK && (o.Kind == history.Put || o.Result != nil)
	// A follower may refuse every request. Before its first restart, that shows that 404 is not its only reply.
	repliesOtherwise := life == 0 && o.Kind == history.Get && o.Outcome != history.OK && !o.MayBeAbsent()
	if (hasServed || repliesOtherwise) && n.lifeAt(o.Call) == life {
		n.noteEvidence(life, o.Return)
	}
	return n.startedAt[life] <= o.Call
}

func (n *nodeStarts) lifeAt(at int64) int {
	life, _ := slices.BinarySearch(n.beginnings, at)
	return life
}

func (n *nodeStarts) noteEvidence(life int, at int64) { n.startedAt[life] = min(n.startedAt[life], at) }

// ProgramOf returns the program of a node, or the zero value if the node runs a built-in store.
func (rec *Record) ProgramOf(name string) plan.Program {
	node, _ := rec.Nodes.Find(name)
	for _, g := range rec.Plan.Target.NodeGroups() {
		if g.Name == node.Group {
			return ValueOrZero(rec.Plan.Target.Of(g).Program)
		}
	}
	return plan.Program{}
}

// DeclaresReadiness reports whether a program has a readiness probe that needs more than an open port.
func DeclaresReadiness(p plan.Program) bool { return p.Ready.Asked() && p.Ready.TCP == 0 }

package hunt

import (
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// An operation is a sequence of operator actions that a plan can have. Its parameters are those of a [template].
type operation struct {
	steps []step
	downs bool // it takes a node away, in addition to the plan's faults
}

// A step is an action and the time that a plan leaves for it.
type step struct {
	kind, params string
	length       time.Duration
}

// operations leave the cluster with the same members, so that later plans can name them.
var operations = []operation{
	{steps: []step{{plan.LeaderMove, "on: leader", time.Second}}},
	{steps: []step{{plan.LeaderMove, "on: leader, to: {who}", time.Second}}},
	{steps: []step{{plan.StoreSnapshot, "on: {who}", time.Second}}},
	{steps: []step{{plan.StoreCompact, "on: {who}", time.Second}}},
	{steps: []step{{plan.StoreDefragment, "on: {who}", time.Second}}},
	{steps: []step{{plan.NodeRestart, "on: {who}", 2 * time.Second}}, downs: true},
	{steps: []step{{plan.NodeRestart, "on: all", 4 * time.Second}}, downs: true},
	{downs: true, steps: []step{
		{plan.MemberRemove, "on: {who}", time.Second}, {plan.MemberAdd, "on: {who}", 3 * time.Second},
	}},
}

// IsAction reports whether an entry of a plan belongs into timeline.actions.
func (f Fault) IsAction() bool {
	_, ok := plan.ActionNamed(f.Kind)
	return ok
}

// split returns the faults and the actions among a plan's entries.
func split(all []Fault) (faults, actions []Fault) {
	return slices.DeleteFunc(slices.Clone(all), Fault.IsAction),
		slices.DeleteFunc(slices.Clone(all), func(f Fault) bool { return !f.IsAction() })
}

// entries returns an operation on a node from a time on.
func (o operation) entries(r sampler, node string, at time.Duration) (out []Fault) {
	for _, s := range o.steps {
		out = append(out, Fault{At: at, For: s.length, Kind: s.kind, Params: r.fill(s.params, node)})
		at += s.length
	}
	return out
}

// UseActions makes the generator add an operator action to about half of its plans. valid reports whether the target
// accepts a timeline. Actions have a random stream of their own, so a seed gives the same faults with and without them.
func (d *Generator) UseActions(valid func([]Fault) bool) {
	d.operations = slices.DeleteFunc(slices.Clone(operations), func(o operation) bool {
		return !valid(o.entries(sampler{}, d.replicas[0], 0))
	})
}

// withAction returns p, or p with an operation that begins while its faults are active.
func (d *Generator) withAction(r sampler, p Plan) Plan {
	if len(d.operations) == 0 || r.IntN(2) == 0 {
		return p
	}
	o := d.operations[r.IntN(len(d.operations))]
	at := time.Duration(r.Int64N(int64(p.length()))).Truncate(10 * time.Millisecond)
	p.Faults = append(slices.Clone(p.Faults), o.entries(r, r.node(d.replicas), at)...)
	p.Survivable = p.Survivable && !o.downs
	return p
}

// leftCluster reports whether a node was not a full member at the end of a run, so that it need not be ready.
func leftCluster(events []run.Event, node string) bool {
	for _, e := range slices.Backward(events) {
		if e.Type == run.MemberChanged && e.Node == node {
			return e.Kind != run.MemberJoined
		}
	}
	return false
}

// ActionCount counts the actions of one kind that a hunt ran.
type ActionCount struct {
	Run      int `json:"run"`
	Verified int `json:"verified"`
}

func (t *Tally) addActions(events []run.Event) {
	for _, e := range events {
		if e.Type != run.ActionEnded {
			continue
		}
		c := t.Actions[e.Kind]
		c.Run++
		if e.Bit == run.BitYes {
			c.Verified++
		}
		t.Actions[e.Kind] = c
	}
}

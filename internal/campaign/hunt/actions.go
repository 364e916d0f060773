package hunt

import (
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An actionSequence is a sequence of operator actions that the generator can add to a plan. Its parameters use the
// placeholders of a [faultTemplate].
type actionSequence struct {
	steps         []actionStep
	takesNodeDown bool // whether the sequence takes a node out of service, in addition to the plan's faults
}

// An actionStep is one operator action and the time that a plan allows for it.
type actionStep struct {
	kind, params string
	length       time.Duration
}

// actionSequences lists the operator actions that a plan can have. Each sequence leaves the cluster's membership
// unchanged, so that later plans can name the same nodes.
var actionSequences = []actionSequence{
	{steps: []actionStep{{plan.LeaderMove, "on: leader", time.Second}}},
	{steps: []actionStep{{plan.LeaderMove, "on: leader, to: {who}", time.Second}}},
	{steps: []actionStep{{plan.StoreSnapshot, "on: {who}", time.Second}}},
	{steps: []actionStep{{plan.StoreCompact, "on: {who}", time.Second}}},
	{steps: []actionStep{{plan.StoreDefragment, "on: {who}", time.Second}}},
	{steps: []actionStep{{plan.NodeRestart, "on: {who}", 2 * time.Second}}, takesNodeDown: true},
	{steps: []actionStep{{plan.NodeRestart, "on: all", 4 * time.Second}}, takesNodeDown: true},
	{takesNodeDown: true, steps: []actionStep{
		{plan.MemberRemove, "on: {who}", time.Second}, {plan.MemberAdd, "on: {who}", 3 * time.Second},
	}},
}

// timelineEntries returns the sequence as timeline entries that target node and start at the time at.
func (a actionSequence) timelineEntries(r sampler, node string, at time.Duration) (out []search.Fault) {
	for _, s := range a.steps {
		out = append(out, search.Fault{At: at, For: s.length, Kind: s.kind, Params: r.fillPlaceholders(s.params, node)})
		at += s.length
	}
	return out
}

// UseActions makes the generator add an operator action to about half of its plans. valid reports whether the target
// accepts a timeline. Actions use a separate random stream, so a seed gives the same faults with and without them.
func (d *Generator) UseActions(valid func([]search.Fault) bool) {
	d.actionSequences = slices.DeleteFunc(slices.Clone(actionSequences), func(o actionSequence) bool {
		return !valid(o.timelineEntries(sampler{}, d.replicas[0], 0))
	})
}

// withAction returns the plan p. With probability 1/2, it adds a random sequence of operator actions that begins before
// p's last fault ends.
func (d *Generator) withAction(r sampler, p Plan) Plan {
	if len(d.actionSequences) == 0 || r.IntN(2) == 0 {
		return p
	}
	o := d.actionSequences[r.IntN(len(d.actionSequences))]
	at := time.Duration(r.Int64N(int64(p.length()))).Truncate(10 * time.Millisecond)
	p.Faults = append(slices.Clone(p.Faults), o.timelineEntries(r, r.pickNode(d.replicas), at)...)
	p.Survivable = p.Survivable && !o.takesNodeDown
	return p
}

// An ActionCount counts the operator actions of one kind that a hunt ran, and how many of them were verified.
type ActionCount struct {
	Run      int `json:"run"`
	Verified int `json:"verified"`
}

func (t *CoverageTally) addActions(events []run.Event) {
	for _, e := range events {
		if e.Type != run.ActionEnded {
			continue
		}
		c := t.Actions[e.Kind]
		c.Run++
		if e.Bit == run.EffectVerified {
			c.Verified++
		}
		t.Actions[e.Kind] = c
	}
}

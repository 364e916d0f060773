// Package hunt makes plans of faults that nobody thought of, and the smallest one of a plan that
// breaks a store's promise.
//
//	Drawer ─plans─► Session ─Bed.Play─► Outcome ─► Tally, Report
//	                                       └─broken─► Reproduce ─► Shrink ─► Confirm ─► Curve ─► scenario file
//
// What is played follows from a seed, from what was played before, and from whether a plan fails.
// Nothing here needs root: the command passes the [Bed] that makes runs.
package hunt

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/seed"
)

// A Cell is what a plan combines: a family of faults, whom it hurts, and what the store is busy
// with then.
type Cell struct {
	Family string `json:"family"`
	Role   string `json:"role"`
	Moment string `json:"moment"`
}

// Coverage is how often each combination was played.
type Coverage map[Cell]int

// A Plan is some faults that are in force together or one shortly after the other.
type Plan struct {
	Cell   Cell
	Faults []Fault // their times count from the plan's start
	Main   int     // the one of them that Cell names

	// Survivable says that no more than a minority of the nodes is hurt at once. The store must
	// answer again soon after it. After others it must only have lost and mixed up nothing.
	Survivable bool
}

func (p Plan) length() (end time.Duration) {
	for _, f := range p.Faults {
		end = max(end, f.end())
	}
	return end
}

// A Drawer draws plans for a target.
type Drawer struct {
	Seed  uint64
	Nodes int

	// NoStrictNames gives every power loss the default model. All other draws stay the same.
	NoStrictNames bool

	ways    []way
	roles   []string // the last one is all
	moments []moment
	can     func(Fault) bool
}

// NewDrawer returns one that leaves out the faults, roles and moments that host or target cannot have,
// by an example of each.
func NewDrawer(seed uint64, nodes int, can func(Fault) bool) *Drawer {
	d := &Drawer{Seed: seed, Nodes: nodes, roles: []string{named, all}, can: can}
	r := dice{rand.New(rand.NewPCG(seed, 0))}
	able := func(kind, words, who string) bool {
		return can(Fault{For: longest, Kind: kind, Words: r.fill(words, who)})
	}
	for _, w := range ways {
		if (nodes > 1 || w.family != "net") && able(w.kind, w.words, "n1") {
			d.ways = append(d.ways, w)
		}
	}
	if len(d.ways) > 0 && able(d.ways[0].kind, d.ways[0].words, "one follower") {
		d.roles = []string{leader, follower, all}
	}
	for _, m := range moments {
		if m.kind == "" || able(m.kind, m.words, "n1") {
			d.moments = append(d.moments, m)
		}
	}
	return d
}

// Cells returns all combinations that can be drawn.
func (d *Drawer) Cells() (out []Cell) {
	var families []string
	for _, w := range d.ways {
		if !slices.Contains(families, w.family) {
			families = append(families, w.family)
		}
	}
	for _, f := range families {
		for _, role := range d.roles {
			for _, m := range d.moments {
				out = append(out, Cell{f, role, m.name})
			}
		}
	}
	return out
}

// Draw returns the plans of a run. The same seed, number of the run and coverage give the same
// ones. What was played seldom is drawn most. No plan aims at a moment that is out of reach.
//
// The last two plans cut the power of all nodes. Whatever was acknowledged on a cluster has to be there
// after the first, and what a recovery gets wrong often shows only in the next one.
func (d *Drawer) Draw(run, plans int, played Coverage, outOfReach ...string) []Plan {
	r := dice{seed.Stream(d.Seed, fmt.Sprintf("hunt %d", run))}
	cells := slices.DeleteFunc(d.Cells(), func(c Cell) bool { return slices.Contains(outOfReach, c.Moment) })
	weights := make([]float64, len(cells))
	for i, c := range cells {
		weights[i] = weight(played[c])
	}
	out := make([]Plan, 0, plans)
	for range plans {
		i := r.weighted(weights)
		out = append(out, d.plan(r, cells[i]))
		weights[i] *= weight(played[cells[i]]+1) / weight(played[cells[i]])
		for k, c := range cells { // a cluster has settings of its own, and is to meet every moment with them
			if c.Moment == cells[i].Moment {
				weights[k] *= weight(1)
			}
		}
	}
	if slices.ContainsFunc(d.ways, func(w way) bool { return w.kind == "power.loss" }) {
		for i := max(plans-2, 1); i < plans; i++ {
			f := Fault{For: r.time(shortest, time.Second), Kind: "power.loss", Words: "on: all, " + strictNames + ", restart: " + itsLength}
			out[i] = Plan{Cell: Cell{"power", all, moments[0].name}, Faults: []Fault{f}}
		}
	}
	if d.NoStrictNames {
		for i := range out {
			out[i].Faults = withDefaultNames(out[i].Faults)
		}
	}
	return out
}

// weight is how likely a combination is that was played so often, compared with others.
func weight(played int) float64 { return 1 / float64((1+played)*(1+played)*(1+played)) }

func (d dice) weighted(weights []float64) int {
	sum := 0.0
	for _, w := range weights {
		sum += w
	}
	at := d.Float64() * sum
	for i, w := range weights {
		if at -= w; at < 0 {
			return i
		}
	}
	return len(weights) - 1
}

// Turns returns settings of a target for a run, so that its rarer paths are used: those of
// kvserver take turns, others have none. It also returns the moments that these settings rule out.
func Turns(target string, run int) (out []Setting, outOfReach []string) {
	if target != "kvserver" {
		return nil, nil
	}
	out = []Setting{{"target.config.reads=" + []string{"readindex", "lease"}[run%2]}}
	switch run % 3 { // snapshots that hold nearly all of the log, or that come all the time, or seldom
	case 0:
		out = append(out, Setting{"target.config.snapshot_threshold=32", "target.config.snapshot_interval=50ms", "target.config.trailing_logs=1"})
		outOfReach = []string{snapshotInstall} // a wal still serves deleted entries from its newest file
	case 1:
		out = append(out, Setting{"target.config.snapshot_threshold=16", "target.config.snapshot_interval=20ms", "target.config.trailing_logs=64"})
		out = append(out, Setting{"target.config.log=bolt"})
	default:
		outOfReach = []string{snapshotInstall, logTruncation}
	}
	if run%4 != 3 { // elections that take less than most faults
		out = append(out, Setting{"target.config.heartbeat=300ms", "target.config.election=300ms", "target.config.lease=150ms"})
	}
	return out, outOfReach
}

const (
	shortest = 300 * time.Millisecond // of a fault
	longest  = 3500 * time.Millisecond

	// mostDraws is how often the values of a fault are drawn. If none fit, the run says what is wrong with the last.
	mostDraws = 20
)

func (d *Drawer) plan(r dice, c Cell) Plan {
	p := Plan{Cell: c, Survivable: c.Role != all && r.IntN(3) > 0 && d.Nodes > 2}
	m := momentNamed(c.Moment)
	who, at := c.Role, time.Duration(0)
	if m.kind != "" {
		victim := r.node(d.Nodes)
		opener := Fault{For: r.time(m.least, m.most), Kind: m.kind, Words: r.fill(m.words, victim)}
		p.Faults = append(p.Faults, opener)
		if m.same && (c.Role == follower || c.Role == named) {
			who = victim
		}
		switch {
		case m.after:
			at = opener.For + r.time(10*time.Millisecond, 800*time.Millisecond)
		case p.Survivable && d.Nodes < 5: // the two may hurt different nodes, and one is a minority
			at = opener.For
		default:
			at = r.time(100*time.Millisecond, opener.For)
		}
	}
	p.Main = len(p.Faults)
	p.Faults = append(p.Faults, d.fault(r, c.Family, who, at))
	if !p.Survivable && r.IntN(2) == 0 {
		other := d.ways[r.IntN(len(d.ways))]
		p.Faults = append(p.Faults, d.fault(r, other.family, d.roles[r.IntN(len(d.roles)-1)], r.time(100*time.Millisecond, 2*time.Second)))
	}
	return p
}

func (d *Drawer) fault(r dice, family, who string, at time.Duration) Fault {
	var of []way
	for _, w := range d.ways {
		if w.family == family {
			of = append(of, w)
		}
	}
	w := of[r.IntN(len(of))]
	switch {
	case who == follower:
		who = "one follower"
	case who == named:
		who = r.node(d.Nodes)
	case who == all && family == "net":
		who = "every pair"
	}
	// Not all values go together: a long delay cannot be measured in a short fault.
	var f Fault
	for range mostDraws {
		if f = (Fault{At: at, For: r.time(w.least, longest), Kind: w.kind, Words: r.fill(w.words, who)}); d.can(f) {
			break
		}
	}
	return f
}

package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"brownout/internal/analysis/trace"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A growth is how much longer a typical request took in a slow time, by stage and node, or the slowest ones
// if only they took longer. Only stages are there that got longer by themselves.
type growth struct {
	class  trace.Class
	ns     float64 // in all
	calm   float64
	stages []stageGrowth
	own    float64 // sum of stages
	quorum []trace.Closer
	late   bool // of the slowest requests, since typical ones took no longer
}

// grow asks the nodes' notes where requests of slow times spent their time, for each the class
// that got slower by more. Where there are no notes, or a typical request did not get
// slower, there are no stages.
func (o *Observed) grow(slow []span, calm []span) []*growth {
	out := make([]*growth, len(slow))
	if o.fsys == nil || o.blackbox || len(slow) == 0 {
		return out
	}
	var pairs []trace.Pair
	for _, s := range slow {
		c := nearestCalm(calm, s)
		pairs = append(pairs, trace.Pair{Calm: trace.Span{Start: c.from, End: c.to}, Slow: trace.Span{Start: s.from, End: s.to}})
	}
	grown, err := trace.Compare(o.fsys, o.table, pairs...)
	if err != nil {
		if errors.Is(err, trace.ErrNoNotes) {
			err = errors.New("the nodes recorded none")
		}
		o.miss("request traces", err)
		return out
	}
	for i, g := range grown {
		out[i] = &growth{quorum: g.Quorum}
		around := o.contrast(span{pairs[i].Calm.Start, pairs[i].Calm.End}, slow[i])
		all := g.Classes
		if !slices.ContainsFunc(all, grew) { // only some were slow
			all, out[i].late = g.Late, true
		}
		for _, c := range all {
			if !grew(c) || out[i].ns > c.NS {
				continue
			}
			out[i].class, out[i].ns, out[i].calm, out[i].stages, out[i].own = c.Class, c.NS, c.Calm, nil, 0
			for _, st := range shifted(c.Stages) {
				if st.NS > 0 && st.Sure > sureGrowth && culpritsOf(st.Stage) != nil {
					out[i].stages = append(out[i].stages, around.late(st))
					out[i].own += st.NS
				}
			}
		}
	}
	return out
}

// sureGrowth is by how many standard errors a stage has to get longer to count.
const sureGrowth = 2

// shifted takes from stages that got longer on a node what they got shorter on others: where another one leads
// or completes the quorum than before, it has its stages in place of the other, and no request waits longer.
func shifted(stages []trace.NodeGrowth) []trace.NodeGrowth {
	longer, shorter := map[string]float64{}, map[string]float64{}
	for _, st := range stages {
		if st.NS > 0 {
			longer[st.Stage] += st.NS
		} else {
			shorter[st.Stage] -= st.NS
		}
	}
	out := slices.Clone(stages)
	for i, st := range out {
		if st.NS > 0 {
			out[i].NS *= max(0, 1-shorter[st.Stage]/longer[st.Stage])
		}
	}
	return out
}

// grew reports whether operations took longer by more than they vary.
func grew(c trace.ClassGrowth) bool { return c.NS >= max(leastFelt*c.Calm, leastCost) }

// longestCalm is how much calm time is enough to compare with, in ns.
const longestCalm = int64(10e9)

// nearestCalm is the calm time that lies nearest to a slow one and is long enough to tell.
func nearestCalm(calm []span, s span) span {
	best, worth := span{}, math.Inf(-1)
	for _, c := range calm {
		if c.length() > longestCalm {
			if c.to <= s.from {
				c.from = c.to - longestCalm
			} else {
				c.to = c.from + longestCalm
			}
		}
		away := max(c.from-s.to, s.from-c.to, 0)
		if w := float64(min(c.length(), int64(4e9))) - 0.1*float64(away); w > worth {
			best, worth = c, w
		}
	}
	return best
}

// leastGrowth is the part of what a request lost that a stage has to have by itself to be worth
// naming: after some time without a leader, all of them are somewhat longer.
const leastGrowth = 0.1

// suspect is what the stages alone point to, if more than half of the growth is of one kind on one node.
func (g *growth) suspect(o *Observed, s span) *suspect {
	if g == nil || g.own == 0 {
		return nil
	}
	sums := map[[2]string]float64{}
	nodes := map[string]bool{}
	for _, st := range g.stages {
		c := culpritsOf(st.Stage)[0]
		node := st.Node
		if c == run.CulpritNetwork {
			nodes[node] = true
			node = ""
		}
		sums[[2]string{c, node}] += st.NS
	}
	best := slices.MaxFunc(slices.Collect(maps.Keys(sums)), func(a, b [2]string) int { return cmp.Compare(sums[a], sums[b]) })
	if sums[best] < g.own/2 || sums[best] < max(2*leastCost, g.calm/2, leastGrowth*g.ns) {
		return nil
	}
	if best[1] == "" { // several links have the leader in common
		for _, n := range o.names() {
			if is := o.role(n, s) == leader; len(nodes) > 1 && is || len(nodes) == 1 && nodes[n] {
				best[1] = n
			}
		}
	}
	if best[1] == "" {
		return nil
	}
	return &suspect{culprit: best[0], node: best[1], span: s, cost: sums[best], weight: 1}
}

// evidence says where requests spent the time that a suspect cost them; text is empty if they
// did not.
func (g *growth) evidence(s *suspect) (sig run.Signal, text string) {
	if g == nil {
		return sig, ""
	}
	i := slices.IndexFunc(g.stages, func(st stageGrowth) bool { return marks(s, st) })
	if i < 0 || g.stages[i].NS < leastShare*g.own {
		return g.passedBy(s)
	}
	st := g.stages[i]
	which := "typical"
	if g.late {
		which = "the slowest"
	}
	stage := trace.Label(st.Stage)
	sig = run.Signal{
		Name: "wait for " + stage, Node: st.Node, Before: st.Calm, Now: st.Calm + st.NS, Unit: "ns",
		Why: fmt.Sprintf("time that %s %s waited for this stage, including queueing", which, g.class),
	}
	longer, there := quantity.Time(int64(g.ns)), quantity.Time(int64(st.NS))
	return sig, fmt.Sprintf("%s: %s %s took %s longer, with %s more waiting for %q (queueing included)",
		st.Node, which, g.class, longer, there, stage)
}

// fewestEntries of the log are needed to say how often a node completed a quorum.
const fewestEntries = 30

// passedBy says that the others became a quorum without a node's answer.
func (g *growth) passedBy(s *suspect) (sig run.Signal, text string) {
	i := slices.IndexFunc(g.quorum, func(c trace.Closer) bool { return c.Node == s.node })
	if i < 0 {
		return sig, ""
	}
	calm, slow := g.quorum[i].Calm, g.quorum[i].Slow
	if min(calm.Of, slow.Of) < fewestEntries || slow.Share > calm.Share/2 {
		return sig, ""
	}
	sig = run.Signal{
		Name: "share of quorums completed", Node: s.node, Before: calm.Share, Now: slow.Share,
		Unit: "share", Why: "most writes did not wait for it",
	}
	return sig, evidence(sig)
}

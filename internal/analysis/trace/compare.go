package trace

import (
	"cmp"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/kvserver/stages/stagefile"
)

// A Span is the interval [Start, End) in ns since the run's zero.
type Span struct{ Start, End int64 }

func (s Span) has(t int64) bool { return s.Start <= t && t < s.End }

// A Pair is a baseline interval and a slow interval to compare with it.
type Pair struct{ Calm, Slow Span }

// A Growth is the difference between the two intervals of a [Pair].
type Growth struct {
	Classes []ClassGrowth // reads and writes; a class is left out if either interval has no trace of it
	Late    []ClassGrowth // the same for tail operations (p95 to p99.5)
	Quorum  []Closer      // nodes that completed a quorum in either interval, sorted by name
}

// A ClassGrowth is the latency increase of successful operations around the median, broken down by stage.
type ClassGrowth struct {
	Class        Class
	Calm, Slow   float64 // mean latency of those operations in ns
	NCalm, NSlow int     // number of operations examined
	NS           float64 // Slow minus Calm; negative if latency fell
	Stages       []NodeGrowth
	Explained    float64 // share of NS in recorded stages; 0 if latency did not rise
}

// A NodeGrowth is the latency increase of one stage on one node. Decreases are negative, so all sum to the total; the
// largest comes first.
//
// Stage is a name as in a [Summary]. For network stages, in both directions, Node is the far end: the follower of a
// leader, or the node of a client. For time in the client it is "client". Queueing behind the previous log entry is
// attributed to what that entry waited for, and a late send during a stall of the node to that stall.
type NodeGrowth struct {
	Stage string
	Node  string
	NS    float64
	Calm  float64 // mean duration in the baseline interval, in ns
	Sure  float64 // the increase over all nodes, in standard errors
}

// A Closer is a node that completed quorums: its acknowledgement, or a leader's own log write, was the last one that a
// commit waited for.
type Closer struct {
	Node       string
	Calm, Slow Closed
}

// Closed reports how often a node completed the quorum in one interval.
type Closed struct {
	Share  float64 // share of the committed entries, 0..1
	Waited float64 // median time that the rest of the quorum waited for the node, in ns
	Of     int     // number of committed entries examined
}

// Bounds of what is looked at for [Compare]: typical operations of all times together, and of one
// time and class.
const (
	typical      = 8000
	mostTypical  = 400
	leastTypical = 40
)

// timed is an operation's latency and its id.
type timed struct{ took, id int64 }

// Compare returns the growth of each pair; ops are the run's measured operations. It reads the history and the trace
// records once for all pairs. The error is [ErrNoNotes] if the run has no trace records.
func Compare(fsys fs.FS, ops *history.Table, pairs ...Pair) ([]Growth, error) {
	n, zero, err := open(fsys)
	if err != nil {
		return nil, err
	}
	var spans []Span
	for _, p := range pairs {
		spans = append(spans, p.Calm, p.Slow)
	}
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End)) })
	spans = slices.Compact(spans)
	typicals, err := n.chooseTypical(fsys, ops, spans)
	if err != nil {
		return nil, err
	}
	q := newQuorums(spans)
	n.each = q.add
	if err := n.readNodes(fsys, zero); err != nil {
		return nil, err
	}
	if err := n.readTelemetry(fsys); err != nil {
		return nil, err
	}
	closed := q.closed()
	means := map[some]nodeMeans{}
	for of, ops := range typicals {
		means[of] = n.means(ops, of.late)
	}
	out := make([]Growth, len(pairs))
	for i, p := range pairs {
		calm, slow := slices.Index(spans, p.Calm), slices.Index(spans, p.Slow)
		for _, c := range classes {
			if a, b := means[some{c, calm, false}], means[some{c, slow, false}]; a.n > 0 && b.n > 0 {
				out[i].Classes = append(out[i].Classes, b.over(a, c))
			}
			if a, b := means[some{c, calm, true}], means[some{c, slow, true}]; a.n > 0 && b.n > 0 {
				out[i].Late = append(out[i].Late, b.over(a, c))
			}
		}
		for _, name := range slices.Sorted(maps.Keys(closed[calm])) {
			out[i].Quorum = append(out[i].Quorum, Closer{name, closed[calm][name], closed[slow][name]})
		}
	}
	return out, nil
}

// Late operations, by the share of all that took less.
const (
	lateFrom = 0.95
	lateTo   = 0.995
)

// some are the operations of one class and span that are looked at.
type some struct {
	class Class
	span  int
	late  bool
}

// chooseTypical takes operations around the median of each time and class into n.Ops, and late ones, and
// returns their places there.
func (n *Notes) chooseTypical(fsys fs.FS, table *history.Table, spans []Span) (map[some][]int, error) {
	picked := map[some][]timed{}
	var byClass [2][]timed
	for i, s := range spans {
		byClass = [2][]timed{byClass[0][:0], byClass[1][:0]}
		for op := range table.During(s.Start, s.End) {
			if s.has(op.Due) && summarized(op) {
				c := slices.Index(classes, ClassOf(op.Kind))
				byClass[c] = append(byClass[c], timed{response(op), op.ID})
			}
		}
		for c, ops := range byClass {
			if len(ops) == 0 {
				continue
			}
			slices.SortFunc(ops, func(a, b timed) int {
				if a.took != b.took {
					return cmp.Compare(a.took, b.took)
				}
				return cmp.Compare(a.id, b.id)
			})
			part := func(from, to float64) []timed {
				part := slices.Clone(ops[int(float64(len(ops))*from) : int(float64(len(ops))*to)+1])
				slices.SortFunc(part, func(a, b timed) int { return cmp.Compare(lotOf(a.id), lotOf(b.id)) })
				return slices.Clone(part[:min(len(part), mostTypical)])
			}
			picked[some{classes[c], i, false}] = part(bandFrom, bandTo)
			picked[some{classes[c], i, true}] = part(lateFrom, lateTo)
		}
	}
	most := min(max(typical/max(len(picked), 1), leastTypical), mostTypical)
	places := map[int64]int{} // in n.Ops, by id
	for of, ops := range picked {
		picked[of] = ops[:min(len(ops), most)]
		for _, op := range picked[of] {
			places[op.id] = -1
		}
	}
	if err := eachOp(fsys, func(op *history.Op) {
		if places[op.ID] < 0 && summarized(op) {
			op.Result = nil
			places[op.ID], n.Ops = len(n.Ops), append(n.Ops, *op)
		}
	}); err != nil {
		return nil, err
	}
	out := map[some][]int{}
	for of, ops := range picked {
		for _, op := range ops {
			if i := places[op.id]; i >= 0 {
				out[of] = append(out[of], i)
			}
		}
	}
	return out, nil
}

// A part is a stage on one node.
type part struct{ stage, node string }

// nodeMeans are the mean lengths of stages of some operations, with nodes kept apart.
type nodeMeans struct {
	n        int
	response float64
	parts    map[part]float64
	stages   map[string]moments // on all nodes together
}

// moments are the mean of some lengths and that of their squares.
type moments struct{ mean, square float64 }

// means averages the operations at these places of n.Ops that nodes noted as a fair sample; of late ones
// also those that they noted for being slow.
func (n *Notes) means(ops []int, late bool) nodeMeans {
	out := nodeMeans{parts: map[part]float64{}, stages: map[string]moments{}}
	once := map[string]float64{}
	for _, i := range ops {
		s := n.Story(&n.Ops[i])
		if s == nil || s.Slow && !late {
			continue
		}
		out.n++
		out.response += float64(s.response())
		follower := ""
		clear(once)
		for _, st := range n.causes(s) {
			p := st.part(s, follower)
			out.parts[p] += float64(st.Length())
			once[p.stage] += float64(st.Length())
			if strings.HasPrefix(st.Name, "follower: ") && st.Node != s.Node {
				follower = st.Node
			}
		}
		for stage, ns := range once {
			m := out.stages[stage]
			out.stages[stage] = moments{m.mean + ns, m.square + ns*ns}
		}
	}
	for p := range out.parts {
		out.parts[p] /= float64(out.n)
	}
	for stage, m := range out.stages {
		out.stages[stage] = moments{m.mean / float64(out.n), m.square / float64(out.n)}
	}
	out.response /= float64(max(out.n, 1))
	return out
}

// sure is by how many standard errors a stage got longer since a calm time.
func (m nodeMeans) sure(calm nodeMeans, stage string) float64 {
	was, is := calm.stages[stage], m.stages[stage]
	variance := (was.square-was.mean*was.mean)/float64(max(calm.n-1, 1)) + (is.square-is.mean*is.mean)/float64(max(m.n-1, 1))
	return (is.mean - was.mean) / math.Sqrt(max(variance, 1))
}

// part names a stage for a [NodeGrowth]. follower is the one that the stages before it were of.
func (st Stage) part(s *Story, follower string) part {
	p := part{st.general(s), st.Node}
	switch p.stage {
	case "network from the client", "network to the client":
		p.node = s.Node
	case "follower: network back":
		p.node = cmp.Or(follower, s.Node)
	}
	return p
}

// over compares with the means of a calm time.
func (m nodeMeans) over(calm nodeMeans, c Class) ClassGrowth {
	g := ClassGrowth{Class: c, Calm: calm.response, Slow: m.response, NCalm: calm.n, NSlow: m.n, NS: m.response - calm.response}
	grown := maps.Clone(m.parts)
	for p, ns := range calm.parts {
		grown[p] -= ns
	}
	unseen := 0.0
	for p, ns := range grown {
		g.Stages = append(g.Stages, NodeGrowth{p.stage, p.node, ns, calm.parts[p], m.sure(calm, p.stage)})
		if p.stage == Unseen {
			unseen += ns
		}
	}
	slices.SortFunc(g.Stages, func(a, b NodeGrowth) int {
		return cmp.Or(cmp.Compare(b.NS, a.NS), cmp.Compare(a.Stage, b.Stage), cmp.Compare(a.Node, b.Node))
	})
	if g.NS > 0 {
		g.Explained = 1 - unseen/g.NS
	}
	return g
}

// causes are a story's stages, with those of the entry before it for the time in which the
// request waited for that: one entry of a group is on its way at a time. And where a client sent it late,
// since it had no answer to an earlier one, that is the node's doing as far as it could not run.
func (n *Notes) causes(s *Story) []Stage {
	all := n.queued(s)
	if len(all) == 0 || all[0].Name != "waits in the client" {
		return all
	}
	late := all[0]
	waits := n.still("", s.Node, late.Start, late.End)
	if len(waits) == 0 {
		return all
	}
	t := &pathBuilder{at: late.Start}
	end := late.End
	for _, w := range waits {
		end -= w.Length()
	}
	t.add(late.Name, late.Node, end)
	for _, w := range waits {
		t.add(w.Name, w.Node, t.at+w.Length())
	}
	return append(t.stages, all[1:]...)
}

// queued are a story's stages, with what the entry before it waited for.
func (n *Notes) queued(s *Story) []Stage {
	i := slices.IndexFunc(s.Stages, func(st Stage) bool { return st.Name == "proposal queue" })
	if i < 0 {
		return s.Stages
	}
	queue, leader := s.Stages[i], n.nodes[s.Node]
	at := position{uint8(s.Shard), s.Index - 1}
	before := findLast(leader.encode, at, queue.End)
	if before == nil {
		return s.Stages
	}
	r := &request{leader, stagefile.Record{Group: at.group, B: at.index}}
	r.T[stagefile.Proposed], r.T[stagefile.Answered] = before.T[stagefile.EncodeBegun], queue.End
	t := &pathBuilder{of: n, at: before.T[stagefile.EncodeBegun]}
	n.replicate(&Story{Node: s.Node}, r, t)
	t.to("wake", s.Node, queue.End)
	out := append(make([]Stage, 0, len(s.Stages)+len(t.stages)), s.Stages[:i]...)
	if t.stages == nil || t.stages[0].Start > queue.Start {
		end := queue.End
		if t.stages != nil {
			end = t.stages[0].Start
		}
		out = append(out, Stage{Name: queue.Name, Node: queue.Node, Start: queue.Start, End: end})
	}
	for _, st := range t.stages {
		if st.Start = max(st.Start, queue.Start); st.End > st.Start {
			out = append(out, st)
		}
	}
	return append(out, s.Stages[i+1:]...)
}

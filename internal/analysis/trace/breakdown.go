package trace

import (
	"cmp"
	"io/fs"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// A Breakdown shows in which stages the successful operations of one time span spent their time.
type Breakdown struct {
	// mean critical path of reads and of writes; a class is left out if none of its operations was traced
	Classes map[Class]Path
	Quorum  map[string]QuorumCompletions // how often each node completed the quorum, by node name
}

// A Path is the mean critical path of a random sample of operations.
type Path struct {
	N       int     // number of traced operations in the sample
	Latency float64 // mean latency of the sampled operations in ns; the values of Stages sum to it
	Stages  map[NodeStage]float64
}

// A NodeStage identifies a stage of a request on one node.
//
// Stage is a stage name without node names, as in a [Summary]. For network stages, in both directions, Node is the far
// end: the follower of a leader, or the node of a client. For time in the client, Node is "client". Queueing behind the
// previous log entry is attributed to the stages that this entry waited for. If the client sent a request late while
// the node was stalled, that delay is attributed to the stall.
type NodeStage struct{ Stage, Node string }

// QuorumCompletions describes how often a node completed the quorum in one time span. A node completes the quorum if
// its acknowledgement, or its own log write as the leader, is the last event that a commit waited for.
type QuorumCompletions struct {
	Share  float64 // fraction of the committed entries whose quorum the node completed, 0..1
	Waited float64 // median time that the rest of the quorum waited for the node, in ns
	Of     int     // number of committed entries examined
}

// Sample sizes for [Breakdowns], in operations. totalPathSamples is divided among all spans and classes, and the other
// two constants bound the sample of one span and class.
const (
	totalPathSamples = 8000
	maxPathSamples   = 500
	minPathSamples   = 100
)

// Breakdowns returns the breakdown of each span; ops are the run's measured operations. It reads the history and the
// trace records once for all spans. The error is [ErrNoRecords] if the run has no trace records.
func Breakdowns(fsys fs.FS, ops *history.Table, spans ...run.Span) ([]Breakdown, error) {
	n, zero, err := openRun(fsys)
	if err != nil {
		return nil, err
	}
	samples, err := n.sampleSpans(fsys, ops, spans)
	if err != nil {
		return nil, err
	}
	q := newQuorumTracker(spans)
	n.onRecord = q.addRecord
	if err := n.readNodeRecords(fsys, zero); err != nil {
		return nil, err
	}
	if err := n.readTelemetry(fsys); err != nil {
		return nil, err
	}
	out := make([]Breakdown, len(spans))
	for i, closed := range q.completions() {
		out[i] = Breakdown{map[Class]Path{}, closed}
		for _, c := range allClasses {
			if p := n.meanCriticalPath(samples[summaryGroup{c, i}]); p.N > 0 {
				out[i].Classes[c] = p
			}
		}
	}
	return out, nil
}

// sampleSpans reads a random sample of the operations of each span and class into n.Ops. It returns the indexes into
// n.Ops for each group.
func (n *Records) sampleSpans(fsys fs.FS, table *history.Table, spans []run.Span) (map[summaryGroup][]int, error) {
	size := min(max(totalPathSamples/max(len(allClasses)*len(spans), 1), minPathSamples), maxPathSamples)
	samples := map[summaryGroup]*opSample{}
	for i, s := range spans {
		for _, c := range allClasses {
			samples[summaryGroup{c, i}] = newOpSample(size)
		}
		for op := range table.During(s.Start, s.End) {
			if s.Contains(op.Due) && isSummarized(op) {
				samples[summaryGroup{ClassOf(op.Kind), i}].add(sampleCandidate{
					op:   history.Op{ID: op.ID},
					rank: sampleRank(op),
				})
			}
		}
	}
	wanted := map[int64][]summaryGroup{}
	for g, s := range samples {
		s.trim()
		for _, c := range s.kept {
			wanted[c.op.ID] = append(wanted[c.op.ID], g)
		}
	}
	out := map[summaryGroup][]int{}
	return out, eachOp(fsys, func(op *history.Op) {
		if groups := wanted[op.ID]; groups != nil && isSummarized(op) {
			for _, g := range groups {
				out[g] = append(out[g], len(n.Ops))
			}
			op.Result = nil
			n.Ops = append(n.Ops, *op)
		}
	})
}

// meanCriticalPath averages the critical paths of the operations at the given indexes of n.Ops. It skips operations
// that were recorded only because they were slow, since those would bias the mean.
func (n *Records) meanCriticalPath(ops []int) Path {
	out := Path{Stages: map[NodeStage]float64{}}
	for _, i := range ops {
		s := n.TraceOf(&n.Ops[i])
		if s == nil || s.RecordedAsSlow {
			continue
		}
		out.N++
		out.Latency += float64(s.latency())
		follower := ""
		for _, st := range n.attributedStages(s) {
			out.Stages[st.toNodeStage(s, follower)] += float64(st.Length())
			if strings.HasPrefix(st.Name, "follower: ") && st.Node != s.Node {
				follower = st.Node
			}
		}
	}
	for step := range out.Stages {
		out.Stages[step] /= float64(out.N)
	}
	out.Latency /= float64(max(out.N, 1))
	return out
}

// toNodeStage returns the [NodeStage] under which a [Path] counts the stage. follower is the node of the preceding
// follower stages, if any.
func (st Stage) toNodeStage(s *RequestTrace, follower string) NodeStage {
	p := NodeStage{st.genericName(s), st.Node}
	switch p.Stage {
	case "network from the client", "network to the client":
		p.Node = s.Node
	case "follower: network back":
		p.Node = cmp.Or(follower, s.Node)
	}
	return p
}

// attributedStages returns the stages of a request, with queueing time attributed to its cause. Time in the proposal
// queue is attributed as in [Records.expandProposalQueue]. A client sends a request late when an earlier request has no
// response yet, so the part of that delay in which the node was stalled is attributed to the stall.
func (n *Records) attributedStages(s *RequestTrace) []Stage {
	all := n.expandProposalQueue(s)
	if len(all) == 0 || all[0].Name != "waits in the client" {
		return all
	}
	late := all[0]
	waits := n.stallsDuring("", s.Node, late.Start, late.End)
	if len(waits) == 0 {
		return all
	}
	t := &pathBuilder{cursor: late.Start}
	end := late.End
	for _, w := range waits {
		end -= w.Length()
	}
	t.add(late.Name, late.Node, end)
	for _, w := range waits {
		t.add(w.Name, w.Node, t.cursor+w.Length())
	}
	return append(t.stages, all[1:]...)
}

// expandProposalQueue returns the stages of a request, with the time in the proposal queue replaced by the stages of
// the previous log entry. A queued request waits until that entry is committed or, on a long link, is far enough ahead.
func (n *Records) expandProposalQueue(s *RequestTrace) []Stage {
	i := slices.IndexFunc(s.Stages, func(st Stage) bool { return st.Name == "proposal queue" })
	if i < 0 {
		return s.Stages
	}
	queue := s.Stages[i]
	leader := n.nodes[s.Node]
	at := logPosition{uint8(s.Shard), s.Index - 1}
	before := findLast(leader.encodes, at, queue.End)
	if before == nil {
		return s.Stages
	}
	r := &requestRecord{leader, stagefile.Record{Group: at.group, B: at.index}}
	r.T[stagefile.Proposed] = before.T[stagefile.EncodeBegun]
	r.T[stagefile.Answered] = queue.End
	t := &pathBuilder{records: n, cursor: before.T[stagefile.EncodeBegun]}
	n.addReplication(&RequestTrace{Node: s.Node}, r, t)
	t.extendTo("wake", s.Node, queue.End)
	out := append(make([]Stage, 0, len(s.Stages)+len(t.stages)), s.Stages[:i]...)
	if t.stages == nil || t.stages[0].Start > queue.Start {
		end := queue.End
		if t.stages != nil {
			end = t.stages[0].Start
		}
		out = append(out, Stage{Name: queue.Name, Node: queue.Node, Start: queue.Start, End: end})
	}
	for _, st := range t.stages {
		st.Start = max(st.Start, queue.Start)
		if st.End > st.Start {
			out = append(out, st)
		}
	}
	return append(out, s.Stages[i+1:]...)
}

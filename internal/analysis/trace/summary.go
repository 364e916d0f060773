package trace

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// A Class is a group of operations that take the same path through the store: reads or writes.
type Class string

// Classes of operation.
const (
	Writes Class = "writes"
	Reads  Class = "reads"
)

var allClasses = []Class{Reads, Writes}

// ClassOf returns the class of a kind of operation.
func ClassOf(k history.Kind) Class {
	if k.IsRead() {
		return Reads
	}
	return Writes
}

// A StageMean is the mean duration of one stage, over the operations whose latency is close to the median.
type StageMean struct {
	Stage string  `json:"stage"`
	NS    float64 `json:"mean_ns"`
}

// A Summary is the latency breakdown of the reads or the writes in one phase. It averages only operations near the
// median, so that the stages sum to the median latency.
type Summary struct {
	Class          Class       `json:"class"`
	Phase          string      `json:"phase"`
	N              int         `json:"n"`                // number of traced operations in the random sample
	NumSuccessful  int         `json:"of"`               // number of successful operations of this class and phase
	SampleSize     int         `json:"sample,omitempty"` // size of the sample; 0 if all were examined
	Response       float64     `json:"response_ns"`      // mean latency of the operations around the median
	Stages         []StageMean `json:"stages"`
	ExplainedShare float64     `json:"explained"` // fraction of the latency (Response) that recorded stages cover, 0..1

	Increase *Increase `json:"increase,omitempty"` // increase over the baseline; nil if it is within noise

	attributedStageNS map[string]float64 // mean duration in ns by stage name, from [Records.attributedStages]
	spans             spanSet            // the periods that the summary covers
	median            *RequestTrace      // the request with the median latency
}

// An Increase is the rise of the median latency over the baseline, by stage. Decreases are negative, so the stages sum
// to the total. Queueing behind the previous log entry is attributed to the stages that this entry waited for.
type Increase struct {
	NS     float64     `json:"ns"`
	Stages []StageMean `json:"stages"` // increase of each stage, largest first
	// fraction of the total increase (NS) that recorded stages cover, 0..1
	ExplainedShare    float64 `json:"explained"`
	SharedDiskMessage string  `json:"shared,omitempty"` // a message, if the disks of all nodes slowed down at once
}

// minIncrease is the smallest rise in latency, as a fraction of the baseline's, that is reported. Smaller rises are
// noise from the host.
const minIncrease = 0.2

const baselinePhase = "baseline"

// The operations around the median are those whose latency lies between these two quantiles.
const (
	medianBandLow  = 0.40
	medianBandHigh = 0.60
)

// Summarize returns the latency breakdown of the reads and of the writes in each phase. Each fault, together with its
// repetitions, also counts as a phase, with a name such as "fault f1 disk.delay".
func (n *Records) Summarize() []Summary {
	var out []Summary
	before := map[Class]Summary{}
	var baselinePeriod Period
	for i, r := range n.summaryRows {
		p := Period{r.name, r.spanSet[0].Start, r.spanSet[0].End}
		for _, c := range allClasses {
			s, ok := n.summarizeGroup(summaryGroup{c, i})
			if !ok {
				continue
			}
			if p.Name == baselinePhase {
				before[c] = s
				baselinePeriod = p
			} else if b, ok := before[c]; ok {
				s.Increase = s.increaseOver(b)
				if s.Increase != nil && c == Writes {
					s.Increase.SharedDiskMessage = n.sharedDiskMessage(p, baselinePeriod)
				}
			}
			out = append(out, s)
		}
	}
	return out
}

// increaseOver returns the increase of s over the baseline summary, or nil if it is within noise.
func (s Summary) increaseOver(before Summary) *Increase {
	inc := &Increase{NS: s.Response - before.Response}
	if inc.NS < minIncrease*before.Response {
		return nil
	}
	grown := maps.Clone(s.attributedStageNS)
	for name, ns := range before.attributedStageNS {
		grown[name] -= ns
	}
	for name, ns := range grown {
		inc.Stages = append(inc.Stages, StageMean{name, ns})
	}
	slices.SortFunc(inc.Stages,
		func(a, b StageMean) int { return cmp.Or(cmp.Compare(b.NS, a.NS), cmp.Compare(a.Stage, b.Stage)) })
	inc.ExplainedShare = 1 - grown[StageNotRecorded]/inc.NS
	return inc
}

// A Period is a phase of the run, or the time in which a fault was active.
type Period struct {
	Name       string
	Start, End int64
}

// A summaryRow is a phase, or a fault together with its repetitions.
type summaryRow struct {
	name string
	spanSet
}

// withoutRepetition removes the repetition number from a period's name, so that fault f1.2 is grouped with f1.
func withoutRepetition(name string) string {
	words := strings.Fields(name)
	if len(words) > 1 {
		words[1], _, _ = strings.Cut(words[1], ".")
	}
	return strings.Join(words, " ")
}

// setPeriods finds the run's phases and the periods in which faults were active. A period without an end event ends at
// last, the time of the last operation's return.
func (n *Records) setPeriods(last int64) {
	var out []Period
	events := slices.Clone(n.Events)
	slices.SortStableFunc(events, func(a, b run.Event) int { return cmp.Compare(a.T, b.T) })
	open := map[string]int{}
	for _, e := range events {
		switch e.Type {
		case run.PhaseStarted:
			if e.Phase == "recovery" {
				e.T = run.RecoveryStart(events, e.T)
			}
			if i, ok := open["phase"]; ok {
				out[i].End = e.T
			}
			open["phase"] = len(out)
			out = append(out, Period{e.Phase, e.T, last})
		case run.FaultFired:
			open[e.Fault] = len(out)
			out = append(out, Period{"fault " + e.Fault + " " + e.Kind, e.T, last})
		case run.FaultHealed:
			if i, ok := open[e.Fault]; ok {
				out[i].End = e.T
			}
		}
	}
	n.periods = out
	n.summaryRows = nil
	n.spansByName = map[string]spanSet{}
	for _, p := range out {
		name := withoutRepetition(p.Name)
		s := run.Span{Start: p.Start, End: max(p.End, p.Start)}
		i := slices.IndexFunc(n.summaryRows, func(r summaryRow) bool { return r.name == name })
		if i < 0 {
			i = len(n.summaryRows)
			n.summaryRows = append(n.summaryRows, summaryRow{name: name})
		}
		n.summaryRows[i].spanSet = n.summaryRows[i].withSpan(s)
		for _, word := range append(strings.Fields(p.Name+" "+name), p.Name) {
			n.spansByName[word] = n.spansByName[word].withSpan(s)
		}
	}
}

// HasPeriod reports whether word, as a [Selector.Phase], selects a phase or a fault of the run.
func (n *Records) HasPeriod(word string) bool {
	_, ok := n.spansByName[word]
	return ok
}

// isSummarized reports whether summaries include op: it succeeded, and it is part of the regular load.
func isSummarized(op *history.Op) bool { return op.Outcome == history.OK && op.Phase == "" }

func (n *Records) summarizeGroup(g summaryGroup) (Summary, bool) {
	sample := n.selection.groups[g]
	if sample == nil {
		return Summary{}, false
	}
	p := n.summaryRows[g.period]
	var all []*history.Op
	for i := range n.Ops {
		op := &n.Ops[i]
		if !isSummarized(op) || ClassOf(op.Kind) != g.class || !p.contains(op.Due) || sampleRank(op) > sample.maxRank {
			continue
		}
		if r := n.findRequestRecord(op); r != nil && r.Code&stagefile.Slow == 0 {
			all = append(all, op)
		}
	}
	if len(all) == 0 {
		return Summary{}, false
	}
	slices.SortFunc(all, func(a, b *history.Op) int { return cmp.Compare(opLatency(a), opLatency(b)) })
	out := Summary{Class: g.class, Phase: p.name, N: len(all), NumSuccessful: sample.numAdded}
	if !sample.keptAll() {
		out.SampleSize = sample.limit
	}
	var band []*RequestTrace
	for _, op := range all[int(float64(len(all))*medianBandLow) : int(float64(len(all))*medianBandHigh)+1] {
		band = append(band, n.TraceOf(op))
	}
	for _, s := range band {
		out.Response += float64(s.latency()) / float64(len(band))
	}
	out.spans = p.spanSet
	out.median = band[len(band)/2]
	sums := map[string]float64{}
	out.attributedStageNS = map[string]float64{}
	for _, s := range band {
		for _, st := range n.attributedStages(s) {
			out.attributedStageNS[st.genericName(s)] += float64(st.Length()) / float64(len(band))
		}
		for _, st := range s.Stages {
			name := st.genericName(s)
			sums[name] += float64(st.Length()) / float64(len(band))
		}
	}
	names := slices.Collect(maps.Keys(sums))
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(stageRank(a), stageRank(b)), cmp.Compare(a, b)) })
	for _, name := range names {
		out.Stages = append(out.Stages, StageMean{name, sums[name]})
	}
	out.ExplainedShare = 1 - sums[StageNotRecorded]/out.Response
	return out, true
}

// stageOrder lists the stages in the order in which a request passes through them.
var stageOrder = []string{
	"waits in the client", "network from the client", "decode", "hand over",
	"confirm leadership", "proposal queue", "encode commands", "raft takes it",
	"leader's log: write and sync", "leader's log: encode", "leader's log: write", "leader's log: fsync",
	"leader's log: index", "to the senders",
	"follower: send", "follower: network there", "follower: decode", "follower: raft takes it",
	"follower: write and sync",
	"follower: encode", "follower: write", "follower: fsync", "follower: index", "follower: answer",
	"follower: network back",
	"commit", "apply queue", "decode commands", "wake", "lock wait", "read", "apply", "downstream queue", "downstream",
	"answer queue", "encode and send", "network to the client",
	StageRunQueueWait, StageThrottled, StageStopped, StageGCPause, StageGoSchedulerWait,
	"follower: " + StageRunQueueWait, "follower: " + StageThrottled, "follower: " + StageStopped, "follower: " +
		StageGCPause,
	"follower: " + StageGoSchedulerWait,
}

// stageRank returns the index of a stage in stageOrder. Unknown stages rank last.
func stageRank(stage string) int {
	if i := slices.Index(stageOrder, stage); i >= 0 {
		return i
	}
	return len(stageOrder)
}

// genericName returns the stage's name without node names, so that the stages of different requests can be aggregated.
func (st Stage) genericName(s *RequestTrace) string {
	if node, ok := strings.CutPrefix(st.Name, "network to "); ok && node == s.Node {
		return "network from the client"
	}
	switch {
	case strings.HasPrefix(st.Name, "follower: network to ") && st.Node == s.Node:
		return "follower: network back"
	case strings.HasPrefix(st.Name, "follower: network to "):
		return "follower: network there"
	case strings.HasPrefix(st.Name, "follower: not seen"):
		return StageNotRecorded
	}
	if i := strings.LastIndexByte(st.Name, ':'); i >= 0 && st.Node == s.Node {
		switch reason := st.Name[min(i+2, len(st.Name)):]; reason {
		case StageRunQueueWait, StageThrottled, StageStopped, StageGCPause, StageGoSchedulerWait:
			return reason // a stall of the leader has one name, whichever stage it interrupted
		}
	}
	return st.Name
}

func (t *RequestTrace) latency() int64 { return opLatency(&t.Op) }

func opLatency(op *history.Op) int64 { return op.Return - op.Due }

// A Selector selects traced operations. The final reads after the load can be selected only by operation number.
type Selector struct {
	Op      int64  // operation number; negative for any
	Slowest int    // how many of the slowest operations to select; 0 selects the median operation
	Kind    string // kind of operation; "" for all
	Phase   string // phase or fault ("f1", "disk.delay") in which the operation was scheduled to start; "" for all
}

// Select returns the traces of the operations that p selects, slowest first. If p sets neither Op nor Slowest, it
// returns the trace with the median latency. [Read] must have been called with the same p.
func (n *Records) Select(p Selector) []*RequestTrace {
	ops := n.tracedOps(p)
	slices.SortStableFunc(ops, func(a, b *history.Op) int { return cmp.Compare(opLatency(b), opLatency(a)) })
	switch {
	case p.Op >= 0 || len(ops) == 0:
	case p.Slowest > 0:
		ops = ops[:min(p.Slowest, len(ops))]
	default:
		ops = ops[len(ops)/2 : len(ops)/2+1]
	}
	var out []*RequestTrace
	for _, op := range ops {
		out = append(out, n.TraceOf(op))
	}
	return out
}

// RandomSample returns the traces of an unbiased random sample of the operations, slowest first. [Read] must have been
// called with a [Selector] that sets neither Op nor Slowest.
func (n *Records) RandomSample() []*RequestTrace {
	ops := n.tracedOps(Selector{Op: -1})
	slices.SortStableFunc(ops, func(a, b *history.Op) int { return cmp.Compare(opLatency(b), opLatency(a)) })
	out := make([]*RequestTrace, len(ops))
	for i, op := range ops {
		out[i] = n.TraceOf(op)
	}
	return out
}

// tracedOps returns the sampled operations that match p and that a node recorded.
func (n *Records) tracedOps(p Selector) (out []*history.Op) {
	for i := range n.Ops {
		op := &n.Ops[i]
		if n.matchesSelector(op, p) && (p.Slowest > 0 || sampleRank(op) <= n.selection.selected.maxRank) &&
			n.findRequestRecord(op) != nil {
			out = append(out, op)
		}
	}
	return out
}

// matchesSelector reports whether op passes the filters of p.
func (n *Records) matchesSelector(op *history.Op, p Selector) bool {
	switch {
	case p.Op >= 0 && op.ID != p.Op:
		return false
	case p.Op < 0 && !isSummarized(op):
		return false
	case p.Kind != "" && string(op.Kind) != p.Kind:
		return false
	}
	return p.Phase == "" || n.spansByName[p.Phase].contains(op.Due)
}

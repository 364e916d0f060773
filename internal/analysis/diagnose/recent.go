package diagnose

import (
	"maps"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Limits on the data that [LiveBuffer] keeps, in ns.
const (
	maxKeptBaseline = int64(40e9)
	minRecentLength = int64(5e9) // also the length of data that is needed before a diagnosis is possible
	sampleMargin    = int64(3e9) // how far beyond a period the samples that describe it may lie
)

// LiveBuffer diagnoses a stream of observations in bounded memory. It searches only the recent data for slowdowns. Of
// the older data it keeps the latest baselines, so a slowdown that lasts for hours never becomes the baseline.
type LiveBuffer struct {
	observed    *Observations
	seriesCache map[run.Series]*series
	slowdowns   []*finding // in time order
}

// NewLiveBuffer returns an empty buffer.
func NewLiveBuffer() *LiveBuffer {
	o := &Observations{nodes: map[string]nodeMetrics{}, locations: map[codeLocation]*series{}, start: -1}
	return &LiveBuffer{observed: o, seriesCache: map[run.Series]*series{}}
}

// Add adds new samples and operations, in any order. All times must be relative to the same zero.
func (l *LiveBuffer) Add(samples []run.Sample, ops []history.Op) {
	for _, s := range samples {
		for name, v := range s.Values {
			id := run.Series{Node: s.Node, Source: s.Source, Name: name}
			line, known := l.seriesCache[id]
			if !known {
				line = l.observed.seriesOf(id)
				l.seriesCache[id] = line
			}
			if line != nil {
				line.add(s.T, v)
			}
		}
	}
	o := l.observed
	var packer opPacker
	for i := range ops {
		o.ops = append(o.ops, packer.pack(&ops[i]))
	}
	sortByDue(o.ops)
	if n := len(o.ops); n > 0 {
		if o.start < 0 {
			o.start = o.ops[0].due
		}
		o.end = max(o.end, o.ops[n-1].due)
	}
}

// AddStacks adds stack samples of nodes that already have telemetry.
func (l *LiveBuffer) AddStacks(stacks []run.StackSample) {
	known := map[stackKey]codeLocation{}
	for _, s := range stacks {
		l.observed.addStacks(s, known)
	}
}

// RecordLeader records that node was the leader at the given time. An empty node is ignored.
func (l *LiveBuffer) RecordLeader(node string, at int64) {
	if n := len(l.observed.leaders); node != "" && (n == 0 || l.observed.leaders[n-1].Node != node) {
		l.observed.leaders = append(l.observed.leaders, run.LeaderEvent{At: at, Node: node})
	}
}

// Now diagnoses the slowdowns that are ongoing, and drops old data. ok is false until there is enough data for a
// baseline.
func (l *LiveBuffer) Now(opt Options) (d run.Diagnosis, ok bool) {
	o := l.observed
	if o.end-o.start < minRecentLength {
		return run.Diagnosis{Suspects: []run.Suspect{}}, false
	}

	o.blackbox = opt.BlackBox
	l.updateSlowdowns()
	ongoing := slices.DeleteFunc(slices.Clone(l.slowdowns), o.hasEnded)
	view := o.withoutCaches()
	d = view.report(ongoing, view.analyzeWithoutBaseline(run.Span{Start: o.end - minRecentLength, End: o.end}))

	l.retireOldData()
	l.slowdowns = slices.DeleteFunc(l.slowdowns, func(f *finding) bool { return f.End+baselineMargin < o.recentStart })
	for len(o.leaders) > 1 && o.leaders[1].At <= o.start {
		o.leaders = o.leaders[1:]
	}
	return d, true
}

func (o *Observations) hasEnded(f *finding) bool { return o.end-f.End > mergeGap }

// updateSlowdowns finds the slowdowns in the recent data again, and continues one that began earlier.
func (l *LiveBuffer) updateSlowdowns() {
	o := l.observed.withoutCaches()
	l.slowdowns = slices.DeleteFunc(l.slowdowns, func(f *finding) bool { return f.Start >= o.recentStart })
	for _, f := range o.findSlowdowns() {
		last := len(l.slowdowns) - 1
		if last < 0 || f.Start >= l.slowdowns[last].End {
			l.slowdowns = append(l.slowdowns, f)
			continue
		}

		switch earlier := l.slowdowns[last]; {
		case f.mainCause() != earlier.mainCause() && f.End > earlier.End+mergeGap:
			f.Start = earlier.End
			l.slowdowns = append(l.slowdowns, f)
		case o.hasEnded(f): // f may have seen only the last moments
			earlier.extendOver(f)
		default:
			f.extendOver(earlier)
			l.slowdowns[last] = f
		}
	}
}

// extendOver extends the times of f and its causes over another part of the same slowdown.
func (f *finding) extendOver(other *finding) {
	union := func(a, b run.Span) run.Span { return run.Span{Start: min(a.Start, b.Start), End: max(a.End, b.End)} }
	f.Span = union(f.Span, other.Span)
	for _, r := range f.estimated {
		for _, same := range other.estimated {
			if same.cause() == r.cause() && same.active.Overlap(r.active) > 0 {
				r.active = union(r.active, same.active)
			}
		}
	}
}

// mainCause returns the state and node of f's first cause, or the zero value if it has none.
func (f *finding) mainCause() cause {
	if f.hidden != nil {
		return f.hidden.cause()
	}
	if causes := f.table.causes(); len(causes) > 0 {
		return causes[0][0].cause()
	}
	return cause{}
}

// retireOldData moves the start of the recent data forward, and keeps only the latest baselines before it. The recent
// data stay short relative to these, so that most of the buffer shows the usual latency.
func (l *LiveBuffer) retireOldData() {
	o := l.observed
	retired := run.Span{Start: o.recent().Start, End: o.end - max(totalLength(o.keptBaselines)/2, minRecentLength)}
	const minRecentOps = 40 // at a low rate, it takes longer to see a slowdown
	if len(o.ops) > 0 {
		enoughOpsFrom := o.ops[max(len(o.ops)-minRecentOps, 0)].due
		retired.End = max(min(retired.End, enoughOpsFrom), o.end-maxKeptBaseline)
	}
	if retired.Length() <= 0 {
		return
	}

	var slow []run.Span
	for _, f := range l.slowdowns {
		slow = append(slow, f.Span)
	}
	kept := joinSpans(append(o.keptBaselines, subtractSpans(retired, slow)...), 0)
	if totalLength(kept) < minStatsWindow && o.recentStart == 0 { // the warm-up is the only baseline
		kept = subtractSpans(run.Span{Start: o.loadStart(), End: retired.End}, slow)
	}
	for totalLength(kept) > maxKeptBaseline {
		kept[0].Start += totalLength(kept) - maxKeptBaseline
		if kept[0].Length() <= 0 {
			kept = kept[1:]
		}
	}

	o.keptBaselines, o.recentStart = kept, retired.End
	o.start = o.keptSpans()[0].Start
	o.dropUnkeptData()
}

// dropUnkeptData frees the data that describe neither a kept baseline nor the recent time.
func (o *Observations) dropUnkeptData() {
	isDropped := func(t, margin int64) bool {
		isNear := func(s run.Span) bool { return s.Widen(margin).Contains(t) }
		return t < o.recentStart-margin && !slices.ContainsFunc(o.keptBaselines, isNear)
	}
	o.ops = slices.DeleteFunc(o.ops, func(op packedOp) bool { return isDropped(op.due, 0) })
	o.requests = slices.DeleteFunc(o.requests, func(s run.RequestSample) bool { return isDropped(s.T, sampleMargin) })

	thin := func(s *series) (isEmpty bool) {
		times, values := s.times[:0], s.values[:0]
		for i, t := range s.times {
			if !isDropped(t, sampleMargin) {
				times, values = append(times, t), append(values, s.values[i])
			}
		}
		s.times, s.values = times, values
		return len(times) == 0
	}
	maps.DeleteFunc(o.locations, func(_ codeLocation, s *series) bool { return thin(s) })
	maps.DeleteFunc(o.statements, func(_ statementKey, s *series) bool { return thin(s) })
	for _, node := range o.nodes {
		for _, s := range node {
			thin(s)
		}
	}
}

package diagnose

import (
	"maps"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Limits on the data that [LiveBuffer] keeps, in ns.
const (
	maxKeptBaseline   = int64(60e9)
	maxKeptSlowdown   = int64(20e9) // the maximum length that is kept of an ongoing slowdown
	minKeptSlowdown   = int64(6e9)  // no slowdown is shortened to less than this
	keptOnsetLength   = int64(2e9)  // length of the start of a slowdown, which is always kept to show when it began
	slowdownEndGap    = mergeGap    // a slowdown is over once it has not been observed for this long
	minBaselineLength = int64(5e9)  // the length of data that is needed before a diagnosis is possible
)

// LiveBuffer is a bounded buffer of observations for live diagnosis. It keeps the baseline during a long slowdown,
// which would otherwise become the new baseline. To do so, it removes the middle of the slowdown and shifts older data
// forward in time.
type LiveBuffer struct {
	observed         *Observations
	seriesCache      map[run.Series]*series
	removedIntervals []removedInterval
}

// A removedInterval records that length ns of data were removed from the buffer. Data with a timestamp before at really
// happened length ns earlier.
type removedInterval struct{ at, length int64 }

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
	if n := len(l.observed.leaderEvents); node != "" && (n == 0 || l.observed.leaderEvents[n-1].Node != node) {
		l.observed.leaderEvents = append(l.observed.leaderEvents, run.Event{T: at, Node: node})
	}
}

// allSeries returns the series of all metrics, code locations and SQL statements.
func (l *LiveBuffer) allSeries() []*series {
	all := slices.Collect(maps.Values(l.observed.locations))
	all = slices.AppendSeq(all, maps.Values(l.observed.statements))
	for _, node := range l.observed.nodes {
		all = slices.AppendSeq(all, maps.Values(node))
	}
	return all
}

// Now diagnoses the slowdowns that are ongoing, and drops old data. ok is false until there is enough data for a
// baseline.
func (l *LiveBuffer) Now(opt Options) (d run.Diagnosis, ok bool) {
	if l.observed.end-l.observed.start < minBaselineLength {
		return run.Diagnosis{Suspects: []run.Suspect{}}, false
	}
	o := l.observed.withoutCaches()
	o.blackbox = opt.BlackBox
	all := o.findSlowdowns()
	ongoing := slices.DeleteFunc(slices.Clone(all), func(f *finding) bool { return o.end-f.End > slowdownEndGap })
	d = o.report(ongoing, o.analyzeWithoutBaseline(run.Span{Start: o.end - minBaselineLength, End: o.end}))
	for i := range d.Slow {
		t := &d.Slow[i]
		t.Start, t.End = l.originalTime(t.Start), l.originalTime(t.End)
		for k := range t.Suspects {
			t.Suspects[k].Onset = l.originalTime(t.Suspects[k].Onset)
		}
	}
	for i := range d.Suspects {
		d.Suspects[i].Onset = l.originalTime(d.Suspects[i].Onset)
	}
	if b := d.Bottleneck; b != nil {
		b.Start = l.originalTime(b.Start)
	}
	l.compact(all)
	return d, true
}

// originalTime converts a time in the buffer, which removeInterval may have shifted, back to the real time.
func (l *LiveBuffer) originalTime(t int64) int64 {
	for _, c := range l.removedIntervals {
		if t < c.at {
			t -= c.length
		}
	}
	return t
}

// compact removes the middle of long slowdowns, and drops data that is too old.
func (l *LiveBuffer) compact(slow []*finding) {
	o := l.observed
	baseline := o.end - o.start
	for _, t := range slow {
		baseline -= t.Length()
	}
	done := o.start
	// removing an interval shifts only earlier data, so the times of later slowdowns stay valid
	for _, t := range slow {
		keep := minKeptSlowdown
		if o.end-t.End <= slowdownEndGap {
			keep = min(max(baseline/2, minKeptSlowdown), maxKeptSlowdown)
		}
		if from, to := max(t.Start+keptOnsetLength, done), t.End-(keep-keptOnsetLength); to-from >= int64(1e9) {
			l.removeInterval(from, to)
			done = to
		}
	}
	if from := o.end - maxKeptBaseline - maxKeptSlowdown; from > o.start {
		l.dropBefore(from)
	}
}

// dropBefore removes all data from before the given time.
func (l *LiveBuffer) dropBefore(before int64) {
	for _, s := range l.allSeries() {
		i, _ := slices.BinarySearch(s.times, before)
		s.times = slices.Delete(s.times, 0, i)
		s.values = slices.Delete(s.values, 0, i)
	}
	maps.DeleteFunc(l.observed.locations, func(_ codeLocation, s *series) bool { return len(s.times) == 0 })
	maps.DeleteFunc(l.observed.statements, func(_ statementKey, s *series) bool { return len(s.times) == 0 })
	l.observed.ops = slices.DeleteFunc(l.observed.ops, func(op packedOp) bool { return op.due < before })
	l.observed.requests = slices.DeleteFunc(l.observed.requests, func(s run.RequestSample) bool { return s.T < before })
	for len(l.observed.leaderEvents) > 1 && l.observed.leaderEvents[1].T <= before {
		l.observed.leaderEvents = l.observed.leaderEvents[1:]
	}
	l.removedIntervals = slices.DeleteFunc(l.removedIntervals, func(c removedInterval) bool { return c.at <= before })
	l.observed.start = before
}

// removeInterval removes the interval [from, to), and shifts all earlier data forward to close the gap.
func (l *LiveBuffer) removeInterval(from, to int64) {
	length := to - from
	for _, s := range l.allSeries() {
		s.removeInterval(from, to)
	}
	l.observed.ops = slices.DeleteFunc(l.observed.ops, func(op packedOp) bool { return op.due >= from && op.due < to })
	for i := range l.observed.ops {
		op := &l.observed.ops[i]
		if op.due >= from {
			break
		}
		op.due += length
	}
	l.observed.requests = slices.DeleteFunc(l.observed.requests,
		func(s run.RequestSample) bool { return s.T >= from && s.T < to })
	for i := range l.observed.requests {
		if s := &l.observed.requests[i]; s.T < from {
			s.T += length
		}
	}
	for i := range l.observed.leaderEvents {
		if e := &l.observed.leaderEvents[i]; e.T < to {
			e.T = min(e.T+length, to)
		}
	}
	for i := range l.removedIntervals {
		if c := &l.removedIntervals[i]; c.at < to {
			c.at = min(c.at+length, to)
		}
	}
	l.removedIntervals = append([]removedInterval{{to, length}}, l.removedIntervals...)
	l.observed.start += length
}

// removeInterval removes the samples in [from, to) and shifts earlier samples forward. For a counter, it also removes
// the growth in that interval.
func (s *series) removeInterval(from, to int64) {
	i, _ := slices.BinarySearch(s.times, from)
	j, _ := slices.BinarySearch(s.times, to)
	grown := 0.0
	if s.isCounter && i < len(s.times) {
		grown = s.values[min(j, len(s.times)-1)] - s.values[i]
	}
	for k := range i {
		s.times[k] = s.times[k] + to - from
		s.values[k] += grown
	}
	s.times = slices.Delete(s.times, i, j)
	s.values = slices.Delete(s.values, i, j)
}

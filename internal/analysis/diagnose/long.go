package diagnose

import (
	"io/fs"
	"iter"
	"slices"

	"brownout/internal/analysis/causes"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Durations for the diagnosis of a long run, in ns.
const (
	longRunThreshold      = int64(300e9) // a longer run is diagnosed in chunks
	firstChunkLength      = int64(20e9)
	minChunkLength        = int64(5e9)
	carriedBaselineLength = int64(60e9) // how much baseline data is carried over from one chunk to the next
	chunkOverlap          = int64(5e9)  // the time at the end of a chunk that is diagnosed again with the next chunk
	sampleLookahead       = int64(3e9)  // how far beyond the end of a chunk samples are read
)

// A chunkedDiagnosis diagnoses a long run in consecutive chunks of time, in memory that does not grow with the run.
// Each chunk is appended to the latest baseline, from which earlier slowdowns were removed. A chunk is kept short
// relative to that baseline, so a slowdown that lasts for hours never becomes the baseline.
type chunkedDiagnosis struct {
	*LiveBuffer
	table             *history.Table
	opt               Options
	loadSpan          run.Span
	wholeRun          *Observations // holds the whole run's events and the list of missing data
	nextStackSample   func() (run.StackSample, bool)
	nextRequestSample func() (run.RequestSample, bool)
	stackCache        map[stackKey]codeLocation
	nextLeaderEvent   int   // index of the first of the whole run's leader changes that no chunk has yet
	nextChunkEnd      int64 // time at which the next chunk ends
	diagnosedUntil    int64 // slowdowns that start before this time are already in the slowdowns field
	slowdowns         []*finding
	lastChunk         *finding // analysis of the last chunk; it gives the bottleneck if the run has no slowdown
}

// diagnoseLongRun diagnoses a run in chunks of time. load is the span in which the run's operations were scheduled.
// tool may be nil.
func diagnoseLongRun(fsys fs.FS, table *history.Table, tool *toolLoad, load run.Span, opt Options) run.Diagnosis {
	s := &chunkedDiagnosis{
		LiveBuffer: NewLiveBuffer(), table: table, opt: opt, loadSpan: load,
		wholeRun: &Observations{fsys: fsys, tool: tool},
	}
	s.stackCache = map[stackKey]codeLocation{}
	s.observed.start = load.Start + warmUpTime
	s.observed.end = load.Start
	s.diagnosedUntil = load.Start
	s.nextChunkEnd = load.Start + firstChunkLength
	if err := s.wholeRun.readEvents(fsys); err != nil {
		s.wholeRun.recordMissingData("events", err)
	}
	var stop func()
	s.nextStackSample, stop = iter.Pull(s.wholeRun.readStackSamples(fsys))
	defer stop()
	s.nextRequestSample, stop = iter.Pull(s.wholeRun.readRequestSamples(fsys))
	defer stop()
	err := run.ReadSeries(fsys, func(id run.Series) run.Sink {
		line := s.observed.seriesOf(id)
		if line == nil {
			return nil
		}
		return func(t int64, v float64) {
			for t > s.nextChunkEnd+sampleLookahead && s.observed.end < load.End {
				s.diagnoseNextChunk()
			}
			line.add(t, v)
		}
	})
	if err != nil {
		s.wholeRun.recordMissingData("telemetry", err)
	}
	for s.observed.end < load.End {
		s.diagnoseNextChunk()
	}
	s.wholeRun.missingData = append(s.wholeRun.missingData, s.observed.missingData...)
	s.wholeRun.ops = s.observed.ops
	s.wholeRun.table = table
	s.wholeRun.blackbox = opt.BlackBox
	s.wholeRun.causes = causes.NewEvidence(fsys, table)
	var busy []run.Span
	for _, f := range s.slowdowns {
		busy = append(busy, f.Span)
	}
	baselines := subtractSpans(load, busy)
	// the buffer shifted the baselines in time, so find them again at their original times
	for _, f := range s.slowdowns {
		if f.baseline != nil {
			f.baselineSpan = nearestBaseline(baselines, f.Span)
			f.baseline.Span = f.baselineSpan
		}
	}
	return s.wholeRun.report(s.slowdowns, s.lastChunk)
}

// diagnoseNextChunk diagnoses the data up to s.nextChunkEnd, and keeps the baseline for the following chunk.
func (s *chunkedDiagnosis) diagnoseNextChunk() {
	o := s.observed
	s.readNextChunk()
	w := s.chunkObservations()
	found := w.findSlowdowns()
	if o.end >= s.loadSpan.End {
		s.lastChunk = w.analyzeWithoutBaseline(run.Span{Start: s.diagnosedUntil, End: o.end})
	}
	diagnosedUntil := o.end
	if o.end < s.loadSpan.End {
		diagnosedUntil -= chunkOverlap
		for _, t := range slices.Backward(found) { // leave a slowdown that has just begun entirely to the next chunk
			if t.Start < diagnosedUntil && t.End+baselineMargin > diagnosedUntil && t.Start > s.diagnosedUntil &&
				o.end-t.Start < (s.diagnosedUntil-o.start)/2 {
				diagnosedUntil = max(t.Start-2*baselineMargin, s.diagnosedUntil)
			}
		}
	}
	var busy []run.Span
	for _, t := range found {
		if t.Start < diagnosedUntil && t.End > s.diagnosedUntil+scanWindow { // otherwise the slowdown lies in the carried-over baseline
			s.recordSlowdown(t)
			// Start after s.diagnosedUntil, so that the baseline that is carried over does not shrink.
			busy = append(busy, run.Span{
				Start: max(t.Start, s.diagnosedUntil+baselineMargin),
				End:   t.End + baselineMargin,
			})
		}
	}
	s.keepBaseline(subtractSpans(run.Span{Start: o.start, End: diagnosedUntil}, busy), diagnosedUntil)
	s.diagnosedUntil = diagnosedUntil
	s.nextChunkEnd = o.end + max(13*(diagnosedUntil-o.start)/10-(o.end-diagnosedUntil), minChunkLength)
	if s.nextChunkEnd > s.loadSpan.End-minChunkLength {
		s.nextChunkEnd = s.loadSpan.End
	}
}

// readNextChunk adds the operations, stacks, requests and leader changes of the next chunk.
func (s *chunkedDiagnosis) readNextChunk() {
	o := s.observed
	to := s.nextChunkEnd
	if to == s.loadSpan.End {
		to++
	}
	o.addOps(s.table, run.Span{Start: o.end, End: to})
	o.end = s.nextChunkEnd
	for sample, ok := s.nextStackSample(); ok; sample, ok = s.nextStackSample() {
		o.addStacks(sample, s.stackCache)
		if sample.T > o.end+sampleLookahead {
			break
		}
	}
	for sample, ok := s.nextRequestSample(); ok; sample, ok = s.nextRequestSample() {
		o.requests = append(o.requests, sample)
		if sample.T > o.end+sampleLookahead {
			break
		}
	}
	for events := s.wholeRun.leaderEvents; s.nextLeaderEvent < len(events) && events[s.nextLeaderEvent].T <= o.end; {
		o.leaderEvents = append(o.leaderEvents, events[s.nextLeaderEvent])
		s.nextLeaderEvent++
	}
}

// chunkObservations returns the data of the current chunk. It omits the nodes' earlier stalls, because the baseline
// data has been shifted forward in time and would seem to overlap those stalls.
func (s *chunkedDiagnosis) chunkObservations() *Observations {
	o := s.observed.withoutCaches()
	o.nonReplicaGroups = s.wholeRun.nonReplicaGroups
	o.blackbox = s.opt.BlackBox
	if s.wholeRun.stalls != nil {
		o.stalls = map[string][]run.StallData{}
	}
	for node, stalls := range s.wholeRun.stalls {
		for _, d := range stalls {
			d.Start = max(d.Start, s.diagnosedUntil)
			if d.Start < d.End && d.Start < o.end+sampleLookahead {
				o.stalls[node] = append(o.stalls[node], d)
			}
		}
	}
	return o
}

// recordSlowdown adds f to the slowdowns. If f continues a slowdown from the previous chunk, it extends that slowdown
// instead.
func (s *chunkedDiagnosis) recordSlowdown(f *finding) {
	for i := len(s.slowdowns) - 1; i >= 0 && s.slowdowns[i].End > s.diagnosedUntil; i-- {
		was := s.slowdowns[i]
		if f.Start > was.End || (was.mainCause() != f.mainCause() && f.End > was.End+mergeGap) {
			continue
		}
		for _, r := range was.estimated {
			if r.active.End > s.diagnosedUntil {
				r.active.End = max(r.active.End, f.End)
			}
		}
		was.End = max(was.End, f.End)
		return
	}
	f.Start = max(f.Start, s.diagnosedUntil)
	s.slowdowns = append(s.slowdowns, f)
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

// keepBaseline removes all data before the time diagnosedUntil except the latest baseline. If there is too little
// baseline, the slowdown is kept and becomes the baseline.
func (s *chunkedDiagnosis) keepBaseline(baselines []run.Span, diagnosedUntil int64) {
	var length int64
	for i, c := range baselines {
		baselines[i].End = max(min(c.End, diagnosedUntil), c.Start)
		length += baselines[i].Length()
	}
	if length >= minBaselineLength {
		at := s.observed.start
		for _, c := range append(baselines, run.Span{Start: diagnosedUntil, End: diagnosedUntil}) {
			if from := min(c.Start, diagnosedUntil); from > at {
				s.removeInterval(at, from)
			}
			at = c.End
		}
	}
	s.dropBefore(max(diagnosedUntil-carriedBaselineLength, s.observed.start))
}

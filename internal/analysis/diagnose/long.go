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
	longRunThreshold = int64(300e9) // a longer run is diagnosed in steps
	firstStepLength  = int64(20e9)
	minStepLength    = int64(5e9)
	keptBaseline     = int64(60e9) // how much baseline data is carried over from one step to the next
	stepOverlap      = int64(5e9)  // the time at the end of a step that the next step diagnoses again
	sampleDelay      = int64(3e9)  // how far beyond the end of a step samples are read
)

// A steppedDiagnosis diagnoses a long run in steps, in memory that does not grow with the run. Each step appends new
// data to the latest baseline, from which earlier slowdowns were removed. A step is kept short relative to that
// baseline, so a slowdown that lasts for hours never becomes the baseline.
type steppedDiagnosis struct {
	*Recent
	table       *history.Table
	opt         Options
	load        span
	all         *Observed // holds the whole run's events and the list of missing data
	stacks      func() (run.StackSample, bool)
	requests    func() (run.RequestSample, bool)
	stackCache  map[stackKey]codeLocation
	nextStepEnd int64 // time at which the next step ends
	settled     int64 // slowdowns that start before this time are already in the slowdowns field
	slow        []*finding
	last        *finding // the analysis of the last step, which gives the bottleneck if the run has no slowdown
}

// diagnoseLongRun diagnoses a run in steps. load is the span in which the run's operations were scheduled.
func diagnoseLong(fsys fs.FS, table *history.Table, load span, opt Options) run.Diagnosis {
	s := &steppedDiagnosis{Recent: NewRecent(), table: table, opt: opt, load: load, all: &Observed{fsys: fsys}}
	s.stackCache = map[stackKey]codeLocation{}
	s.o.start = load.from + warmUpTime
	s.o.end = load.from
	s.settled = load.from
	s.nextStepEnd = load.from + firstStepLength
	if err := s.all.readEvents(fsys); err != nil {
		s.all.addMissing("events", err)
	}
	var stop func()
	s.stacks, stop = iter.Pull(s.all.stacksOf(fsys))
	defer stop()
	s.requests, stop = iter.Pull(s.all.requestsOf(fsys))
	defer stop()
	err := run.ReadSeries(fsys, func(id run.Series) run.Sink {
		line := s.o.seriesOf(id)
		if line == nil {
			return nil
		}
		return func(t int64, v float64) {
			for t > s.nextStepEnd+sampleDelay && s.o.end < load.to {
				s.step()
			}
			line.add(t, v)
		}
	})
	if err != nil {
		s.all.addMissing("telemetry", err)
	}
	for s.o.end < load.to {
		s.step()
	}
	s.all.ops = s.o.ops
	s.all.table = table
	s.all.blackbox = opt.BlackBox
	s.all.causes = causes.Read(fsys, table)
	var busy []span
	for _, f := range s.slow {
		busy = append(busy, f.span)
	}
	baselines := complement(load, busy)
	for _, f := range s.slow { // each step shifted its baseline in time, so look up the baselines again in real time
		f.base = nearestBaseline(baselines, f.span)
		f.baselines = []span{f.base}
	}
	return s.all.report(s.slow, s.last)
}

// step diagnoses the data up to s.nextStepEnd, and keeps the baseline for the next step.
func (s *steppedDiagnosis) step() {
	o := s.o
	s.readNextStep()
	w := s.stepObservations()
	found := w.slowdowns()
	if o.end >= s.load.to {
		s.last = w.examineWhole(span{s.settled, o.end})
	}
	settled := o.end
	if o.end < s.load.to {
		settled -= stepOverlap
		for _, t := range slices.Backward(found) { // leave a slowdown that has just begun entirely to the next step
			if t.from < settled && t.to+baselineMargin > settled && t.from > s.settled &&
				o.end-t.from < (s.settled-o.start)/2 {
				settled = max(t.from-2*baselineMargin, s.settled)
			}
		}
	}
	var busy []span
	for _, t := range found {
		if t.from < settled && t.to > s.settled+scanWindow { // otherwise the slowdown lies in the carried-over baseline
			s.record(t)
			// Start after s.diagnosedUntil, so that the baseline that is carried over does not shrink.
			busy = append(busy, span{max(t.from, s.settled+baselineMargin), t.to + baselineMargin})
		}
	}
	s.keepBaseline(complement(span{o.start, settled}, busy), settled)
	s.settled = settled
	s.nextStepEnd = o.end + max(13*(settled-o.start)/10-(o.end-settled), minStepLength)
	if s.nextStepEnd > s.load.to-minStepLength {
		s.nextStepEnd = s.load.to
	}
}

// readNextStep adds the operations, stacks, requests and leader changes of the next step.
func (s *steppedDiagnosis) readNextStep() {
	o := s.o
	to := s.nextStepEnd
	if to == s.load.to {
		to++
	}
	o.addOps(s.table, span{o.end, to})
	o.end = s.nextStepEnd
	for sample, ok := s.stacks(); ok; sample, ok = s.stacks() {
		o.addStacks(sample, s.stackCache)
		if sample.T > o.end+sampleDelay {
			break
		}
	}
	for sample, ok := s.requests(); ok; sample, ok = s.requests() {
		o.requests = append(o.requests, sample)
		if sample.T > o.end+sampleDelay {
			break
		}
	}
	for ; len(s.all.leaders) > 0 && s.all.leaders[0].T <= o.end; s.all.leaders = s.all.leaders[1:] {
		o.leaders = append(o.leaders, s.all.leaders[0])
	}
}

// stepObservations returns the data of the current step. It omits the nodes' earlier stalls, because the baseline data
// has been shifted forward to the times at which those stalls occurred.
func (s *steppedDiagnosis) stepObservations() *Observed {
	o := s.o.withoutCaches()
	o.nonReplicas = s.all.nonReplicas
	o.blackbox = s.opt.BlackBox
	if s.all.stalls != nil {
		o.stalls = map[string][]run.StoodData{}
	}
	for node, stalls := range s.all.stalls {
		for _, d := range stalls {
			d.Start = max(d.Start, s.settled)
			if d.Start < d.End && d.Start < o.end+sampleDelay {
				o.stalls[node] = append(o.stalls[node], d)
			}
		}
	}
	return o
}

// recordSlowdown adds f to the slowdowns, or extends the slowdown from the previous step that f continues.
func (s *steppedDiagnosis) record(f *finding) {
	for i := len(s.slow) - 1; i >= 0 && s.slow[i].to > s.settled; i-- {
		was := s.slow[i]
		if f.from > was.to || (was.mainCause() != f.mainCause() && f.to > was.to+mergeGap) {
			continue
		}
		for k := range was.episodes {
			if e := &was.episodes[k]; e.to > s.settled {
				e.to = max(e.to, f.to)
			}
		}
		was.to = max(was.to, f.to)
		return
	}
	f.from = max(f.from, s.settled)
	s.slow = append(s.slow, f)
}

// mainCause returns the state and node of the strongest episode in f, or the zero value if f has no episode.
func (f *finding) mainCause() cause {
	if len(f.episodes) == 0 {
		return cause{}
	}
	return f.episodes[0].cause
}

// keepBaseline removes all data before the time diagnosedUntil except the latest baseline. If there is too little
// baseline, the slowdown is kept and becomes the baseline.
func (s *steppedDiagnosis) keepBaseline(baselines []span, settled int64) {
	var length int64
	for i, c := range baselines {
		baselines[i].to = max(min(c.to, settled), c.from)
		length += baselines[i].length()
	}
	if length >= minBaseline {
		at := s.o.start
		for _, c := range append(baselines, span{settled, settled}) {
			if from := min(c.from, settled); from > at {
				s.cut(at, from)
			}
			at = c.to
		}
	}
	s.drop(max(settled-keptBaseline, s.o.start))
}

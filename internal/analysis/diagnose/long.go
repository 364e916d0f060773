package diagnose

import (
	"cmp"
	"io/fs"
	"iter"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Bounds of the diagnosis of a long run, in ns.
const (
	longRun     = int64(300e9) // a longer run is diagnosed in steps
	firstStep   = int64(20e9)
	leastStep   = int64(5e9)
	keptCalm    = int64(60e9) // baseline that is carried from step to step
	unsettled   = int64(5e9)  // the end of a step, which the next step diagnoses again
	sampleDelay = int64(3e9)  // how far the signals of a step read beyond its end
	mostTraced  = 12          // slowdowns that get evidence from request traces
)

// A soak diagnoses a long run in steps, in memory that does not grow with the run. Each step sees new data behind the
// latest baseline, from which earlier slowdowns were cut out. A step is shorter than that baseline allows, so a
// slowdown that lasts for hours never becomes the baseline.
type soak struct {
	*Recent
	table   *history.Table
	opt     Options
	load    span
	all     *Observed // the whole run's events, and what is missing
	stacks  func() (run.StackSample, bool)
	known   map[sampled]place
	next    int64 // end of the next step
	settled int64 // slowdowns that start before it are in slow
	slow    []run.SlowTime
}

// diagnoseLong diagnoses a run whose operations were due in load.
func diagnoseLong(fsys fs.FS, table *history.Table, load span, opt Options) run.Diagnosis {
	s := &soak{Recent: NewRecent(), table: table, opt: opt, load: load, all: &Observed{fsys: fsys}}
	s.known = map[sampled]place{}
	s.o.start, s.o.end, s.settled, s.next = load.from+begins, load.from, load.from, load.from+firstStep
	if err := s.all.readEvents(fsys); err != nil {
		s.all.miss("events", err)
	}
	var stop func()
	s.stacks, stop = iter.Pull(s.all.stacksOf(fsys))
	defer stop()
	err := run.ReadSeries(fsys, func(id run.Series) run.Sink {
		line := s.o.seriesOf(id)
		if line == nil {
			return nil
		}
		return func(t int64, v float64) {
			for t > s.next+sampleDelay && s.o.end < load.to {
				s.step()
			}
			line.add(t, v)
		}
	})
	if err != nil {
		s.all.miss("telemetry", err)
	}
	for s.o.end < load.to {
		s.step()
	}
	s.addTraces()
	d := run.Diagnosis{BlackBox: opt.BlackBox, Suspects: []run.Suspect{}, Slow: s.slow, Missing: s.all.missing}
	for _, t := range s.slow {
		d.Suspects = append(d.Suspects, t.Suspects...)
	}
	s.o.conclude(&d)
	return d
}

// step diagnoses the data up to s.next, and keeps the baseline for the next step.
func (s *soak) step() {
	o := s.o
	s.read()
	found := s.window().Diagnose(s.opt).Slow
	slices.SortStableFunc(found, func(a, b run.SlowTime) int { return cmp.Compare(a.Start, b.Start) })
	settled := o.end
	if o.end < s.load.to {
		settled -= unsettled
		for _, t := range slices.Backward(found) { // a slowdown that has just begun is left whole for the next step
			if t.Start < settled && t.End+margin > settled && t.Start > s.settled &&
				o.end-t.Start < (s.settled-o.start)/2 {
				settled = max(t.Start-2*margin, s.settled)
			}
		}
	}
	var busy []span
	for _, t := range found {
		if t.Start < settled && t.End > s.settled+lookFor { // else it lies in the carried baseline
			s.record(t)
			busy = append(busy, span{max(t.Start, s.settled+margin), t.End + margin}) // which must not erode
		}
	}
	s.keepCalm(complement(span{o.start, settled}, busy), settled)
	s.settled = settled
	s.next = o.end + max(13*(settled-o.start)/10-(o.end-settled), leastStep)
	if s.next > s.load.to-leastStep {
		s.next = s.load.to
	}
}

// read adds the operations, stacks and leaders of the next step.
func (s *soak) read() {
	o := s.o
	to := s.next
	if to == s.load.to {
		to++
	}
	o.addOps(s.table, span{o.end, to})
	o.end = s.next
	for sample, ok := s.stacks(); ok; sample, ok = s.stacks() {
		if o.addStacks(sample, s.known); sample.T > o.end+sampleDelay {
			break
		}
	}
	for ; len(s.all.leaders) > 0 && s.all.leaders[0].T <= o.end; s.all.leaders = s.all.leaders[1:] {
		o.leaders = append(o.leaders, s.all.leaders[0])
	}
}

// window returns the data of a step. Earlier stalls are left out, since the baseline has been moved to their times.
func (s *soak) window() *Observed {
	o := s.o.fresh()
	o.auxiliary, o.unsampled = s.all.auxiliary, s.all.unsampled
	if s.all.stood != nil {
		o.stood = map[string][]run.StoodData{}
	}
	for node, stalls := range s.all.stood {
		for _, d := range stalls {
			if d.Start = max(d.Start, s.settled); d.Start < d.End && d.Start < o.end+sampleDelay {
				o.stood[node] = append(o.stood[node], d)
			}
		}
	}
	return o
}

// record adds a slowdown, or extends the one that it continues from the previous step.
func (s *soak) record(t run.SlowTime) {
	for i := len(s.slow) - 1; i >= 0 && s.slow[i].End > s.settled; i-- {
		was := &s.slow[i]
		if t.Start > was.End || !sameCause(*was, t) && t.End > was.End+mergeGap {
			continue
		}
		for k := range was.Suspects {
			if x := &was.Suspects[k]; x.End > s.settled {
				x.End = max(x.End, t.End)
			}
		}
		was.End = max(was.End, t.End)
		return
	}
	t.Start = max(t.Start, s.settled)
	for k := range t.Suspects {
		t.Suspects[k].Onset = max(t.Suspects[k].Onset, s.settled)
	}
	s.slow = append(s.slow, t)
}

func sameCause(a, b run.SlowTime) bool {
	if len(a.Suspects) == 0 || len(b.Suspects) == 0 {
		return len(a.Suspects) == len(b.Suspects)
	}
	return a.Suspects[0].Culprit == b.Suspects[0].Culprit && a.Suspects[0].Node == b.Suspects[0].Node
}

// keepCalm removes all data before settled but the latest baseline. If there is too little of it, the slowdown stays
// and becomes the baseline.
func (s *soak) keepCalm(calm []span, settled int64) {
	var length int64
	for i, c := range calm {
		calm[i].to = max(min(c.to, settled), c.from)
		length += calm[i].length()
	}
	if length >= fewestCalm {
		at := s.o.start
		for _, c := range append(calm, span{settled, settled}) {
			if from := min(c.from, settled); from > at {
				s.cut(at, from)
			}
			at = c.to
		}
	}
	s.drop(max(settled-keptCalm, s.o.start))
}

// addTraces adds evidence from request traces to the worst slowdowns, with one pass over the traces for all.
func (s *soak) addTraces() {
	var worst []*run.SlowTime
	var busy, slow []span
	for i := range s.slow {
		t := &s.slow[i]
		if busy = append(busy, span{t.Start, t.End}); len(t.Suspects) > 0 {
			worst = append(worst, t)
		}
	}
	slices.SortStableFunc(worst, func(a, b *run.SlowTime) int { return cmp.Compare(harm(*b), harm(*a)) })
	worst = worst[:min(len(worst), mostTraced)]
	for _, t := range worst {
		slow = append(slow, span{t.Start, min(t.End, t.Start+longestCalm)})
	}
	s.all.blackbox, s.all.table = s.opt.BlackBox, s.table
	for i, by := range s.all.grow(slow, complement(s.load, busy)) {
		for k := range worst[i].Suspects {
			x := &worst[i].Suspects[k]
			if sig, text := by.evidence(&suspect{culprit: x.Culprit, node: x.Node}); text != "" {
				x.Signals, x.Evidence = append(x.Signals, sig), append(x.Evidence, text)
			}
		}
	}
}

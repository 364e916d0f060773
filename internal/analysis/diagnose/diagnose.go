// Package diagnose finds the cause of a slowdown: the culprit, its node and its onset, with the evidence and what was
// ruled out.
//
// It is blind: through [View] it reads only what an operator could see (telemetry, stacks, client latencies, trace
// records), never the plan, the scenario or the injected faults.
//
// A [signal] is a node metric that moves with a culprit. Its change from the baseline is converted to added latency per
// request, which makes signals comparable. A signal that stays elevated makes its culprit a suspect; of concurrent
// suspects, side effects of another are dropped. Client impact decides whether there is anything to explain.
package diagnose

import (
	"cmp"
	"io/fs"
	"math"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Options configure a diagnosis.
type Options struct {
	BlackBox bool // ignore the target's own metrics and traces
}

// Run diagnoses the run in fsys. Missing data are listed in the result; a damaged history is an error.
func Run(fsys fs.FS, opt Options) (run.Diagnosis, error) {
	table, err := history.ReadTable(View(fsys), run.HistoryFile, run.SpoolFile)
	if err != nil {
		return run.Diagnosis{}, err
	}
	d := Of(fsys, table, opt)
	return d, table.Close()
}

// Of is [Run] for a caller that has read the measured operations.
func Of(fsys fs.FS, table *history.Table, opt Options) run.Diagnosis {
	fsys = View(fsys)
	load := span{math.MaxInt64, math.MinInt64}
	for op := range table.All() {
		load = span{min(load.from, op.Due), max(load.to, op.Due)}
	}
	if table.Len() == 0 {
		load = span{}
	}
	if load.length() > longRun {
		return diagnoseLong(fsys, table, load, opt)
	}
	return read(fsys, table, load).Diagnose(opt)
}

// Bounds of what counts as a suspect.
const (
	leastCost  = 250e3       // ns that a request loses
	muchCost   = 1e6         // ns that are not lost by chance
	alwaysCost = 5e6         // ns that count even if the store was slow for most of the run
	mergeGap   = int64(2e9)  // a culprit that comes again within it is one
	shortTime  = int64(5e8)  // what is over sooner is not told
	weakTime   = int64(15e8) // nor what costs less than much and is over sooner
	margin     = int64(5e8)  // around what is not calm
)

// A suspect is a culprit on a node for some time.
type suspect struct {
	culprit, node string
	span
	tracks []*track
	cost   float64 // ns that a request loses on average
	weight float64 // of the cost for clients, 0..1
	alone  bool    // clients felt it while no stronger one was at work

	inferred bool // from all else being ruled out
}

// Diagnose returns the slowdowns of a run and their causes.
func (o *Observed) Diagnose(opt Options) run.Diagnosis {
	d := run.Diagnosis{BlackBox: opt.BlackBox, Suspects: []run.Suspect{}}
	o.blackbox, o.calm = opt.BlackBox, o.baselineDelays()
	tracks := o.tracks(opt.BlackBox)
	suspects := o.suspects(tracks)
	much, some := o.waits()
	var busy []span
	for _, s := range suspects {
		s.weight = o.weight(s)
		busy = append(busy, s.span)
	}
	busy = slices.Concat(busy, much, some)
	calm := complement(span{o.start, o.end}, busy)
	if len(o.ops) > 0 && len(stretches(calm, shortest/2)) == 0 { // better to compare with the first requests than with none
		calm = complement(span{o.ops[0].due, o.end}, busy)
	}
	all := slices.DeleteFunc(groups(suspects, much, some), func(g *group) bool { return !o.weigh(g, calm) })
	times := make([]span, len(all))
	for i, g := range all {
		times[i] = g.span
	}
	for i, by := range o.grow(times, calm) {
		t := o.explain(all[i], by, calm, tracks)
		if t.Answer == run.Unclear && all[i].slight {
			continue // a host has hiccups
		}
		d.Slow = append(d.Slow, t)
		d.Suspects = append(d.Suspects, t.Suspects...)
	}
	if len(d.Slow) == 0 && o.recordsPool { // older runs keep their diagnosis
		if t, ok := o.lastingSlowdown(); ok {
			d.Slow = append(d.Slow, t)
		}
	}
	d.Missing = o.missing
	o.conclude(&d)
	return d
}

// conclude sums a run up by the slow time that hurt its clients most.
func (o *Observed) conclude(d *run.Diagnosis) {
	d.Answer, d.Text = run.None, "no client impact"
	if len(o.ops) == 0 && o.end == o.start {
		d.Text = "no operations to diagnose"
	}
	if len(d.Slow) > 0 {
		worst := slices.MaxFunc(d.Slow, func(a, b run.SlowTime) int { return cmp.Compare(harm(a), harm(b)) })
		d.Answer, d.Text = worst.Answer, worst.Text
	}
}

// harm is how much a slow time hurt clients: by how many times, and for how long. What they did
// not feel is less than anything that they did.
func harm(t run.SlowTime) float64 {
	if t.Answer == run.Hidden {
		return -1 / float64(t.End-t.Start+1)
	}
	most := 1.0
	for _, f := range t.Felt {
		most = max(most, change(f))
	}
	return math.Log(most) * float64(t.End-t.Start)
}

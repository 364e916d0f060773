package sweep

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/turns"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/scenarios"
)

// A Job is one run and the trials that it measures.
type Job struct {
	Name   string // name of the run's directory
	Plan   *plan.Plan
	Source []byte
	Trials []Trial

	Busy bool // whether to keep trials despite CPU use by other processes

	mapped  bool           // see [Design.Map]
	queries []metric.Query // see [Design.queries]
	goals   []Metric       // see [Design.goals]
	turns   []turn         // of a standing cluster: one for each visit
}

// A turn is the time of one visit on a standing cluster.
type turn struct {
	start, end int64
	faults     []string // ids
	baseline   [2]int64 // that it is compared with; if this is not given, so long before it:
	before     int64
}

// Bounds of a run on a standing cluster: how many faults a plan has, and how much is lost if it
// is killed.
const (
	maxFaults   = 100
	longestTurn = 10 * time.Minute
)

// Job returns a run of the first trial or, on a long-running cluster, of as many as fit.
func (d *Design) Job(next []Trial, version string) (Job, error) {
	j, err := d.plan(next, version)
	if err == nil && j.Plan.Target.Kind == "kvserver" { // its default disk depends on its settings and on the faults
		j.Plan.Target.Disk = cmp.Or(j.Plan.Target.Disk, plan.DiskSlowFS)
	}
	j.queries = d.queries()
	j.mapped = d.Map
	j.goals = d.goals()
	return j, err
}

func (d *Design) plan(next []Trial, version string) (Job, error) {
	if d.Sweep.Stairs > 0 {
		return d.stairs(next, version)
	}
	if d.Sweep.Standing {
		return d.standing(next, version)
	}
	v := next[0]
	sc, source, err := d.Sweep.Scenario(d.whole(v.Setting))
	if err != nil {
		return Job{}, err
	}
	j := Job{Name: v.name(), Source: source, Trials: next[:1]}
	from := sc.Seed + uint64(v.Block) // alike for all of a block, unless the seed varies
	j.Plan, err = scenarios.Resolve(sc, from, version)
	if err != nil || !v.Control {
		return j, err
	}
	hurts := j.Plan.HurtsDisks()
	if j.Plan, err = withoutFaults(sc, from, version); err == nil && hurts {
		j.Plan.Target.Disk = cmp.Or(j.Plan.Target.Disk, plan.DiskSlowFS) // as those that it is compared with
	}
	return j, err
}

// name tells the runs of a sweep apart, in the order in which they were made or nearly so.
func (v Trial) name() string {
	word := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' {
			return r
		}
		return '-'
	}, strings.Join(v.Levels, "-"))
	if v.Control {
		word = strings.Trim("control-"+strings.Trim(word, "-"), "-")
	}
	if len(word) > 80 {
		word = word[:80]
	}
	if v.Way != "" {
		word += "-" + v.Way
	}
	name := fmt.Sprintf("block%03d-%s", v.Block+1, word)
	if v.Try > 1 {
		name += fmt.Sprintf("-try%d", v.Try)
	}
	return name
}

// withoutFaults plans a run that has the same phases and operations, and no fault.
func withoutFaults(sc *scenarios.Scenario, seed uint64, version string) (*plan.Plan, error) {
	baseline := *sc
	faulty := sc.Timeline.Faulty()
	t := sc.Timeline
	baseline.Timeline = scenarios.Timeline{Warmup: t.Warmup, Baseline: t.Baseline, Recovery: t.Recovery + faulty}
	baseline.Expect = nil
	p, err := scenarios.Resolve(&baseline, seed, version)
	if err != nil {
		return nil, err
	}
	last := p.Phases[len(p.Phases)-1]
	cut := last.Start + faulty
	p.Phases = append(p.Phases[:len(p.Phases)-1], plan.Phase{Name: "fault", Start: last.Start, End: cut})
	if cut < last.End {
		p.Phases = append(p.Phases, plan.Phase{Name: "recovery", Start: cut, End: last.End})
	}
	return p, nil
}

// checkStanding says what cannot vary on a cluster that stands.
func (d *Design) checkStanding() error {
	if r := d.Sweep.Rest; r != 0 && (!d.Sweep.Standing || r < leastRest) {
		return d.Sweep.TooMuch(fmt.Sprintf("rest: %s needs standing: true and must be at least %s",
			quantity.Duration(r), quantity.Duration(leastRest)), "for example, rest: 2s")
	}
	if !d.Sweep.Standing {
		return nil
	}
	for i, in := range d.inFault {
		if !in {
			return d.Sweep.TooMuch("standing: "+d.Sweep.Factors[i].Path+" cannot change on a running cluster",
				"vary only fields of faults, or remove standing: true")
		}
	}
	for _, s := range d.settings {
		sc, _, err := d.Sweep.Scenario(s.Levels)
		if err != nil {
			return err
		}
		for _, f := range sc.Timeline.Faults {
			if f.When != nil {
				return d.Sweep.TooMuch("standing: a fault with when has no fixed time", "remove standing: true")
			}
			if f.For == 0 {
				return d.Sweep.TooMuch("standing: "+f.Kind+" has no duration, so it would affect later trials",
					"set for: 5s, or remove standing: true")
			}
		}
		if t := sc.Timeline; t.Load != nil || t.Actions != nil || t.Repeat != nil || t.Faults == nil {
			return d.Sweep.TooMuch("standing: only faults can run in turn on one cluster", "remove standing: true")
		}
		if len(sc.Timeline.Fixes) > 0 {
			return d.Sweep.TooMuch("standing: a fix would affect all later trials",
				"remove the fixes or standing: true")
		}
	}
	return nil
}

// leastRest is the shortest time between two visits: half of it is what a visit is compared with.
const leastRest = time.Second

// rest returns how long a cluster stands without faults after a visit with such kinds, and the part of it, up to
// the next visit, that this one is compared with.
func (d *Design) rest(kinds []string) (whole, baseline time.Duration) {
	if r := d.Sweep.Rest; r > 0 {
		return r, min(r/2, turns.Stretch)
	}
	return turns.Next(0, kinds...), turns.Stretch
}

// standing lays visits out in turn: before each a calm time, which it is compared with.
func (d *Design) standing(next []Trial, version string) (Job, error) {
	var j Job
	var all scenarios.Scenario
	at := time.Duration(0)
	_, baseline := d.rest(nil)
	for _, v := range next {
		sc, source, err := d.Sweep.Scenario(d.whole(v.Setting))
		if err != nil {
			return j, err
		}
		faults, length := sc.Timeline.Faults, sc.Timeline.Faulty()
		if j.Trials == nil {
			all = *sc
			all.Timeline.Faults = nil
			all.Expect = nil
			all.Timeline.Baseline = max(all.Timeline.Baseline, turns.Calm)
			// it has others, too
			j.Name = strings.Replace(v.name(), "-", "-standing-from-", 1)
			j.Source = source
		} else if len(all.Timeline.Faults)+len(faults) > maxFaults || at+length > longestTurn {
			break
		}
		t := turn{start: int64(at), end: int64(at + length), before: int64(baseline)}
		var kinds []string
		if !v.Control {
			for _, f := range faults {
				f.At += at
				all.Timeline.Faults = append(all.Timeline.Faults, f)
				kinds = append(kinds, f.Kind)
				t.faults = append(t.faults, fmt.Sprintf("f%d", len(all.Timeline.Faults)))
			}
		}
		j.Trials = append(j.Trials, v)
		j.turns = append(j.turns, t)
		rest, _ := d.rest(kinds)
		at += length + rest
	}
	zero := int64(all.Timeline.Warmup + all.Timeline.Baseline)
	for i := range j.turns {
		j.turns[i].start += zero
		j.turns[i].end += zero
	}
	all.Timeline.Recovery = max(all.Timeline.Recovery, time.Duration(j.turns[len(j.turns)-1].end-zero)-all.Timeline.Faulty()) // a control may be the last
	var err error
	j.Plan, err = scenarios.Resolve(&all, d.Sweep.Seed+uint64(next[0].Block), version)
	return j, err
}

// Measure returns the trials of the finished run in fsys. unjudged is why the run has no result, or nil.
func (j Job) Measure(fsys fs.FS, res run.Result, unjudged error, took time.Duration) ([]Trial, error) {
	out := slices.Clone(j.Trials)
	for i := range out {
		v := &out[i]
		v.Run = j.Name
		v.Verdict = res.Verdict
		v.Took = int64(took) / int64(len(out))
		v.Offered = offered(j.Plan.Load)
		if unjudged != nil {
			v.Verdict = run.Inconclusive
			v.Excluded = unjudged.Error()
		}
	}
	if unjudged != nil {
		return out, nil
	}
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return nil, err
	}
	others, err := turns.ReadOthers(events)
	if err != nil {
		return nil, err
	}
	rec, err := judge.Open(context.Background(), fsys, res, j.queries...)
	if err != nil {
		return nil, err
	}
	if j.turns == nil {
		out[0].Phases = res.Phases
		out[0].LeaderChanges = res.LeaderChanges
		out[0].measure(rec.Source, j.queries)
		invalid := unfit
		if j.mapped {
			invalid = unclassified
		}
		out[0].Excluded = cmp.Or(invalid(res), j.hostBusy(&out[0], others))
		if res.Recovery != nil {
			out[0].Recovery = res.Recovery.Class
		}
	} else {
		j.measureTurns(rec, res, others, out)
	}
	for i, v := range out {
		out[i].Excluded = cmp.Or(v.Excluded, fewClients(v, j.goals))
	}
	return out, rec.Close()
}

// unfit says why the numbers of a run cannot be used; empty if they can. A store that fails an
// expectation or breaks a promise has numbers as good as any.
func unfit(r run.Result) string {
	switch {
	case r.Verdict == run.Inconclusive && !onlyRead(r):
		return r.Why
	case r.Load.Verdict == "starved":
		return r.Load.Why
	case r.Interrupted:
		return "interrupted"
	}
	for _, f := range r.Faults {
		if why := unverified(f); why != "" && onlyRead(r) { // the verdict has the first of its reasons alone
			return why
		}
	}
	return ""
}

// onlyRead reports whether a run is inconclusive since its clients read and never wrote. That shows nothing of
// consistency, but their times are as good as any.
func onlyRead(r run.Result) bool {
	return r.Reason == run.NothingSeen && slices.ContainsFunc(r.Phases, func(p run.Phase) bool {
		return p.Ops["get"].OK > 0 && p.Ops["get"].Response.N == p.Ops["all"].Response.N
	})
}

// unverified says why a fault's time is no measurement; empty if it bit.
func unverified(f run.Fault) string {
	if f.Bit == run.BitYes {
		return ""
	}
	return fmt.Sprintf("%s was not verified: %s (verified: %s)", f.Kind, f.Why, f.Bit)
}

// maxForeign is the share of the host's CPU time that others may take while a figure is measured.
const maxForeign = 0.3

// hostBusy notes how much of the host others had in the times that figures are of, and says
// so if it was too much.
func (j Job) hostBusy(v *Trial, others turns.Others) string {
	when := ""
	for _, p := range v.Phases {
		if share := others.Share(p.Start, p.End); share > v.Foreign && (p.Name == "baseline" || p.Name == "fault") {
			v.Foreign = share
			when = p.Name
		}
	}
	if v.Foreign <= maxForeign || j.Busy {
		return ""
	}
	return fmt.Sprintf("other processes used %.0f %% of the host's CPU time in the %s phase (limit %.0f %%)",
		100*v.Foreign, when, 100*maxForeign)
}

// Reasons for which a run on a standing cluster is inconclusive though most of its visits are not.
var single = []run.Reason{run.HostBusy, run.FaultNotSeen, run.FaultUnmeasured, run.FaultNotMet, run.FaultNotHealed, run.FaultNotFired, run.Unsteady, run.LoadNotSent}

// restless is how many times slower than usual the calm before a visit may be.
const restless = 1.5

func (j Job) measureTurns(rec *judge.Recording, res run.Result, others turns.Others, trials []Trial) {
	ops := rec.Scheduled()
	deadline := judge.NewDeadline(ops, j.Plan)
	var baseline []float64
	for i := range trials {
		v := &trials[i]
		start, end, why := j.turns[i].activeSpan(res)
		before := j.turns[i].baseline
		if before[1] == 0 {
			before = [2]int64{start - j.turns[i].before, start}
		}
		for _, p := range []run.Phase{{Name: "baseline", Start: before[0], End: before[1]}, {Name: "fault", Start: start, End: end}} {
			p.Ops, _ = judge.Numbers(ops, deadline, 1, p.Start, p.End)
			v.Phases = append(v.Phases, p)
		}
		if res.Verdict == run.Inconclusive && !slices.Contains(single, res.Reason) && !onlyRead(res) {
			why = res.Why
		}
		v.Excluded = cmp.Or(why, j.hostBusy(v, others))
		baseline = append(baseline, float64(v.Phases[0].Ops["all"].Response.P50))
		v.LeaderChanges = rec.LeaderChanges("", []metric.Span{{Start: start, End: end}})
		v.measure(j.turns[i].own(rec.Source), j.queries)
	}
	usual := stats.Median(baseline)
	for i := range trials {
		if trials[i].Excluded == "" && baseline[i] > restless*usual {
			trials[i].Excluded = fmt.Sprintf("unstable baseline: its latency was %.1f times that of the other trials",
				baseline[i]/usual)
		}
	}
}

// activeSpan returns when a turn's faults were in force, and why it is no measurement if it is none.
func (t turn) activeSpan(res run.Result) (start, end int64, why string) {
	start, end = t.start, t.end
	for i, id := range t.faults {
		k := slices.IndexFunc(res.Faults, func(f run.Fault) bool { return f.ID == id })
		if k < 0 || res.Faults[k].End <= res.Faults[k].Start {
			return start, end, "a fault was never active: " + id
		}
		f := res.Faults[k]
		why = cmp.Or(unverified(f), why)
		if i == 0 {
			start, end = f.Start, f.End
		}
		start, end = min(start, f.Start), max(end, f.End)
	}
	return start, end, why
}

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

	mapped  bool           // whether the run belongs to a stability map; see [Design.Map]
	queries []metric.Query // the queries whose values each trial stores
	goals   []Metric       // the main metric and those of the limits
	turns   []turn         // one for each trial if the trials share a cluster; otherwise nil
}

// A timeSlice is the period of one trial in a run that holds several trials. Times are in nanoseconds.
type turn struct {
	start, end int64
	faults     []string // IDs of the trial's faults
	baseline   [2]int64 // start and end of the reference period; if zero, it is the baselineLength before the trial
	before     int64
}

// Limits of one run on a long-running cluster. They bound the number of faults in a plan, and the work that is lost if
// the run is killed.
const (
	maxFaults   = 100
	longestTurn = 10 * time.Minute
)

// Job returns a run of the first trial or, on a long-running cluster, of as many as fit.
func (d *Design) Job(next []Trial, version string) (Job, error) {
	j, err := d.plan(next, version)
	// Use the same disk in every run: kvserver's default disk depends on its settings and on the faults.
	if err == nil && j.Plan.Target.Kind == "kvserver" {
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
	from := sc.Seed + uint64(v.Block) // All runs of a block share a seed, unless the seed is a factor.
	j.Plan, err = scenarios.Resolve(sc, from, version)
	if err != nil || !v.Control {
		return j, err
	}
	hurts := j.Plan.HurtsDisks()
	if j.Plan, err = withoutFaults(sc, from, version); err == nil && hurts {
		// A control uses the same disk as the runs that it is compared with.
		j.Plan.Target.Disk = cmp.Or(j.Plan.Target.Disk, plan.DiskSlowFS)
	}
	return j, err
}

// name returns a name that identifies the trial within its sweep. Names sort by block, so roughly in the order of
// execution.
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

// checkStanding returns an error if the rest field is invalid, or if the sweep asks for a long-running cluster
// (standing: true) and its trials cannot share one.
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

// minRest is the shortest fault-free time between two trials. Its second half is the next trial's baseline.
const leastRest = time.Second

// restAfter returns how long a cluster runs without faults after a trial with the given fault kinds. baseline is the
// length of the final part of that time, which the next trial is compared with.
func (d *Design) rest(kinds []string) (whole, baseline time.Duration) {
	if r := d.Sweep.Rest; r > 0 {
		return r, min(r/2, turns.Stretch)
	}
	return turns.Next(0, kinds...), turns.Stretch
}

// standingJob returns a job that runs trials in sequence on one long-running cluster. Each trial is preceded by a
// fault-free period, which is its baseline.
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
			// The run is named after its first trial, and marked as holding several.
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
	// If the last trial is a control, extend the run to cover it.
	all.Timeline.Recovery = max(all.Timeline.Recovery, time.Duration(j.turns[len(j.turns)-1].end-zero)-all.Timeline.Faulty())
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

// whyInvalid returns why a run's measurements cannot be used, or "" if they can. A failed expectation or a violated
// guarantee does not invalidate them.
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
		// The verdict gives only its first reason, which may hide an unverified fault.
		if why := unverified(f); why != "" && onlyRead(r) {
			return why
		}
	}
	return ""
}

// inconclusiveBecauseReadOnly reports whether a run is inconclusive because its clients read and never wrote. Such a
// run shows nothing about consistency, but its latencies are valid.
func onlyRead(r run.Result) bool {
	return r.Reason == run.NothingSeen && slices.ContainsFunc(r.Phases, func(p run.Phase) bool {
		return p.Ops["get"].OK > 0 && p.Ops["get"].Response.N == p.Ops["all"].Response.N
	})
}

// whyUnverified returns why a fault is not known to have taken effect, or "" if it was verified.
func unverified(f run.Fault) string {
	if f.Bit == run.BitYes {
		return ""
	}
	return fmt.Sprintf("%s was not verified: %s (verified: %s)", f.Kind, f.Why, f.Bit)
}

// maxForeignCPU is the largest fraction of the host's CPU time that other processes may use during a valid trial.
const maxForeign = 0.3

// hostBusy sets v.Foreign to the highest CPU share of other processes in the baseline and fault phases. It returns a
// reason to exclude the trial if that share is too high and j.Busy is false, and otherwise "".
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

// perTrialReasons are the reasons for an inconclusive run on a shared cluster that do not invalidate all of its trials.
var single = []run.Reason{run.HostBusy, run.FaultNotSeen, run.FaultUnmeasured, run.FaultNotMet, run.FaultNotHealed, run.FaultNotFired, run.Unsteady, run.LoadNotSent}

// maxBaselineRatio is the largest ratio of a valid trial's baseline latency to the median baseline latency of its run.
const restless = 1.5

// measureSlices fills in the phases, values and exclusion reasons of trials that share one run.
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

// activeSpan returns the period in which the time slice's faults were active. why is the reason to exclude the trial,
// or "" if all of its faults were active and verified.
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

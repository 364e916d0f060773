package sweep

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/turns"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios"
)

// A Job is one run and the trials that it measures.
type Job struct {
	Name   string // name of the run's directory
	Plan   *plan.Plan
	Source []byte
	Trials []Trial

	Queries  []metric.Query // the queries whose values each trial stores
	Progress Progress

	Busy     bool // whether trials stay valid even if other processes keep the host busy
	NoStacks bool // whether the run saves the cost of sampling stacks and tracing requests

	// Schedule, if set, ends the run as soon as the store has recovered; see [Job.EndOnRecovery].
	Schedule *plan.Trials
	// Evaluate, if set, adds its own measurements to the trials of the finished run. It may exclude trials.
	Evaluate func(finished FinishedRun, trials []Trial) error

	forStabilityMap bool        // whether the run is part of a search for the load above which the store fails metastably
	keepsCluster    bool        // whether the trials inject their faults in turn into one cluster
	timeSlices      []timeSlice // one for each trial, unless the run's own phases are those of its only trial
}

// Progress is how far a sweep or a profile is when a job starts.
type Progress struct {
	TrialsDone, TrialsLeft int
	TimeLeft               time.Duration
	Qualifier              string // "about", "at least" or "at most"
}

// TrialsStartedBy returns how many trials have started at a time of the run.
func (j Job) TrialsStartedBy(t time.Duration) int {
	return sort.Search(len(j.timeSlices), func(i int) bool { return j.timeSlices[i].start > int64(t) })
}

// A timeSlice is the period of one trial in a run that holds several trials. Times are in nanoseconds.
type timeSlice struct {
	start, end int64
	faults     []string // IDs of the trial's faults
	// baseline holds the start and the end of the fault-free period that the trial is compared with. If it is zero,
	// that period has the length baselineLength and ends when the trial starts.
	baseline       [2]int64
	baselineLength int64
}

// Limits of one run on a long-running cluster. They bound the number of faults in a plan, and the work that is lost if
// the run is killed.
const (
	maxFaultsPerRun    = 100
	maxSharedRunLength = 10 * time.Minute
)

// NextJob implements [Planner].
func (d *Design) NextJob(done []Trial, version string) (_ Job, ok bool, err error) {
	next := d.Next(done)
	if len(next) == 0 {
		return Job{}, false, nil
	}
	minRuns, maxRuns := d.Runs(done)
	left := max(minRuns, len(next))

	if d.Sweep.Standing {
		next = trialsForOneCluster(next, done)
	}
	job, err := d.Job(next, version)
	job.Progress = Progress{len(done), left, time.Duration(left) * d.trialDuration(done), "about"}
	if maxRuns > left || d.Sweep.Search {
		job.Progress.Qualifier = "at least"
	}
	return job, true, err
}

// Job returns the run for the first of the given trials. On a long-running cluster, the run holds as many of the trials
// as fit.
func (d *Design) Job(next []Trial, version string) (Job, error) {
	j, err := d.planJob(next, version)
	if err == nil {
		d.shareDisk(j.Plan)
	}
	j.Queries = d.queries()
	j.forStabilityMap = d.FindsStabilityMap
	return j, err
}

func (d *Design) planJob(next []Trial, version string) (Job, error) {
	if d.Sweep.Stairs > 0 {
		return d.newLoadRampJob(next, version)
	}
	if d.Sweep.Standing {
		return d.newLongRunningJob(next, version)
	}
	v := next[0]
	sc, source, err := d.Sweep.Scenario(d.completeLevels(v.Setting))
	if err != nil {
		return Job{}, err
	}
	j := Job{Name: v.name(), Source: source, Trials: next[:1]}
	runSeed := sc.Seed + uint64(v.Block) // All runs of a block share a seed, unless the sweep varies the seed.
	j.Plan, err = scenarios.Resolve(sc, runSeed, version)
	if err != nil || !v.Control {
		return j, err
	}
	omitted := j.Plan.Faults
	if j.Plan, err = planWithoutFaults(sc, runSeed, version); err == nil {
		j.Plan.ComparedFaults = omitted
	}
	return j, err
}

// name returns a name that identifies the trial within its sweep. Names sort by block, so roughly in the order of
// execution.
func (t Trial) name() string {
	word := strings.Map(func(r rune) rune {
		if (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') || r == '.' {
			return r
		}
		return '-'
	}, strings.Join(t.Levels, "-"))
	if t.Control {
		word = strings.Trim("control-"+strings.Trim(word, "-"), "-")
	}
	if len(word) > 80 {
		word = word[:80]
	}
	if t.RampDirection != "" {
		word += "-" + t.RampDirection
	}
	name := fmt.Sprintf("block%03d-%s", t.Block+1, word)
	if t.Attempt > 1 {
		name += fmt.Sprintf("-try%d", t.Attempt)
	}
	return name
}

// planWithoutFaults plans a run that has the scenario's phases and operations, and no fault.
func planWithoutFaults(sc *scenarios.Scenario, seed uint64, version string) (*plan.Plan, error) {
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

// checkLongRunningCluster returns an error if the sweep's "rest" field is invalid, or if the sweep asks for a
// long-running cluster (standing: true) and its trials cannot share one.
func (d *Design) checkLongRunningCluster() error {
	if r := d.Sweep.Rest; r != 0 && (!d.Sweep.Standing || r < minRest) {
		return d.Sweep.TooMuch(fmt.Sprintf("rest: %s needs standing: true and must be at least %s",
			quantity.Duration(r), quantity.Duration(minRest)), "for example, rest: 2s")
	}
	if !d.Sweep.Standing {
		return nil
	}
	for i, isFaultField := range d.isFaultField {
		if !isFaultField {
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
const minRest = time.Second

// restAfter returns how long a cluster runs without faults after a trial with the given fault kinds. baseline is the
// length of the final part of that time, which the next trial is compared with.
func (d *Design) restAfter(kinds []string) (total, baseline time.Duration) {
	if r := d.Sweep.Rest; r > 0 {
		return r, min(r/2, turns.BaselineDuration)
	}
	return turns.NextFaultStart(0, kinds...), turns.BaselineDuration
}

// newLongRunningJob returns a job that runs trials in sequence on one long-running cluster. Each trial is preceded by a
// fault-free period, which is its baseline.
func (d *Design) newLongRunningJob(next []Trial, version string) (Job, error) {
	j := Job{keepsCluster: true}
	var combined scenarios.Scenario
	var faultNames []string // Each trial repeats the names, which a plan allows but a scenario does not.
	at := time.Duration(0)
	_, baseline := d.restAfter(nil)
	for _, v := range next {
		sc, source, err := d.Sweep.Scenario(d.completeLevels(v.Setting))
		if err != nil {
			return j, err
		}
		faults, length := sc.Timeline.Faults, sc.Timeline.Faulty()
		if j.Trials == nil {
			combined = *sc
			combined.Timeline.Faults = nil
			combined.Expect = nil
			combined.Timeline.Baseline = max(combined.Timeline.Baseline, turns.FaultFreeGap)
			// The run is named after its first trial, and marked as holding several.
			j.Name = strings.Replace(v.name(), "-", "-standing-from-", 1)
			j.Source = source
		} else if len(combined.Timeline.Faults)+len(faults) > maxFaultsPerRun || at+length > maxSharedRunLength {
			break
		}
		t := timeSlice{start: int64(at), end: int64(at + length), baselineLength: int64(baseline)}
		var kinds []string
		if !v.Control {
			for _, f := range faults {
				f.At += at
				faultNames = append(faultNames, f.Name)
				f.Name = ""
				combined.Timeline.Faults = append(combined.Timeline.Faults, f)
				kinds = append(kinds, f.Kind)
				t.faults = append(t.faults, fmt.Sprintf("f%d", len(combined.Timeline.Faults)))
			}
		}
		j.Trials = append(j.Trials, v)
		j.timeSlices = append(j.timeSlices, t)
		if !v.Control && slices.ContainsFunc(faults, spoilsByDesign) {
			break
		}
		rest, _ := d.restAfter(kinds)
		at += length + rest
	}
	faultsStart := int64(combined.Timeline.Warmup + combined.Timeline.Baseline)
	for i := range j.timeSlices {
		j.timeSlices[i].start += faultsStart
		j.timeSlices[i].end += faultsStart
	}
	// If the last trial is a fault-free control, extend the run to cover it.
	combined.Timeline.Recovery = max(combined.Timeline.Recovery,
		time.Duration(j.timeSlices[len(j.timeSlices)-1].end-faultsStart)-combined.Timeline.Faulty())
	var err error
	j.Plan, err = scenarios.Resolve(&combined, d.Sweep.Seed+uint64(next[0].Block), version)
	if err != nil {
		return j, err
	}

	for i, name := range faultNames {
		j.Plan.Faults[i].Name = name
	}
	return j, nil
}

package profile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/seed"
	"brownout/scenarios"
)

const (
	// controlDuration is how long a run without faults is under load, after the warm-up. It shows the pace of a load
	// tool, and how busy the host is. A run that only tests whether the store works takes smokeTestDuration.
	controlDuration   = 4 * time.Second
	smokeTestDuration = time.Second
	// trialOverhead estimates the time that a trial adds to its fault: starting its cluster, the baseline, the recovery
	// and the checks.
	trialOverhead = 4 * time.Second
	// minRecoveryTimeout is the shortest time that a store gets to recover from a trial.
	minRecoveryTimeout = 20 * time.Second
)

// NextJob implements [sweep.Planner].
func (d *Design) NextJob(done []sweep.Trial, version string) (job sweep.Job, ok bool, err error) {
	state, err := newProgress(d.storedSettings, d.options.Shard, done)
	if err != nil {
		return job, false, err
	}

	trial, isWanted := state.nextTrial(d.Scenario.Seed)
	// A default time limit does not leave the cells of a store that starts slowly unmeasured.
	mayExceedLimit := d.options.TimeLimit == 0 && trial.urgency == firstTrialUrgency
	switch {
	case state.load == nil && d.FixedRate > 0:
		job, err = d.smokeTestJob(state, version)
	case state.needsCapacityRun(d.Settings):
		job, err = d.capacityJob(state, version)
	case d.needsLoadCheck(state):
		job, err = d.loadCheckJob(state, version)
	case isWanted && (mayExceedLimit || state.hasTimeForTrial(d.Settings, d.TimeLimit)):
		job, err = d.trialJob(state, trial, version)
	case state.lacksCapacity() && state.timeSpent < d.TimeLimit:
		job, err = d.lateCapacityJob(state, version)
	default:
		return job, false, nil
	}
	return job, true, err
}

// nextTrial returns the most urgent trial, and whether any is wanted. Among equally urgent ones, the choice is random
// but seeded, so that drift of the host affects all cells alike.
func (p progress) nextTrial(profileSeed uint64) (plannedTrial, bool) {
	wanted := p.wantedTrials()
	if len(wanted) == 0 {
		return plannedTrial{}, false
	}
	seed.Stream(profileSeed, fmt.Sprintf("run %d of a profile", p.runs)).Shuffle(len(wanted),
		func(i, k int) { wanted[i], wanted[k] = wanted[k], wanted[i] })
	return slices.MaxFunc(wanted, func(a, b plannedTrial) int { return cmp.Compare(a.urgency, b.urgency) }), true
}

// lacksCapacity reports whether the trials have run at a rate that the user chose, and the capacity is still to be
// searched for.
func (p progress) lacksCapacity() bool {
	return p.load != nil && p.load.Capacity == 0 && p.faultTrials > 0 && !p.triedLateCapacity
}

// hasTimeForTrial reports whether one more trial fits into a time limit, besides a late search for the capacity.
func (p progress) hasTimeForTrial(settings Settings, limit time.Duration) bool {
	var reserve time.Duration
	if p.lacksCapacity() {
		reserve = min(limit/20, 30*time.Second)
	}
	return p.timeSpent+p.trialDuration(settings.Hold)+reserve <= limit
}

// trialDuration estimates how long one more trial takes.
func (p progress) trialDuration(hold time.Duration) time.Duration {
	if p.faultTrials == 0 {
		return hold + trialOverhead
	}
	return max(p.trialTime/time.Duration(p.faultTrials), hold)
}

// isUnfinished returns the value of [Results.Unfinished].
func (p progress) isUnfinished(settings Settings) bool {
	hasTime := p.hasTimeForTrial(settings, p.timeLimit)
	return slices.ContainsFunc(p.wantedTrials(), func(t plannedTrial) bool {
		// The search of an older method did not want the same repeats.
		wasWanted := settings.HasFreshClusters() || t.urgency > doubtUrgency
		return (hasTime && wasWanted) || t.urgency >= firstPointsUrgency
	})
}

// smokeTestJob returns the run that tests whether the store serves the rate that the user chose.
func (d *Design) smokeTestJob(state progress, version string) (sweep.Job, error) {
	job, err := d.controlJob(state, "load", quantity.Rate{PerS: d.FixedRate}, smokeTestDuration, version)
	job.Evaluate = d.evaluateCapacity
	return job, err
}

// lateCapacityJob returns a run that measures the capacity after the trials, which did not depend on it. A store that
// fails in it leaves a finding, and no error.
func (d *Design) lateCapacityJob(state progress, version string) (sweep.Job, error) {
	job, err := d.capacityJob(state, version)
	job.Evaluate = func(finished sweep.FinishedRun, trials []sweep.Trial) error {
		err := d.evaluateCapacity(finished, trials)
		if failed, ok := errors.AsType[*StoreError](err); ok {
			trials[0].Excluded = failed.Why
			trials[0].Details, err = json.Marshal(observeRun(trials[0].Run, finished.Result))
		}
		return err
	}
	return job, err
}

// capacityJob returns the run that measures the store's capacity, or the throughput of a load tool.
func (d *Design) capacityJob(state progress, version string) (sweep.Job, error) {
	// Any share of the maximum makes the run search for the capacity. A small one cannot overload the host.
	job, err := d.controlJob(state, "capacity", quantity.Rate{OfMax: 5}, controlDuration, version)
	job.Evaluate = d.evaluateCapacity
	return job, err
}

// controlJob returns a short run without faults.
func (d *Design) controlJob(
	state progress, label string, rate quantity.Rate, length time.Duration, version string,
) (sweep.Job, error) {
	timeline := fmt.Sprintf("{warmup: %s, baseline: %s}", quantity.Duration(d.warmup()), quantity.Duration(length))
	job, err := d.newJob(state, label, d.openLoad(rate), timeline, version)
	job.Trials = []sweep.Trial{{Setting: sweep.Setting{Control: true}, Block: state.runs, Attempt: 1}}
	return job, err
}

// trialJob returns the run of a trial. It has a fresh cluster, so that it inherits nothing from other trials.
func (d *Design) trialJob(state progress, trial plannedTrial, version string) (sweep.Job, error) {
	load := d.openLoad(quantity.Rate{PerS: state.load.Rate})
	job, err := d.newJob(state, trial.FileName(), load, d.timeline(&trial), version)
	if err != nil {
		return job, err
	}

	job.Trials = []sweep.Trial{{Setting: trial.setting(), Block: state.runs, Attempt: 1}}
	job.EndOnRecovery(d.Hold, max(minRecoveryTimeout, 2*d.Hold))
	for _, f := range d.FigureRows() {
		if f != sweep.Goodput {
			job.Queries = append(job.Queries, f.Query)
		}
	}
	job.Evaluate = func(finished sweep.FinishedRun, trials []sweep.Trial) error {
		return d.evaluateTrial(finished, job.Plan, &trials[0], state.baselines)
	}
	return job, nil
}

// newJob returns a job without trials.
func (d *Design) newJob(state progress, label, load, timeline, version string) (sweep.Job, error) {
	sc, source, err := d.load(load, timeline)
	if err != nil {
		return sweep.Job{}, err
	}
	job := sweep.Job{Name: fmt.Sprintf("%03d-%s", state.runs+1, label), Source: source}
	job.Busy = d.options.AllowBusyHost
	job.NoStacks = true
	job.Progress = sweep.Progress{
		TrialsDone: state.faultTrials,
		TrialsLeft: int(max(d.TimeLimit-state.timeSpent, 0) / (d.Hold + plan.TrialLeadTime)),
		TimeLeft:   d.TimeLimit - state.timeSpent,
		Qualifier:  "at most",
	}

	if job.Plan, err = scenarios.Resolve(sc, sc.Seed+uint64(state.runs), version); err == nil {
		job.Plan.ComparedFaults = d.diskFaults
	}
	return job, err
}

// An Outline describes the work that a profile has left. It is the result of a dry run.
type Outline struct {
	Name  string      `json:"name"`
	Shard shard.Shard `json:"shard,omitzero"`
	Settings
	Cells []PlannedCell `json:"cells"`
	// MinDuration is the estimated duration if no fault harms the clients. MaxDuration is what is left of the time
	// limit.
	MinDuration time.Duration `json:"min_duration_ns"`
	MaxDuration time.Duration `json:"max_duration_ns"`
	TrialsDone  int           `json:"trials_done"`
}

// A PlannedCell is a cell with the range of its intensities.
type PlannedCell struct {
	CellID
	Unit        string  `json:"unit"`
	Mildest     float64 `json:"mildest"`
	Strongest   float64 `json:"strongest"`
	Unsupported string  `json:"unsupported,omitempty"` // why the cell cannot be measured
}

// Outline describes the work that remains after the trials in done.
func (d *Design) Outline(done []sweep.Trial) (Outline, error) {
	state, err := newProgress(d.storedSettings, d.options.Shard, done)
	if err != nil {
		return Outline{}, err
	}
	outline := Outline{
		Name: d.Name, Shard: d.options.Shard, Settings: d.Settings, TrialsDone: state.faultTrials,
		MaxDuration: max(d.TimeLimit-state.timeSpent, 0),
	}
	const pointsOfHarmlessCell = 2
	minTrials := -state.faultTrials
	for _, cell := range state.cells {
		outline.Cells = append(outline.Cells, PlannedCell{
			CellID: cell.CellID, Unit: cell.fault.Unit, Unsupported: cell.unsupported,
			Mildest: cell.scale[0], Strongest: cell.scale[len(cell.scale)-1],
		})
		if cell.unsupported == "" {
			minTrials += sweep.MinTrialsForInterval * pointsOfHarmlessCell
		}
	}
	outline.MinDuration = min(time.Duration(max(minTrials, 0))*state.trialDuration(d.Hold), outline.MaxDuration)
	return outline, nil
}

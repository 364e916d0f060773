package profile

import (
	"cmp"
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
	// tool, and how busy the host is.
	controlDuration = 4 * time.Second
	// pauseBetweenTrials estimates the time that a trial adds to its fault: the recovery, the next baseline, and a
	// share of starting and judging the run.
	pauseBetweenTrials = 2 * time.Second
	// minRecoveryTimeout is the shortest time that a store gets to recover from a trial.
	minRecoveryTimeout = 20 * time.Second
)

// The number of trials in a run. A longer run saves starts of a cluster, but its trials cannot learn from each other.
const (
	minTrialsPerRun       = 6
	preferredTrialsPerRun = 12
	maxTrialsPerRun       = 18
)

// NextJob implements [sweep.Planner].
func (d *Design) NextJob(done []sweep.Trial, version string) (_ sweep.Job, ok bool, err error) {
	state, err := newProgress(d.storedSettings, d.options.Shard, done)
	if err != nil {
		return sweep.Job{}, false, err
	}
	if state.needsCapacityRun(d.Settings) {
		job, err := d.capacityJob(state, version)
		return job, true, err
	}
	if d.needsLoadCheck(state) {
		job, err := d.loadCheckJob(state, version)
		return job, true, err
	}

	timeLeft := state.timeLeft(d.TimeLimit)
	trials := chooseRun(state.wantedTrials(), int(timeLeft/state.trialDuration(d.Hold)))
	if len(trials) == 0 {
		return sweep.Job{}, false, nil
	}
	job, err := d.trialsJob(state, trials, version)
	if err != nil {
		return job, false, err
	}
	lastStart := time.Now().Add(timeLeft - state.trialDuration(d.Hold))
	job.Pace(d.Hold, max(minRecoveryTimeout, 2*d.Hold), func() bool { return time.Now().Before(lastStart) })
	return job, true, nil
}

// timeLeft returns how long further trials may take. It keeps a reserve for judging the last run.
func (p progress) timeLeft(limit time.Duration) time.Duration {
	reserve := min(limit/20, 30*time.Second)
	return max(limit-reserve-p.timeSpent, 0)
}

// trialDuration estimates how long one more trial takes.
func (p progress) trialDuration(hold time.Duration) time.Duration {
	if p.faultTrials < preferredTrialsPerRun {
		return hold + pauseBetweenTrials
	}
	return max(p.timeSpent/time.Duration(p.faultTrials), hold)
}

// isUnfinished returns the value of [Results.Unfinished].
func (p progress) isUnfinished(hold time.Duration) bool {
	hasTime := p.timeLeft(p.timeLimit) >= p.trialDuration(hold)
	return slices.ContainsFunc(p.wantedTrials(), func(t plannedTrial) bool {
		return hasTime || t.urgency >= firstPointsUrgency
	})
}

// chooseRun returns the most urgent of the wanted trials that can share a run. limit is the number of trials for which
// there is time. If that is ample, less urgent trials fill the run, to save starts of a cluster.
func chooseRun(wanted []plannedTrial, limit int) (chosen []plannedTrial) {
	const minRunsLeft = 6
	preferred := min(preferredTrialsPerRun, limit/minRunsLeft)
	slices.SortStableFunc(wanted, func(a, b plannedTrial) int { return cmp.Compare(b.urgency, a.urgency) })
	for _, t := range wanted {
		delaysOpenThreshold := t.urgency <= openWidth && wanted[0].urgency > openWidth
		canWait := delaysOpenThreshold || t.urgency < wanted[0].urgency/3
		isFull := canWait && len(chosen) >= max(preferred, minTrialsPerRun)
		if isFull || len(chosen) >= min(limit, maxTrialsPerRun) {
			break
		}
		if t.group == wanted[0].group {
			chosen = append(chosen, t)
		}
	}
	return chosen
}

// capacityJob returns the run that measures the store's capacity, or the throughput of a load tool.
func (d *Design) capacityJob(state progress, version string) (sweep.Job, error) {
	// Any share of the maximum makes the run search for the capacity. A small one cannot overload the host.
	job, err := d.controlJob(state, "capacity", quantity.Rate{OfMax: 5}, version)
	job.Evaluate = d.evaluateCapacity
	return job, err
}

// controlJob returns a short run without faults.
func (d *Design) controlJob(state progress, label string, rate quantity.Rate, version string) (sweep.Job, error) {
	timeline := fmt.Sprintf("{warmup: %s, baseline: %s}", quantity.Duration(d.warmup()),
		quantity.Duration(controlDuration))
	job, err := d.newJob(state, label, d.openLoad(rate), timeline, version)
	job.Trials = []sweep.Trial{{Setting: sweep.Setting{Control: true}, Block: state.runs, Attempt: 1}}
	return job, err
}

// trialsJob returns the run of the given trials. Their order is random but seeded, so that drift of the host and the
// age of the cluster affect all cells alike.
func (d *Design) trialsJob(state progress, trials []plannedTrial, version string) (sweep.Job, error) {
	seed.Stream(d.Scenario.Seed, fmt.Sprintf("run %d of a profile", state.runs)).Shuffle(len(trials),
		func(i, k int) { trials[i], trials[k] = trials[k], trials[i] })
	label := trials[0].FileName()
	if slices.ContainsFunc(trials, func(t plannedTrial) bool { return t.CellID != trials[0].CellID }) {
		label = "mixed"
	}
	job, err := d.newJob(state, label, d.openLoad(quantity.Rate{PerS: state.load.Rate}), d.timeline(trials), version)
	for _, t := range trials {
		job.Trials = append(job.Trials, sweep.Trial{Setting: t.setting(), Block: state.runs, Attempt: 1})
	}
	for _, f := range d.FigureRows() {
		if f != sweep.Goodput {
			job.Queries = append(job.Queries, f.Query)
		}
	}
	job.Evaluate = func(finished sweep.FinishedRun, trials []sweep.Trial) error {
		return d.evaluateTrials(finished, job.Plan, trials)
	}
	return job, err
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
		TrialsLeft: int(state.timeLeft(d.TimeLimit) / (d.Hold + plan.TrialLeadTime)),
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
	minTrials := -state.faultTrials
	for _, cell := range state.cells {
		outline.Cells = append(outline.Cells, PlannedCell{
			CellID: cell.CellID, Unit: cell.fault.Unit, Unsupported: cell.unsupported,
			Mildest: cell.scale[0], Strongest: cell.scale[len(cell.scale)-1],
		})
		if cell.unsupported == "" {
			minTrials += sweep.MinTrialsForInterval * (1 + len(curvePoints))
		}
	}
	outline.MinDuration = min(time.Duration(max(minTrials, 0))*state.trialDuration(d.Hold), outline.MaxDuration)
	return outline, nil
}

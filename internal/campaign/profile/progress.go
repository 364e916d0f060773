package profile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
)

// A progress is the state of one shard of a profile, computed from its stored trials.
type progress struct {
	load         *Observation // the highest measured capacity, and its rate; nil until a run has measured them
	capacityRuns int          // the number of valid runs that measured the capacity
	// triedLateCapacity is set if a run after the first trial has searched for the capacity.
	triedLateCapacity bool
	loadChecks        []LoadCheck
	cells             []*cellState
	findings          []Finding // one for each run that has a finding
	runs              int
	faultTrials       int
	baselines         []Baseline    // those of the valid trials
	timeSpent         time.Duration // including the runs without a fault
	trialTime         time.Duration
	timeLimit         time.Duration // that of the latest trial
}

// The indexes of a trial's [sweep.Setting.Levels].
const (
	faultLevel = iota
	roleLevel
	intensityLevel
	levelCount
)

// cellOf returns the cell of a trial, or the zero value for the run that measures the capacity.
func cellOf(trial sweep.Trial) CellID {
	if len(trial.Levels) != levelCount {
		return CellID{}
	}
	return CellID{Fault: trial.Levels[faultLevel], Role: trial.Levels[roleLevel]}
}

// observationOf decodes a trial's observation. A run that could not be judged has none.
func observationOf(trial sweep.Trial) (observation Observation, err error) {
	if trial.Details == nil && trial.Excluded != "" {
		return Observation{Consistency: ConsistencyUnknown}, nil
	}
	if err := json.Unmarshal(trial.Details, &observation); err != nil {
		return observation, fmt.Errorf("%s of run %s: %w", sweep.TrialsFile, trial.Run, err)
	}
	return observation, nil
}

func newProgress(settings storedSettings, part shard.Shard, trials []sweep.Trial) (p progress, err error) {
	for i, id := range settings.Cells {
		fault, ok := LookupFault(id.Fault)
		if !ok || !slices.Contains([]string{Leader, Follower, AnyNode}, id.Role) {
			return p, fmt.Errorf("%s: unknown cell %q on %q", StateFile, id.Fault, id.Role)
		}
		if part.Has(i) {
			p.cells = append(p.cells, &cellState{
				CellID:      id,
				method:      settings.Method,
				fault:       fault,
				scale:       fault.Scale(settings.Hold),
				limitMetric: settings.LimitMetric(),
				unsupported: settings.Unsupported[id.Fault],
			})
		}
	}
	cellsByRun := map[string][]CellID{}
	for _, trial := range trials {
		if id := cellOf(trial); !slices.Contains(cellsByRun[trial.Run], id) {
			cellsByRun[trial.Run] = append(cellsByRun[trial.Run], id)
		}
	}
	for _, trial := range trials {
		if err := p.add(trial, len(cellsByRun[trial.Run]) == 1); err != nil {
			return p, err
		}
	}
	for _, cell := range p.cells {
		for _, t := range cell.trials {
			if settings.Method < methodWithValues {
				t.upgrade(settings.Settings)
			}
		}
	}
	return p, nil
}

// add records a finished trial.
func (p *progress) add(trial sweep.Trial, hadOwnRun bool) error {
	observation, err := observationOf(trial)
	if err != nil {
		return err
	}
	p.runs = max(p.runs, trial.Block+1)
	p.timeLimit = cmp.Or(observation.TimeLimit, p.timeLimit)
	p.timeSpent += time.Duration(trial.Duration)
	if finding := observation.Finding; finding != nil {
		finding.Run = trial.Dir()
		if !slices.ContainsFunc(p.findings, func(other Finding) bool { return other.Run == finding.Run }) {
			p.findings = append(p.findings, *finding)
		}
	}
	if trial.Control {
		p.triedLateCapacity = p.faultTrials > 0
		switch {
		case trial.Excluded != "":
		case observation.LoadCheck != nil:
			p.addLoadCheck(*observation.LoadCheck)
		default:
			p.addCapacity(observation)
		}
		return nil
	}
	for _, cell := range p.cells {
		if cell.CellID != cellOf(trial) {
			continue
		}
		step := slices.IndexFunc(cell.scale, func(intensity float64) bool {
			return cell.fault.Format(intensity) == trial.Levels[intensityLevel]
		})
		if step >= 0 {
			cell.trials = append(cell.trials, &cellTrial{trial, observation, step, hadOwnRun})
			p.faultTrials++
			p.trialTime += time.Duration(trial.Duration)
			if trial.Excluded == "" {
				p.baselines = append(p.baselines, observation.Baseline)
			}
			return nil
		}
	}
	return fmt.Errorf("%s of run %s: %q is no trial of this profile", sweep.TrialsFile, trial.Run, trial.Levels)
}

func (p *progress) addCapacity(observation Observation) {
	p.capacityRuns++
	if p.load == nil || observation.Capacity > p.load.Capacity {
		p.load = &observation
	}
}

// needsCapacityRun reports whether to measure the capacity, or to measure it again. A little CPU steal goes with
// neighbours that slow the host much more. That matters if the capacity sets the load of the trials.
func (p progress) needsCapacityRun(settings Settings) bool {
	const maxRuns = 4
	if p.load == nil {
		return true
	}

	setsLoad := settings.rateFor(2*p.load.Capacity) > settings.rateFor(p.load.Capacity)
	return setsLoad && interference.IsMeasurable(p.load.Steal) && p.capacityRuns < maxRuns
}

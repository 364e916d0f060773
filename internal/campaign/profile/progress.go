package profile

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
)

// A progress is the state of one shard of a profile, computed from its stored trials.
type progress struct {
	load        *Observation // the measured capacity and the rate; nil until a run has measured them
	cells       []*cellState
	findings    []Finding // one for each run that has a finding
	runs        int
	faultTrials int
	timeSpent   time.Duration
}

// A cellState holds the finished trials of one cell.
type cellState struct {
	CellID
	fault       Fault
	scale       Scale
	unsupported string // why the fault cannot be injected, or ""
	trials      []cellTrial
}

// A cellTrial is a finished trial of a cell.
type cellTrial struct {
	sweep.Trial
	Observation
	step int
	// hadOwnRun is set if no other cell had a trial in the same run. Only then can the run's finding be attributed.
	hadOwnRun bool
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
				CellID: id, fault: fault, scale: fault.Scale(settings.Hold), unsupported: settings.Unsupported[id.Fault],
			})
		}
	}
	for _, trial := range trials {
		isShared := slices.ContainsFunc(trials, func(other sweep.Trial) bool {
			return other.Run == trial.Run && cellOf(other) != cellOf(trial)
		})
		if err := p.add(trial, !isShared); err != nil {
			return p, err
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
	p.timeSpent += time.Duration(trial.Duration)
	if finding := observation.Finding; finding != nil {
		finding.Run = trial.Dir()
		if !slices.ContainsFunc(p.findings, func(other Finding) bool { return other.Run == finding.Run }) {
			p.findings = append(p.findings, *finding)
		}
	}
	if trial.Control {
		if trial.Excluded == "" {
			p.load = &observation
		}
		return nil
	}
	for _, cell := range p.cells {
		step := slices.IndexFunc(cell.scale, func(intensity float64) bool {
			return cell.CellID == cellOf(trial) && cell.fault.Format(intensity) == trial.Levels[intensityLevel]
		})
		if step >= 0 {
			cell.trials = append(cell.trials, cellTrial{trial, observation, step, hadOwnRun})
			p.faultTrials++
			return nil
		}
	}
	return fmt.Errorf("%s of run %s: the trial %q is not part of this profile", sweep.TrialsFile, trial.Run, trial.Levels)
}

// validTrials returns the cell's trials that count.
func (c *cellState) validTrials() []cellTrial {
	return slices.DeleteFunc(slices.Clone(c.trials), func(t cellTrial) bool { return t.Excluded != "" })
}

// countValid returns the number of valid trials from step low to step high.
func (c *cellState) countValid(low, high float64) (n int) {
	for _, t := range c.trials {
		if t.Excluded == "" && float64(t.step) >= low && float64(t.step) <= high {
			n++
		}
	}
	return n
}

// cellLocations holds the three thresholds of a cell.
type cellLocations struct{ tolerated, collapse, rescue location }

// locateThresholds finds the cell's thresholds from its valid trials.
func (c *cellState) locateThresholds() (l cellLocations) {
	var overLimit, collapsed, rescued []sample
	trials := c.validTrials()
	for _, t := range trials {
		overLimit = append(overLimit, sample{t.step, t.OverLimit, relativeMargin(t.Metric, t.Limit, t.OverLimit)})
		hasCollapsed := t.Goodput < CollapseGoodput
		collapsed = append(collapsed, sample{t.step, hasCollapsed, relativeMargin(t.Goodput, CollapseGoodput, hasCollapsed)})
	}
	l.tolerated = locate(overLimit, len(c.scale), false)
	l.collapse = locate(collapsed, len(c.scale), false)
	for _, t := range trials {
		isRescued := t.isRescued(l.tolerated)
		rescued = append(rescued, sample{t.step, isRescued, relativeMargin(1, 0, isRescued)})
	}
	l.rescue = locate(rescued, len(c.scale), true)
	return l
}

// isRescued reports whether the store rescued itself in the trial. Good service at the end of a fault counts only from
// the tolerated intensity on, because milder faults need no rescue.
func (t cellTrial) isRescued(tolerated location) bool {
	isHarmful := tolerated.state != NotReached && float64(t.step) >= tolerated.at
	return t.RescuedBy == ByFailover || (t.RescuedBy == ByLeavingBehind && isHarmful)
}

// ownFinding returns the first trial of the cell that had a run of its own with a finding, and whether there is one.
func (c *cellState) ownFinding() (cellTrial, bool) {
	i := slices.IndexFunc(c.trials, func(t cellTrial) bool { return t.hadOwnRun && t.Finding != nil })
	if i < 0 {
		return cellTrial{}, false
	}
	return c.trials[i], true
}

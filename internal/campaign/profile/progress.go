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
	loadChecks   []LoadCheck
	cells        []*cellState
	findings     []Finding // one for each run that has a finding
	runs         int
	faultTrials  int
	timeSpent    time.Duration
	timeLimit    time.Duration // that of the latest trial
}

// A cellState holds the finished trials of one cell.
type cellState struct {
	CellID
	method      int // see [Settings.Method]
	fault       Fault
	scale       Scale
	unsupported string // why the fault cannot be injected, or ""
	trials      []*cellTrial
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
				CellID: id, method: settings.Method, fault: fault, scale: fault.Scale(settings.Hold),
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
			if settings.Method < CurrentMethod {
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

// validTrials returns the cell's trials that count.
func (c *cellState) validTrials() []*cellTrial {
	return slices.DeleteFunc(slices.Clone(c.trials), func(t *cellTrial) bool { return t.Excluded != "" })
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
type cellLocations struct {
	tolerated, collapse, rescue location
	rescuedBy                   string // the way in which the store rescues itself, if it does
}

// locateThresholds finds the cell's thresholds from its valid trials.
func (c *cellState) locateThresholds() (l cellLocations) {
	var overLimit, rescued []sample
	trials := c.validTrials()
	for _, t := range trials {
		overLimit = append(overLimit, newSample(t.step, t.OverLimit, logDistance(t.Metric, t.Limit)))
	}
	l.tolerated = locate(overLimit, len(c.scale), false)
	l.collapse = locate(c.collapseSamples(trials), len(c.scale), false)
	l.rescuedBy = mainRescue(trials, l.tolerated)
	for _, t := range trials {
		rescued = append(rescued, newSample(t.step, l.isRescue(t), 1))
	}
	l.rescue = locate(rescued, len(c.scale), true)
	// An election takes a random time, so a single trial cannot show that there is no rescue.
	if l.rescue.state == NotReached && l.tolerated.state != NotReached &&
		c.countValid(l.rescue.at, l.rescue.at) < minTrialsAtStrongest {
		l.rescue.nextTest = l.rescue.at
		l.rescue.isDoubtful = true
	}
	return l
}

// collapseSamples returns the trials' evidence on a collapse. A trial that lost its goodput before a failover does not
// show that the store withstands that intensity. It counts only beyond all collapses, where it shows that they end.
func (c *cellState) collapseSamples(trials []*cellTrial) (samples []sample) {
	strongestCollapse := -1
	for _, t := range trials {
		if c.isCollapse(t) {
			strongestCollapse = max(strongestCollapse, t.step)
		}
	}

	for _, t := range trials {
		lostBeforeFailover := t.Goodput < CollapseGoodput && !c.isCollapse(t)
		if lostBeforeFailover && t.step < strongestCollapse {
			continue
		}
		samples = append(samples, newSample(t.step, c.isCollapse(t), t.Goodput-CollapseGoodput))
	}
	return samples
}

// isCollapse reports whether a trial lost half of its goodput. One with a failover does not count, because its loss is
// the failover's duration divided by the hold. Method 0 counted it.
func (c *cellState) isCollapse(t *cellTrial) bool {
	followsHold := t.RescuedBy == ByFailover && c.method > 0
	return t.Goodput < CollapseGoodput && !followsHold
}

// mainRescue returns [ByFailover] if any trial had one, and otherwise the more frequent way of rescue from the
// tolerated intensity on.
func mainRescue(trials []*cellTrial, tolerated location) string {
	counts := map[string]int{}
	for _, t := range trials {
		if t.RescuedBy == ByFailover {
			return ByFailover
		}
		if float64(t.step) >= tolerated.at {
			counts[t.RescuedBy]++
		}
	}
	if counts[ByAvoiding] > counts[ByLeavingBehind] {
		return ByAvoiding
	}
	return ByLeavingBehind
}

// isRescue reports whether the store rescued itself in a trial. Good service at the end of a fault counts only from the
// tolerated intensity on, because milder faults need no rescue. It does not count in a cell that has failovers, where
// it is chance near the limit.
func (l cellLocations) isRescue(t *cellTrial) bool {
	if l.rescuedBy == ByFailover {
		return t.RescuedBy == ByFailover
	}
	isHarmful := l.tolerated.state != NotReached && float64(t.step) >= l.tolerated.at
	return t.RescuedBy != "" && isHarmful
}

// ownFinding returns the first trial of the cell that had a run of its own with a finding, and whether there is one.
func (c *cellState) ownFinding() (*cellTrial, bool) {
	i := slices.IndexFunc(c.trials, func(t *cellTrial) bool { return t.hadOwnRun && t.Finding != nil })
	if i < 0 {
		return nil, false
	}
	return c.trials[i], true
}

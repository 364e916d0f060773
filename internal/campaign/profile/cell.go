package profile

// This file holds the finished trials of one cell, and locates its thresholds.

import (
	"slices"

	"brownout/internal/campaign/sweep"
)

// A cellState holds the finished trials of one cell.
type cellState struct {
	CellID
	method      int // see [Settings.Method]
	fault       Fault
	scale       Scale
	limitMetric sweep.Metric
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

// validTrials returns the cell's trials that count.
func (c *cellState) validTrials() []*cellTrial {
	return slices.DeleteFunc(slices.Clone(c.trials), func(t *cellTrial) bool { return t.Excluded != "" })
}

// trialsAt returns the valid trials at a step.
func (c *cellState) trialsAt(step int) []*cellTrial {
	return slices.DeleteFunc(c.validTrials(), func(t *cellTrial) bool { return t.step != step })
}

// leastDisturbedTrialsAt returns the valid trials at a step that no busy host disturbed, or else all of them.
func (c *cellState) leastDisturbedTrialsAt(step int) []*cellTrial {
	undisturbed := slices.DeleteFunc(c.trialsAt(step), func(t *cellTrial) bool { return t.IsDisturbed })
	if len(undisturbed) > 0 {
		return undisturbed
	}
	return c.trialsAt(step)
}

// testedSteps returns the steps that have a valid trial, in ascending order.
func (c *cellState) testedSteps() (steps []int) {
	for _, t := range c.validTrials() {
		steps = append(steps, t.step)
	}
	slices.Sort(steps)
	return slices.Compact(steps)
}

// countValid returns the number of valid trials from step low to step high.
func (c *cellState) countValid(low, high int) (n int) {
	for _, t := range c.trials {
		if t.Excluded == "" && t.step >= low && t.step <= high {
			n++
		}
	}
	return n
}

// countUnverified returns the number of trials from step low to step high whose fault was not verified.
func (c *cellState) countUnverified(low, high int) (n int) {
	for _, t := range c.trials {
		if t.FaultUnverified && t.step >= low && t.step <= high {
			n++
		}
	}
	return n
}

func (c *cellState) countExcludedSinceValid() (n int) {
	for _, t := range slices.Backward(c.trials) {
		if t.Excluded == "" {
			break
		}
		n++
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
	trials := c.validTrials()
	samplesOf := func(hasEffect func(*cellTrial) bool) (samples []sample) {
		for _, t := range trials {
			samples = append(samples, sample{t.step, hasEffect(t)})
		}
		return samples
	}

	var overLimit []sample
	for _, step := range c.testedSteps() {
		for _, t := range c.leastDisturbedTrialsAt(step) {
			overLimit = append(overLimit, sample{step, t.OverLimit})
		}
	}
	l.tolerated = locate(overLimit, false)
	l.collapse = locate(c.collapseSamples(trials), false)
	l.rescuedBy = mainRescue(trials, l.tolerated)
	l.rescue = locate(samplesOf(l.isRescue), true)
	if l.rescuedBy == ByFailover && l.rescue.state == Found {
		// The old leader often wins the election, so the trials without a failover do not show that none can happen.
		l.rescue.low = stepBeforeAnyEffect(samplesOf(l.isRescue))
	}
	if l.rescuedBy != ByFailover && !c.wasRescuedAtStrongest(l) { // Good service near the limit was then chance.
		l.rescue = locate(samplesOf(func(*cellTrial) bool { return false }), true)
	}

	isHarmless := l.tolerated.state == NotReached
	if isHarmless && len(c.testedSteps()) == 1 {
		// A store may drop a very slow node at once, and wait for a moderately slow one.
		l.tolerated.doubts = append(l.tolerated.doubts, 2*(len(c.scale)-1)/3)
	}
	if !isHarmless && l.rescue.state == NotReached && c.countValid(l.rescue.at, l.rescue.at) < minTrialsAtStrongest {
		l.rescue.doubts = []int{l.rescue.at}
	}
	return l
}

func (c *cellState) wasRescuedAtStrongest(l cellLocations) bool {
	steps := c.testedSteps()
	return len(steps) > 0 && slices.ContainsFunc(c.trialsAt(steps[len(steps)-1]), l.isRescue)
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
		samples = append(samples, sample{t.step, c.isCollapse(t)})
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
		if t.step >= tolerated.at {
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
	isHarmful := l.tolerated.state != NotReached && t.step >= l.tolerated.at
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

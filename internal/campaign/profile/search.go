package profile

import (
	"maps"
	"math"
	"slices"

	"brownout/internal/campaign/sweep"
)

// Widths of a threshold's confidence interval, in steps. Ten steps are a factor of ten.
const (
	targetWidth = 2.5 // the search for a threshold ends at this width, a factor of 1.8
	openWidth   = 4.0 // a threshold with a wider interval, a factor of 2.5, is reported as open
)

const (
	// minTrialsAtStrongest is how often the strongest intensity is tested. It decides whether a cell has an effect at
	// all.
	minTrialsAtStrongest = 2
	// The search gives up on a noisy threshold after this many trials within its interval, or at one doubtful step.
	// An open threshold gets twice as many within its interval, once the other thresholds are no longer open.
	maxTrialsInInterval = 14
	maxTrialsAtOneStep  = 6
	// maxExcessUnverified is by how many the unverified trials of a cell may outnumber its valid ones.
	maxExcessUnverified = 6
)

// Urgencies of the trials that do not narrow an interval. A trial that does has the interval's width as its urgency.
const (
	firstTrialUrgency   = 100
	firstPointsUrgency  = 90 // without such a trial, a curve has no shape
	attributionUrgency  = 12 // finds the cell that caused a finding
	doubtUrgency        = 6
	confirmationUrgency = 3.5
	repeatUrgency       = 2 // gives a point of the curve its interval
)

// curvePoints are tested in every cell, besides the strongest intensity. They give the curve its shape away from the
// thresholds. A harmless cell needs them too: a store may drop a very slow node, and wait for a moderately slow one.
var curvePoints = []struct {
	position                           float64 // as a share of the scale
	ifHarmful, ifHarmless, ifSecondary float64 // urgencies
}{
	{0.67, firstPointsUrgency + 1, firstPointsUrgency + 1, 50},
	{0.22, firstPointsUrgency, firstPointsUrgency, 5},
	{0.83, 80, 5, 5},
	{0.45, 60, 3, 3},
}

// A plannedTrial is a trial that the search wants to run.
type plannedTrial struct {
	CellID
	intensity float64
	urgency   float64
	group     string // only trials of the same group share a run
}

func (t plannedTrial) setting() sweep.Setting {
	fault, _ := LookupFault(t.Fault)
	levels := make([]string, levelCount)
	levels[faultLevel] = t.Fault
	levels[roleLevel] = t.Role
	levels[intensityLevel] = fault.Format(t.intensity)
	return sweep.Setting{Levels: levels}
}

// wantedTrials returns the next trials of all cells, or none if the profile is complete.
func (p progress) wantedTrials() (wanted []plannedTrial) {
	for _, cell := range p.cells {
		wanted = append(wanted, cell.wantedTrials()...)
	}
	return wanted
}

// wantedTrials returns the cell's next trials.
//
// The checks judge a whole run, so a finding in a run of several cells blames none of them. Each of these cells then
// repeats its trials in a run of its own, except that the harmless cells first try to clear themselves together. The
// cells that have caused a finding stay apart from the others afterwards.
func (c *cellState) wantedTrials() (wanted []plannedTrial) {
	urgencies := c.wantedSteps()
	group := ""
	if _, ok := c.ownFinding(); ok {
		group = "cells with a finding"
	} else if suspects := c.suspectTrials(); suspects != nil {
		group = "harmless suspects"
		for _, t := range suspects {
			urgencies[t.step] = max(urgencies[t.step], attributionUrgency)
			if t.OverLimit || t.Run != suspects[0].Run {
				group = c.FileName()
			}
		}
	}
	for step, intensity := range c.scale {
		if urgency, ok := urgencies[step]; ok {
			wanted = append(wanted, plannedTrial{c.CellID, intensity, urgency, group})
		}
	}
	return wanted
}

// suspectTrials returns the trials in shared runs with a finding that have not been repeated yet, either in a run of
// their own or in a run without a finding.
func (c *cellState) suspectTrials() (suspects []*cellTrial) {
	for _, t := range c.trials {
		repeats := func(other *cellTrial) bool {
			return other.step == t.step && other.Block > t.Block && (other.hadOwnRun || other.Finding == nil)
		}
		if t.Finding != nil && !t.hadOwnRun && !slices.ContainsFunc(c.trials, repeats) {
			suspects = append(suspects, t)
		}
	}
	return suspects
}

// wantedSteps returns the steps at which a trial would improve the cell's thresholds, each with its urgency.
func (c *cellState) wantedSteps() map[int]float64 {
	urgencies := map[int]float64{}
	strongest, ok := c.nearestVerifiable(float64(len(c.scale) - 1))
	if !ok {
		return urgencies
	}
	want := func(step int, urgency float64) { urgencies[step] = max(urgencies[step], urgency) }
	if trials := c.countValid(float64(strongest), math.Inf(1)); trials == 0 {
		want(strongest, firstTrialUrgency)
	} else if trials < minTrialsAtStrongest {
		want(strongest, confirmationUrgency)
	}
	locations := c.locateThresholds()
	for _, l := range c.searchedThresholds(locations) {
		steps, urgency, _ := c.nextStepsFor(l)
		if len(steps) > 0 {
			want(steps[0], urgency)
		}
		if len(steps) > 1 && l.width() > openWidth { // It fills a short run better than a finished threshold does.
			want(steps[1], openWidth)
		}
	}

	want(strongest, c.urgencyOfPoint(strongest, repeatUrgency))
	isHarmful := locations.tolerated.state == Found || locations.tolerated.state == BelowTested
	for _, point := range curvePoints {
		urgency := point.ifHarmless
		if isHarmful {
			urgency = point.ifHarmful
		}
		if c.fault.Rank == Secondary {
			urgency = min(urgency, point.ifSecondary)
		}
		step, _ := c.nearestVerifiable(point.position * float64(len(c.scale)-1))
		want(step, c.urgencyOfPoint(step, urgency))
	}

	maps.DeleteFunc(urgencies, func(_ int, urgency float64) bool { return urgency == 0 })
	return urgencies
}

// urgencyOfPoint returns how much a point of the curve needs another trial, given the urgency of its first one.
func (c *cellState) urgencyOfPoint(step int, first float64) float64 {
	switch trials := c.countValid(float64(step), float64(step)); {
	case trials == 0:
		return first
	case trials < sweep.MinTrialsForInterval:
		return repeatUrgency
	}
	return 0
}

// searchedThresholds returns those of the cell's thresholds that deserve trials. If the harm follows from the hold, it
// matters only whether there is any.
func (c *cellState) searchedThresholds(l cellLocations) []location {
	if c.leavesOutHarm(l) {
		return []location{l.rescue}
	}
	return []location{l.tolerated, l.collapse, l.rescue}
}

// leavesOutHarm reports whether the cell's tolerated intensity and collapse are [LeftOut].
func (c *cellState) leavesOutHarm(l cellLocations) bool {
	return c.fault.follows == FollowsHold && l.tolerated.state != NotReached && !l.tolerated.isDoubtful
}

// A stopReason says why the search for a threshold has ended.
type stopReason string

const (
	stoppedPrecise    stopReason = "precise"
	stoppedNoisy      stopReason = OpenByNoise
	stoppedUnverified stopReason = OpenByVerification
)

// nextStepsFor returns the steps at which to test a threshold next, the best first, or why the search for it has ended.
func (c *cellState) nextStepsFor(l location) (steps []int, urgency float64, stop stopReason) {
	urgency, stop = c.urgencyOf(l)
	if stop != "" {
		return nil, 0, stop
	}

	stop = stoppedUnverified
	for _, position := range l.testPositions() {
		step, ok := c.nearestVerifiable(position)
		if !ok || !l.learnsFrom(step) || slices.Contains(steps, step) {
			continue
		}
		if c.countValid(float64(step), float64(step)) >= maxTrialsAtOneStep {
			stop = stoppedNoisy
			continue
		}
		steps = append(steps, step)
	}
	if steps == nil {
		return nil, 0, stop
	}
	return steps, urgency, ""
}

// urgencyOf returns how much a threshold needs another trial, or why it gets none.
func (c *cellState) urgencyOf(l location) (float64, stopReason) {
	switch trials := c.countValid(l.low, min(l.high, float64(l.vanishesAt-1))); {
	case l.isDoubtful:
		return doubtUrgency, ""
	case l.state == BelowTested && l.at > 0:
		return max(l.width(), confirmationUrgency), ""
	case l.state != Found || l.width() <= targetWidth:
		return 0, stoppedPrecise
	case trials < maxTrialsInInterval:
		return l.width(), ""
	case trials < 2*maxTrialsInInterval && l.width() > openWidth:
		return openWidth, ""
	}
	return 0, stoppedNoisy
}

// testPositions returns where trials would tell most about a threshold, the best first.
//
// A wide interval is bisected. A narrower one is tested beside its estimate, first on its longer side. At the estimate
// itself both outcomes are expected, so neither would rule out a shallow curve with a distant midpoint.
func (l location) testPositions() []float64 {
	const maxBracketedWidth, maxOffset = 12, 1.5
	if l.isDoubtful {
		return []float64{l.nextTest}
	}
	if l.state == BelowTested {
		return []float64{min(l.nextTest, l.at-1)}
	}

	last := float64(l.vanishesAt - 1)
	center := min(l.nextTest, last)
	if l.width() > maxBracketedWidth {
		return []float64{center}
	}

	offset := min(l.width()/3, maxOffset)
	below, above := center-offset, min(center+offset, last)
	if center-l.low > l.high-center {
		return []float64{below, above, center}
	}
	return []float64{above, below, center}
}

// learnsFrom reports whether a trial at a step can improve the threshold.
func (l location) learnsFrom(step int) bool {
	switch {
	case l.isDoubtful:
		return true
	case l.state == BelowTested:
		return float64(step) < l.at
	}
	return float64(step) > l.low-1 && float64(step) < l.high+1
}

// nearestVerifiable returns the step nearest to position around which the probes can verify the fault. ok is false if
// the cell cannot be measured.
func (c *cellState) nearestVerifiable(position float64) (nearest int, ok bool) {
	const neighbourhood, maxExcessNearby = 2, 1
	if c.unsupported != "" || c.excessUnverified(0, len(c.scale)) >= maxExcessUnverified {
		return 0, false
	}
	for step := range c.scale {
		isNearer := !ok || math.Abs(float64(step)-position) < math.Abs(float64(nearest)-position)
		if isNearer && c.excessUnverified(step-neighbourhood, step+neighbourhood) <= maxExcessNearby {
			nearest = step
			ok = true
		}
	}
	return nearest, ok
}

// excessUnverified returns by how many the unverified trials outnumber the valid ones, from step low to step high.
func (c *cellState) excessUnverified(low, high int) int {
	unverified := 0
	for _, t := range c.trials {
		if t.FaultUnverified && t.step >= low && t.step <= high {
			unverified++
		}
	}
	return unverified - c.countValid(float64(low), float64(high))
}

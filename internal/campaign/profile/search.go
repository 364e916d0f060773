package profile

// This file chooses the next trial. Every cell first gets its strongest intensity. The remaining time goes to the
// widest brackets, and then to repeats of the trials on which the thresholds rest.

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/campaign/sweep"
)

// openWidth is the width in steps, a factor of 2.5, above which a bracket is reported as open.
const openWidth = 4

const (
	// minTrialsAtStrongest is how often the strongest intensity must lack a rescue. An election takes a random time.
	minTrialsAtStrongest = 2
	// The search gives up on a noisy threshold after this many trials within its bracket, or at one doubtful step.
	maxTrialsInBracket = 18
	maxTrialsAtOneStep = 6
	// maxExcessUnverified is by how many the unverified trials of a cell may outnumber its valid ones.
	maxExcessUnverified = 6
)

// Urgencies of the trials that do not narrow a bracket. A trial that does has the width of the gap in which it lies.
const (
	firstTrialUrgency  = 100
	firstPointsUrgency = 90 // without such a trial, a harmful cell has no curve
	disturbedUrgency   = 25 // a prediction from a disturbed trial would miss
	predictionUrgency  = 20 // such a trial is likely to give an estimate at once
	doubtUrgency       = 4.5
	shapeUrgency       = 3 // fills a gap in the curve
	// A point's second trial has this urgency, and its third half of it.
	thresholdRepeatUrgency = 2.5
	pointRepeatUrgency     = 1
)

// A plannedTrial is a trial that the search wants to run.
type plannedTrial struct {
	CellID
	intensity float64
	urgency   float64
}

func (t plannedTrial) setting() sweep.Setting {
	fault, _ := LookupFault(t.Fault)
	levels := make([]string, levelCount)
	levels[faultLevel] = t.Fault
	levels[roleLevel] = t.Role
	levels[intensityLevel] = fault.Format(t.intensity)
	return sweep.Setting{Levels: levels}
}

// A wish is a step at which a cell wants a trial. Its zero value wants none.
type wish struct {
	step    int
	urgency float64
}

// wantedTrials returns the most urgent trial of each cell, or none if the profile is complete.
func (p progress) wantedTrials() (wanted []plannedTrial) {
	for _, cell := range p.cells {
		best := slices.MaxFunc(cell.wishes(), func(a, b wish) int { return cmp.Compare(a.urgency, b.urgency) })
		if best.urgency > 0 {
			// A cell whose trials keep being excluded must not hold up the others.
			urgency := math.Ldexp(best.urgency, -cell.countExcludedSinceValid())
			wanted = append(wanted, plannedTrial{cell.CellID, cell.scale[best.step], urgency})
		}
	}
	return wanted
}

// wishes returns the trials that would improve the cell's result. It returns at least one wish, which may be empty.
func (c *cellState) wishes() []wish {
	strongest, ok := c.nearestVerifiable(float64(len(c.scale) - 1))
	if !ok {
		return []wish{{}}
	}
	if c.countValid(strongest, len(c.scale)) == 0 {
		return []wish{{strongest, firstTrialUrgency}}
	}

	l := c.locateThresholds()
	if repeat := c.wishToSettle(l.tolerated); l.tolerated.state != NotReached && repeat.urgency > 0 {
		return []wish{{repeat.step, predictionUrgency}} // The harm may be chance, so do not yet search around it.
	}

	wishes := []wish{
		c.wishToRepeatDisturbed(l.tolerated),
		c.wishForShape(l.tolerated),
		c.wishToRepeat(c.testedSteps(), pointRepeatUrgency),
	}
	for _, threshold := range []location{l.tolerated, l.collapse, l.rescue} {
		wishes = append(wishes, c.wishToSettle(threshold))
	}

	if c.leavesOutHarm(l) {
		return append(wishes, c.wishToNarrowOnlyThreshold(l.rescue))
	}
	return append(wishes,
		c.wishToNarrowTolerated(l.tolerated), c.wishToNarrow(l.collapse, middle), c.wishToNarrow(l.rescue, middle))
}

// leavesOutHarm reports whether the cell's tolerated intensity and collapse are [LeftOut].
func (c *cellState) leavesOutHarm(l cellLocations) bool {
	return c.fault.follows == FollowsHold && l.tolerated.state != NotReached && l.tolerated.doubts == nil
}

// wishToSettle returns a trial that could change the state of a threshold.
func (c *cellState) wishToSettle(l location) wish {
	for _, doubt := range l.doubts {
		if step, ok := c.nearestVerifiable(float64(doubt)); ok && c.countValid(step, step) < maxTrialsAtOneStep {
			return wish{step, doubtUrgency}
		}
	}
	return wish{}
}

// wishToRepeatDisturbed repeats the only trial next to the tolerated intensity, if a busy host may have moved its
// latency across the limit or towards it.
func (c *cellState) wishToRepeatDisturbed(l location) wish {
	const maxRatioToLimit = 2
	for _, step := range []int{l.at, l.before} {
		ratios := c.latencyRatios(step)
		isNearLimit := len(ratios) == 1 && max(ratios[0], 1/ratios[0]) < maxRatioToLimit
		if isNearLimit && c.countValid(step, step) == 1 && c.trialsAt(step)[0].IsDisturbed && c.isVerifiable(step) {
			return wish{step, disturbedUrgency}
		}
	}
	return wish{}
}

// wishToNarrowTolerated aims at the intensity at which the latency should meet the limit.
func (c *cellState) wishToNarrowTolerated(l location) wish {
	hasOnePoint := len(c.testedSteps()) == 1
	predicted, isPredicted := c.predictTolerated(l)
	w := c.wishToNarrow(l, func(from, to int) float64 {
		if isPredicted {
			// Overshoot a little, so that the trial lands on the other side of the limit.
			return predicted + math.Copysign(0.5, middle(from, to)-predicted)
		}
		if hasOnePoint {
			return c.scale.positionOf(c.fault.expectedKnee(c.validTrials()[0].Limit, c.limitMetric))
		}
		return middle(from, to)
	})

	isUntested := w.urgency > 0 && c.countValid(w.step, w.step) == 0
	basis := c.estimateTolerated(c.bracketOf(l), l).Basis
	lacksEstimate := basis != BasisInterpolation && basis != BasisFit
	switch {
	case isUntested && hasOnePoint:
		w.urgency = firstPointsUrgency
	case isUntested && isPredicted && lacksEstimate:
		w.urgency = max(w.urgency, predictionUrgency)
	}
	return w
}

// wishToNarrowOnlyThreshold narrows the rescue of a cell that has no other threshold, whose trials would help.
func (c *cellState) wishToNarrowOnlyThreshold(rescue location) wish {
	aim := middle
	if len(c.testedSteps()) == 1 {
		aim = func(int, int) float64 { return c.scale.positionOf(c.fault.knee) }
	}
	w := c.wishToNarrow(rescue, aim)
	w.urgency *= 2
	return w
}

func middle(from, to int) float64 { return float64(from+to) / 2 }

// wishToNarrow returns a trial in the widest untested gap of a threshold's bracket, at the position that aim chooses.
// If there is no gap, it returns a repeat.
func (c *cellState) wishToNarrow(l location, aim func(from, to int) float64) wish {
	isBracketed := l.state == Found || l.state == BelowTested
	if !isBracketed || c.countValid(l.low, l.high) >= maxTrialsInBracket {
		return wish{}
	}

	tested := slices.DeleteFunc(c.testedSteps(), func(step int) bool { return step < l.low || step > l.high })
	from, to := widestGap(tested)
	if l.state == BelowTested && l.at > 0 {
		from, to = -1, l.at
	}
	if step, ok := c.verifiableBetween(from, to, aim(from, to)); ok {
		return wish{step, float64(to - from)}
	}
	return c.wishToRepeat(tested, thresholdRepeatUrgency)
}

// wishToRepeat returns a trial at the step that has the fewest, until each has enough for a confidence interval.
func (c *cellState) wishToRepeat(steps []int, urgency float64) (w wish) {
	for _, step := range steps {
		trials := c.countValid(step, step)
		isVerifiable := c.isVerifiable(step)
		if own := urgency / float64(trials); isVerifiable && trials < sweep.MinTrialsForInterval && own > w.urgency {
			w = wish{step, own}
		}
	}
	return w
}

// wishForShape returns a trial that shows the curve of a harmful cell before its knee, or between two distant points.
func (c *cellState) wishForShape(tolerated location) wish {
	const maxGap = 7 // a factor of five
	if tolerated.state == NotReached {
		return wish{}
	}

	steps := c.testedSteps()
	if start := max(tolerated.at-2*maxGap, -1); start < steps[0] {
		steps = slices.Insert(steps, 0, start)
	}
	steps = slices.DeleteFunc(steps, func(step int) bool { return step < tolerated.at-2*maxGap })
	from, to := widestGap(steps)
	if step, ok := c.verifiableBetween(from, to, middle(from, to)); ok && to-from > maxGap {
		return wish{step, shapeUrgency}
	}
	return wish{}
}

// widestGap returns the two neighbours among ascending steps that are furthest apart.
func widestGap(steps []int) (from, to int) {
	for i := 1; i < len(steps); i++ {
		if steps[i]-steps[i-1] > to-from {
			from, to = steps[i-1], steps[i]
		}
	}
	return from, to
}

// whyOpen returns why a threshold's bracket is wide or its state in doubt, or "" if neither is the case.
func (c *cellState) whyOpen(l location) string {
	hasUntestedMilder := l.state == BelowTested && l.at > 0
	if l.doubts == nil && l.width() <= openWidth && !hasUntestedMilder {
		return ""
	}

	mostUrgent := max(c.wishToSettle(l).urgency, c.wishToNarrow(l, middle).urgency)
	switch {
	case mostUrgent > 0:
		return OpenByTimeLimit
	case c.countUnverified(l.low, l.high) > 0:
		return OpenByVerification
	}
	return OpenByNoise
}

// nearestVerifiable returns the step nearest to position at which the probes can verify the fault. ok is false if the
// cell cannot be measured.
func (c *cellState) nearestVerifiable(position float64) (nearest int, ok bool) {
	return c.verifiableBetween(-1, len(c.scale), position)
}

// verifiableBetween is like [cellState.nearestVerifiable] for the steps between from and to, without these two.
func (c *cellState) verifiableBetween(from, to int, position float64) (nearest int, ok bool) {
	for step := from + 1; step < to; step++ {
		isNearer := !ok || math.Abs(float64(step)-position) < math.Abs(float64(nearest)-position)
		if isNearer && c.isVerifiable(step) {
			nearest = step
			ok = true
		}
	}
	return nearest, ok
}

// isVerifiable reports whether the probes can verify the fault around a step, as far as the trials have shown.
func (c *cellState) isVerifiable(step int) bool {
	const neighbourhood, maxExcessNearby = 2, 1
	excess := func(low, high int) int { return c.countUnverified(low, high) - c.countValid(low, high) }
	return c.unsupported == "" && excess(0, len(c.scale)) < maxExcessUnverified &&
		excess(step-neighbourhood, step+neighbourhood) <= maxExcessNearby
}

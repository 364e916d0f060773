package interference

import (
	"math"

	"brownout/internal/run"
)

// Even an idle host takes a few percent of the time. That matters near saturation, where a queue adds the losses up.
// A high latency does not show saturation, because a delay raises it too. But to a queue, more arrivals are the same as
// less time, so its latency follows their random changes.

const (
	// saturationSteps is the number of steps before and after a time that show whether the store was saturated.
	saturationSteps = 50
	// minSaturatedSteps is the number of steps with a queue that a correlation needs.
	minSaturatedSteps = 10
	// minStandardErrors is how clearly the latency must follow the arrivals.
	minStandardErrors = 3
	// maxSurge is the largest random rise of a queue in one step, in standard deviations.
	maxSurge = 5
	// minGrowth is the rise of the latency, as a share of the time, that shows saturation under evenly spaced arrivals.
	minGrowth = 0.001
)

// A queueChange compares a step with the last one that had a success. Both numbers are in units of the standard
// deviation that they have at a saturated server with Poisson arrivals.
type queueChange struct {
	surplus float64 // the arrivals above the mean rate
	rise    float64 // of the mean latency
}

// A saturation is the way in which a lasting queue shows.
type saturation int

const (
	notSaturated  saturation = iota
	growsSteadily            // the arrivals are evenly spaced
	followsArrivals
)

// saturationAround returns the clearest saturation of any kind of request around s.
func (q queues) saturationAround(s run.Span) (found saturation) {
	for _, steps := range q.byKind {
		first := max(s.Start/q.step-saturationSteps, 0)
		end := min(s.End/q.step+saturationSteps, int64(len(steps)))
		if first < end {
			found = max(found, saturationOf(steps[first:end], float64(q.step)))
		}
	}
	return found
}

// isSurge reports whether random arrivals at a saturated store explain the rise of the latency from one step to the
// next, during s.
func (q queues) isSurge(last, step queueStep, s run.Span) bool {
	deviation := float64(q.step) / math.Sqrt(step.count)
	return step.slowest-last.slowest <= maxSurge*deviation && q.saturationAround(s) == followsArrivals
}

func saturationOf(steps []queueStep, length float64) saturation {
	var perStep float64
	for _, step := range steps {
		perStep += step.count / float64(len(steps))
	}
	changes := changesOfQueue(steps, perStep, length)
	n := float64(len(changes))
	if n < minSaturatedSteps {
		return notSaturated
	}

	var mean queueChange
	for _, c := range changes {
		mean.surplus += c.surplus / n
		mean.rise += c.rise / n
	}
	var covariance, surplusVariance, riseVariance float64
	for _, c := range changes {
		surplus, rise := c.surplus-mean.surplus, c.rise-mean.rise
		covariance += surplus * rise / n
		surplusVariance += surplus * surplus / n
		riseVariance += rise * rise / n
	}

	// Evenly spaced requests queue only above the capacity, and then the queue keeps growing.
	areRandom := surplusVariance >= 0.1 // Poisson arrivals have 0.5
	switch {
	case areRandom && covariance > minStandardErrors*math.Sqrt(surplusVariance*riseVariance/n):
		return followsArrivals
	case !areRandom && mean.rise/math.Sqrt(perStep) >= minGrowth:
		return growsSteadily
	}
	return notSaturated
}

// changesOfQueue returns the changes between the steps in which requests waited, given the mean number of requests in
// a step and its length.
func changesOfQueue(steps []queueStep, perStep, length float64) (changes []queueChange) {
	const maxRise = 2 // a pause or a heal must not outweigh all other steps
	deviation := math.Sqrt(perStep)

	var last queueStep
	var lastIndex int
	for i, step := range steps {
		if step.count == 0 {
			continue
		}
		if last.count > 0 && max(last.wait, step.wait) > 0 {
			surplus := (last.count+step.count)/2 - perStep*float64(i-lastIndex)
			rise := (step.latencySum/step.count - last.latencySum/last.count) / length * deviation
			changes = append(changes, queueChange{surplus / deviation, min(max(rise, -maxRise), maxRise)})
		}
		last, lastIndex = step, i
	}
	return changes
}

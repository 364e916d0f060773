package interference

import (
	"math"

	"brownout/internal/history"
	"brownout/internal/run"
)

// MeasurableTime returns the time by which a count in spans is divided to give a rate. An open loop keeps its schedule,
// but a closed loop would have needed less time for the same requests.
func (c *Correction) MeasurableTime(spans []run.Span) int64 {
	length := totalLength(spans)
	if c == nil || !c.model.load.ClosedLoop {
		return length
	}

	var measured, lost float64
	c.visit(func(o *history.Op) {
		measured += float64(o.Return - o.Due)
		lost += float64(c.lostBy(o, 0))
	})
	return length - max(c.model.LostTime(spans...), int64(float64(length)*lost/max(measured, 1)))
}

// MaxCompleted returns how many requests might have succeeded within the period, given how many did. A correction moves
// replies from after the period into it. But after a heal they come faster than the store could have sent them before.
func (c *Correction) MaxCompleted(measured int64) int64 {
	var excused, gained int64
	var buffer history.Op
	c.visit(func(o *history.Op) {
		corrected := c.Apply(o, &buffer)
		if corrected.Outcome != o.Outcome {
			excused++
		}
		if o.Outcome == history.OK && !c.covers(o.Return) && c.covers(corrected.Return) {
			gained = max(gained, o.Return-corrected.Return)
		}
	})

	// If little of the period remains, it shows nothing about the store's speed.
	lostShare := max(float64(gained)/float64(max(totalLength(c.period), 1)), c.model.LostShare(c.period...))
	if Dominates(lostShare) {
		return math.MaxInt64
	}
	return excused + int64(math.Ceil(float64(measured)/(1-lostShare)))
}

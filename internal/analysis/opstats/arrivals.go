package opstats

import (
	"math"

	"brownout/internal/history"
)

const (
	// maxArrivalStdDevs is the largest difference between actual and planned arrivals, in standard deviations, that
	// counts as random variation.
	maxArrivalStdDevs = 4
	// saturatedGrowth is the excess load, as a share of the capacity, from which a store counts as saturated.
	saturatedGrowth = 0.05
)

// ArrivalFactor returns the factor that removes the chance of an open loop's arrivals from a throughput. If 100
// operations are planned, the arrivals vary by about 10 %, which would hide a 10 % loss of throughput.
//
// A store that refuses requests may do so above a fixed rate. So the correction fades as the store serves fewer of the
// arrivals, and is gone at one half.
func ArrivalFactor(planned float64, arrived, served int64) float64 {
	due := float64(arrived)
	if isPlanned := math.Abs(due-planned) <= maxArrivalStdDevs*math.Sqrt(planned); !isPlanned || arrived == 0 {
		return 1
	}

	keepingUp := min(max(2*float64(served)/due-1, 0), 1)
	return math.Pow(planned/due, keepingUp*keepingUp)
}

// ArrivalFactor is the function [ArrivalFactor] for the tally's period. It also fades if a backlog grows, because a
// saturated store works at its own rate. A constant delay leaves a backlog too, but the latency does not rise.
func (t *Tally) ArrivalFactor(planned float64) float64 {
	served := t.Counts.OK + t.Counts.Aborts
	backlog := float64(t.Counts.OK-t.Completed) / float64(max(t.arrivals.n, 1))
	saturation := min(max(min(t.arrivals.latencyGrowth(), backlog)/saturatedGrowth, 0), 1)

	return math.Pow(ArrivalFactor(planned, t.arrivals.n, served), 1-saturation*saturation)
}

// An arrivalTally counts a period's operations without their retries. Its sums fit a line to their latencies.
type arrivalTally struct {
	n                                     int64
	origin                                int64 // the first due time, which keeps the sums small
	due, dueSquared, latency, dueXLatency float64
}

func (a *arrivalTally) add(o *history.Op) {
	if o.ID >= history.RetryIDStep {
		return
	}
	if a.n == 0 {
		a.origin = o.Due
	}

	due, latency := float64(o.Due-a.origin), float64(o.Return-o.Due)
	a.n++
	a.due += due
	a.dueSquared += due * due
	a.latency += latency
	a.dueXLatency += due * latency
}

// latencyGrowth returns by how many seconds the latency rose in each second.
func (a *arrivalTally) latencyGrowth() float64 {
	n := float64(a.n)
	variance := n*a.dueSquared - a.due*a.due
	if variance <= 0 {
		return 0
	}
	return (n*a.dueXLatency - a.due*a.latency) / variance
}

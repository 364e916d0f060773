package interference

import (
	"time"

	"brownout/internal/history"
	"brownout/internal/stats"
)

// Contention delays requests at random, and the fastest of a period have mostly escaped it. Their latency is a floor:
// if every request took 100 ms, short waits for a CPU are not the reason.

const (
	// floorQuantile is the share of the requests that may have escaped a fault at the period's edges.
	floorQuantile = 0.1
	// edgeError is the error of a floor, as a fraction of its distance to the median.
	edgeError = 0.15
	// earlyTime is the start of a period, which has a floor of its own, because a queue may stand for all the rest.
	earlyTime = int64(2 * time.Second)
	// onsetTime is the start of a period, in which a queue has had little time to build up.
	onsetTime = 2 * minQueueStep
)

// A floor is the latency of the fastest requests of one kind.
type floor struct {
	latency float64
	among   float64 // the number of requests
	mean    float64 // their mean latency
}

type floorTally struct {
	all, early, late stats.Hist
	onset            stats.Hist
	sum              float64
}

// edge returns the latency of the period's requests without any queue.
func (t *floorTally) edge() int64 {
	edge := min(lowerEdge(&t.all), lowerEdge(&t.early))

	// A burst may build a queue at once, which raises the low quantiles too. The requests before it had none.
	if mayBeQueue := t.early.Quantile(0.5) > 2*edge; mayBeQueue && t.onset.N() > 0 {
		edge = min(edge, t.onset.Quantile(0.5))
	}

	// If later requests were about as fast as the first, no queue kept growing, so nothing lies below the fastest.
	first, later := t.early.Quantile(0), t.late.Quantile(0)
	if later <= 2*first {
		return max(edge, min(first, later))
	}
	return edge
}

// lowerEdge extrapolates two low quantiles to the quantile 0. That ignores a few fast outliers, and yet finds the start
// of a queue that kept growing.
func lowerEdge(latencies *stats.Hist) int64 {
	edge := 2*latencies.Quantile(floorQuantile) - latencies.Quantile(2*floorQuantile)
	fastest, median := latencies.Quantile(0.01), latencies.Quantile(0.5)
	edge -= int64(edgeError * float64(median-edge))
	if isNarrow := median <= 2*fastest; isNarrow { // no queue has grown, so nothing lies below the fastest
		return max(edge, fastest)
	}
	return edge
}

// findFloors sets c.floors and c.interarrival.
func (c *Correction) findFloors() {
	var count int64
	tallies := map[history.Kind]*floorTally{}
	c.visit(func(o *history.Op) {
		count++
		if o.Outcome != history.OK || o.Kind == history.IntervalMean { // a mean has escaped nothing
			return
		}
		if tallies[o.Kind] == nil {
			tallies[o.Kind] = &floorTally{}
		}

		t := tallies[o.Kind]
		t.sum += float64(o.Return - o.Due)
		t.all.Record(o.Return - o.Due)
		if o.Due < c.period[0].Start+onsetTime {
			t.onset.Record(o.Return - o.Due)
		}
		if o.Due < c.period[0].Start+earlyTime {
			t.early.Record(o.Return - o.Due)
		} else {
			t.late.Record(o.Return - o.Due)
		}
	})
	c.interarrival = float64(totalLength(c.period)) / float64(max(count, 1))

	// No request escapes a stall of most of the period, or a queue that stood before it.
	var stalled int64
	for _, s := range c.period {
		stalled += Overlap(c.model.stalls, s)
	}
	if 2*stalled >= totalLength(c.period) {
		return
	}
	for kind, t := range tallies {
		queues := c.model.queues()
		edge := float64(t.edge())
		edge -= queues.standingBacklog(kind, c.period[0].Start)
		n := float64(t.all.N())
		c.floors[kind] = floor{latency: max(edge, queues.fastest[kind]), among: n, mean: t.sum / n}
	}
}

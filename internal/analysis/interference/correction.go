package interference

import (
	"math"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

const (
	// exposure is for how long a typical request competes for a CPU, apart from long computations. Waits for a link, a
	// disk or a paused node do not get longer on a busy host.
	exposure = 4 * timeSlice
	// slowestQuantile is the quantile from which a request may have lost all of [Cost.Slowest].
	slowestQuantile = 0.999
)

// A Correction removes from the requests of a period the most time that each may have lost. A nil Correction changes
// nothing.
type Correction struct {
	model  *Model
	period []run.Span
	tail   float64 // the fraction of [Cost.Slowest] that applies

	interarrival float64 // mean time between two requests, in ns
	floors       map[history.Kind]floor
}

// Correct returns the correction for a quantile of the latencies in a period, whose spans must be sorted and disjoint.
func (m *Model) Correct(period []run.Span, quantile float64) *Correction {
	c := &Correction{model: m, period: period, floors: map[history.Kind]floor{}}

	// The number of waits that a request meets falls off exponentially beyond the median.
	c.tail = min(max(math.Log(2*(1-quantile))/math.Log(2*(1-slowestQuantile)), 0), 1)

	c.findFloors()
	return c
}

// visit calls f for each request of the period.
func (c *Correction) visit(f func(*history.Op)) {
	if len(c.period) == 0 {
		return
	}
	for o := range c.model.load.Ops(c.period[0].Start, c.period[len(c.period)-1].End) {
		if c.covers(opstats.TimeOf(o)) {
			f(o)
		}
	}
}

func (c *Correction) covers(t int64) bool {
	return c != nil && Overlap(c.period, run.Span{Start: t, End: t + 1}) > 0
}

// Apply returns the corrected operation. That is o itself outside the period, and otherwise a copy in buffer.
func (c *Correction) Apply(o, buffer *history.Op) *history.Op {
	if !c.covers(opstats.TimeOf(o)) {
		return o
	}
	lost := c.lostBy(o, c.model.queues().at(o.Kind, o.Due).backlog)
	excused := o.Outcome != history.OK && c.explainsFailure(o, lost)

	// The time may have been lost before or after the call, so both the latency and the service time lose it.
	latency := o.Return - o.Due - lost
	service := max(o.Return-o.Call-lost, min(int64(c.floors[o.Kind].latency), o.Return-o.Call, latency))

	*buffer = *o
	opstats.SetLatency(buffer, latency)
	buffer.Call = buffer.Return - service
	if excused {
		buffer.Outcome = history.OK
	}
	return buffer
}

// lostBy returns the bound of the time that a request lost, given the backlog that it found.
func (c *Correction) lostBy(o *history.Op, backlog float64) int64 {
	inFlight := run.Span{Start: o.Due, End: o.Return}
	latency := float64(inFlight.Length())
	cost := c.model.costIn(inFlight)
	fastest := c.floors[o.Kind]
	if latency < cost.Typical/(2*fsyncsPerRequest) { // it has not waited for even half of one fsync
		cost.Typical = 0
	}
	if latency < cost.Fastest {
		cost.Fastest = 0
	}

	// The time by which a request was slower than the fastest may be due to short waits, stalls and their queues.
	excess := max(latency-fastest.latency, 0)
	held := max(float64(Overlap(c.model.backlogs, inFlight)), backlog)

	// The typical wait is a mean, of which the slow requests have had more than their part.
	waited := c.typicalWait(cost, latency)
	if meanExcess := max(fastest.mean-fastest.latency, 1); c.tail == 0 && excess > meanExcess {
		waited = min(waited*excess/meanExcess, waited+cost.Slowest)
	}
	avoidable := min(max(waited, held)+c.tail*cost.Slowest, excess)

	return int64(avoidable + c.unavoidable(cost, latency-avoidable, o.Kind))
}

// typicalWait returns the bound of a typical request's own waits for the CPUs and the disk. The waits between two
// requests are all charged to one of them, because the run hardly works without a request.
func (c *Correction) typicalWait(cost Cost, latency float64) float64 {
	if c.model.load.ClosedLoop {
		return cost.Typical // its share is unavoidable
	}
	return cost.waitPerWork()*min(exposure, latency+c.interarrival) + cost.Typical
}

// unavoidable returns the bound of what even the fastest request of a kind lost.
func (c *Correction) unavoidable(cost Cost, latency float64, kind history.Kind) float64 {
	if c.model.load.ClosedLoop {
		cost.Stretch = max(cost.Stretch, cost.Share)
	}

	// The fewer requests there are, the less likely it is that one escaped all waits.
	lost := cost.Share * min(latency, exposure) / max(floorQuantile*c.floors[kind].among, 1)

	// None escapes cold caches and slow wake-ups, which lengthen its own work. The run's fastest request shows that
	// work.
	lost += cost.Share * min(c.model.queues().fastest[kind], timeSlice)

	// A computation that is longer than a time slice is always preempted.
	if computation := min(cost.Work*c.interarrival, latency); computation > timeSlice {
		lost += (computation - timeSlice) * cost.Share / min(cost.Work+cost.Share, 1)
	}
	return max(cost.Stretch*latency, min(lost+cost.Fastest, maxShare*latency))
}

// ExplainsElection reports whether a loss may have caused the leader change at t.
func (c *Correction) ExplainsElection(t int64) bool {
	return c != nil && Overlap(c.model.outages, run.Span{Start: t, End: t + 1}) > 0
}

// IsStalled reports whether a stall or its backlog overlaps s.
func (c *Correction) IsStalled(s run.Span) bool { return c != nil && Overlap(c.model.backlogs, s) > 0 }

// IsDistorted reports whether so much of s was lost that a sample of an unknown unit, such as a lag, cannot be used.
func (c *Correction) IsDistorted(s run.Span) bool { return c != nil && Distorts(c.model.LostShare(s)) }

// LostOf returns the bound of what a duration, such as an fsync's, lost to short waits. It ended within sampled, and
// only the losses that it can have met count.
func (c *Correction) LostOf(duration float64, sampled run.Span) float64 {
	if c == nil || len(c.period) == 0 || math.IsInf(duration, 0) {
		return 0
	}

	sampled.Start = max(sampled.Start-int64(max(duration, 0)), 0)
	if c.model.queues().isBackedUp(sampled.Start) { // a queue passes earlier losses on
		sampled.Start = min(sampled.Start, c.period[0].Start)
	}

	cost := c.model.costIn(sampled)
	return min(cost.Stretch*duration+c.typicalWait(cost, duration)+c.tail*cost.Slowest, maxShare*duration)
}

// Elapsed returns the least time that the run had for its own work in s.
func (c *Correction) Elapsed(s run.Span) int64 {
	if c == nil {
		return s.Length()
	}
	return s.Length() - c.model.LostTime(s)
}

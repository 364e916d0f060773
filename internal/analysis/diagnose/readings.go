package diagnose

import (
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A meterReading is the result of one [stateMeter] for one node and period. The zero value means that the result is
// unknown.
type reading struct {
	known   bool
	sampled bool    // whether it is estimated from sampled stacks or thread states, which can miss the state
	value   float64 // the measured value, in the meter's unit
	busy    float64 // time in the state, in thread-seconds per second
	load    float64 // utilization of the resource, 0..1
	wait    float64 // time in ns that the state adds to a request that needs the node, without queueing
}

// A nodePeriod selects one node in one period. It is the input of a [stateMeter].
type window struct {
	*period
	node string
}

// series returns a metric of the node; nil if it has none, or if the target's own metrics are to be ignored.
func (w window) series(name string) *series {
	if w.o.blackbox && strings.HasPrefix(name, run.RuntimeSource+".") {
		return nil
	}
	return w.o.nodes[w.node][name]
}

// readRate reads the growth of a counter per ns. For a counter of time, the result is a fraction of the period.
func (w window) share(name string) reading {
	busy, ok := w.series(name).rate(w.from, w.to)
	return reading{known: ok, value: busy, busy: busy, load: min(busy, 1)}
}

// A state delays a request in one of three ways, which are modelled by workPerRequest, readTimedCalls and readStall.

// workPerRequest divides busy time evenly among the requests. It models work that the requests themselves cause.
func (w window) workPerRequest(busy float64) float64 { return busy / w.rate }

func (r reading) perRequest(w window) reading {
	r.wait = w.workPerRequest(r.busy)
	return r
}

// readTimedCalls reads calls that are counted in the metrics name_ns and name_count. A request waits for one call if
// there is a call for each request, or if a call starts within the request's latency, as with group commit. Rarer calls
// are background work.
func (w window) timedCalls(name string) reading {
	r := w.share(name + "_ns")
	calls, ok := w.series(name+"_count").rate(w.from, w.to)
	if !r.known || !ok {
		return reading{}
	}
	calls = max(calls, 1/float64(w.length())) // assume at least one call, because a call that hangs is never counted
	r.value = r.busy / calls
	r.wait = r.value * min(1, calls/w.classRate+calls*max(w.service, r.value))
	return r
}

// readStall reads a counter of time in which the node serves no requests. On average, a request that arrives during a
// stall waits for half of the stall.
func (w window) stall(name string) reading {
	r := w.share(name)
	r.wait = r.load * w.series(name).typicalStallLength(w.from, w.to) / max(r.busy, 1) / 2
	return r
}

// stallWait returns the mean wait caused by stalls of unknown length. It assumes that each lasts half a sample
// interval.
func stallWait(busy float64) float64 { return min(busy, 1) * float64(sampleInterval) / 4 }

// sampleInterval is the usual interval between telemetry samples, in ns.
const sampleInterval = int64(100e6)

// recordedStalls reads the stalls of the given kinds that the supervisor timed.
func (w window) recordedStalls(how ...run.Standstill) reading {
	r := reading{known: w.o.stalls != nil}
	for _, d := range w.o.stalls[w.node] {
		if slices.Contains(how, d.How) {
			ns := float64(w.overlap(span{d.Start, d.End}))
			r.busy += ns / float64(w.length())
			r.wait += ns / float64(w.length()) * min(float64(d.End-d.Start), maxSampleGap) / 2
		}
	}
	r.busy = min(r.busy, 1)
	r.value = r.busy
	r.load = r.busy
	return r
}

// sampledThreads reads a gauge that counts the threads in some state.
func (w window) sampledThreads(name string) reading {
	v := w.series(name).valuesIn(w.from, w.to)
	if len(v) == 0 {
		return reading{}
	}
	return estimate(total(v)/float64(len(v)), float64(len(v)), stallWait)
}

// stacks reads the thread time in one kind of stack. Stacks are recorded once a second.
func (w window) stacks(kind string, wait func(busy float64) float64) reading {
	v := w.series(kind).valuesIn(w.from-scanWindow, w.to+scanWindow)
	if len(v) == 0 {
		return reading{}
	}
	perSecond := threadCountsPerSecond
	if strings.HasPrefix(kind, "on.") {
		perSecond = stacksPerSecond
	}
	return estimate(total(v)/float64(len(v)), float64(len(v)*perSecond), wait)
}

// readingFromSamples returns the reading for a mean of n random samples. Its wait is based on a lower confidence bound,
// so that sampling noise is not reported as a cause.
func estimate(mean, n float64, wait func(busy float64) float64) reading {
	lowerBound := max(0, mean-2*math.Sqrt(mean/n))
	return reading{
		known: true, sampled: true, value: mean, busy: mean, load: min(lowerBound, 1),
		wait: wait(lowerBound),
	}
}

// coalesce returns the first known reading, or an unknown reading if there is none.
func coalesce(all ...reading) reading {
	for _, r := range all {
		if r.known {
			return r
		}
	}
	return reading{}
}

// largestWait returns the known reading with the largest wait.
func largestWait(all ...reading) (best reading) {
	for _, r := range all {
		if r.known && (!best.known || r.wait > best.wait) {
			best = r
		}
	}
	return best
}

func addReadings(a, b reading) reading {
	a.known = a.known || b.known
	a.sampled = a.sampled || b.sampled
	a.load = max(a.load, b.load)
	a.value += b.value
	a.busy += b.busy
	a.wait += b.wait
	return a
}

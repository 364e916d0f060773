package diagnose

import (
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A measurement is the result of one [stateMeter] for one node and period. The zero value means that the result is
// unknown.
type measurement struct {
	known       bool
	sampled     bool    // whether it is estimated from sampled stacks or thread states, which can miss the state
	value       float64 // the measured value, in the meter's unit
	threadTime  float64 // time in the state, in thread-seconds per second
	utilization float64 // utilization of the resource, 0..1
	wait        float64 // mean time in ns that the state adds to a request that needs the node
	length      float64 // length in ns of the call or stall that is in progress at a random instant; 0 if unknown
}

// A nodePeriod selects one node in one period. It is the input of a [stateMeter].
type nodePeriod struct {
	*period
	node string
}

// series returns a metric of the node; nil if it has none, or if the target's own metrics are to be ignored.
func (p nodePeriod) series(name string) *series {
	if p.observed.blackbox && strings.HasPrefix(name, run.RuntimeSource+".") {
		return nil
	}
	return p.observed.nodes[p.node][name]
}

// readRate reads the growth of a counter per ns. For a counter of time, the result is a fraction of the period.
func (p nodePeriod) readRate(name string) measurement {
	busy, ok := p.series(name).rate(p.Start, p.End)
	return measurement{known: ok, value: busy, threadTime: busy, utilization: min(busy, 1)}
}

// A state delays a request in one of three ways, which are modelled by workPerRequest, readTimedCalls and readStall.

// workPerRequest divides busy time evenly among the requests. It models work that the requests themselves cause.
func (p nodePeriod) workPerRequest(busy float64) float64 { return busy / p.requestRate }

func (r measurement) withWaitPerRequest(w nodePeriod) measurement {
	r.wait = w.workPerRequest(r.threadTime)
	return r
}

// readTimedCalls measures calls, such as fsync, from the metrics name_ns and name_count. Each request is assumed to
// wait for one call if there are as many calls as requests, or if calls are so frequent that one starts during every
// request, as with group commit. Rarer calls are background work.
//
// A request also queues behind the call that is in progress. For calls of length d in a period T, that takes Σd²/2T on
// average, so a few slow calls cost far more than their mean suggests.
func (p nodePeriod) readTimedCalls(name string) measurement {
	r := p.readRate(name + "_ns")
	calls, ok := p.series(name+"_count").rate(p.Start, p.End)
	if !r.known || !ok {
		return measurement{}
	}
	calls = max(calls, 1/float64(p.Length())) // assume at least one call, because a call that hangs is never counted
	r.value = r.threadTime / calls
	r.wait = r.value * min(1, calls/p.classRequestRate+calls*max(p.serviceTime, r.value))

	busy := r.threadTime * float64(p.Length())
	squares := sumOf(p.series(name+squaresSuffix).valuesIn(p.Start, p.End))
	r.length = max(r.value, min(safeDiv(squares, busy), math.Sqrt(squares)))
	r.wait += r.utilization * r.length / 2
	return r
}

// readStall reads a counter of time in which the node serves no requests. On average, a request that arrives during a
// stall waits for half of the stall.
func (p nodePeriod) readStall(name string) measurement {
	r := p.readRate(name)
	r.length = p.series(name).typicalStallLength(p.Start, p.End) / max(r.threadTime, 1)
	r.wait = r.utilization * r.length / 2
	return r
}

// stallWait returns the mean wait caused by stalls of unknown length. It assumes that each lasts half a sample
// interval.
func stallWait(busy float64) float64 { return min(busy, 1) * float64(sampleInterval) / 4 }

// sampleInterval is the usual interval between telemetry samples, in ns.
const sampleInterval = int64(100e6)

// readRecordedStalls reads the stalls of the given kinds that the supervisor timed.
func (p nodePeriod) readRecordedStalls(how ...run.StallKind) measurement {
	return p.measureStalls(p.recordedStalls(how...), p.observed.stalls != nil)
}

func (p nodePeriod) recordedStalls(how ...run.StallKind) (stalls []run.Span) {
	for _, d := range p.observed.stalls[p.node] {
		if slices.Contains(how, d.Kind) {
			stalls = append(stalls, d.Span)
		}
	}
	return stalls
}

// measureStalls returns the measurement for a node that serves no requests during the given spans.
func (p nodePeriod) measureStalls(stalls []run.Span, known bool) measurement {
	r := measurement{known: known}
	for _, s := range stalls {
		share := float64(p.Overlap(s)) / float64(p.Length())
		r.threadTime += share
		r.wait += share * min(float64(s.Length()), maxSampleGap) / 2
	}
	r.threadTime = min(r.threadTime, 1)
	r.length = safeDiv(2*r.wait, r.threadTime)
	r.value = r.threadTime
	r.utilization = r.threadTime
	return r
}

// readSampledThreads reads a gauge that counts the threads in some state.
func (p nodePeriod) readSampledThreads(name string) measurement {
	v := p.series(name).valuesIn(p.Start, p.End)
	if len(v) == 0 {
		return measurement{}
	}
	return measurementFromSamples(sumOf(v)/float64(len(v)), float64(len(v)), stallWait)
}

// readStacks reads the thread time in one kind of stack. Stacks are recorded once a second.
func (p nodePeriod) readStacks(kind string, wait func(busy float64) float64) measurement {
	busy, seconds := p.series(kind).meanOfSeconds(p.Span)
	if seconds == 0 {
		return measurement{}
	}
	perSecond := threadPollsPerSecond
	if strings.HasPrefix(kind, "on.") {
		perSecond = p.observed.nodes[p.node].stacksPerSecond()
	}
	return measurementFromSamples(busy, max(seconds, 1)*float64(perSecond), wait)
}

// measurementFromSamples returns the measurement for a mean of n random samples. Its wait is based on a lower
// confidence bound, so that sampling noise is not reported as a cause.
func measurementFromSamples(mean, n float64, wait func(busy float64) float64) measurement {
	lowerBound := max(0, mean-2*math.Sqrt(mean/n))
	return measurement{
		known: true, sampled: true, value: mean, threadTime: mean, utilization: min(lowerBound, 1),
		wait: wait(lowerBound),
	}
}

// firstKnown returns the first measurement that is known, or the zero value if there is none.
func firstKnown(all ...measurement) measurement {
	for _, r := range all {
		if r.known {
			return r
		}
	}
	return measurement{}
}

// largestWait returns the known measurement with the largest wait.
func largestWait(all ...measurement) (best measurement) {
	for _, r := range all {
		if r.known && (!best.known || r.wait > best.wait) {
			best = r
		}
	}
	return best
}

func addMeasurements(a, b measurement) measurement {
	a.known = a.known || b.known
	a.sampled = a.sampled || b.sampled
	a.utilization = max(a.utilization, b.utilization)
	a.value += b.value
	a.threadTime += b.threadTime
	a.wait += b.wait
	return a
}

package judge

import (
	"fmt"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// timeLostToTestbed returns how long the testbed itself may have kept writes from being acknowledged during s. excuse
// describes the largest part of that time.
func (rec *record) timeLostToTestbed(s run.Span) (lost int64, excuse string) {
	quota, _ := rec.measureQuotaThrottling([]run.Span{s}, 0)
	starved := max(rec.timeWritesWereStarved(s), int64(quota.Share*float64(s.End-s.Start)))
	var largest int64
	for _, part := range []struct {
		time int64
		what string
	}{
		{rec.generatorStallTime(s), "the load generator itself stalled"},
		{rec.proxyStallTime(s), "brownout's proxy stalled"},
		{starved, "the testbed starved the nodes of CPU time"},
	} {
		lost += part.time
		if part.time > largest {
			largest = part.time
			excuse = fmt.Sprintf("%s for %s of that time", part.what, quantity.Time(part.time))
		}
	}
	return lost, excuse
}

// generatorStallTime returns how long the load generator stalled during s, according to its own records. Older runs
// lack those records, so for them it assumes that the generator's maximum lateness fell within s.
func (rec *record) generatorStallTime(s run.Span) (sum int64) {
	l := rec.testbed.load
	switch {
	case l == nil:
		return 0
	case l.Stalls == nil:
		return min(l.Max, s.End-s.Start)
	}
	for _, x := range l.Stalls {
		sum += max(min(x.End, s.End)-max(x.Start, s.Start), 0)
	}
	return sum
}

// proxyStallTime returns how long the proxies for faults on requests stalled during s. They run in brownout's own
// process, so no request passes them while that process stalls.
func (rec *record) proxyStallTime(s run.Span) int64 {
	if !rec.plan.RecordCalls && len(rec.plan.ProxyPorts()) == 0 {
		return 0
	}
	var stalls []run.Span
	for _, n := range rec.testbed.nodeStalls {
		if n.Kind == run.SupervisorStalled {
			stalls = append(stalls, n.Span)
		}
	}
	return overlapWith(mergeSpans(stalls), s.Start, s.End)
}

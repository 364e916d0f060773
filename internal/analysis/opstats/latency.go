package opstats

import (
	"cmp"
	"math"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// An Ending states what the time until the end of a request shows about the store's latency.
type Ending int

// Values of [Ending].
const (
	Answered   Ending = iota // the time is the latency
	Unanswered               // the client gave up or never sent the request, so the time is a lower bound
	Refused                  // a quick error, which is no fast reply
	Retried                  // a failed attempt; a later attempt has the request's latency
	numEndings
)

// A Latency is the time that one request took, in ns.
type Latency struct {
	NS     int64
	Ending Ending
}

// A LatencyRule decides how a request counts in latency statistics, so that a failure never improves one.
type LatencyRule struct {
	Timeout int64 // the clients' timeout; if it is 0, errors are classified as with one second

	// TimesRefusals makes an error count as an answer.
	TimesRefusals bool
	// FailuresTimeOut makes every failed request count as unanswered for at least the timeout.
	FailuresTimeOut bool
	// WasRetried, if set, reports whether another attempt followed a failed one.
	WasRetried func(*history.Op) bool
}

// Latency returns the latency of an operation from its due time.
func (r LatencyRule) Latency(o *history.Op) Latency {
	return r.LatencyOver(o, run.Span{Start: o.Due, End: o.Return})
}

// LatencyOver returns the latency of an operation that is timed over a span, such as from its call to its return.
func (r LatencyRule) LatencyOver(o *history.Op, timed run.Span) Latency {
	took := max(timed.Length(), 0)
	waitedFor := func(shareOfTimeout float64) bool {
		return float64(took) >= shareOfTimeout*float64(cmp.Or(r.Timeout, int64(time.Second)))
	}

	switch {
	case o.Served():
		return Latency{took, Answered}
	case r.FailuresTimeOut:
		return Latency{max(took, o.Call+r.Timeout-timed.Start), Unanswered}
	case o.DroppedByTool():
		return Latency{took, Unanswered}
	case o.Kind == history.IntervalMean: // a load tool's summary does not time its errors
		return Latency{took, Refused}
	case IsUnsent(o) && o.Kind != history.ToolRequest:
		return Latency{took, Unanswered}
	case r.TimesRefusals && !waitedFor(timedOutShare):
		return Latency{took, Answered}
	case !r.TimesRefusals && r.WasRetried != nil && r.WasRetried(o):
		return Latency{took, Retried}
	case waitedFor(quickErrorShare):
		return Latency{took, Unanswered}
	}
	return Latency{took, Refused}
}

// These are shares of the timeout. A client or a server may give up a little before the deadline.
const (
	quickErrorShare = 0.5 // an earlier error is a quick one
	timedOutShare   = 0.9 // a later error is no answer of any kind
)

// A Statistic reduces latencies to one value.
type Statistic struct {
	of    func(*stats.Hist) float64
	reach float64 // the highest quantile that the value depends on
}

// Quantile returns the statistic for the q-quantile.
func Quantile(q float64) Statistic {
	return Statistic{func(h *stats.Hist) float64 { return float64(h.Quantile(q)) }, q}
}

// Mean returns the statistic for the arithmetic mean.
func Mean() Statistic { return Statistic{(*stats.Hist).Mean, 1} }

// TrimmedMean returns the statistic for the mean without the slowest 5 %. It needs [Distribution.Exact].
func TrimmedMean() Statistic {
	const keptPercent = 95
	return Statistic{func(h *stats.Hist) float64 { return h.MeanOfLowest(h.N() * keptPercent / 100) }, keptPercent / 100.}
}

// A Distribution accumulates latencies. The zero value is empty.
type Distribution struct {
	Exact    bool // keeps every value instead of a histogram
	byEnding [numEndings]stats.Hist
}

// Add adds one request.
func (d *Distribution) Add(l Latency) {
	h := &d.byEnding[l.Ending]
	h.Exact = d.Exact
	h.Record(l.NS)
}

// Merge adds all requests of other.
func (d *Distribution) Merge(other *Distribution) {
	for ending := range d.byEnding {
		d.byEnding[ending].Merge(&other.byEnding[ending])
	}
}

// Count returns the number of requests with an ending.
func (d *Distribution) Count(ending Ending) int64 { return d.byEnding[ending].N() }

// N returns the number of requests that have a latency, or a lower bound of it.
func (d *Distribution) N() int64 { return d.Count(Answered) + d.Count(Unanswered) }

// Bounds returns the range in which a statistic would lie if the clients had waited for every reply. high is infinite
// if the statistic falls on an unanswered request. Both are 0 if no request has a latency.
func (d *Distribution) Bounds(s Statistic) (low, high float64) {
	if d.N() == 0 {
		return 0, 0
	}

	if d.Count(Unanswered)+d.Count(Refused)+d.Count(Retried) == 0 {
		exact := s.of(&d.byEnding[Answered])
		return exact, exact
	}

	// Errors are left out, unless they were so slow that leaving them out would improve the statistic.
	low = max(s.of(d.histogramOf(Answered, Unanswered)), s.of(d.histogramOf(Answered, Unanswered, Refused, Retried)))
	if d.Count(Unanswered) == 0 {
		return low, low
	}
	if int64(stats.Rank(s.reach, int(d.N()))) >= d.Count(Answered) {
		return low, math.Inf(1)
	}

	// At worst, the unanswered requests were slower than all others. The statistic does not reach them.
	worst := d.histogramOf(Answered)
	for range d.Count(Unanswered) {
		worst.Record(worst.Max())
	}
	return low, max(low, s.of(worst))
}

func (d *Distribution) histogramOf(endings ...Ending) *stats.Hist {
	merged := &stats.Hist{Exact: d.Exact}
	for _, ending := range endings {
		merged.Merge(&d.byEnding[ending])
	}
	return merged
}

// IsOnlyBound reports whether a statistic with these bounds must be shown as a lower bound. A single unanswered request
// may move a percentile by one rank, which is not worth a mark.
func IsOnlyBound(low, high float64) bool {
	const negligibleRatio = 1.05
	return high > negligibleRatio*low
}

// Quantiles returns the percentiles as a result holds them.
func (d *Distribution) Quantiles() run.Quantiles {
	out := run.Quantiles{N: d.N(), Unanswered: d.Count(Unanswered), Refused: d.Count(Refused)}
	percentiles := []struct {
		q     float64
		field *int64
	}{{1, &out.Max}, {0.999, &out.P999}, {0.99, &out.P99}, {0.9, &out.P90}, {0.5, &out.P50}}

	for _, p := range percentiles {
		low, high := d.Bounds(Quantile(p.q))
		*p.field = int64(low)
		if IsOnlyBound(low, high) {
			out.AtLeastFrom = int64(low)
		}
	}
	return out
}

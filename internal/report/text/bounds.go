package text

import (
	"fmt"

	"brownout/internal/run"
)

// markBound puts ">" before a value that is only a lower bound.
func markBound(value string, isLowerBound bool) string {
	if isLowerBound {
		return ">" + value
	}
	return value
}

// FormatQuantile formats one of the percentiles in q.
func FormatQuantile(q run.Quantiles, ns int64) string {
	return markBound(formatLatency(ns, q.N), q.IsLowerBound(ns))
}

// FormatPercentile formats one of the percentiles in o.Response.
func FormatPercentile(o run.Ops, ns int64) string {
	return markBound(formatLatency(ns, o.Response.N), isOnlyBound(o, ns))
}

func isOnlyBound(o run.Ops, ns int64) bool {
	isDropped := o.Dropped > 0 && ns == o.Response.Max // the only bound that older results record
	return isDropped || o.Response.IsLowerBound(ns)
}

// A boundedLatency is a latency that may be only a lower bound. It is 0 if no request has one.
type boundedLatency struct {
	nanos        int64
	isLowerBound bool
}

// FormatBounded formats a percentile, which is 0 if no request has a latency. atLeastFrom, if not 0, is the latency
// from which a percentile is only a lower bound.
func FormatBounded[T ~int64](ns, atLeastFrom T) string {
	if ns == 0 {
		return "–"
	}
	return markBound(FormatDuration(int64(ns)), atLeastFrom > 0 && ns >= atLeastFrom)
}

// FormatObservedValue formats an expectation's measured value, and counts the requests that it leaves out. It returns
// "" if nothing was measured.
func FormatObservedValue(e run.Expectation) string {
	if e.Observed == nil {
		return ""
	}
	value := markBound(FormatQuantity(*e.Observed, e.Unit), e.AtLeast)
	value = joinNonEmpty(" ", value, e.Period)
	if e.Refused > 0 {
		value += fmt.Sprintf(", without %d refused", e.Refused)
	}
	return value
}

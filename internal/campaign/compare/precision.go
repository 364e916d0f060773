package compare

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/metric"
)

// markInconclusiveIfImprecise marks a gate's finding as inconclusive if it depends on values for which only bounds are
// known. Examples are two percentiles in one bucket of a histogram, and a recovery that outlasted its run.
func markInconclusiveIfImprecise(q metric.Gate, a, b []metric.Measurement, margin float64, out *MetricResult) {
	unbounded := func(m metric.Measurement) bool { return m.IsLowerBound }
	if out.Finding == Inconclusive && out.InconclusiveReason == "" && q.CountsFromHeal() &&
		slices.ContainsFunc(slices.Concat(a, b), unbounded) {
		out.markInconclusive("some runs ended too soon after the heal: lengthen timeline.recovery")
	}
	if out.Finding != GatePassed && out.Finding != GateFailed {
		return
	}
	// The finding claims that one target's value is low enough. Test the worst case: that target at its upper bound,
	// and the other at its lower bound.
	a, b = slices.Clone(a), slices.Clone(b)
	lower, higher := a, b
	side := "a"
	if (out.Finding == GatePassed) == (q.Cmp == "<") {
		lower, higher = b, a
		side = "b"
	}
	for i := range lower {
		if lower[i].IsLowerBound {
			why := fmt.Sprintf("in pair %d, only a lower bound of %s is known", i+1, side)
			if q.CountsFromHeal() || q.Name == metric.Downtime {
				why += ": lengthen timeline.recovery"
			} else if q.IsLatency() {
				why += ": " + unansweredText
			}
			out.markInconclusive(why)
			return
		}
		_, lower[i].Value = lower[i].Bounds()
		higher[i].Value, _ = higher[i].Bounds()
	}
	switch {
	case estimateChange(q, a, b, out.Risk, margin).Finding == out.Finding:
	case q.IsLatency():
		out.markInconclusive(unansweredText)
	case q.PauseRemedy() != "":
		out.markInconclusive(q.PauseRemedy())
	default:
		out.markInconclusive("the histogram's buckets are too wide for this limit: use mean, or a wider limit")
	}
}

const unansweredText = "requests failed or got no reply within workload.timeout"

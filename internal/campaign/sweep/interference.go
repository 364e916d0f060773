package sweep

import (
	"fmt"
	"math"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// measuredSpans returns the trial's baseline and fault phases. One that it lacks is empty.
func (t Trial) measuredSpans() []run.Span { return []run.Span{t.Span("baseline"), t.Span("fault")} }

// maxForeignCPU returns the value of [Trial.ForeignCPU].
func (t Trial) maxForeignCPU(host interference.Intervals) (share float64) {
	for _, span := range t.measuredSpans() {
		share = max(share, host.Mean(span).OtherPrograms)
	}
	return share
}

// undisturbedRange returns the values between which the metric of a trial would have been without interference.
func (f Metric) undisturbedRange(v Trial) (low, high float64) {
	estimate := func(q metric.Query) interference.Estimate {
		m := v.Values[q.String()]
		if f.Percent {
			m = m.AsPercentOfOps()
		}
		return q.Estimate(m)
	}
	if f.Relative {
		return estimate(f.Query).RangeRelativeTo(estimate(f.In(f.Reference())))
	}
	return estimate(f.Query).Range()
}

// IsDisturbedIn reports whether a busy host may have moved the metric's value in a trial by much.
func (f Metric) IsDisturbedIn(v Trial) bool { return interference.IsWide(f.undisturbedRange(v)) }

func (f Metric) whyDistorted(v Trial) string {
	if !f.IsDisturbedIn(v) {
		return ""
	}
	return "the host was busy; " + f.describeRange(f.undisturbedRange(v))
}

func (l Limit) whyInterferenceDecides(v Trial) string {
	low, high := l.Metric.undisturbedRange(v)
	if l.isMetBy(low) == l.isMetBy(high) {
		return ""
	}
	return "a busy host may have moved the threshold; " + l.Metric.describeRange(low, high)
}

func (f Metric) describeRange(low, high float64) string {
	if math.IsInf(high, 1) {
		return "the first such value is only known to be at least " + Format(low, f.Unit())
	}
	return fmt.Sprintf("the first such value lies between %s and %s", Format(low, f.Unit()), Format(high, f.Unit()))
}

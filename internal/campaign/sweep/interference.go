package sweep

import (
	"fmt"
	"math"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// measuredSpans returns the trial's baseline and fault phases.
func (t Trial) measuredSpans() (spans []run.Span) {
	for _, p := range t.Phases {
		if p.Name == "baseline" || p.Name == "fault" {
			spans = append(spans, run.Span{Start: p.Start, End: p.End})
		}
	}
	return spans
}

// maxForeignCPU returns the value of [Trial.ForeignCPU].
func (t Trial) maxForeignCPU(host interference.Intervals) (share float64) {
	for _, span := range t.measuredSpans() {
		share = max(share, host.Mean(span).OtherPrograms)
	}
	return share
}

// whyDisturbed returns a reason to exclude a trial: a busy host may have put it on the wrong side of a limit, or took
// most of its time and may have moved its metrics. Any other trial stays on the curve, and a note gives its bounds.
func (j Job) whyDisturbed(v Trial, model *interference.Model) string {
	if j.Busy {
		return ""
	}
	isMoved := func(f Metric) bool { return f.CountsFromHeal() || f.whyDistorted(v) != "" }
	isDecided := func(l Limit) bool { return isMoved(l.Metric) && l.whyInterferenceDecides(v) != "" }

	for _, span := range v.measuredSpans() {
		lost := model.LostShare(span)
		if i := slices.IndexFunc(j.limits, isDecided); i >= 0 && interference.Distorts(lost) {
			return model.Describe(span) + ", which may have decided " + j.limits[i].Text
		}
		if interference.Dominates(lost) && slices.ContainsFunc(j.requestedMetrics, isMoved) {
			return model.Describe(span)
		}
	}
	return ""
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

func (f Metric) whyDistorted(v Trial) string {
	low, high := f.undisturbedRange(v)
	if !interference.IsWide(low, high) {
		return ""
	}
	return "the host was busy; " + f.describeRange(low, high)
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

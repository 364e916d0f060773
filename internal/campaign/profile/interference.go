package profile

import (
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/sweep"
	"brownout/internal/run"
)

// whyInterferenceDecides returns a reason if a trial might have been on the other side of the limit on a quiet host, or
// "". A value that is known closely counts even near the limit, where the search has to place its trials.
func (v *clientView) whyInterferenceDecides(trial sweep.Trial) string {
	periods := []run.Span{spanOf(trial, "fault")}
	estimate := v.estimate(periods[0])
	low, high := estimate.Range()
	if v.condition.Reference() != "" {
		periods = slices.Insert(periods, 0, spanOf(trial, "baseline"))
		low, high = estimate.RangeRelativeTo(v.estimate(periods[0]))
	}

	holds := func(value float64) bool {
		return metric.ComparisonHolds(value, v.condition.Cmp, v.condition.Threshold())
	}
	if holds(low) == holds(high) || !interference.IsWide(low, high) {
		return ""
	}
	return v.finished.Interference.Describe(periods...) + ", which may have decided whether the limit was met"
}

// estimate returns the limit's metric in a period, with the bound of the interference.
func (v *clientView) estimate(span run.Span) interference.Estimate {
	period := []run.Span{span}
	m := v.condition.MeasureOver(v.finished.Source, metric.SamplePolicy{}, period, "")
	m = v.finished.WithBound(v.condition.Query, period, m)
	if v.condition.IsShare() {
		m = m.AsPercentOfOps()
	}
	return v.condition.Estimate(m)
}

// whyInterferenceCollapses returns a reason if a trial with this goodput might not have collapsed on a quiet host, or
// "".
func (v *clientView) whyInterferenceCollapses(span run.Span, goodput float64) string {
	period := []run.Span{span}
	quiet := goodput / (1 - v.finished.Interference.LostShare(span))
	if v.finished.Load.Scheduled {
		errs := metric.NewQuery(metric.Errors, metric.AllOps, metric.Period{})
		m := errs.MeasureOver(v.finished.Source, metric.SamplePolicy{}, period, "")
		quiet = goodput + v.finished.WithBound(errs, period, m).AsPercentOfOps().Interference/100
	}

	isDecisive := goodput < CollapseGoodput && quiet >= CollapseGoodput && interference.IsWide(goodput, quiet)
	if !isDecisive {
		return ""
	}
	return v.finished.Interference.Describe(span) + ", which may have caused the collapse"
}

package experiment

import (
	"fmt"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// FindUnrequestedTimeout returns a finding if a limit on the downtime of a failover may have the verdict v only because
// brownout shortened the store's timeout.
func FindUnrequestedTimeout(
	stores []run.StoreSettings, faults []run.Fault, source metric.Source, p record.Expectation, v run.Verdict,
) findings.Finding {
	for _, store := range stores {
		setting, isUnrequested := store.UnrequestedTimeout()
		if !isUnrequested || !dependsOnDetector(store.Detector, faults, source, p, v) {
			continue
		}
		return findings.Finding{
			Reason: run.TimeoutUnrequested,
			Why: fmt.Sprintf("brownout shortened %s: set target.config.%[1]s to %s as shipped, or to your own value",
				setting.Name, setting.Default),
		}
	}
	return findings.Finding{}
}

// dependsOnDetector reports whether a fault caused a failover in the period of a limit on downtime, and the limit might
// not have had the verdict v with the detector's default timeout.
func dependsOnDetector(
	detector run.FailureDetector, faults []run.Fault, source metric.Source, p record.Expectation, v run.Verdict,
) bool {
	measured := p.Measure(source, metric.SamplePolicy{})
	periods, _ := expect.MeasuredPeriods(p.Expression, source)

	var active, aftermaths []run.Span
	for _, f := range faults {
		fault := run.Span{Start: f.Start, End: f.End}
		active = append(active, fault)
		if record.OverlapWith(record.MergeSpans(periods), f.Start, f.End) == 0 {
			continue
		}

		if fault.Overlap(measured.Outage) > 0 {
			fault.End = max(fault.End, measured.Outage.End)
		}
		aftermaths = append(aftermaths, run.Span{Start: fault.Start, End: fault.End + observerDelay})
	}
	if source.LeaderChanges(p.Metric.Shard, aftermaths) == 0 {
		return false
	}

	// A store that waits longer may sit out the fault, and need no election. Or it elects later, by up to twice its
	// timeout, since it polls at intervals that grow with the timeout.
	low := float64(record.OverlapWith(record.MergeSpans(active), measured.Outage.Start, measured.Outage.End))
	high := measured.Value + float64(2*detector.Default)
	if p.Limit.Form == metric.Ratio {
		return v == run.Pass
	}

	changesAt := func(downtime float64) bool {
		return metric.ComparisonHolds(downtime, p.Cmp, p.Threshold()) != (v == run.Pass)
	}
	return changesAt(low) || changesAt(high)
}

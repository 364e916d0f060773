package compare

import (
	"fmt"
	"math"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/stats"
)

// markInconclusiveIfDiluted withholds a finding that interference may have caused. The confidence interval allows for
// interference that varies between the runs. But a delay that both runs of a pair share makes their ratio look closer
// to 1, however many pairs there are.
func markInconclusiveIfDiluted(q metric.Gate, a, b []metric.Measurement, margin float64, out *MetricResult) {
	if out.Change == nil || out.Absolute || q.IsOutcome() {
		return
	}

	var factors []float64
	for i := range a {
		if a[i].Problem == "" && b[i].Problem == "" {
			factors = append(factors, interference.Dilution(q.Estimate(a[i]), q.Estimate(b[i])))
		}
	}
	change := ratioScale.toPercent(ratioScale.fromPercent(*out.Change) * stats.Median(factors))

	isGate := out.Finding == GatePassed || out.Finding == GateFailed
	flipsGate := isGate && metric.ComparisonHolds(change, q.Cmp, q.Limit) != (out.Finding == GatePassed)
	if flipsGate || (out.Finding == Equivalent && math.Abs(change) > margin) {
		out.markInconclusive(fmt.Sprintf("a busy host slowed both targets, so the change of %+.1f %% may be up to "+
			"%+.1f %% on a quiet host", *out.Change, change))
	}
}

package sweep

// This file chooses the operation whose median latency a sweep reports unless its file names a metric.

import (
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

// opOfEachSetting stands for the [metric.MainOp] of each trial's own load.
const opOfEachSetting = "main operation"

// chooseMainOp returns [metric.AllOps] if no setting mixes reads and writes. Otherwise it returns the main operation of
// the first one that does, or [opOfEachSetting] if some setting lacks that operation.
func chooseMainOp(settings []metric.Scope) string {
	mixed := slices.IndexFunc(settings, func(s metric.Scope) bool { return len(s.Mix) > 1 && s.MainOp != metric.AllOps })
	if mixed < 0 {
		return metric.AllOps
	}

	op := settings[mixed].MainOp
	lacksOp := func(s metric.Scope) bool {
		return !slices.ContainsFunc(s.Mix, func(share plan.Share) bool { return share.Kind == op && share.P > 0 })
	}
	if slices.ContainsFunc(settings, lacksOp) {
		return opOfEachSetting
	}
	return op
}

// resolveOp returns q with the operation that it stands for under a load.
func resolveOp(q metric.Query, l plan.Load) metric.Query {
	if q.Op == opOfEachSetting {
		q.Op = metric.MainOp(l)
	}
	return q
}

// PooledMedian returns the median latency of all operations, and whether the sweep draws that of its main operation
// instead. The pooled median is then only in the table of points, from which scripts may read it.
func (d *Design) PooledMedian() (_ Metric, isReplaced bool) {
	pooled := NewMetric("p50")
	pooled.Relative = d.Metric.Relative
	return pooled, d.namedOp() == metric.AllOps && !slices.Contains(d.Metrics(), pooled)
}

// Median returns the median latency that the sweep draws.
func (d *Design) Median() Metric {
	op := d.namedOp()
	if op == metric.AllOps {
		op = d.mainOp
	}
	return Metric{Query: metric.NewQuery("p50", op, metric.Period{}), Relative: d.Metric.Relative}
}

// namedOp returns the operation that the sweep file names in "until", or [metric.AllOps].
func (d *Design) namedOp() string {
	if d.Sweep.Until.Text == "" {
		return metric.AllOps
	}
	return d.Metric.opKind()
}

package sweep

import (
	"cmp"

	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/run"
)

// A Metric is a quantity that a sweep measures and plots: a query, optionally as a ratio or a percentage.
type Metric struct {
	metric.Query
	Relative        bool // whether the value is divided by its value in the trial's baseline phase
	RelativeToFault bool // whether a Relative value is divided by the fault phase's value instead
	Percent         bool // whether a count of outcomes is given as a percentage of the operations

	isOnlyIfNotable bool // whether a downtime counts as 0 unless a run's result would report it
}

// Every trial has these metrics.
var (
	// Goodput is the rate of the requests that became due during the fault and succeeded within their timeout.
	Goodput  = NewMetric("goodput")
	Downtime = NewMetric(metric.Downtime)
	// Outage is the downtime as figures draw it: 0 if that was only the wait for a slow reply.
	Outage = Metric{Query: Downtime.Query, isOnlyIfNotable: true}
)

// NewMetric returns a statistic, such as p99, of all operations during the fault.
func NewMetric(statistic string) Metric {
	return Metric{Query: metric.NewQuery(statistic, metric.AllOps, metric.Period{})}
}

// newRelativeMetric returns a metric whose value is that of q, divided by q's value in the named phase. If phase is "",
// the value is not divided.
func newRelativeMetric(q metric.Query, phase string) Metric {
	return Metric{Query: q, Relative: phase != "", RelativeToFault: phase == "fault"}
}

// Reference returns the phase that the metric is relative to, or "".
func (f Metric) Reference() string {
	switch {
	case !f.Relative:
		return ""
	case f.RelativeToFault:
		return "fault"
	}
	return "baseline"
}

func (f Metric) String() string {
	switch {
	case f.Relative:
		return f.Query.String() + " / " + f.Reference()
	case f.Percent:
		return "share of " + f.Query.String()
	}
	return f.Query.String()
}

// Unit returns the metric's unit: "x" for a ratio, "%" for a percentage, and otherwise the unit of the query.
func (f Metric) Unit() string {
	switch {
	case f.Relative:
		return "x"
	case f.Percent:
		return "%"
	case f == Goodput:
		return "per_s"
	}
	return f.Query.Unit()
}

// countsEvents reports whether the metric is a count of events (operation outcomes or leader changes), which is often
// 0.
func (f Metric) countsEvents() bool { return f.IsOutcome() || f.Name == metric.LeaderChanges }

// ValueIn returns the metric's value in a trial, and whether the trial has it.
func (f Metric) ValueIn(v Trial) (float64, bool) {
	if !f.Relative {
		return f.absoluteValue(v)
	}
	value, ok := f.arrivalCorrectedValue(v)
	f.Query = f.In(f.Reference())
	reference, known := f.arrivalCorrectedValue(v)
	isExact := known && !f.isLowerBoundIn(v) // dividing by a lower bound would overstate the ratio
	return value / reference, ok && isExact && reference > 0
}

// isLowerBoundIn reports whether the metric's value in a trial is only a lower bound.
func (f Metric) isLowerBoundIn(v Trial) bool { return v.Values[f.Query.String()].IsOnlyBound() }

func (f Metric) changedTimeoutsIn(v Trial) string { return v.Values[f.Query.String()].ChangedTimeouts }

// FormatIn formats the metric's value in a trial, or returns "" if the trial has none.
func (f Metric) FormatIn(v Trial) string {
	value, ok := f.ValueIn(v)
	if !ok {
		return ""
	}
	return formatBound(value, f.Unit(), f.isLowerBoundIn(v))
}

func formatBound(value float64, unit string, isLowerBound bool) string {
	if isLowerBound {
		return ">" + Format(value, unit)
	}
	return Format(value, unit)
}

// absoluteValue returns the metric's value in a trial without dividing it by a reference, and whether the trial has it.
func (f Metric) absoluteValue(v Trial) (float64, bool) {
	m, ok := v.Values[f.Query.String()]
	if !ok {
		return f.valueFromPhases(v)
	}
	if f.Percent {
		m = m.AsPercentOfOps()
	}
	if f.isOnlyIfNotable && m.Value < float64(opstats.NotableOutage(v.Phases)) {
		m.Value = 0
	}
	return m.Value, m.Problem == ""
}

// arrivalCorrectedValue is like absoluteValue, but removes the chance of the arrivals from a throughput.
func (f Metric) arrivalCorrectedValue(v Trial) (float64, bool) {
	value, ok := f.absoluteValue(v)
	if factor := v.Values[f.Query.String()].ArrivalFactor; factor > 0 {
		value *= factor
	} else if p, whole := f.phase(v); whole && f.Name == metric.Throughput && f.Shard == "" {
		value *= arrivalCorrection(p, f.opKind(), v.OfferedRates[f.opKind()])
	}
	return value, ok
}

func (f Metric) opKind() string { return cmp.Or(f.Op, metric.AllOps) }

// phase returns the trial's phase that the metric is measured in. The default is the fault phase, or the baseline if
// the trial has no fault phase.
func (f Metric) phase(v Trial) (run.Phase, bool) {
	p, ok := v.Phase(cmp.Or(f.Period.Name, "fault"))
	if !ok && f.Period.Name == "" {
		return v.Phase("baseline")
	}
	return p, ok
}

// A Limit is a condition on a metric, such as "throughput < 90% of baseline". A sweep looks for its threshold: the
// value of the varied field at which the condition becomes true.
type Limit struct {
	Text   string
	Metric Metric
	Value  float64
	// Cmp is the comparison operator, such as "<".
	Cmp string

	noise float64 // standard deviation of the logarithms of the curve that the limit is applied to; see [estimateNoise]
}

func newLimit(text string, c metric.Condition) Limit {
	l := Limit{Text: text, Metric: newRelativeMetric(c.Query, c.Reference()), Value: c.Threshold(), Cmp: c.Cmp}
	l.Metric.Percent = c.IsShare()
	return l
}

// isMetBy reports whether the limit's condition is true for the metric value v.
func (l Limit) isMetBy(v float64) bool { return metric.ComparisonHolds(v, l.Cmp, l.Value) }

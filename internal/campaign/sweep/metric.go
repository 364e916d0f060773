package sweep

import (
	"cmp"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// A Metric is a query as a sweep plots it.
type Metric struct {
	metric.Query
	Relative bool // whether it is divided by the trial's own baseline
	ToFault  bool // with Relative: by its fault phase instead
	Percent  bool // whether outcomes are a share of the operations
}

// relativeTo returns the metric that divides a query by its value in a phase; "" for none.
func relativeTo(q metric.Query, phase string) Metric {
	return Metric{Query: q, Relative: phase != "", ToFault: phase == "fault"}
}

// Reference returns the phase that the metric is relative to, or "".
func (f Metric) Reference() string {
	switch {
	case !f.Relative:
		return ""
	case f.ToFault:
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

// Unit returns the query's unit, % for a share, or x for a ratio.
func (f Metric) Unit() string {
	switch {
	case f.Relative:
		return "x"
	case f.Percent:
		return "%"
	}
	return f.Query.Unit()
}

// counts reports whether the metric counts events, often none.
func (f Metric) counts() bool { return f.IsOutcome() || f.Name == metric.LeaderChanges }

// Of returns the metric's value in a trial, and whether the trial has it.
func (f Metric) Of(v Trial) (float64, bool) {
	if !f.Relative {
		return f.absolute(v)
	}
	value, ok := f.evened(v)
	f.Query = f.In(f.Reference())
	was, known := f.evened(v)
	return value / was, ok && known && was > 0
}

func (f Metric) absolute(v Trial) (float64, bool) {
	m, ok := v.Values[f.Query.String()]
	if !ok {
		return f.fromPhases(v)
	}
	if f.Percent {
		m = m.Share()
	}
	return m.Value, m.Problem == ""
}

// evened is absolute, with [evenArrivals] applied to the throughput of a whole phase.
func (f Metric) evened(v Trial) (float64, bool) {
	value, ok := f.absolute(v)
	if p, whole := f.phase(v); whole && f.Name == metric.Throughput && f.Shard == "" {
		value *= evenArrivals(p, f.kind(), v.Offered[f.kind()])
	}
	return value, ok
}

func (f Metric) kind() string { return cmp.Or(f.Op, metric.All) }

// phase returns the phase of a visit that the figure is of.
func (f Metric) phase(v Trial) (run.Phase, bool) {
	p, ok := v.phase(cmp.Or(f.Period.Name, "fault"))
	if !ok && f.Period.Name == "" {
		return v.phase("baseline")
	}
	return p, ok
}

// A Limit is a condition on a metric. Its threshold is the dose at which it becomes true.
type Limit struct {
	Text   string
	Metric Metric
	Value  float64
	Cmp    string

	noise float64 // of the curve that it is laid against, see [noise]
}

func limitOf(text string, c metric.Condition) Limit {
	l := Limit{Text: text, Metric: relativeTo(c.Query, c.Reference()), Value: c.Threshold(), Cmp: c.Cmp}
	l.Metric.Percent = c.IsShare()
	return l
}

func (l Limit) holds(v float64) bool { return metric.Holds(v, l.Cmp, l.Value) }

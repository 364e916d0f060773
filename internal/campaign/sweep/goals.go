package sweep

import (
	"cmp"
	"errors"
	"reflect"
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/scenarios"
)

// requestedMetrics returns the metrics that the sweep file asks for: the main metric and the metrics in its limits.
func (d *Design) requestedMetrics() []Metric {
	all := []Metric{d.Metric}
	for _, l := range d.Limits {
		all = append(all, l.Metric)
	}
	return all
}

// sharesCluster reports whether one run holds several trials.
func (d *Design) sharesCluster() bool { return d.Sweep.Standing || d.Sweep.Stairs > 0 }

// recordMetricScope records which operations, phases and faults a metric can refer to in the scenario of one setting.
func (d *Design) recordMetricScope(sc *scenarios.Scenario) {
	scope := scenarios.MetricScope(sc)
	if d.sharesCluster() {
		scope.Phases = []string{"baseline", "fault"}
	}
	if n := len(d.metricScopes); n == 0 || !reflect.DeepEqual(d.metricScopes[n-1], scope) {
		d.metricScopes = append(d.metricScopes, scope)
	}
}

// parseGoals parses the sweep file's "until" and "limits" fields into d.
func (d *Design) parseGoals() error {
	var ops []string
	for _, scope := range d.metricScopes {
		ops = append(ops, scope.Ops...)
	}
	slices.Sort(ops)
	ops = slices.Compact(ops)
	if err := d.parseUntil(ops); err != nil {
		return err
	}
	for _, w := range d.Sweep.Limits {
		if requestsStabilityMap(w.Text) {
			continue
		}
		c, err := metric.ParseCondition(w.Text, ops...)
		if err != nil {
			return d.syntaxError(w, err, "throughput < 90% of baseline, leader_changes > 0 or errors > 1%")
		}
		if err := d.checkMeasurable(w, c.Query, c.Check); err != nil {
			return err
		}
		d.Limits = append(d.Limits, newLimit(w.Text, c))
	}
	return nil
}

// parseUntil sets the main metric from the sweep file's "until" field. The default is the median latency of the main
// operation, relative to the baseline if there are faults.
func (d *Design) parseUntil(ops []string) error {
	w := d.Sweep.Until
	if w.Text == "" {
		d.Metric = d.Median()
		ratio := func(s metric.Scope) []metric.Problem { return d.Metric.CheckRatio("baseline", s) }
		d.Metric.Relative = len(d.controls) > 0 && d.problemsIfUnmeasurable(ratio) == nil
		return nil
	}
	p, err := metric.ParsePrecision(w.Text, ops...)
	if err != nil {
		return d.syntaxError(w, err, "p50(put) ±5% or p50(put) / baseline ±5%")
	}
	d.Metric = newRelativeMetric(p.Query, p.Reference)
	d.TargetPrecision = p.HalfWidthPercent / 100
	if p.CountsFromHeal() || (p.Period == metric.Phase("fixed") && !d.loadedFromDisk) {
		d.controls = nil // A fault-free control has no fault to heal or to mitigate, so this metric has no value in it.
	}
	return d.checkMeasurable(w, p.Query, func(s metric.Scope) []metric.Problem {
		return append(p.Check(s), p.CheckRatio(p.Reference, s)...)
	})
}

func (d *Design) syntaxError(w scenarios.Words, err error, example string) error {
	hint := "for example, " + example
	if e, ok := errors.AsType[*metric.Error](err); ok {
		return d.Sweep.Mistake(w, e.Msg, cmp.Or(e.Hint, hint))
	}
	return d.Sweep.Mistake(w, err.Error(), hint)
}

// checkMeasurable returns an error if no trial of the sweep could measure the query q.
func (d *Design) checkMeasurable(w scenarios.Words, q metric.Query, check func(metric.Scope) []metric.Problem) error {
	if d.loadedFromDisk {
		return nil
	}
	if why := q.UnsuitableReason(metric.ForSharedCluster, plan.Load{}); why != "" && d.sharesCluster() {
		return d.Sweep.Mistake(w, why, "")
	}
	if problems := d.problemsIfUnmeasurable(check); problems != nil {
		return d.Sweep.Mistake(w, problems[0].Msg, problems[0].Hint)
	}
	return nil
}

// problemsIfUnmeasurable runs check on each setting. It returns nil if any setting has no problems, and otherwise the
// problems of the first setting.
func (d *Design) problemsIfUnmeasurable(check func(metric.Scope) []metric.Problem) []metric.Problem {
	if slices.ContainsFunc(d.metricScopes, func(s metric.Scope) bool { return check(s) == nil }) {
		return nil
	}
	return check(d.metricScopes[0])
}

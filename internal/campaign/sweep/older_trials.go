package sweep

import (
	"context"
	"io/fs"
	"slices"

	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// Older versions of brownout stored no [Trial.Values]. The metrics of their trials come from the statistics of the
// trial's phases.

// valueFromPhases returns the metric's absolute value in a trial that has no stored value for it.
func (f Metric) valueFromPhases(v Trial) (float64, bool) {
	if f.IsSeries() || f.CountsFromHeal() || f.Percent || f.Shard != "" || f == Goodput || f.Name == metric.Downtime {
		return 0, false // Older versions did not support these metrics.
	}
	if f.Name == metric.LeaderChanges {
		return float64(v.LeaderChanges), true
	}
	p, ok := f.phase(v)
	value, known := f.valueFromPhase(v, p)
	return value, ok && known
}

// valueFromPhase returns the metric's value from the statistics of one phase, and whether the value is known.
func (f Metric) valueFromPhase(v Trial, p run.Phase) (float64, bool) {
	// An operation kind is missing from Ops if the store completed no operation of that kind.
	o := p.Ops[f.opKind()]
	ok := len(p.Ops) > 0
	q, timed := v.latency(p, f.opKind(), f.Service)
	switch f.Name {
	case "p50":
		return float64(q.P50), timed
	case "p90":
		return float64(q.P90), timed
	case "p99":
		return float64(q.P99), timed
	case "p999":
		return float64(q.P999), timed
	case "max":
		return float64(q.Max), timed
	case "throughput":
		return o.Rate, ok && o.HasRate()
	case "unknown":
		return float64(o.Unknown), ok
	case "fails":
		return float64(o.Fail), ok
	case "errors":
		return float64(o.Errors()), ok
	}
	if timed && q.N == 0 { // A closed-loop load hung for the whole phase.
		return float64(q.Max), true
	}
	ns, ok := v.Latencies[f.MetricText()+" in "+p.Name]
	return ns, ok
}

// latency returns the latency quantiles of an operation kind in a phase, and whether they are known.
func (t Trial) latency(p run.Phase, kind string, service bool) (run.Quantiles, bool) {
	o, charged := t.FailuresAsTimeouts[p.Name][kind]
	if !charged {
		o = p.Ops[kind]
	}
	if all, ok := p.Ops["all"]; ok && all == (run.Ops{}) && t.OfferedRates == nil && p.End > p.Start {
		d := p.End - p.Start // Every client of a closed-loop load waited for the whole phase.
		return run.Quantiles{P50: d, P90: d, P99: d, P999: d, Max: d}, true
	}
	q := o.Response
	if service {
		q = o.Service
	}
	// If most operations failed, the quantiles are valid only if failures were counted as timeouts.
	return q, q.N > 0 && (charged || o.Fail <= o.OK+o.Unknown)
}

// remeasureOldTrials measures the latencies of one run's trials again, if an older version did not store the median
// latency and the statistics of the phases cannot replace it. Those do not count failures as timeouts.
func (d *Design) remeasureOldTrials(fsys fs.FS, trials []Trial) error {
	needsHistory := func(v Trial) bool {
		_, hasMedian := v.Values[d.Median().Query.String()]
		hasErrors := slices.ContainsFunc(v.Phases, func(p run.Phase) bool { return p.Ops[metric.AllOps].Errors() > 0 })
		isUncharged := hasErrors && v.FailuresAsTimeouts == nil
		return !hasMedian && v.Phases != nil && (isUncharged || d.mainOp == opOfEachSetting)
	}
	if !slices.ContainsFunc(trials, needsHistory) {
		return nil
	}
	queries := slices.DeleteFunc(d.queries(), func(q metric.Query) bool {
		_, isStored := trials[0].Values[q.String()]
		return isStored || !q.IsLatency()
	})
	rec, err := judge.OpenRecording(context.Background(), fsys, run.Result{}, queries...)
	if err != nil {
		return err
	}
	for i := range trials {
		trials[i].measure(rec, rec.Source, queries)
	}
	return rec.Close()
}

package expect

import (
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// recoveryWindowNanos is how long a system must perform as in the baseline to count as recovered.
const recoveryWindowNanos = int64(1e9)

// MeasuredPeriods returns the time spans that an expectation's verdict depends on. own is the period that the
// expectation measures, and reference is the phase that a relative limit refers to. Both are empty for a check of the
// history, and for a period that the run does not have.
func MeasuredPeriods(s Expression, source metric.Source) (own, reference []run.Span) {
	if s.Kind != Comparison && s.Kind != Telemetry {
		return nil, nil
	}
	e := evaluation{expr: s, source: source}
	if sp, ok := e.source.Phase(e.referencePhase()); ok && (s.NeedsBaseline() || s.Reference() != "") {
		reference = []run.Span{sp}
	}
	if s.Series.Stat == metric.TimeToCatchUp {
		all, _ := e.source.Phase("run")
		for _, f := range e.expr.Faults(e.source) {
			own = append(own, run.Span{Start: f.End, End: max(f.End, all.End)})
		}
		return metric.Union(own), nil
	}
	if s.Metric.Name != "time_to_recover" {
		own, _ = e.expr.Spans(e.source)
		if s.Metric.Name == metric.Downtime && source.Outages != nil { // an outage may outlast its period
			if m := s.Measure(source, samplePolicy); m.Problem == "" {
				own = metric.Union(append(own, m.Outage))
			}
		}
		return own, reference
	}
	all, _ := e.source.Phase("run")
	for _, f := range e.expr.Faults(e.source) {
		until := all.End
		if f.Recovery >= 0 {
			until = min(until, f.End+f.Recovery+recoveryWindowNanos)
		}
		if until > f.End {
			own = append(own, run.Span{Start: f.End, End: until})
		}
	}
	return metric.Union(own), reference
}

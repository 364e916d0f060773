// Package compare estimates the difference between two targets from the files of paired runs.
//
// The runs of a pair share a host and alternate their load, so that host noise affects both equally. Two clusters of
// the same program still differ by a few percent for as long as they run. So each pair is one sample, however many
// operations it has, and the confidence interval comes from the variation between pairs.
package compare

import (
	"context"
	"io/fs"

	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// measurementPolicy sets how many operations a measurement needs. A percentile needs ten operations above it, because
// single operations would otherwise determine it. The whole run's error rate is measured even if a fault was not
// verified, because every metric's result depends on that rate.
var measurementPolicy = metric.SamplePolicy{MinLatencies: 20, MinTailOps: 10, MinOutcomes: 20, AllowUnverifiedRun: true}

// MeasureRun returns the value of each of the metrics in the finished run in fsys.
func MeasureRun(fsys fs.FS, metrics []metric.Gate) ([]metric.Measurement, error) {
	res, err := run.ReadResult(fsys)
	if err != nil {
		return nil, err
	}
	return measure(fsys, res, metrics)
}

func measure(fsys fs.FS, res run.Result, metrics []metric.Gate) (all []metric.Measurement, err error) {
	var queries []metric.Query
	for _, q := range metrics {
		queries = append(queries, q.Query)
	}
	rec, err := judge.OpenRecording(context.Background(), fsys, res, queries...)
	if err != nil {
		return nil, err
	}
	for _, q := range queries {
		spans, period := q.Spans(rec.Source)
		m := rec.WithBound(q, spans, q.Measure(rec.Source, measurementPolicy))
		switch {
		case m.TooFew:
			m.Problem += " per run: use a longer phase or a higher rate"
		case m.Problem != "":
		case q.IsOutcome():
			m = m.AsPercentOfOps()
		case q.IsLatency():
			m.Value = max(m.Value, 1) // Changes are computed from logarithms, so a latency must not be 0.
		case q.Name == metric.Throughput && m.N == 0:
			m = metric.Measurement{Idle: true, Problem: "no operation completed " + period}
		}
		all = append(all, m)
	}
	return all, rec.Close()
}

// formatValue formats a value that [MeasureRun] returned.
func formatValue(q metric.Gate, v float64) string {
	if q.IsOutcome() {
		return metric.FormatValue(v, "%")
	}
	return metric.FormatValue(v, q.Unit())
}

package judge

import (
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func TestContentionBoundsDurationsLagAndTheTotalsOfAClosedLoop(t *testing.T) {
	for _, tt := range []struct {
		name            string
		series          metric.Series
		measured, quiet float64
	}{
		{"a duration", metric.Series{Stat: metric.Max, Name: "x", Unit: run.Nanoseconds}, 9, 4.5},
		{"lag", metric.Series{Stat: metric.Max, Name: run.ReplicationLag}, 9, 0},
		{"a gauge", metric.Series{Stat: metric.Max, Name: "x"}, 9, 9},
		{"a counter", metric.Series{Stat: metric.Increase, Name: "x"}, 8, 16},
		{"its rate", metric.Series{Stat: metric.SeriesRate, Name: "x"}, 4, 8},
		{"a total time", metric.Series{Stat: metric.Increase, Name: "x", Unit: run.Nanoseconds}, 8, 8},
	} {
		rec := judgetest.NewSmallRecord(t)
		rec.Fsys = judgetest.TelemetryOf(t, judgetest.RuntimeSamplesOf("n1", tt.series.Name, 1, 2, 9)...)
		rec.Plan.Load.Closed = true
		tt.series.Source = run.RuntimeSource
		tt.series.Scale = 1

		period := run.Span{End: 6 * s}
		model := rec.NewModel([]interference.Loss{{Span: period, Cost: interference.Cost{Stretch: 0.5}}})
		got := newSmallJudgement(rec).estimate(model, metric.Query{Series: tt.series}, []run.Span{period})
		judgetest.AssertEqual(t, tt.name, []float64{got.Measured, got.Quiet}, []float64{tt.measured, tt.quiet})
	}
}

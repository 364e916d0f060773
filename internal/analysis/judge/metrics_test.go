package judge

import (
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestMeanLatencyCoversOnlySelectedOperationsInPeriod(t *testing.T) {
	rec := &record{
		measuredOps: history.NewTable([]history.Op{
			{Kind: history.Put, Outcome: history.OK, Due: 0, Call: 2, Return: 10},
			{Kind: history.Put, Outcome: history.OK, Due: 10, Call: 14, Return: 40},
			{Kind: history.Get, Outcome: history.OK, Due: 20, Call: 20, Return: 22},
			{Kind: history.Put, Outcome: history.OK, Due: 100, Call: 100, Return: 900}, // after the period
		}),
		dropped: history.NewTable([]history.Op{{Due: 50, Call: 50, Return: 50}}),
	}
	for _, tt := range []struct {
		kind    string
		service bool
		never   unsentMode
		ns, n   int64
	}{
		{"put", false, unsentAsRecorded, 20, 2},
		{"put", true, unsentAsRecorded, 17, 2},
		{"all", false, unsentAsRecorded, 14, 3},
		{"cas", false, unsentAsRecorded, 0, 0},
		{"put", false, unsentAsSlowest, infiniteLatency / 3, 3},
	} {
		q := metric.Query{Metric: metric.Metric{Name: metric.Mean, Op: tt.kind, Service: tt.service}}
		rec.unsentMode = tt.never
		src := metric.Source{Latencies: rec.latencies}
		if m := q.MeasureOver(src, metric.SamplePolicy{}, []run.Span{{End: 100}}, ""); m.Value != float64(tt.ns) ||
			m.N != tt.n {
			t.Errorf("%+v: mean %v of %d operations", tt, m.Value, m.N)
		}
	}
}

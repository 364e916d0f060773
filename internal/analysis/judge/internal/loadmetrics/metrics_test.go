package loadmetrics

import (
	"iter"
	"testing"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestMeanLatencyCoversOnlySelectedOperationsInPeriod(t *testing.T) {
	rec := &record.Record{
		MeasuredOps: history.NewTable([]history.Op{
			{Kind: history.Put, Outcome: history.OK, Due: 0, Call: 2, Return: 10},
			{Kind: history.Put, Outcome: history.OK, Due: 10, Call: 14, Return: 40},
			{Kind: history.Get, Outcome: history.OK, Due: 20, Call: 20, Return: 22},
			{Kind: history.Put, Outcome: history.OK, Due: 100, Call: 100, Return: 900}, // after the period
		}),
		Dropped: history.NewTable([]history.Op{{Due: 50, Call: 50, Return: 50}}),
	}
	for _, tt := range []struct {
		kind    string
		service bool
		never   record.UnsentMode
		ns, n   int64
	}{
		{"put", false, record.UnsentAsRecorded, 20, 2},
		{"put", true, record.UnsentAsRecorded, 17, 2},
		{"all", false, record.UnsentAsRecorded, 14, 3},
		{"cas", false, record.UnsentAsRecorded, 0, 0},
		{"put", false, record.UnsentAsSlowest, infiniteLatency / 3, 3},
	} {
		q := metric.Query{Metric: metric.Metric{Name: metric.Mean, Op: tt.kind, Service: tt.service}}
		rec.UnsentMode = tt.never
		src := metric.Source{Latencies: func(ops metric.Ops, service bool,
			period []run.Span,
		) iter.Seq[opstats.Latency] {
			return Latencies(rec, ops, service, period)
		}}
		if m := q.MeasureOver(src, metric.SamplePolicy{}, []run.Span{{End: 100}}, ""); m.Value != float64(tt.ns) ||
			m.N != tt.n {
			t.Errorf("%+v: mean %v of %d operations", tt, m.Value, m.N)
		}
	}
}

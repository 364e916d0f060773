package loadmetrics

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

// The tool's report states whether the capture also replaces the mean.
func TestPacketCaptureReplacesLoadToolLatencies(t *testing.T) {
	type latencies struct {
		single, means           []int64
		response, service, mean int64
	}
	own := []int64{900}
	captured := []int64{30, 50}
	for _, tt := range []struct {
		name string
		tool *run.Tool
		want latencies
	}{
		{"no report", nil, latencies{own, own, 0, 0, 900}},
		{"no capture", &run.Tool{}, latencies{own, own, 0, 0, 900}},
		{"captured latencies", &run.Tool{LinkLatency: true}, latencies{captured, own, 50, 45, 900}},
		{"a captured mean", &run.Tool{LinkLatency: true, LinkMean: true}, latencies{captured, captured, 50, 45, 40}},
	} {
		rec := judgetest.NewSmallRecord(t, judgetest.OnTimeOp(history.IntervalMean, history.OK, 0, 900))
		rec.Testbed.Tool = tt.tool
		rec.BackgroundOps = history.NewTable([]history.Op{
			{Kind: history.ToolRequest, Outcome: history.OK, Call: 5, Return: 30},
			{Kind: history.ToolRequest, Outcome: history.OK, Call: 5, Return: 50},
		})
		all := metric.Ops{Kind: AllKinds}
		period := []run.Span{{End: s}}
		ops := Tabulate(rec, period).Ops[AllKinds]
		judgetest.AssertEqual(t, tt.name, latencies{
			judgetest.TimesOf(Latencies(rec, all, false, period)),
			judgetest.TimesOf(meanLatencies(rec, all, false, period)),
			ops.Response.Max, ops.Service.Max, ops.Mean,
		}, tt.want)
	}
}

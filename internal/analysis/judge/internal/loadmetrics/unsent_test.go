package loadmetrics

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestOperationsDroppedByLoadGeneratorHaveALatencyOnlyInTheUpperBound(t *testing.T) {
	rec := judgetest.NewSmallRecord(t, judgetest.OkPutAt(5, 10), judgetest.OkPutAt(11, 1), judgetest.OkPutAt(12, 2))
	rec.Dropped.Add(&history.Op{Due: 13, Call: 13, Return: 13})
	for mode, want := range map[record.UnsentMode][]int64{
		record.UnsentAsRecorded: {1, 2},
		record.UnsentAsSlowest:  {1, 2, infiniteLatency},
	} {
		rec.UnsentMode = mode
		latencies := Latencies(rec, metric.Ops{Kind: AllKinds}, false, []run.Span{{Start: 10, End: 20}})
		judgetest.AssertEqual(t, "latencies", judgetest.TimesOf(latencies), want)
		judgetest.CheckStopsAfterFirst(t, scheduledOps(rec, 10, 20))
	}
}

func TestDroppedRequestIsEstimatedFromTheLinkIfThatWasTimed(t *testing.T) {
	for _, tt := range []struct {
		name           string
		tool           *run.Tool
		latency        int64
		isClientsFault bool
	}{
		{"no report", nil, 5 * ms, true},
		{"the tool's own requests were quick", &run.Tool{}, 5 * ms, true},
		{"the link shows a stall", &run.Tool{LinkLatency: true}, 3 * s, false},
	} {
		drop := judgetest.ToolDropAt(2 * s)
		rec := judgetest.NewSmallRecord(t, judgetest.OkPutAt(s, 5*ms), drop)
		rec.BackgroundOps.Add(new(judgetest.OkPutAt(s, 3*s)))
		rec.Testbed.Tool = tt.tool

		judgetest.AssertEqual(t, tt.name, failedByClientWait(rec, &drop), tt.isClientsFault)
		assumeSentOnTime(rec, &drop)
		judgetest.AssertEqual(t, tt.name+": latency", drop.Return-drop.Due, tt.latency)
	}
}

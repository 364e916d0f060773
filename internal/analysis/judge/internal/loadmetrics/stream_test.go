package loadmetrics

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
)

func TestBackgroundOperationsAreKeptSeparateFromScheduledOperations(t *testing.T) {
	rec := judgetest.NewSmallRecord(t, judgetest.OkPutAt(11, 1), judgetest.OkPutAt(12, 1))
	rec.BackgroundOps = history.NewTable([]history.Op{judgetest.OkPutAt(13, 1), judgetest.OkPutAt(14, 1)})
	for kind, want := range map[string][]int64{"put": {11, 12}, string(history.Redelivery): {13, 14}} {
		judgetest.AssertEqual(t, kind, judgetest.CollectDueTimes(countedLoad(rec, metric.Ops{Kind: kind}).Ops(10, 20)),
			want)
	}
}

package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestAbortedTransactionsCountAsNeitherErrorsNorThroughput(t *testing.T) {
	kinds := loadmetrics.WithMetrics(judgetest.RecordEndingAt(s, []history.Op{
		{Kind: history.Transact, Return: 1, Outcome: history.OK},
		{Kind: history.Transact, Return: 2, Outcome: history.Fail, Error: history.ErrAborted.Error() + ": 40001"},
		{Kind: history.Transact, Return: 3, Outcome: history.OK},
		{Kind: history.Transact, Return: 4, Outcome: history.Fail, Error: "connection refused"},
	}...), run.Phase{End: s}).Ops
	if o := kinds[loadmetrics.AllKinds]; o.OK != 2 || o.Aborts != 1 || o.Errors() != 1 || o.Rate != 2 || o.All() != 4 {
		t.Errorf("%+v; want 2 commits, 1 abort and 1 error", o)
	}
}

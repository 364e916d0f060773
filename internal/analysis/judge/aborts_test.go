package judge

import (
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestAbortedTransactionsCountAsNeitherErrorsNorThroughput(t *testing.T) {
	kinds := recordEndingAt(s, []history.Op{
		{Kind: history.Transact, Return: 1, Outcome: history.OK},
		{Kind: history.Transact, Return: 2, Outcome: history.Fail, Error: history.ErrAborted.Error() + ": 40001"},
		{Kind: history.Transact, Return: 3, Outcome: history.OK},
		{Kind: history.Transact, Return: 4, Outcome: history.Fail, Error: "connection refused"},
	}...).withMetrics(run.Phase{End: s}).Ops
	if o := kinds[allKinds]; o.OK != 2 || o.Aborts != 1 || o.Errors() != 1 || o.Rate != 2 || o.All() != 4 {
		t.Errorf("%+v; want 2 commits, 1 abort and 1 error", o)
	}
}

package diagnose

import (
	"fmt"
	"testing"

	"brownout/internal/history"
)

func TestBitPackedOperationKeepsItsLatencyOutcomeAndKind(t *testing.T) {
	var packer opPacker
	for _, tt := range []struct {
		kind    history.Kind
		outcome history.Outcome
		flags   int64
	}{
		{history.Get, history.OK, flagOK},
		{history.Put, history.Fail, flagWrite},
		{history.Get, history.Fail, 0},
		{history.ToolRequest, history.OK, flagWrite | flagOK | flagToolRequest},
		{history.IntervalMean, history.OK, flagWrite | flagOK | flagIntervalMean},
	} {
		op := packer.pack(&history.Op{Kind: tt.kind, Outcome: tt.outcome, Due: 100, Call: 100, Return: 130})
		got := []int64{op.due, op.latency(), op.bits & (1<<queueShift - 1)}
		at := int64(100)
		if tt.kind == history.IntervalMean { // only its return lies in its summary's interval
			at = 130
		}
		assertEqual(t, string(tt.kind), got, []int64{at, 30, tt.flags})
	}
	assertEqual(t, "cached kinds", len(packer.kinds), 4)
}

func TestCacheOfOperationKindsHoldsAtMostSixteenEntries(t *testing.T) {
	var packer opPacker
	for i := range 40 {
		packer.pack(&history.Op{Kind: history.Kind(fmt.Sprint("GET /", i))})
		assertEqual(t, "cached kinds", len(packer.kinds), i%16+1)
	}
}

// Background kinds of operation are never used as labels.
func TestReadsAndWritesAreNamedAfterTheWorkloadsOperations(t *testing.T) {
	for kind, want := range map[history.Kind][2]string{
		history.Range: {"get", "put"}, history.Query: {"query", "transact"}, history.Inspect: {"inspect", ""},
		history.Publish: {"", "publish"},
	} {
		assertEqual(t, string(kind), opsTaking(kind, 1, 0, 1)[0].classNames(), want)
	}
}

func TestSortingOperationsByScheduledTimeIsStable(t *testing.T) {
	for _, n := range []int64{1, 3, 200} { // 200 pairs in reverse order are too many for insertion sort
		var ops, want []packedOp
		for i := range n {
			ops = append(ops, packedOp{n - i, 1}, packedOp{n - i, 2})
			want = append(want, packedOp{i + 1, 1}, packedOp{i + 1, 2})
		}
		sortByDue(ops)
		assertEqual(t, fmt.Sprint(n, " pairs"), ops, want)
	}
}

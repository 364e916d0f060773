package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestLoadingAHistoryRecordsCountsErrorsAndWhetherItIsSorted(t *testing.T) {
	type summary struct {
		measured, background, errors   int
		anyReadOK, unsorted, anyUnsent bool
		firstFinalReadAt               int64
	}
	read := func(phase string, outcome history.Outcome, returned int64) history.Op {
		return history.Op{Kind: history.Get, Phase: phase, Outcome: outcome, Return: returned}
	}
	unsent := history.Op{Kind: history.Put, Outcome: history.Fail, Error: "not sent"}
	put := func(due int64) history.Op { return okPutAt(due, 1) }
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want summary
	}{
		{"puts in order", []history.Op{put(1), put(2), put(2)}, summary{measured: 3}},
		{"one put out of order", []history.Op{put(2), put(1), put(3)}, summary{measured: 3, unsorted: true}},
		{"a successful read", []history.Op{read("", history.OK, 1), put(2)}, summary{measured: 2, anyReadOK: true}},
		{"an unsent put", []history.Op{unsent, put(2)}, summary{measured: 2, errors: 1, anyUnsent: true}},
		{
			"a background read",
			[]history.Op{read(history.Background, history.OK, 1)},
			summary{background: 1, anyReadOK: true},
		},
		{"a failed final read", []history.Op{read(history.Final, history.Fail, 5)}, summary{}},
		{
			"final reads that return out of order",
			[]history.Op{read(history.Final, history.OK, 7), read(history.Final, history.OK, 6)},
			summary{anyReadOK: true, firstFinalReadAt: 6},
		},
	} {
		rec := newSmallRecord(t)
		rec.checker = noopChecker{}
		for i := range tt.ops {
			rec.addOp(&tt.ops[i])
		}
		h := rec.history
		assertEqual(t, tt.name, summary{
			rec.measuredOps.Len(), rec.backgroundOps.Len(), len(h.errors.mostCommon()),
			h.anyReadOK, h.unsorted, h.anyUnsent, h.firstFinalReadAt,
		}, tt.want)
	}
}

func TestHistoryErrorNamesTheFirstOperationOfAnUnknownKind(t *testing.T) {
	rec := newSmallRecord(t)
	rec.checker = noopChecker{}
	for _, kind := range []history.Kind{history.Put, "fly", "swim"} {
		rec.addOp(&history.Op{Kind: kind})
	}
	const want = `line 2: workload kv has no operation "fly"`
	if err := rec.history.unknownKindErr; err == nil || err.Error() != want {
		t.Errorf("error = %v, want %s", err, want)
	}
}

func TestBackgroundOperationsAreKeptSeparateFromScheduledOperations(t *testing.T) {
	rec := newSmallRecord(t, okPutAt(11, 1), okPutAt(12, 1))
	rec.backgroundOps = history.NewTable([]history.Op{okPutAt(13, 1), okPutAt(14, 1)})
	for kind, want := range map[string][]int64{"put": {11, 12}, string(history.Redelivery): {13, 14}} {
		assertEqual(t, kind, collectDueTimes(rec.countedLoad(metric.Ops{Kind: kind}).Ops(10, 20)), want)
	}
}

func TestLargeHistoryIsSplitIntoAdjacentTimeRangesForSorting(t *testing.T) {
	parts := newSmallRecord(t, longKeyPutsEvery10ms(ms)...).splitForSorting(run.Span{Start: 0, End: s})
	assertEqual(t, "parts", slices.Collect(parts), []run.Span{{Start: 0, End: 650 * ms}, {Start: 650 * ms, End: s}})
	checkStopsAfterFirst(t, parts)
}

func TestUnsortedHistoryYieldsEachOperationOnceInCallOrder(t *testing.T) {
	ops := longKeyPutsEvery10ms(50 * ms) // Several operations are in flight where the history is split.
	want := collectDueTimes(newSmallRecord(t, ops...).measuredOps.All())
	ops[3], ops[68] = ops[68], ops[3]
	rec := newSmallRecord(t, ops...)
	rec.history.unsorted = true
	assertEqual(t, "due times", collectDueTimes(rec.opsByCallTime()), want)
	checkStopsAfterFirst(t, rec.opsByCallTime())
}

package record_test

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestLoadingAHistoryRecordsCountsErrorsAndWhetherItIsSorted(t *testing.T) {
	type summary struct {
		measured, background, errors int
		unsorted, anyUnsent          bool
		firstFinalReadAt             int64
	}
	read := func(phase string, outcome history.Outcome, returned int64) history.Op {
		return history.Op{Kind: history.Get, Phase: phase, Outcome: outcome, Return: returned}
	}
	unsent := history.Op{Kind: history.Put, Outcome: history.Fail, Error: "not sent"}
	put := func(due int64) history.Op { return judgetest.OkPutAt(due, 1) }
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want summary
	}{
		{"puts in order", []history.Op{put(1), put(2), put(2)}, summary{measured: 3}},
		{"one put out of order", []history.Op{put(2), put(1), put(3)}, summary{measured: 3, unsorted: true}},
		{"a successful read", []history.Op{read("", history.OK, 1), put(2)}, summary{measured: 2}},
		{"an unsent put", []history.Op{unsent, put(2)}, summary{measured: 2, errors: 1, anyUnsent: true}},
		{
			"a background read",
			[]history.Op{read(history.Background, history.OK, 1)},
			summary{background: 1},
		},
		{"a failed final read", []history.Op{read(history.Final, history.Fail, 5)}, summary{}},
		{
			"final reads that return out of order",
			[]history.Op{read(history.Final, history.OK, 7), read(history.Final, history.OK, 6)},
			summary{firstFinalReadAt: 6},
		},
	} {
		rec := judgetest.NewSmallRecord(t)
		rec.Checker = record.NoopChecker{}
		for i := range tt.ops {
			rec.AddOp(&tt.ops[i])
		}
		h := rec.History
		judgetest.AssertEqual(t, tt.name, summary{
			rec.MeasuredOps.Len(), rec.BackgroundOps.Len(), len(h.Errors.MostCommon()),
			h.Unsorted, h.AnyUnsent, h.FirstFinalReadAt,
		}, tt.want)
	}
}

func TestHistoryErrorNamesTheFirstOperationOfAnUnknownKind(t *testing.T) {
	rec := judgetest.NewSmallRecord(t)
	rec.Checker = record.NoopChecker{}
	for _, kind := range []history.Kind{history.Put, "fly", "swim"} {
		rec.AddOp(&history.Op{Kind: kind})
	}
	const want = `line 2: workload kv has no operation "fly"`
	if err := rec.History.UnknownKindErr; err == nil || err.Error() != want {
		t.Errorf("error = %v, want %s", err, want)
	}
}

func TestLargeHistoryIsSplitIntoAdjacentTimeRangesForSorting(t *testing.T) {
	parts := judgetest.NewSmallRecord(t,
		judgetest.LongKeyPutsEvery10ms(ms)...).SplitForSorting(run.Span{Start: 0, End: s})
	judgetest.AssertEqual(t, "parts", slices.Collect(parts),
		[]run.Span{{Start: 0, End: 650 * ms}, {Start: 650 * ms, End: s}})
	judgetest.CheckStopsAfterFirst(t, parts)
}

func TestUnsortedHistoryYieldsEachOperationOnceInCallOrder(t *testing.T) {
	ops := judgetest.LongKeyPutsEvery10ms(50 * ms) // Several operations are in flight where the history is split.
	want := judgetest.CollectDueTimes(judgetest.NewSmallRecord(t, ops...).MeasuredOps.All())
	ops[3], ops[68] = ops[68], ops[3]
	rec := judgetest.NewSmallRecord(t, ops...)
	rec.History.Unsorted = true
	judgetest.AssertEqual(t, "due times", judgetest.CollectDueTimes(rec.OpsByCallTime()), want)
	judgetest.CheckStopsAfterFirst(t, rec.OpsByCallTime())
}

const (
	ms = int64(time.Millisecond)
	s  = int64(time.Second)
)

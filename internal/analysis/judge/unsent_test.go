package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// An operation was never sent if it was dropped, or if it failed with a message and took no time.
func TestDroppedOrInstantlyFailedOperationCountsAsNeverSent(t *testing.T) {
	for _, tt := range []struct {
		name string
		op   history.Op
		want bool
	}{
		{"a dropped operation has no kind", history.Op{}, true},
		{"a failure in no time", history.Op{Kind: history.Put, Outcome: history.Fail, Error: "busy"}, true},
		{"a failure after 1 ns", history.Op{Kind: history.Put, Outcome: history.Fail, Error: "busy", Return: 1}, false},
		{"a failure without a message", history.Op{Kind: history.Put, Outcome: history.Fail}, false},
		{"an unknown outcome", history.Op{Kind: history.Put, Outcome: history.Unknown, Error: "busy"}, false},
	} {
		judgetest.AssertEqual(t, tt.name, opstats.IsUnsent(&tt.op), tt.want)
	}
}

func TestDroppedOperationsAreInferredFromMissingIDs(t *testing.T) {
	op := func(id, due int64) history.Op {
		o := judgetest.OkPutAt(due, ms)
		o.ID = id
		return o
	}
	// The ids 2 and 3 are missing, and the load ends at 8 s. A retry is not part of the sequence.
	ops := []history.Op{op(4, 4*s), op(1, s), op(history.RetryIDStep, 4500*ms), op(5, 5*s)}
	for _, tt := range []struct {
		name string
		load *run.LoadData
		want []int64
	}{
		{"as many drops as missing ids", &run.LoadData{Dropped: 2, MinStallNS: ms}, []int64{2 * s, 3 * s}},
		{"fewer drops", &run.LoadData{Dropped: 1, MinStallNS: ms}, []int64{2500 * ms}},
		{"more drops", &run.LoadData{Dropped: 4, MinStallNS: ms}, []int64{2 * s, 3 * s, 6 * s, 7 * s}},
		{"no drops", &run.LoadData{MinStallNS: ms}, nil},
		{"an older run without stall times", &run.LoadData{Dropped: 2}, nil},
		{"no report from the load generator", nil, nil},
	} {
		rec := judgetest.NewSmallRecord(t, ops...)
		rec.Testbed.Load = tt.load
		loadmetrics.EstimateDroppedOps(rec)
		judgetest.AssertEqual(t, tt.name, judgetest.CollectDueTimes(rec.Dropped.All()), tt.want)
	}
}

func TestEachMissingIDInALargeHistoryCountsAsOneDroppedOperation(t *testing.T) {
	ops := judgetest.LongKeyPutsEvery10ms(50 * ms)
	var want []int64
	for i := range ops { // Every second operation was dropped.
		ops[i].ID = int64(2*i + 2)
		want = append(want, ops[i].Due-5*ms)
	}
	rec := judgetest.NewSmallRecord(t, ops...)
	rec.Testbed.Load = &run.LoadData{Dropped: int64(len(ops)), MinStallNS: ms}
	loadmetrics.EstimateDroppedOps(rec)
	judgetest.AssertEqual(t, "due times", judgetest.CollectDueTimes(rec.Dropped.All()), want)
}

// They matter if they could have changed the expectation's verdict.
func TestUnsentOperationsAreReportedOnlyIfTheyCouldChangeTheVerdict(t *testing.T) {
	const (
		noErrors = "errors in recovery = 0"
		fastest  = "max in recovery < 2s"
		advice   = " because all clients were busy: use more clients (workload.load.clients) or a lower rate"
		never    = "1 operations scheduled in that period were never sent" + advice
		tooLate  = "1 operations scheduled in that period were sent too late or never" + advice
	)
	unsent := history.Op{
		Kind: history.Put, Outcome: history.Fail, Error: "busy", Due: 5 * s, Call: 5 * s,
		Return: 5 * s,
	}
	late := history.Op{Kind: history.Put, Outcome: history.OK, Due: 5 * s, Call: 6500 * ms, Return: 6501 * ms}
	allSent := run.LoadData{MinStallNS: ms}
	oneUnsent := run.LoadData{MinStallNS: ms, Unsent: 1}
	for _, tt := range []struct {
		name, expect string
		verdict      run.Verdict
		load         run.LoadData
		extra        []history.Op
		want         string
	}{
		{"an unsent operation may be the slowest", fastest, run.Pass, oneUnsent, []history.Op{unsent}, never},
		{"a late operation has a known latency", fastest, run.Pass, oneUnsent, []history.Op{unsent, late}, never},
		{"the median does not change", "p50 in recovery < 2s", run.Pass, oneUnsent, []history.Op{unsent}, ""},
		{"unsent in another period", "max in baseline < 2s", run.Pass, oneUnsent, []history.Op{unsent}, ""},
		{"the generator sent everything", fastest, run.Pass, allSent, []history.Op{unsent}, ""},
		{"an older run without stall times", fastest, run.Pass, run.LoadData{Unsent: 1}, []history.Op{unsent}, ""},
		{"the only error was never sent", noErrors, run.Fail, oneUnsent, []history.Op{unsent}, tooLate},
		{"the only error was sent late", noErrors, run.Fail, allSent, []history.Op{late}, tooLate},
	} {
		rec := judgetest.NewSmallRecord(t, slices.Concat(judgetest.OkPutsEvery10ms(0, 8*s, ms), tt.extra)...)
		rec.Testbed.Load = &tt.load
		got := newSmallJudgement(rec).findUnsentOps(parsedExpectationOf(t, tt.expect), tt.verdict).Why
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

func TestDroppedRequestHasNoServiceTime(t *testing.T) {
	rec := judgetest.NewSmallRecord(t, judgetest.OkPutAt(s, ms), judgetest.ToolDropAt(2*s))
	times := loadmetrics.Latencies(rec, metric.Ops{Kind: loadmetrics.AllKinds}, true, []run.Span{{End: 4 * s}})
	judgetest.AssertEqual(t, "service times", judgetest.TimesOf(times), []int64{ms})
}

func TestOperationWithoutAKeyBelongsToAShardOnlyInABound(t *testing.T) {
	rec := judgetest.NewSmallRecord(t)
	oneShard := metric.Ops{Kind: loadmetrics.AllKinds, Shard: "1"}
	judgetest.AssertEqual(t, "as recorded", loadmetrics.OpFilter(rec, oneShard)(&history.Op{}), false)

	rec.UnsentMode = record.UnsentAsSlowest
	judgetest.AssertEqual(t, "in a bound", loadmetrics.OpFilter(rec, oneShard)(&history.Op{}), true)
}

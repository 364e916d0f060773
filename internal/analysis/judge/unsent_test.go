package judge

import (
	"slices"
	"testing"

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
		assertEqual(t, tt.name, opstats.IsUnsent(&tt.op), tt.want)
	}
}

func TestOperationsDroppedByLoadGeneratorHaveALatencyOnlyInTheUpperBound(t *testing.T) {
	rec := newSmallRecord(t, okPutAt(5, 10), okPutAt(11, 1), okPutAt(12, 2))
	rec.dropped.Add(&history.Op{Due: 13, Call: 13, Return: 13})
	for mode, want := range map[unsentMode][]int64{unsentAsRecorded: {1, 2}, unsentAsSlowest: {1, 2, infiniteLatency}} {
		rec.unsentMode = mode
		latencies := rec.latencies(metric.Ops{Kind: allKinds}, false, []run.Span{{Start: 10, End: 20}})
		assertEqual(t, "latencies", timesOf(latencies), want)
		checkStopsAfterFirst(t, rec.scheduledOps(10, 20))
	}
}

func TestDroppedOperationsAreInferredFromMissingIDs(t *testing.T) {
	op := func(id, due int64) history.Op {
		o := okPutAt(due, ms)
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
		rec := newSmallRecord(t, ops...)
		rec.testbed.load = tt.load
		rec.estimateDroppedOps()
		assertEqual(t, tt.name, collectDueTimes(rec.dropped.All()), tt.want)
	}
}

func TestEachMissingIDInALargeHistoryCountsAsOneDroppedOperation(t *testing.T) {
	ops := longKeyPutsEvery10ms(50 * ms)
	var want []int64
	for i := range ops { // Every second operation was dropped.
		ops[i].ID = int64(2*i + 2)
		want = append(want, ops[i].Due-5*ms)
	}
	rec := newSmallRecord(t, ops...)
	rec.testbed.load = &run.LoadData{Dropped: int64(len(ops)), MinStallNS: ms}
	rec.estimateDroppedOps()
	assertEqual(t, "due times", collectDueTimes(rec.dropped.All()), want)
}

// They matter if they could have changed the expectation's verdict.
func TestUnsentOperationsAreReportedOnlyIfTheyCouldChangeTheVerdict(t *testing.T) {
	const (
		noErrors = "errors in recovery = 0"
		fastest  = "max in recovery < 2s"
		advice   = " because all clients were busy: use more clients or a lower rate"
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
		rec := newSmallRecord(t, slices.Concat(okPutsEvery10ms(0, 8*s, ms), tt.extra)...)
		rec.testbed.load = &tt.load
		got := newSmallJudgement(rec).findUnsentOps(parsedExpectationOf(t, tt.expect), tt.verdict).why
		assertEqual(t, tt.name, got, tt.want)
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
		drop := toolDropAt(2 * s)
		rec := newSmallRecord(t, okPutAt(s, 5*ms), drop)
		rec.backgroundOps.Add(new(okPutAt(s, 3*s)))
		rec.testbed.tool = tt.tool

		assertEqual(t, tt.name, rec.failedByClientWait(&drop), tt.isClientsFault)
		rec.assumeSentOnTime(&drop)
		assertEqual(t, tt.name+": latency", drop.Return-drop.Due, tt.latency)
	}
}

func TestDroppedRequestHasNoServiceTime(t *testing.T) {
	rec := newSmallRecord(t, okPutAt(s, ms), toolDropAt(2*s))
	times := rec.latencies(metric.Ops{Kind: allKinds}, true, []run.Span{{End: 4 * s}})
	assertEqual(t, "service times", timesOf(times), []int64{ms})
}

func TestOperationWithoutAKeyBelongsToAShardOnlyInABound(t *testing.T) {
	rec := newSmallRecord(t)
	oneShard := metric.Ops{Kind: allKinds, Shard: "1"}
	assertEqual(t, "as recorded", rec.opFilter(oneShard)(&history.Op{}), false)

	rec.unsentMode = unsentAsSlowest
	assertEqual(t, "in a bound", rec.opFilter(oneShard)(&history.Op{}), true)
}

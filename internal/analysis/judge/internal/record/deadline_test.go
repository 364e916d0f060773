package record

import (
	"math"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An operation is late if it succeeds more than one timeout after it was due.
func TestRequestTimeoutRunsFromScheduledTimeNotSendTime(t *testing.T) {
	const timeout = 10
	retry := AckedPut(0, 15, 20)
	retry.ID = history.RetryIDStep
	unsent := func(kind history.Kind) history.Op {
		return history.Op{Kind: kind, Outcome: history.Fail, Error: "not sent"}
	}
	for _, tt := range []struct {
		name                   string
		timeout                int64
		op                     history.Op
		wantLate, wantSentLate bool
	}{
		{"exactly at the timeout", timeout, AckedPut(0, 5, 10), false, false},
		{"late because the store was slow", timeout, AckedPut(0, 0, 11), true, false},
		{"late because it waited for a client", timeout, AckedPut(0, 1, 11), true, true},
		{"a late retry", timeout, retry, true, false},
		{"no timeout", 0, AckedPut(0, 11, 11), false, false},
		{"a slow failure", timeout, OpSentWhenDue(history.Put, history.Fail, 0, 11), false, false},
		{"the mean of an interval", timeout, OpSentWhenDue(history.IntervalMean, history.OK, 0, 11), false, false},
		{"never sent", timeout, unsent(history.Put), false, true},
		{"an instant failure of a load tool", timeout, unsent(history.ToolRequest), false, false},
	} {
		d := Deadline{timeout: tt.timeout}
		AssertEqual(t, tt.name+": late", d.Late(&tt.op), tt.wantLate)
		AssertEqual(t, tt.name+": sent late or never", d.WasSentLateOrNever(&tt.op), tt.wantSentLate)
	}
}

// An outage of writes does not affect reads, and vice versa.
func TestUnsentOperationIsAssumedToFailOnlyDuringAStoreOutage(t *testing.T) {
	type outages = map[shardReadsOrWrites][]outage
	reads := shardReadsOrWrites{reads: true}
	writes := shardReadsOrWrites{}
	down := []outage{{Span: run.Span{Start: 0, End: 10}, Outcome: history.Unknown}, {
		Span:    run.Span{Start: 10, End: 20},
		Outcome: history.Fail,
	}, {Span: run.Span{Start: 30, End: 40}, Outcome: history.Fail}}
	const dropped = history.Kind("")
	for _, tt := range []struct {
		name    string
		outages outages
		kind    history.Kind
		due     int64
		want    history.Outcome
	}{
		{"in the first outage", outages{writes: down, reads: nil}, history.Put, 9, history.Unknown},
		{"in the adjacent outage", outages{writes: down, reads: nil}, history.Put, 10, history.Fail},
		{"between outages", outages{writes: down}, history.Put, 20, history.OK},
		{"after all outages", outages{writes: down}, history.Put, 40, history.OK},
		{"a read while only writes fail", outages{writes: down, reads: nil}, history.Get, 10, history.OK},
		{"dropped while only writes fail", outages{writes: down, reads: nil}, dropped, 10, history.OK},
		{"dropped while everything fails", outages{writes: down, reads: down}, dropped, 10, history.Fail},
		{"dropped from a load without reads", outages{writes: down}, dropped, 10, history.Fail},
		{"dropped from a load without writes", outages{reads: down}, dropped, 10, history.Fail},
	} {
		d := Deadline{shardOf: func(string) int { return 0 }, outages: func() outages { return tt.outages }}
		o := history.Op{Kind: tt.kind, Outcome: history.Fail, Error: "not sent", Due: tt.due}
		AssertEqual(t, tt.name, d.OutageIfSentOnTime(&o).Outcome, tt.want)
		AssertEqual(t, tt.name+": queued", d.FailedOnlyByClientWait(&o), tt.want == history.OK)
	}
}

// A failure starts an outage. The time before the next success counts only if that success had no reply one timeout
// later.
func TestOutagesAreDerivedFromFailedOperations(t *testing.T) {
	failed := func(call int64) history.Op { return OpSentWhenDue(history.Put, history.Fail, call, call+1) }
	served := func(call, ret int64) history.Op { return AckedPut(call, call, ret) }
	refusing := func(start, end int64) outage {
		return outage{Span: run.Span{Start: start, End: end}, Outcome: history.Fail, Took: 1}
	}
	unsent := history.Op{Key: "k", Kind: history.Put, Outcome: history.Fail, Error: "not sent", Call: 200, Return: 200}
	const forever = math.MaxInt64
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want []outage
	}{
		{"a slow success", []history.Op{served(100, 150)}, nil},
		{"an unsent operation", []history.Op{served(100, 101), unsent}, nil},
		{"two failures", []history.Op{failed(100), failed(200)}, []outage{refusing(100, forever)}},
		{
			"two different outcomes",
			[]history.Op{failed(100), OpSentWhenDue(history.Put, history.Unknown, 200, 210)},
			[]outage{
				refusing(100, 200),
				{Span: run.Span{Start: 200, End: forever}, Outcome: history.Unknown, Took: 10},
			},
		},
		{"a quick success follows", []history.Op{failed(100), served(105, 106)}, nil},
		{"a slow success follows", []history.Op{failed(100), served(105, 130)}, []outage{refusing(100, 105)}},
		// The outage is 190 to 194, because one timeout later, from 200 to 204, the second put was still waiting for
		// its reply.
		{"a success follows much later", []history.Op{failed(100), served(200, 204)}, []outage{refusing(190, 194)}},
		{
			"a success between two failures",
			[]history.Op{failed(100), served(105, 130), failed(200)},
			[]outage{refusing(100, 105), refusing(200, forever)},
		},
	} {
		rec := NewBareRecord(t, tt.ops...)
		d := NewDeadline(rec.MeasuredOps, &plan.Plan{Load: plan.Load{Timeout: 10}})
		AssertEqual(t, tt.name, d.outages(), map[shardReadsOrWrites][]outage{{reads: false}: tt.want})
	}
}

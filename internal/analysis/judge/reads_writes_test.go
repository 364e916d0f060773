package judge

import (
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestReadsAndWritesAreMeasuredApartAlsoForOlderResults(t *testing.T) {
	files := newHealthyRun().files(t)
	res := mustJudge(t, files)
	during := res.Periods[0].ReadWriteLatency
	if during.Reads.P50 > 4*ms || during.Writes.P50 < 20*ms ||
		during.Reads.N+during.Writes.N != res.Periods[0].Ops.Response.N {
		t.Errorf("during the fault: %+v, want fast reads and slow writes", during)
	}
	older := mustJudge(t, files)
	older.Periods[0].ReadWriteLatency = run.ReadWriteLatency{}
	for i := range older.Phases {
		older.Phases[i].ReadWriteLatency = run.ReadWriteLatency{}
	}
	if err := AddReadWriteLatency(t.Context(), files, &older); err != nil {
		t.Fatal(err)
	}
	assertEqual(t, "periods", older.Periods, res.Periods)
	assertEqual(t, "phases", older.Phases, res.Phases)
}

func TestReadAndWriteLatencyCountFromTheDueTimeAndOnlyForAKeyValueLoad(t *testing.T) {
	read := opSentWhenDue(history.Get, history.OK, s+5, s+10)
	read.Due = s
	ops := []history.Op{read, ackedPut(2*s, 2*s+5, 2*s+20), ackedPut(4*s, 4*s, 5*s)}
	spans := []run.Span{{Start: s, End: 3 * s}}
	got := newBareRecord(t, ops...).tabulate(spans).ReadWriteLatency
	assertEqual(t, "number and latency of reads", []int64{got.Reads.N, got.Reads.P50}, []int64{1, 10})
	assertEqual(t, "number and latency of writes", []int64{got.Writes.N, got.Writes.P50}, []int64{1, 20})

	rec := newBareRecord(t, ops...)
	rec.plan.Load.Kind = plan.HTTPKind
	assertEqual(t, "latency of an HTTP load", rec.tabulate(spans).ReadWriteLatency, run.ReadWriteLatency{})
}

func TestAddReadWriteLatencyOpensTheRecordingOnlyIfTheResultLacksReadLatency(t *testing.T) {
	for _, tt := range []struct {
		name               string
		kind               history.Kind
		ops, measuredReads int64
		isHTTP, wantOpened bool
	}{
		{name: "read without its latency", kind: history.Get, ops: 1, wantOpened: true},
		{name: "read with its latency", kind: history.Get, ops: 1, measuredReads: 1},
		{name: "no reads", kind: history.Get},
		{name: "only writes", kind: history.Put, ops: 1},
		{name: "HTTP load", kind: history.Get, ops: 1, isHTTP: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var ops run.Ops
			ops.Response.N = tt.ops
			res := run.Result{Phases: []run.Phase{{Ops: map[string]run.Ops{string(tt.kind): ops}}}}
			res.Phases[0].Reads.N = tt.measuredReads
			res.Load.HTTP = tt.isHTTP
			// The directory is empty, so opening the recording fails.
			err := AddReadWriteLatency(t.Context(), fstest.MapFS{}, &res)
			assertEqual(t, "failed", err != nil, tt.wantOpened)
		})
	}
}

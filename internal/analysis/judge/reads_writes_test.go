package judge

import (
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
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
	judgetest.AssertEqual(t, "periods", older.Periods, res.Periods)
	judgetest.AssertEqual(t, "phases", older.Phases, res.Phases)
}

func TestReadAndWriteLatencyCountFromTheDueTimeAndOnlyForAKeyValueLoad(t *testing.T) {
	read := judgetest.OpSentWhenDue(history.Get, history.OK, s+5, s+10)
	read.Due = s
	ops := []history.Op{read, judgetest.AckedPut(2*s, 2*s+5, 2*s+20), judgetest.AckedPut(4*s, 4*s, 5*s)}
	spans := []run.Span{{Start: s, End: 3 * s}}
	got := loadmetrics.Tabulate(judgetest.NewBareRecord(t, ops...), spans).ReadWriteLatency
	judgetest.AssertEqual(t, "number and latency of reads", []int64{got.Reads.N, got.Reads.P50}, []int64{1, 10})
	judgetest.AssertEqual(t, "number and latency of writes", []int64{got.Writes.N, got.Writes.P50}, []int64{1, 20})

	rec := judgetest.NewBareRecord(t, ops...)
	rec.Plan.Load.Kind = plan.HTTPKind
	judgetest.AssertEqual(t, "latency of an HTTP load", loadmetrics.Tabulate(rec, spans).ReadWriteLatency,
		run.ReadWriteLatency{})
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
			judgetest.AssertEqual(t, "failed", err != nil, tt.wantOpened)
		})
	}
}

package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRequestWithoutItsWaitStillWaitsForWhatTheStoreHeld(t *testing.T) {
	const turnaround = record.ClientTurnaroundNanos
	queued := judgetest.AckedPut(1200*ms, 3*s, 3*s+ms)
	retry := queued
	retry.ID = history.RetryIDStep

	for _, tt := range []struct {
		name  string
		op    history.Op
		fault string // active from 1 s to 2 s
		want  int64
	}{
		{"behind a slow write", queued, "", 300 * ms},
		{"due as that write was sent", judgetest.AckedPut(s, 3*s, 3*s+ms), "", 500 * ms},
		{"while the store was idle", judgetest.AckedPut(2*s, 3*s, 3*s+ms), "", ms},
		{"never sent", judgetest.UnsentPutOp(1200*ms, 1200*ms), "", 300 * ms},
		{"sent in time", judgetest.AckedPut(1200*ms, 1200*ms+turnaround, 1300*ms), "", 100 * ms},
		{"a retry", retry, "", 1801 * ms},
		{"during a slow disk", queued, "disk.delay", 300 * ms},
		{"during a pause", queued, "process.pause", 1801 * ms},
	} {
		rec := judgetest.RecordEndingAt(9*s, judgetest.AckedPutOp(s, 1500*ms))
		rec.Plan.Faults = []plan.Fault{{ID: "f1", Kind: tt.fault}}
		rec.Events = append([]run.Event{
			{T: s, Type: run.FaultFired, Fault: "f1", Kind: tt.fault, Nodes: []string{"n1"}},
			{T: 2 * s, Type: run.FaultHealed, Fault: "f1", Kind: tt.fault},
		}, rec.Events...)

		rec.NewNoQueueModel().AssumeSentWhenDue(&tt.op)

		judgetest.AssertEqual(t, tt.name, tt.op.Return-tt.op.Due, tt.want)
		judgetest.AssertEqual(t, tt.name+", outcome", tt.op.Outcome, history.OK)
	}
}

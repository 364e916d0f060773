package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestMetricsAreReportedOncePerFaultLoadChangeOrActionThatRan(t *testing.T) {
	rec := judgetest.RecordEndingAt(10*s,
		judgetest.AckedPutOp(s, s+ms),
		judgetest.AckedPutOp(1600*ms, 1601*ms), // between the repetitions of f1
		judgetest.FailedOpAt(history.Put, 2*s, "refused"),
		judgetest.AbortedTxnOp(history.OK, 2*s, 2*s+ms),
		judgetest.AckedPutOp(4*s, 4*s+ms),
		judgetest.AckedPutOp(5*s-ms, 5*s), // due during l1, and completed during l2
	)
	res := &run.Result{
		Faults: []run.Fault{
			{ID: "f1.1", Kind: "net.delay", Start: s, End: 1500 * ms},
			{ID: "f1.2", Kind: "net.delay", Start: 2 * s, End: 2500 * ms},
			{ID: "f2", Kind: "disk.delay"}, // never injected
		},
		LoadEntries: []run.LoadEntry{
			{ID: "l1", Name: "burst", Start: 4 * s, End: 5 * s},
			{ID: "l2", Start: 5 * s, End: 7 * s},
		},
		Actions: []run.Action{{ID: "a1", Kind: plan.MemberAdd, Start: 8 * s, End: 9 * s}},
	}
	oneMilli := func(n int64) run.Quantiles { return run.Quantiles{P50: ms, P90: ms, P99: ms, P999: ms, Max: ms, N: n} }
	withRefusal := oneMilli(2)
	withRefusal.Refused = 1
	judgetest.AssertEqual(t, "periods", timelineEntryMetrics(rec, res), []run.Period{
		{
			ID: "f1", Kind: "net.delay",
			Ops:              run.Ops{OK: 1, Fail: 1, Aborts: 1, Rate: 1, Response: withRefusal, Service: withRefusal},
			ReadWriteLatency: run.ReadWriteLatency{Writes: withRefusal},
		},
		{
			ID: "l1", Kind: "burst", Ops: run.Ops{OK: 2, Rate: 1, Response: oneMilli(2), Service: oneMilli(2)},
			ReadWriteLatency: run.ReadWriteLatency{Writes: oneMilli(2)},
		},
		{ID: "l2", Kind: plan.LoadKind, Ops: run.Ops{Rate: 0.5}},
		{ID: "a1", Kind: plan.MemberAdd},
	})
}

// The planned time counts from the end of the baseline.
func TestFaultIsReportedWithItsPlannedNodesAndStartTime(t *testing.T) {
	const start = 7 * time.Second
	warmup := plan.Phase{Name: "warmup", End: time.Second}
	all := []plan.Phase{warmup, {Name: "baseline", End: 5 * time.Second}, {Name: "fault", End: 9 * time.Second}}
	for _, tt := range []struct {
		name   string
		phases []plan.Phase
		fault  plan.Fault
		want   run.Fault
	}{
		{"a node", all, plan.Fault{Start: start, On: "leader"}, run.Fault{Selector: "leader", At: new(2 * s)}},
		{
			"a partition", all,
			plan.Fault{Start: start, Split: "n1 | n2"},
			run.Fault{Selector: "n1 | n2", At: new(2 * s)},
		},
		{"a link", all, plan.Fault{Start: start, From: "n1", To: "n2"}, run.Fault{Selector: "n1 → n2", At: new(2 * s)}},
		{
			"only a source", all,
			plan.Fault{Start: start, On: "n3", From: "n1"},
			run.Fault{Selector: "n3", At: new(2 * s)},
		},
		{"only a target", all, plan.Fault{Start: start, On: "n3", To: "n2"}, run.Fault{Selector: "n3", At: new(2 * s)}},
		{"no baseline", all[:1], plan.Fault{Start: start}, run.Fault{At: new(6 * s)}},
		{"a trigger", all, plan.Fault{Start: start, When: &plan.Trigger{}}, run.Fault{}},
	} {
		rec := &record.Record{Plan: plan.Plan{Phases: tt.phases, Faults: []plan.Fault{tt.fault}}}
		got := make([]run.Fault, 1)
		addPlannedDetails(rec, got)
		judgetest.AssertEqual(t, tt.name, got[0], tt.want)
	}
}

func TestFaultHasAPositionOnlyIfTheScenarioNeedsAnEdit(t *testing.T) {
	for _, tt := range []struct {
		name, file string
		line       int
		fault      run.Fault
		want       string
	}{
		{"verified", "a.yaml", 1, run.Fault{}, ""},
		{"a remedy", "a.yaml", 1, run.Fault{Remedy: "rename it"}, "a.yaml:1"},
		{"not called", "a.yaml", 7, run.Fault{Measured: run.CauseNoAffectedCall.Mark(nil)}, "a.yaml:7"},
		{"no file", "", 1, run.Fault{Remedy: "rename it"}, ""},
		{"no line", "a.yaml", 0, run.Fault{Remedy: "rename it"}, ""},
	} {
		rec := &record.Record{Plan: plan.Plan{File: tt.file, Faults: []plan.Fault{{Line: tt.line}}}}
		faults := []run.Fault{tt.fault}
		addPlannedDetails(rec, faults)
		judgetest.AssertEqual(t, tt.name, faults[0].Position, tt.want)
	}
}

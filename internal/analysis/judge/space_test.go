package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestStoreFailureAfterHostDiskFillsUpIsInconclusive(t *testing.T) {
	crash := func(at int64) func(*fakeRun) {
		return func(st *fakeRun) {
			st.addEvent(run.Event{T: at, Type: run.NodeExited, Node: "n1", Text: "exit 1", Data: run.Pack(run.ExitData{})})
		}
	}
	phantom := func(st *fakeRun) {
		for i := range st.ops {
			if op, never := &st.ops[i], "v99999"; op.Kind == history.Get && op.Due > 2*s {
				op.Result = &never
				return
			}
		}
	}
	for _, tt := range []struct {
		name    string
		stopped bool
		modify  func(*fakeRun)
		want    run.Reason
	}{
		{"the run was stopped for lack of space", true, func(*fakeRun) {}, run.DiskFull},
		{"space was low but nothing failed", false, func(*fakeRun) {}, run.AllChecksPassed},
		{"a crash just before the shortage was noticed", false, crash(9*s - 100*ms), run.DiskFull},
		{"an earlier crash", true, crash(8 * s), run.NodeEnded},
		{"a violation", true, phantom, run.NotLinearizable},
	} {
		st := newHealthyRun()
		st.addEvent(run.Event{T: 9 * s, Type: run.DiskSpaceLow, Text: "full", Data: run.Pack(run.SpaceData{
			SinceLastOKNS: 200 * ms, Stopped: tt.stopped,
		})})
		tt.modify(st)
		if res := mustJudge(t, st.files(t)); res.Reason != tt.want || res.HiddenReason != "" {
			t.Errorf("%s: %s, hiding %q: %s; want %s", tt.name, res.Reason, res.HiddenReason, res.Why, tt.want)
		}
	}
}

func TestDiskShortageLastsFromTheFirstReportUntilTheRunIsStopped(t *testing.T) {
	report := func(at int64, text string, stopped bool) run.Event {
		return run.Event{
			T: at, Type: run.DiskSpaceLow, Text: text,
			Data: run.Pack(run.SpaceData{SinceLastOKNS: s, Stopped: stopped}),
		}
	}
	for _, tt := range []struct {
		name   string
		events []run.Event
		since  int64
		why    string
	}{
		{"no report", []run.Event{{Type: run.RunEnded}}, 0, ""},
		{"a report before the load", []run.Event{report(0, "low", false)}, -s, "low"},
		{
			"reports before and after the stop",
			[]run.Event{report(3*s, "low", false), report(5*s, "full", true), report(6*s, "low", false)},
			2 * s, "full at 5s; the run was stopped",
		},
	} {
		got := (&judgement{rec: &record.Record{Events: tt.events}}).doubtDiskSpace()[0]
		judgetest.AssertEqual(t, tt.name, []any{got.span.Start, got.Why}, []any{tt.since, tt.why})
	}
}

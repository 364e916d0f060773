package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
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
		want   diskSpaceShortage
	}{
		{"no report", []run.Event{{Type: run.RunEnded}}, diskSpaceShortage{}},
		{"a report before the load", []run.Event{report(0, "low", false)}, diskSpaceShortage{-s, false, "low"}},
		{
			"reports before and after the stop",
			[]run.Event{report(3*s, "low", false), report(5*s, "full", true), report(6*s, "low", false)},
			diskSpaceShortage{2 * s, true, "full at 5s"},
		},
	} {
		got, ok := findDiskShortage(&record.Record{Events: tt.events})
		judgetest.AssertEqual(t, tt.name, got, tt.want)
		judgetest.AssertEqual(t, tt.name+": found", ok, tt.want.why != "")
	}
}

func TestFullHostDiskMakesLaterCrashesInconclusiveButNotViolations(t *testing.T) {
	const full = "full at 10s"
	result := func(v run.Verdict, r run.Reason) run.Result { return run.Result{Verdict: v, Reason: r, Why: "x"} }
	with := func(res run.Result, p run.Progress, hidden run.Reason) run.Result {
		res.Progress = p
		res.HiddenReason = hidden
		return res
	}
	warned := func(res run.Result) run.Result {
		res.Warnings = []string{full}
		return res
	}
	withErrors := func(res run.Result) run.Result {
		res.ClientErrors = []run.ClientError{{Text: "no space"}}
		return res
	}
	excused := result(run.Inconclusive, run.DiskFull)
	excused.ExitCode = run.Inconclusive.ExitCode()
	stopped := excused
	excused.Why = full + ", which may explain this: x"
	stopped.Why = full + "; the run was stopped, and what it recorded shows no violation"
	passed := result(run.Pass, run.AllChecksPassed)
	missed := result(run.Fail, run.ExpectationMissed)
	crashed := result(run.Fail, run.NodeEnded)
	hung := result(run.Fail, run.Hang)
	violated := result(run.Violation, run.WriteLost)
	interrupted := result(run.Inconclusive, run.WasInterrupted)
	// A write gap becomes a hang after 5 s.
	earlyHang := with(hung, run.Progress{Verdict: findings.Hang, Start: 5*s - 1}, "")
	lateHang := with(hung, run.Progress{Verdict: findings.Hang, Start: 5 * s, Why: "hang"}, "")
	doubtfulHang := run.Progress{Verdict: findings.Unknown, Start: 5 * s, Why: "hang; but " + full}
	hiddenCrash := with(violated, run.Progress{}, run.NodeEnded)
	lateSuccess := run.Progress{Verdict: findings.OK, Start: 9 * s}
	for _, tt := range []struct {
		name       string
		stoppedRun bool
		crash      *run.Event
		res, want  run.Result
	}{
		{"a pass", false, nil, passed, warned(passed)},
		{"a pass in a stopped run", true, nil, passed, stopped},
		{"a missed expectation without errors", false, nil, missed, warned(missed)},
		{"a missed expectation with errors", false, nil, withErrors(missed), withErrors(excused)},
		{"a violation", true, nil, violated, warned(violated)},
		{"an interrupt", true, nil, interrupted, warned(interrupted)},
		{"a crash before the shortage", false, &run.Event{T: 10*s - 1}, crashed, warned(crashed)},
		{"a crash when the shortage began", false, &run.Event{T: 10 * s}, crashed, excused},
		{"a crash at an unknown time", false, nil, crashed, excused},
		{"a hang before the shortage", false, nil, earlyHang, warned(earlyHang)},
		{"a hang when the shortage began", false, nil, lateHang, with(excused, doubtfulHang, "")},
		{"an earlier crash does not date a hang", false, &run.Event{}, lateHang, with(excused, doubtfulHang, "")},
		{"writes keep succeeding", false, nil, with(passed, lateSuccess, ""), warned(with(passed, lateSuccess, ""))},
		{"a violation hides an earlier crash", false, &run.Event{T: s}, hiddenCrash, warned(hiddenCrash)},
		{"a violation hides a later crash", false, &run.Event{T: 11 * s}, hiddenCrash, warned(violated)},
	} {
		data := run.Pack(run.SpaceData{Stopped: tt.stoppedRun})
		rec := &record.Record{Events: []run.Event{{T: 10 * s, Type: run.DiskSpaceLow, Text: "full", Data: data}}}
		rec.Testbed.FirstFailure = tt.crash
		(&judgement{rec: rec, res: &tt.res}).markInconclusiveIfDiskFull()
		judgetest.AssertEqual(t, tt.name, tt.res, tt.want)
	}
}

func TestHostProblemMakesOnlyFailedExpectationsAndChecksInconclusive(t *testing.T) {
	const doubt = "x; but full"
	res := run.Result{
		Verdict: run.Fail, Why: "x",
		Expectations: []run.Expectation{{Verdict: run.Pass}, {Verdict: run.Fail, Why: "x"}},
		Checks: []run.Check{
			{Verdict: run.Pass},
			{Verdict: run.Fail, Why: "x"},
			{Verdict: run.Fail, Why: "x", Brief: "x"},
			{Verdict: run.Fail, Why: "x", Brief: "x", Output: []string{"99"}},
		},
	}
	(&judgement{res: &res}).makeRunInconclusive(findings.Finding{Reason: run.DiskFull, Why: "full"})
	judgetest.AssertEqual(t, "result", res, run.Result{
		Verdict: run.Inconclusive, ExitCode: run.Inconclusive.ExitCode(), Reason: run.DiskFull,
		Why: "full, which may explain this: x",
		Expectations: []run.Expectation{
			{Verdict: run.Pass},
			{Verdict: run.Inconclusive, Reason: run.DiskFull, Why: doubt, Brief: "x", Caveat: "full"},
		},
		Checks: []run.Check{
			{Verdict: run.Pass},
			{Verdict: run.Inconclusive, Reason: run.DiskFull, Why: doubt},
			{Verdict: run.Inconclusive, Reason: run.DiskFull, Why: doubt, Brief: doubt},
			{Verdict: run.Inconclusive, Reason: run.DiskFull, Why: doubt, Brief: "x", Output: []string{"99"}},
		},
	})
}

package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestExitOfASteeringTestJoinsTheVerdict(t *testing.T) {
	type edits = []judgementEdit
	var (
		passed     = &run.CheckData{}
		refusal    = withRecordedEvent(run.Event{Type: run.Note, Kind: run.RefusedStepNote, Text: "refused"})
		otherNote  = withRecordedEvent(run.Event{Type: run.Note, Text: "note"})
		planned    = func(j *judgement) { j.rec.Plan.Faults = []plan.Fault{{ID: "f1"}} }
		acted      = func(j *judgement) { j.rec.Plan.Actions = []plan.Action{{ID: "a1"}} }
		verified   = withHealedFault("net.delay", run.EffectVerified, nil)
		unverified = withHealedFault("net.delay", run.EffectAbsent, nil)
		unmet      = func(j *judgement) { j.res.Faults[0].Overlap = 0 }
		noRequest  = func(j *judgement) { j.rec.MeasuredOps = history.NewTable(nil) }
	)
	for _, tt := range []struct {
		name         string
		exit         *run.CheckData
		edits        edits
		want         run.Reason
		why, warning string
	}{
		{"passed", passed, edits{verified, otherNote}, run.AllChecksPassed, "1 of 1 checks", ""},
		{"failed", &run.CheckData{ExitCode: 1}, edits{verified}, run.CheckFailed, "the test failed with exit code 1", ""},
		{"too slow", &run.CheckData{Error: "late"}, edits{verified}, run.CheckNotRun, "the test did not finish: late", ""},
		{"no exit", nil, edits{verified}, run.CheckNotRun, "the run ended first", ""},
		{"no fault", passed, nil, run.AllChecksPassed, "", "the test requested no fault and no action"},
		{"no effect", passed, edits{unverified, unmet}, run.FaultHadNoEffect, "", ""},
		{"no request", passed, edits{verified, noRequest}, run.ToolBroken, "sent no request", ""},
		{"only refusals", passed, edits{refusal, refusal}, run.FaultNotFired, "refused", ""},
		{"a refusal and a fault", passed, edits{refusal, planned}, run.FaultNotFired, "refused", ""},
		{"a refusal and an action", passed, edits{refusal, acted}, run.FaultNotFired, "refused", ""},
		{
			"no request during the fault", passed,
			edits{verified, unmet},
			run.AllChecksPassed, "",
			"the test sent no request during f1, so the client impact is not checked",
		},
	} {
		j := newPassingJudgement(t, tt.edits...)
		j.rec.Plan.Load.Tool = &plan.Tool{TimeLimit: time.Minute}
		j.rec.Testbed.Tool = &run.Tool{Exit: tt.exit}
		j.commandChecks = commandChecks(j.rec)
		j.assessTool()
		j.res.Progress = progress.ToolProgress(j.rec, nil)
		j.decideVerdict()

		if j.res.Reason != tt.want || !strings.Contains(j.res.Why, tt.why) {
			t.Errorf("%s: %s (%s), want %s (%s)", tt.name, j.res.Reason, j.res.Why, tt.want, tt.why)
		}
		judgetest.AssertEqual(t, tt.name+": warnings", strings.Join(j.res.Warnings, "\n"), tt.warning)
		judgetest.AssertEqual(t, tt.name+": progress", j.res.Progress.Verdict, run.NotChecked)
	}
}

func TestSteeredRunHasNoSlowdownOnlyIfItsLatenciesAgree(t *testing.T) {
	median := func(latency int64) run.Ops { return run.Ops{OK: 1, Response: run.Quantiles{P50: latency, N: 20}} }
	for _, tt := range []struct {
		name       string
		timeLimit  time.Duration
		during     run.Ops
		diagnosis  run.Diagnosis
		isWithheld bool
	}{
		{"as fast", 1, median(2 * ms), run.Diagnosis{Answer: run.AnswerNoSlowdown}, false},
		{"slower", 1, median(2*ms + 1), run.Diagnosis{Answer: run.AnswerNoSlowdown}, true},
		{"no reply", 1, run.Ops{}, run.Diagnosis{Answer: run.AnswerNoSlowdown}, true},
		{"a timeout", 1, run.Ops{OK: 9, Unknown: 1}, run.Diagnosis{Answer: run.AnswerNoSlowdown}, true},
		{"an error", 1, run.Ops{OK: 9, Fail: 1}, run.Diagnosis{Answer: run.AnswerNoSlowdown}, true},
		{"one stall", 1, run.Ops{OK: 9, Response: run.Quantiles{Max: s}}, run.Diagnosis{Answer: run.AnswerNoSlowdown}, true},
		{"a cause", 1, median(s), run.Diagnosis{Answer: run.AnswerSingleCause}, false},
		{"not steered", 0, median(s), run.Diagnosis{Answer: run.AnswerNoSlowdown}, false},
	} {
		rec := &record.Record{Plan: plan.Plan{Load: plan.Load{Tool: &plan.Tool{TimeLimit: tt.timeLimit}}}}
		res := &run.Result{
			Phases:  []run.Phase{{Ops: map[string]run.Ops{loadmetrics.AllKinds: median(ms)}}},
			Periods: []run.Period{{Ops: tt.during}}, Diagnosis: tt.diagnosis,
		}
		withholdUnfoundedNoSlowdown(rec, res)
		judgetest.AssertEqual(t, tt.name, res.Diagnosis.Answer == run.NotChecked, tt.isWithheld)
	}
}

func TestStoredSteeredRunSaysWhatItsFewRequestsCannotShow(t *testing.T) {
	st := newLoadToolRun(run.Tool{Multiplexed: true, Exit: &run.CheckData{}})
	st.plan.Load.Tool.TimeLimit = time.Minute
	st.plan.Faults = nil
	st.ops = st.ops[:19]

	res := mustJudge(t, st.files(t))
	judgetest.AssertEqual(t, "diagnosis withheld", res.Diagnosis.Answer, run.NotChecked)
	judgetest.AssertEqual(t, "warns of HTTP/2",
		strings.Contains(strings.Join(res.Warnings, ""), "time the calls in the test"), true)
}

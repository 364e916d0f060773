package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func tracedExitAt(at int64) run.Event {
	data := run.Pack(run.ExitData{Signal: "SIGSEGV", Traced: true})
	return run.Event{T: at, Type: run.NodeExited, Node: "n1", Text: "killed by SIGSEGV", Data: data}
}

func TestTracedCrashIsNotTheStoresFailure(t *testing.T) {
	type edits = []judgementEdit
	crashAt := func(at int64) judgementEdit { return withRecordedEvent(tracedExitAt(at)) }
	var (
		crash       = crashAt(s)
		workerCrash = withRecordedEvent(run.Event{T: s, Type: run.Note, Kind: run.TracedCrashNote, Node: "n1"})
		missed      = withParsedExpectation(t, "p50 in recovery < 5ms")
		noRecovery  = withRecordedEvent(run.Event{
			Type: run.StoreFailed, Data: run.Pack(run.FailureData{Span: run.Span{End: 9 * s}, Stage: run.StageReady}),
		})
		hang   = withProgressVerdict(findings.Hang, "")
		search = func(j *judgement) { j.rec.Plan.Search = &plan.Search{Recover: progress.HangThreshold + 1} }
		hungAt = s + int64(progress.HangThreshold)
	)
	for _, tt := range []struct {
		name    string
		edits   edits
		verdict run.Verdict
		reason  run.Reason
	}{
		{"nothing else", edits{crash}, run.Inconclusive, run.NodeEnded},
		{"a missed expectation", edits{crash, missed}, run.Inconclusive, run.NodeEnded},
		{"a worker's crash", edits{workerCrash, missed}, run.Inconclusive, run.NodeEnded},
		{"no recovery", edits{crash, noRecovery}, run.Inconclusive, run.NodeEnded},
		{"a stall that it turns into a hang", edits{crashAt(hungAt), hang}, run.Inconclusive, run.NodeEnded},
		{"an earlier hang", edits{crashAt(hungAt + 1), hang}, run.Fail, run.Hang},
		{"a search's longer limit", edits{crashAt(hungAt + 1), hang, search}, run.Inconclusive, run.NodeEnded},
		{"a later untraced crash", edits{crash, addNodeCrash}, run.Fail, run.NodeEnded},
		{"a violation", edits{crash, addViolation}, run.Violation, run.WriteLost},
	} {
		j := newPassingJudgement(t, tt.edits...)
		j.res.Recovery = &run.Recovery{Class: run.Unavailable, End: 8 * s}
		j.decideVerdict()
		judgetest.AssertEqual(t, tt.name+": recovery", j.res.Recovery.Class, run.RecoveryUnknown)

		res := j.res
		if res.Verdict != tt.verdict || res.Reason != tt.reason {
			t.Errorf("%s: %s, %s (%s), want %s, %s", tt.name, res.Verdict, res.Reason, res.Why, tt.verdict, tt.reason)
		}
		mentions := strings.Count(res.Why+strings.Join(res.Warnings, ""), "had traced")
		judgetest.AssertEqual(t, tt.name+": mentions of the crash", mentions, 1)
	}
}

func TestResultListsAnUntracedCrashBeforeATracedOne(t *testing.T) {
	st := newHealthyRun()
	st.events = append(st.events, tracedExitAt(5*s))
	judgetest.AssertEqual(t, "ended in a traced crash", mustJudge(t, st.files(t)).EndedInTracedCrash(), true)

	st.events = append(st.events,
		run.Event{T: 6 * s, Type: run.NodeExited, Node: "n2", Data: run.Pack(run.ExitData{ExitCode: 1})})
	judgetest.AssertEqual(t, "first failed node", mustJudge(t, st.files(t)).FailedNodes[0].Node, "n2")
}

func TestResultNamesTheNodeOfATracedCrashOnce(t *testing.T) {
	worker := run.Event{T: 5 * s, Type: run.Note, Kind: run.TracedCrashNote, Node: "n1", Text: "a worker crashed"}
	for want, crash := range map[string]run.Event{"a worker crashed before": worker, "n1": tracedExitAt(5 * s)} {
		st := newHealthyRun()
		st.events = append(st.events, crash)

		res := mustJudge(t, st.files(t))
		if len(res.FailedNodes) != 1 || !res.FailedNodes[0].Traced || !strings.Contains(res.Why, want) {
			t.Errorf("got %q and the nodes %+v, want %q and one traced node", res.Why, res.FailedNodes, want)
		}
	}
}

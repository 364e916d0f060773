package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestStoreFailureCausedByHostOpenFileLimitIsInconclusive(t *testing.T) {
	crash := func(why string) func(*fakeRun) {
		return func(st *fakeRun) {
			st.addEvent(run.Event{
				T: 8 * s, Type: run.NodeExited, Node: "n1", Text: "exit 1: " + why, Data: run.Pack(run.ExitData{}),
			})
		}
	}
	emfile := crash("open 17.sst: Too many open files")
	for _, tt := range []struct {
		name   string
		limit  int
		modify func(*fakeRun)
		want   run.Reason
	}{
		{"a node crashes", 1024, emfile, run.FileLimit},
		{"a node crashes for another reason", 1024, crash("assertion failed"), run.NodeEnded},
		{"a node crashes under a high limit", 1 << 20, emfile, run.NodeEnded},
		{"a node crashes in a run without a recorded limit", 0, emfile, run.NodeEnded},
		{"a node crashes under the scenario's own limit", 1024, func(st *fakeRun) {
			emfile(st)
			st.plan.Target.Groups = []plan.Group{{Name: plan.StoreGroup, Count: 3, Serves: true, Program: &plan.Program{
				Container: &plan.Container{Ulimits: map[string][2]int64{"nofile": {99, 99}}},
			}}}
		}, run.NodeEnded},
		{"the clients cannot connect", 1024, func(st *fakeRun) {
			st.plan.Expect = []plan.Expectation{{Text: "errors in baseline < 1%"}}
			st.setOutcomes(2*s, 3*s, history.Fail, ms, "dial tcp: socket: too many open files")
		}, run.FileLimit},
	} {
		st := newHealthyRun()
		st.manifest.Host.FileLimit = tt.limit
		tt.modify(st)
		if res := mustJudge(t, st.files(t)); res.Reason != tt.want {
			t.Errorf("%s: %s, %s: %s; want %s", tt.name, res.Verdict, res.Reason, res.Why, tt.want)
		}
	}
}

func TestOpenFileLimitIsBlamedOnlyIfAnErrorSaysFileDescriptorsRanOut(t *testing.T) {
	const emfile = "Too many open files"
	ownLimit := plan.Target{Nodes: 2, Resources: plan.ResourceMap{"n1": {Files: 99}}}
	otherLimits := plan.Target{
		Resources: plan.ResourceMap{"n1": {CPU: 50}},
		Groups: []plan.Group{
			{Count: 1},
			{Count: 1, Program: &plan.Program{}},
			{Count: 1, Program: &plan.Program{Container: &plan.Container{}}},
		},
	}
	result := func(verdict run.Verdict, reason run.Reason) run.Result {
		return run.Result{Verdict: verdict, Reason: reason, Why: emfile}
	}
	crash := result(run.Fail, run.NodeEnded)
	failedNode := func(n run.FailedNode) run.Result {
		return run.Result{Verdict: run.Fail, Reason: run.NodeEnded, FailedNodes: []run.FailedNode{n}}
	}
	for _, tt := range []struct {
		name    string
		limit   int
		target  plan.Target
		res     run.Result
		excused bool
	}{
		{"a limit just below the usual one", 65534, plan.Target{}, crash, true},
		{"the usual limit of a server", 65535, plan.Target{}, crash, false},
		{"a pass", 1024, plan.Target{}, result(run.Pass, run.AllChecksPassed), false},
		{"a violation", 1024, plan.Target{}, result(run.Violation, run.WriteLost), false},
		{"an interruption", 1024, plan.Target{}, result(run.Inconclusive, run.WasInterrupted), false},
		{"a full disk", 1024, plan.Target{}, result(run.Inconclusive, run.DiskFull), false},
		{"the scenario's own limit", 1024, ownLimit, crash, false},
		{"that limit is another node's", 1024, ownLimit, failedNode(run.FailedNode{Node: "n2", State: emfile}), true},
		{"that limit does not apply to brownout", 1024, ownLimit, result(run.Inconclusive, run.TestbedBroken), true},
		{"the scenario sets other limits", 1024, otherLimits, crash, true},
		{"a node's log", 1024, plan.Target{}, failedNode(run.FailedNode{LogTail: []string{emfile}}), true},
		{
			"musl's message", 1024,
			plan.Target{},
			failedNode(run.FailedNode{State: "No file descriptors available"}), true,
		},
	} {
		rec := &record.Record{Plan: plan.Plan{Target: tt.target}}
		rec.Manifest.Host.FileLimit = tt.limit
		(&judgement{rec: rec, res: &tt.res}).markInconclusiveIfOutOfFiles()
		judgetest.AssertEqual(t, tt.name, tt.res.Reason == run.FileLimit, tt.excused)
	}
}

// The progress verdict "stalled" stays as it is.
func TestHangIsInconclusiveIfHostOpenFileLimitWasReached(t *testing.T) {
	const why = "a process ran out of open files under the host's limit of 1024"
	for verdict, want := range map[string]run.Progress{
		findings.Hang:    {Verdict: findings.Unknown, Why: "no writes; but " + why},
		findings.Stalled: {Verdict: findings.Stalled, Why: "no writes"},
	} {
		rec := &record.Record{}
		rec.Manifest.Host.FileLimit = 1024
		res := run.Result{
			Verdict: run.Fail, Reason: run.NodeEnded, HiddenReason: run.ExpectationMissed, Why: "too many open files",
			Progress: run.Progress{Verdict: verdict, Why: "no writes"},
		}
		(&judgement{rec: rec, res: &res}).markInconclusiveIfOutOfFiles()
		judgetest.AssertEqual(t, verdict, res, run.Result{
			Verdict: run.Inconclusive, ExitCode: run.Inconclusive.ExitCode(), Reason: run.FileLimit,
			Why: why + ", which may explain this: too many open files", Progress: want,
		})
	}
}

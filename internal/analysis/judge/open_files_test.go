package judge

import (
	"testing"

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

package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestFailedStartListsIgnoredComposeKeys(t *testing.T) {
	service := func(name string, keys ...string) plan.Group {
		return plan.Group{Name: name, Program: &plan.Program{Container: &plan.Container{Service: name, Ignored: keys}}}
	}
	var rec record.Record
	rec.Plan.Target.Groups = []plan.Group{service("app", "a", "b", "c", "d"), service("db", "pid")}
	rec.Nodes = plan.Layout{{Name: "n1", Group: "app"}, {Name: "n2", Group: "db"}}
	rec.FailedNodes = []run.FailedNode{{Node: "n2"}}
	for kind, want := range map[run.Reason]string{
		run.NeverReady: "db exited; possible cause: brownout ignores pid of db, a of app, b of app, c of app, 1 more",
		run.Hang:       "db exited",
	} {
		if got := withIgnoredComposeKeys(&rec, findings.Finding{Reason: kind, Why: "db exited"}).Why; got != want {
			t.Errorf("%s: %q, want %q", kind, got, want)
		}
	}
}

func TestIgnoredComposeKeysAreListedOnlyForFailureAtStart(t *testing.T) {
	const cause = "failed; possible cause: brownout ignores "
	for _, tt := range []struct {
		name       string
		stage      run.Stage
		failedStep string // the node on which a setup step failed
		app, db    []string
		want       string
	}{
		{"at the start", run.StageStart, "", []string{"a"}, []string{"b"}, cause + "a of app, b of db"},
		{"a step failed on db", run.StageStart, "n2", []string{"a"}, []string{"b"}, cause + "b of db, a of app"},
		{
			"as many keys as are listed", run.StageStart, "",
			[]string{"a", "b", "c", "d"},
			nil, cause + "a of app, b of app, c of app, d of app",
		},
		{"no ignored keys", run.StageStart, "", nil, nil, "failed"},
		{"after the run", run.StageReady, "", []string{"a"}, nil, "failed"},
	} {
		rec := &record.Record{Events: []run.Event{{Type: run.StepFailed, Node: tt.failedStep}}}
		rec.Testbed.StoreFailure = &run.FailureData{Stage: tt.stage}
		rec.Nodes = plan.Layout{{Name: "n1", Group: "app"}, {Name: "n2", Group: "db"}}
		rec.Plan.Target.Groups = []plan.Group{
			{Name: "built-in"},
			{Name: "plain", Program: &plan.Program{}},
			{Name: "app", Program: &plan.Program{Container: &plan.Container{Service: "app", Ignored: tt.app}}},
			{Name: "db", Program: &plan.Program{Container: &plan.Container{Service: "db", Ignored: tt.db}}},
		}
		judgetest.AssertEqual(t, tt.name,
			withIgnoredComposeKeys(rec, findings.Finding{Reason: run.HostBusy, Why: "failed"}).Why, tt.want)
	}
}

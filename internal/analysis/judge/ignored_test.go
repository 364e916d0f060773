package judge

import (
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestFailedStartListsIgnoredComposeKeys(t *testing.T) {
	service := func(name string, keys ...string) plan.Group {
		return plan.Group{Name: name, Program: &plan.Program{Container: &plan.Container{Service: name, Ignored: keys}}}
	}
	var rec record
	rec.plan.Target.Groups = []plan.Group{service("app", "a", "b", "c", "d"), service("db", "pid")}
	rec.nodes = plan.Layout{{Name: "n1", Group: "app"}, {Name: "n2", Group: "db"}}
	rec.failedNodes = []run.FailedNode{{Node: "n2"}}
	for kind, want := range map[run.Reason]string{
		run.NeverReady: "db exited; possible cause: brownout ignores pid of db, a of app, b of app, c of app, 1 more",
		run.Hang:       "db exited",
	} {
		if got := rec.withIgnoredComposeKeys(finding{kind, "db exited"}).why; got != want {
			t.Errorf("%s: %q, want %q", kind, got, want)
		}
	}
}

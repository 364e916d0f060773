package livecluster

import (
	"errors"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/cluster"
)

func TestSuggestedRemedyNamesTheScenarioFieldThatFailed(t *testing.T) {
	failed := errors.New("failed")
	n1 := &cluster.NotReadyError{Node: "n1", Err: failed}
	bad := func(kind, node string) Step { return Step{Kind: kind, Node: node, Error: "failed"} }
	for _, tt := range []struct {
		err   error
		steps []Step
		want  string
	}{
		{&cluster.StepError{Step: "setup[1]"}, nil, "setup[1]"},
		{&cluster.NotReadyError{Err: failed, Group: &cluster.ReplicaGroup{Statuses: []cluster.Status{{Node: "n1"}}}}, nil, "leader: n1"},
		{n1, []Step{bad(StepReady, "n1"), bad(StepNode, "n1")}, "foreground"},
		{n1, []Step{bad(StepReady, "n1"), bad(StepNode, "n2")}, "target.ready"},
		{n1, []Step{bad(StepReady, "n1"), {Kind: StepReady, Node: "n1"}, bad(StepLeader, "n1")}, "target.leader"},
		{failed, []Step{bad(StepRead, "n1")}, "target.client"},
		{failed, []Step{bad(StepLoad, "")}, "workload.command"},
	} {
		if got := suggestRemedy(tt.err, tt.steps); !strings.Contains(got, tt.want) {
			t.Errorf("%v after %v: %q, want %q", tt.err, tt.steps, got, tt.want)
		}
	}
}

func TestRemedyNamesAMissingFileOfTheScenario(t *testing.T) {
	dir := fstest.MapFS{"main.py": {}, "store/__init__.py": {}, "util.js": {}}
	for log, want := range map[string]string{
		"ModuleNotFoundError: No module named 'store'": "./store]",
		"Error: Cannot find module './util'":           "./util.js]",
		"main.py: No module named 'yaml'":              "",
		"the store is read-only":                       "",
	} {
		if _, got, _ := strings.Cut(suggestShow(log, dir, []string{"python3", "./main.py"}), "show: ["); got != want {
			t.Errorf("%s: %q, want %q", log, got, want)
		}
	}
}

func TestNodePairParsingAllowsDashesInNames(t *testing.T) {
	info := Info{Nodes: []NodeInfo{{Name: "db"}, {Name: "db-1"}, {Name: "db-2"}}}
	for text, want := range map[string]string{
		"db-1-db-2": "db-1 db-2", "db-db-1": "db db-1", "client-db-2": "client db-2", "x-y-z": "x y-z",
	} {
		if a, b := info.Pair(text); a+" "+b != want {
			t.Errorf("%s: %s and %s, want %s", text, a, b, want)
		}
	}
}

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// setupStepsScenario has a cluster that gets a leader only through its setup steps. The node of the group "late" starts
// only after the group "early" is ready.
const setupStepsScenario = `version: 1
name: steps
target:
  kind: exec
  port: 7000
  client: [sh, -c, 'while read l; do echo ''{"outcome":"ok"}''; done']
  command: serve-http {ip}:7000
  leader: {shell: "cat /run/role | head -1"}
  groups:
    late:  {after: early, init: "bash -c ': </dev/tcp/{early.ip}/7000'"}
    early: {init: "echo {group} >> {data}/init", ready: {log: ^Serving HTTP}}
    aside: {replica: false, port: 0, command: sleep 1000}
  setup:
    - {on: all, command: "echo follower > /run/role"}
    - {on: early, command: "echo leader > /run/role"}
    - {on: leader, retry: true, command: "echo >> /notes/tries; test $(wc -l < /notes/tries) = 2"}
workload: {mix: {get: 100%}, load: {rate: 20/s, clients: 1}}
timeline: {baseline: 1s}
`

func TestLiveNodeGroupsStartInOrderAndRunSetupSteps(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.Program("bash"))
	_, file := writeScenario(t, setupStepsScenario)
	res, dir := runForResult(t, file)
	var got []string
	for line := range strings.Lines(readFileText(t, filepath.Join(dir, run.EventsFile))) {
		var e run.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatal(err)
		}
		if e.Type == run.StepDone || (e.Type == run.LeaderChanged && e.Node != "") {
			got = append(got, e.Kind+":"+e.Group)
		}
	}
	want := []string{"setup[0]:late", "setup[0]:early", "setup[1]:early", "setup[2]:early", ":early"}
	if !slices.Equal(slices.Compact(got), want) {
		t.Errorf("events %q, want %q: %s", got, want, res.Why)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "nodes/n2/data/init")); string(b) != "early\n" {
		t.Errorf("init wrote %q, %v", b, err)
	}
}

func TestLiveFailedSetupStepIsReportedAsSetupFailure(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.Program("bash"))
	_, file := writeScenario(t, setupStepsScenario)
	for set, want := range map[string][]string{
		"target.groups.early.init=echo disk $((6*7)); exit 3":  {"init failed on n2: exit code 3", "disk 42"},
		"target.setup[1].command=echo sql $((6*7)) >&2; false": {"setup[1] failed on n2", "sql 42"},
		"target.groups.early.ready={shell: \"true; nosuch\"}":  {"probe failed on n2: exit code 127", "not found"},
	} {
		res, _ := runForResult(t, file, set, "target.start_timeout=10m")
		if res.Reason != run.SetupFailed || !strings.Contains(res.Why, want[0]) || !strings.Contains(res.Why, want[1]) {
			t.Errorf("%s: %s: %s; want %q", set, res.Reason, res.Why, want)
		}
	}
}

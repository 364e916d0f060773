package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// The scenario's six operator actions are all due at the same time, so they run in sequence. The last action exits with
// an error, which makes the run inconclusive.
func TestLiveOperatorActionsRunInSequenceAndAreVerified(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: actions
target: {kind: kvserver, nodes: 3}
workload: {keys: {count: 30}, load: {rate: 100/s}, endpoints: any}
timeline:
  baseline: 300ms
  actions:
    - {at: 0s, store.snapshot: {}}
    - {at: 0s, member.add: {}}
    - {at: 0s, leader.move: {to: n4}}
    - {at: 0s, member.remove: {on: n1}}
    - {at: 0s, node.restart: {on: n2, config: {codec: json}}}
    - {at: 0s, exec: {on: n4, command: "echo {name} refuses; exit 3"}}
  recovery: 500ms
`)
	stdout, stderr, _ := runBrownoutIn(t, dir, "run", file, "--out", "r", "-o", "json", "--no-stacks")
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil || len(res.Actions) != 6 {
		t.Fatalf("stdout is not a result with 6 actions: %v\n%s\n%s", err, stdout, stderr)
	}
	for _, a := range res.Actions[:5] {
		if a.Verified != run.EffectVerified {
			t.Errorf("%s %s: %s", a.ID, a.Kind, a.Why)
		}
	}
	last := res.Actions[5]
	if res.Verdict != run.Inconclusive || !strings.Contains(last.Rejected, "exit code 3: n4 refuses") {
		t.Errorf("%s (%s); rejected: %q", res.Verdict, res.Why, last.Rejected)
	}
	if p := res.Phases[len(res.Phases)-1]; p.Name != "recovery" || p.Start < last.Start {
		t.Errorf("the last phase is %s from %d ns, want recovery after the last action at %d ns", p.Name, p.Start, last.Start)
	}
	var compared []string
	for _, r := range res.Replicas.States {
		compared = append(compared, r.Node)
	}
	if r := res.Replicas; r.Verdict != "ok" || !slices.Equal(compared, []string{"n2", "n3", "n4"}) {
		t.Errorf("replicas %v: %s %s", compared, r.Verdict, r.Why)
	}
	if c := res.Consistency; c.Verdict != "ok" {
		t.Errorf("consistency: %s %s", c.Verdict, c.Why)
	}
}

// A node that was removed without knowing it could win an election with the vote of a wiped node.
func TestLiveNoNodeIsWipedWhileAnotherRemovalIsInDoubt(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: removal-in-doubt
target:
  kind: exec
  nodes: 4
  leaders: none
  port: 8000
  command: serve-http {ip}:8000
  client: [sh, -c, 'while read l; do echo ''{"outcome":"ok"}''; done']
  actions:
    member.add: "true"
    member.remove: {command: "test {node.name} != n2", verify: "true"}
workload: {mix: {get: 100%}, load: {rate: 20/s, clients: 1}}
timeline:
  baseline: 100ms
  actions:
    - {at: 0s, member.remove: {on: n1}}
    - {at: 0s, member.add: {on: n1}}
    - {at: 0s, member.remove: {on: n2}}
    - {at: 0s, member.remove: {on: n3}}
    - {at: 0s, member.add: {on: n3}}
  recovery: 100ms
`)

	stdout, stderr, _ := runBrownoutIn(t, dir, "run", file, "--out", "r", "-o", "json", "--no-stacks")
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil || len(res.Actions) != 5 {
		t.Fatalf("stdout is not a result with 5 actions: %v\n%s\n%s", err, stdout, stderr)
	}

	if before := res.Actions[1]; before.Verified != run.EffectVerified {
		t.Errorf("without a doubt, n1 was not added: %s", before.Why)
	}
	if after := res.Actions[4]; !strings.Contains(after.Why, "change of n2 is unknown, so the data of n3 are kept") {
		t.Errorf("with a doubt about n2, the addition of n3 says: %s", after.Why)
	}
}

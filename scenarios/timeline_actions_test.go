package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
)

// scenarioWithActions returns a scenario file with the given target, and with all actions on line 6.
func scenarioWithActions(target, actions string) []byte {
	const text = "version: 1\nname: acts\ntarget: {%s}\ntimeline:\n  baseline: 2s\n  actions: [%s]\n  recovery: 1s\n"
	return fmt.Appendf(nil, text, target, actions)
}

// execTarget is the YAML of a target that runs a user's program.
const execTarget = "kind: exec, command: store, port: 7000, client: redis"

func TestResolveConvertsOperatorActionsToPlan(t *testing.T) {
	s, err := Parse(scenarioWithActions(`kind: etcd, actions: {store.snapshot: {command: backup, verify: "test -s /data/b"}}`,
		`{at: 3s, member.add: {}}, {at: 1s, member.add: {}}, {at: 4s, for: 2s, leader.move: {to: n5}}, `+
			`{at: 0s, node.restart: {config: {version: 3.7, election: 2000ms}}}, {at: 0s, store.snapshot: {}}`),
		"x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := ResolveBrief(s, 1, "v0")
	if err != nil {
		t.Fatal(err)
	}
	const sec = time.Second
	none := plan.Params{}
	want := []plan.Action{
		{ID: "a1", Kind: "member.add", At: 5 * sec, For: sec, On: "n5", Params: none, Line: 6},
		{ID: "a2", Kind: "member.add", At: 3 * sec, For: sec, On: "n4", Params: none, Line: 6},
		{ID: "a3", Kind: "leader.move", At: 6 * sec, For: 2 * sec, On: "leader", Params: plan.Params{"to": "n5"}, Line: 6},
		{
			ID: "a4", Kind: "node.restart", At: 2 * sec, For: sec, On: "all", Params: none, Line: 6,
			Config: map[string]string{"version": "3.7", "election": "2s"},
		},
		{
			ID: "a5", Kind: "store.snapshot", At: 2 * sec, For: sec, On: "leader", Params: none, Line: 6,
			Commands: &plan.Commands{Run: []string{"backup"}, Verify: []string{"test", "-s", "/data/b"}},
		},
	}
	if diff := cmp.Diff(want, p.Actions); diff != "" {
		t.Error(diff)
	}
	if got := p.Phases[1]; got != (plan.Phase{Name: "fault", Start: 2 * sec, End: 8 * sec}) {
		t.Errorf("the phase of the actions is %+v", got)
	}
}

func TestInvalidOperatorActionsAreRejected(t *testing.T) {
	for _, tt := range []struct{ target, actions, msg string }{
		{"kind: zookeeper", "{at: 0s, leader.move: {}}", "the target zookeeper has no leader.move"},
		{"kind: redis", "{at: 0s, store.defragment: {}}", "the target redis has no store.defragment"},
		{execTarget, "{at: 0s, store.compact: {}}", "target.actions: {store.compact: COMMAND}"},
		{execTarget, "{at: 0s, node.restart: {config: {gc: g1}}}", "the target exec has no settings"},
		{"kind: etcd", "{at: 0s, node.restart: {env: {A: b}}}", "command and env need a target of kind exec"},
		{"kind: etcd", "{at: 0s, node.restart: {gogc: 400}}", "the target etcd has no gogc"},
		{"kind: etcd", "{at: 0s, node.restart: {config: {reads: serializable}}}", "reads cannot change during a run"},
		{"kind: etcd", "{at: 0s, node.restart: {config: {election: 200ms}}}", "less than 5 times heartbeat"},
		{"kind: etcd", "{at: 0s, node.restart: {config: {heap: 1GiB}}}", "heap"},
		{"kind: etcd", "{at: 0s, member.add: {on: n2}}", "n2 is already a member"},
		{"kind: etcd", "{at: 0s, member.add: {on: n7}}", "neither a node nor the next new one"},
		{"kind: etcd", "{at: 0s, member.remove: {on: all}}", "leaves no member"},
		{"kind: etcd", "{at: 0s, leader.move: {to: n4}}, {at: 1s, member.add: {}}", "n4 is added only later"},
		{"kind: nats", "{at: 0s, member.remove: {on: n1}}, {at: 1s, member.add: {on: n1}}", "a removed server"},
		{"kind: nats, nodes: 1", "{at: 0s, member.add: {}}", "is not clustered"},
		{"kind: etcd", "{at: 0s, exec: {on: n1}}", "exec has no command"},
		{"kind: etcd", `{at: 0s, exec: {command: "echo {nmae}"}}`, "unknown placeholder {nmae}"},
		{"kind: etcd", "{at: 0s, load.thin: {to: 50%}}", "write it in timeline.fixes"},
	} {
		_, err := Parse(scenarioWithActions(tt.target, tt.actions), "x.yaml")
		if err == nil || !strings.Contains(err.Error(), "x.yaml:6:") || !strings.Contains(err.Error(), tt.msg) {
			t.Errorf("%s, %s:\n%v\nwant %q in line 6", tt.target, tt.actions, err, tt.msg)
		}
	}
	_, err := Parse(scenarioWithActions(execTarget+", actions: {store.compact: compact}",
		"{at: 0s, store.compact: {}}"), "x.yaml")
	if err == nil || !strings.Contains(err.Error(), "x.yaml:3:") || !strings.Contains(err.Error(), "cannot verify") {
		t.Errorf("a mapped compaction without verify: %v", err)
	}
}

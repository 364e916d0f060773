package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

const steeredSource = `version: 1
name: steered
workload: {command: pytest}
timeline: {steered: true}
expect: [p99 during slow < 3x baseline, errors < 1%]
`

func steeredPlan(tb testing.TB, source string) *plan.Plan {
	tb.Helper()
	s, err := Parse([]byte(source), "steered.yaml")
	if err != nil {
		tb.Fatal(err)
	}
	p, err := Resolve(s, 7, "test")
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func TestSteeredTimelineLeavesEverythingToTheLoadTool(t *testing.T) {
	for override, want := range map[string]string{
		"timeline.time_limit=1m": "<nil>",
		"timeline.baseline=1s":   "a steered timeline has no baseline",
		"workload={timeout: 1s}": "needs a program that steers it",
	} {
		_, _, err := parse([]byte(steeredSource), "steered.yaml", []string{override})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", override, err, want)
		}
	}
}

func TestRequestedFaultReadsNoFileAndNoVariable(t *testing.T) {
	t.Setenv("DELAY", "5ms")
	trace := filepath.Join(t.TempDir(), "trace")
	if err := os.WriteFile(trace, []byte("5ms\n7ms\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := steeredPlan(t, steeredSource)

	for entry, want := range map[string]string{
		`{"net.delay":{"from":"leader","add":"5ms"}}`:        "<nil>",
		`net.delay: {from: leadr, add: 5ms}`:                 `fault net.delay.from: unknown selector "leadr" — did you mean "leader"?`,
		`net.delay: {from: n1, add: "${DELAY}"}`:             "${DELAY}",
		`net.delay: {from: n1, trace: "@` + trace + `"}`:     "cannot make brownout read a file",
		`net.rate: {from: n1, trace: ["@` + trace + `"]}`:    "cannot make brownout read a file",
		`{at: 1s, net.delay: {from: n1, add: 5ms}}`:          "at is for scenario files only",
		`{extends: a.yaml, net.delay: {from: n1, add: 5ms}}`: "extends",
		`node.restart: {on: n1}`:                             "node.restart is an action",
		`[]`:                                                 "expected one entry",
		``:                                                   "expected one entry",
	} {
		_, err := Entries{}.ParseFault(entry, p)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", entry, err, want)
		}
	}

	// The command line reads the file itself, and sends its values.
	_, entry, argsErr := Entries{}.ParseArgs("net.delay", []string{"from=n1", "trace=@" + trace}, p)
	f, err := Entries{}.ParseFault(entry, p)
	if f.Params.String("trace") != "5ms, 7ms" {
		t.Errorf("%s: got %v (%v, %v), want the values of the trace", entry, f.Params, argsErr, err)
	}
}

func TestRequestedActionBringsNoCommandAndFollowsTheMembership(t *testing.T) {
	p := steeredPlan(t, steeredSource)
	p.Actions = []plan.Action{{Kind: plan.MemberRemove, On: "n3"}}

	for entry, want := range map[string]string{
		`node.restart: {on: n1}`:             "<nil>",
		`node.restart: {on: n1, verify: id}`: "cannot give node.restart a command",
		`exec: {on: n1, command: id}`:        "cannot give exec a command",
		`member.add: {on: n3}`:               "<nil>",
		`member.add: {on: n2}`:               "n2 is already a member",
		`member.add: {}`:                     "no spare node",
	} {
		_, err := Entries{}.ParseAction(entry, p)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", entry, err, want)
		}
	}
}

func TestFixedTimelineRepeatsTheStepsAsTheyHappened(t *testing.T) {
	const ms, origin = time.Millisecond, 4 * time.Second
	steps := []struct {
		entry        string
		lasted, want time.Duration
	}{
		{`{"name":"slow","net.delay":{"from":"n1","add":"5ms"}}`, 1234 * ms, 1234 * ms},
		{`{name: slow, for: 1m, net.loss: {from: n1, percent: 5%}}`, 900 * ms, 900 * ms},
		{`process.pause: {on: n1, length: 1s}`, 1030 * ms, 1000 * ms},
		{`process.pause: {on: n1}`, 700 * ms, 700 * ms},
		{`process.pause: {on: n1, length: 9s}`, 500 * ms, 500 * ms},
		{`process.kill: {on: n1}`, 700 * ms, 700 * ms},
		{`code.delay: {on: n1, function: "${unset}", add: 5ms}`, 700 * ms, 700 * ms},
	}
	p := steeredPlan(t, steeredSource)
	p.Phases = []plan.Phase{{Name: "baseline", End: origin}}
	p.Actions = []plan.Action{{ID: "a1", At: time.Minute}}
	entries := map[string]string{"a1": "node.restart: {on: n2}"}
	for i, step := range steps {
		f, err := Entries{}.ParseFault(step.entry, p)
		if err != nil {
			t.Fatal(err)
		}
		f.ID, f.Start = faultID(i), origin*time.Duration(i+1)
		f.End = f.Start + step.lasted
		p.Faults = append(p.Faults, f)
		entries[f.ID] = step.entry
	}

	source, err := Entries{}.FixedTimeline([]byte(steeredSource), p, entries, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	fixed := steeredPlan(t, string(source))
	if fixed.Load.Tool != nil || len(fixed.Faults) != len(steps) || fixed.Actions[0].At != time.Minute {
		t.Fatalf("want all steps and brownout's own clients:\n%s", source)
	}
	for i, f := range fixed.Faults {
		if f.Start != p.Faults[i].Start || f.End-f.Start != steps[i].want {
			t.Errorf("%s lasts from %v to %v, want %v from %v", steps[i].entry, f.Start, f.End, steps[i].want, p.Faults[i].Start)
		}
	}
}

func TestFixedTimelineLeavesTimeForARestart(t *testing.T) {
	const s = time.Second
	p := steeredPlan(t, steeredSource)
	p.Phases = []plan.Phase{{Name: "baseline", End: 4 * s}}
	p.Faults = []plan.Fault{{ID: "f1", Kind: "process.kill", Start: 4 * s, End: 6 * s}}
	p.Actions = []plan.Action{{ID: "a1", At: 5 * s}, {ID: "a2", At: 6 * s}, {ID: "a3", At: 9 * s}}
	const restart = "node.restart: {on: n2}"
	entries := map[string]string{"f1": "process.kill: {on: n1}", "a1": restart, "a2": restart, "a3": restart}

	source, err := Entries{}.FixedTimeline([]byte(steeredSource), p, entries, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	actions := steeredPlan(t, string(source)).Actions
	if got := fmt.Sprint(actions[0].At, actions[1].At, actions[2].At); got != "5s 8s 11s" {
		t.Errorf("the actions start at %s, want only those after the kill to be 2s late", got)
	}
}

func TestFixedTimelineKeepsTheLoadToolOfATargetWithoutAClient(t *testing.T) {
	source := steeredSource + "target: {kind: exec, command: server, port: 80}\n"
	fixed, err := Entries{}.FixedTimeline([]byte(source), steeredPlan(t, source), nil, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	load := steeredPlan(t, string(fixed)).Load
	if load.Tool == nil || load.IsSteered() {
		t.Errorf("want the load tool without steering:\n%s", fixed)
	}
}

func FuzzRequestedEntry(f *testing.F) {
	for _, entry := range []string{
		`{"net.delay":{"from":"n1","add":"5ms"}}`, `process.kill:`, `process.pause: [1]`, `{}`, `leader.move: {}`, `null`,
	} {
		f.Add(entry)
	}
	p := steeredPlan(f, steeredSource)

	f.Fuzz(func(t *testing.T, entry string) {
		fault, err := Entries{}.ParseFault(entry, p)
		if err == nil && (fault.Kind == "" || fault.When != nil) {
			t.Errorf("accepted the fault %+v", fault)
		}
		action, err := Entries{}.ParseAction(entry, p)
		if err == nil && (action.Kind == "" || action.Commands != nil) {
			t.Errorf("accepted the action %+v", action)
		}
	})
}

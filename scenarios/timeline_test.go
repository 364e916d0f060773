package scenarios

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

func TestNamesChangeNothingElseInThePlan(t *testing.T) {
	source := scenarioWithFault(`  - {name: cut, at: 0s, for: 5s, net.partition: {isolate: n1}}
  - {when: {on: n2, log: x, after: cut}, process.kill: {on: n2}}
  actions: [{name: handover, at: 1s, leader.move: {}}]
  fixes: [{at: 2s, fault.heal: {fault: cut}}]
expect:
  - errors during cut < 1%
  - errors during f1 < 1%
  - errors during handover < 1%
  - time_to_recover(cut) < 1s
  - time_to_catch_up(cut) < 1s
  - majority makes progress during cut`)
	named, err := Parse([]byte(source), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	toIDs := strings.NewReplacer("name: cut, ", "", "name: handover, ", "", "cut", "f1", "handover", "a1")
	unnamed, err := Parse([]byte(toIDs.Replace(source)), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}

	if diff := diffPlans(t, unnamed, named, cmpopts.IgnoreTypes(plan.Expectation{}),
		cmpopts.IgnoreFields(plan.Fault{}, "Name"), cmpopts.IgnoreFields(plan.Fix{}, "Name")); diff != "" {
		t.Error(diff)
	}
	p, _ := ResolveBrief(named, 0, "test") // diffPlans has resolved it
	if entries := metric.ScopeOf(p).Entries; p.FaultID("cut") != "f1" || entries[2].Name != "handover" {
		t.Errorf("the plan has the entries %v", entries)
	}
}

func TestDuplicateAndAmbiguousNamesAreRejected(t *testing.T) {
	for name, want := range map[string]string{
		"Crash": "timeline.faults[0] has it too", "burst": "timeline.load[0] has it too",
		"f2": "also an id", "h1": "also an id", "baseline": "also a phase", "exec": "keyword",
		"n2": "also a node", "leader": "also a node", "disk.delay": "invalid name", "Hand over": "name: hand-over",
	} {
		errs := parseErrors(scenarioWithFault("  - {name: crash, at: 0s, for: 1s, process.kill: {on: n1}}\n" +
			"  load: [{name: burst, at: 0s, for: 1s, rate: 2x}]\n" +
			"  actions: [{name: " + name + ", at: 1s, leader.move: {}}]"))
		if len(errs) != 1 || !strings.Contains(errs.Error(), want) {
			t.Errorf("%s: want one error with %q, got %v", name, want, errs)
		}
	}
}

func TestFaultOnTheCommandLineTakesANameUnlessItsKindHasThatParameter(t *testing.T) {
	if f, err := ParseFault("process.kill", []string{"on=n1", "name=crash"}, 3, 1, false); f.Name != "crash" {
		t.Errorf("%+v, %v", f, err)
	}
	target := plan.Target{Kind: "exec", Nodes: 3, Program: &plan.Program{Command: []string{"db"}, Port: 1}}
	if f, err := ParseFaultFor("dns.error", []string{"on=n1", "name=n2"}, target); f.Params.String("name") != "n2" {
		t.Errorf("%+v, %v", f, err)
	}
}

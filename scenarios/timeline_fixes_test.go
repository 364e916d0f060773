package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
)

// scenarioWithFixes returns a scenario file with two faults and the given fixes.
func scenarioWithFixes(fixes string) string {
	return fmt.Sprintf(`version: 1
name: fixed
target: {kind: kvserver, nodes: 3, config: {lock: sharded, lock_shards: 8}}
workload: {load: {rate: 100/s}}
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 16s, cpu.quota: {on: leader, percent: 30%%}}
    - {at: 4s, for: 4s, disk.delay: {on: leader, add: 20ms}}
  fixes:
%s
  recovery: 1s
expect: [p50(put) in fixed < 0.5x fault]
`, fixes)
}

func TestResolveConvertsMitigationsToPlan(t *testing.T) {
	s, err := Parse([]byte(scenarioWithFixes(`    - {at: 8s, limit.raise: {fault: f1, to: 200%}}
    - {at: 9s, leader.move: {to: n2}}
    - {at: 10s, node.restart: {config: {lock: rw, codec: json}, gogc: 400}}
    - {at: 11s, load.thin: {to: 50%}}
    - {at: 7s, fault.heal: {fault: f2}}`)), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := ResolveBrief(s, 1, "v0")
	if err != nil {
		t.Fatal(err)
	}
	want := []plan.Fix{
		{ID: "fix1", Kind: "limit.raise", At: 10 * time.Second, Fault: "f1", Params: plan.Params{"percent": 200.0}, Line: 11},
		{ID: "fix2", Kind: "leader.move", At: 11 * time.Second, On: "leader", Params: plan.Params{"to": "n2"}, Line: 12},
		{ID: "fix3", Kind: "node.restart", At: 12 * time.Second, On: "all", Params: plan.Params{"gogc": int64(400)}, Config: map[string]string{"lock": "rw", "codec": "json"}, Line: 13},
		{ID: "fix4", Kind: "load.thin", At: 13 * time.Second, Params: plan.Params{"to": 50.0}, Line: 14},
		{ID: "fix5", Kind: "fault.heal", At: 9 * time.Second, Fault: "f2", Params: plan.Params{}, Line: 15},
	}
	if diff := cmp.Diff(want, p.Fixes); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]plan.Thin{{At: 13 * time.Second, To: 0.5}}, p.Load.Thin); diff != "" {
		t.Error(diff)
	}
}

func TestInvalidMitigationsAreRejectedWithLineAndColumn(t *testing.T) {
	for _, tt := range []struct{ fix, at, msg string }{
		{"{at: 17s, leader.move: {}}", "11:12", "the run ends 17s after the baseline, before this fix"},
		{"{at: 0s, leader.move: {}}", "11:12", "no fault is active at 0s"},
		{"{at: 8s, leader.mvoe: {}}", "11:16", `did you mean "leader.move"?`},
		{"{at: 8s}", "11:7", "no fix in this entry"},
		{"{at: 8s, limit.raise: {fault: f1, to: 20%}}", "11:45", "20% is not above the current limit 30% of f1"},
		{"{at: 8s, limit.raise: {fault: f1, to: 5Mbit/s}}", "11:45", "limit of cpu.quota"},
		{"{at: 8s, limit.raise: {fault: f1}}", "11:29", "limit.raise has no to"},
		{"{at: 8s, limit.raise: {fault: f7, to: 50%}}", "11:37", `there is no fault "f7"`},
		{"{at: 9s, fault.heal: {fault: f2}}", "11:36", "f2 is not active at 9s"},
		{"{at: 6s, limit.raise: {fault: f2, to: 50%}}", "11:37", "f2 disk.delay has no limit to raise"},
		{"{at: 8s, leader.move: {to: n5}}", "11:34", "n5"},
		{"{at: 8s, leader.move: {on: n2, to: n2}}", "11:42", "n2 is both the source and the destination"},
		{"{at: 8s, node.restart: {config: {log: bolt}}}", "11:45", "log cannot change"},
		{"{at: 8s, node.restart: {config: {lock: sharted}}}", "11:46", "sharted"},
		{"{at: 8s, collector.set: {}}", "11:31", "collector.set requires one of gogc, memory"},
		{"{at: 8s, load.thin: {to: 100%}}", "11:32", "100% is more than 99%"},
	} {
		_, err := Parse([]byte(scenarioWithFixes("    - "+tt.fix)), "x.yaml")
		if err == nil {
			t.Errorf("%s: no error", tt.fix)
			continue
		}
		if first, _, _ := strings.Cut(err.Error(), "\n\n"); !strings.Contains(first, "x.yaml:"+tt.at+" ") ||
			!strings.Contains(err.Error(), tt.msg) {
			t.Errorf("%s:\n%v\nwant %s at %s", tt.fix, err, tt.msg, tt.at)
		}
	}
}

// TestExpectationAboutAMitigationIsRejectedIfScenarioHasNone uses an expectation about the time after a fix, in a
// timeline without fixes.
func TestExpectationAboutAMitigationIsRejectedIfScenarioHasNone(t *testing.T) {
	text := strings.Replace(scenarioWithFixes(""), "  fixes:\n", "", 1)
	if _, err := Parse([]byte(text), "x.yaml"); err == nil ||
		!strings.Contains(err.Error(), "the timeline has no fixes") {
		t.Errorf("%v; want that there are no fixes", err)
	}
}

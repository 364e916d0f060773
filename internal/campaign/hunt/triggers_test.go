package hunt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
	"brownout/scenarios"
)

// This test also checks that FaultSimplifications undo the changes to the main fault.
func TestEnablingEventTriggeredFaultsChangesOnlyOneFaultPerPlan(t *testing.T) {
	plain, with := NewGenerator(1, threeNodes, supportsAll), NewGenerator(1, threeNodes, supportsAll)
	with.UseTriggers()
	with.FileOps = mergeFileOps(nil, []run.FileOp{
		{Op: "rename", File: "*.snap", Count: 50},
		{Op: "mkdir", File: "rare", Count: 1},
	}, nil)
	var drawn []search.Fault
	for n := range 20 {
		plans := with.Draw(n, plansPerRun, Coverage{})
		for i, p := range plain.Draw(n, plansPerRun, Coverage{}) {
			main := plans[i].Faults[p.Main]
			drawn = append(drawn, main)
			for _, simpler := range search.FaultSimplifications {
				main = simpler(main)
			}
			if op := p.Faults[p.Main].Params.Get("op"); op != "" {
				main.Params.Set("op", op)
			}
			if plans[i].Faults[p.Main] = main; !slices.Equal(plans[i].Faults, p.Faults) {
				t.Errorf("%v, want %v", plans[i].Faults, p.Faults)
			}
		}
	}
	for _, want := range []string{`file: "*.snap", hold: after`, `op: rename, file: "*.snap", add`, "%}}"} {
		i := slices.IndexFunc(drawn, func(f search.Fault) bool {
			return strings.Contains(f.String(), want) && (f.When != "" || search.CanFilterCalls(f.Kind))
		})
		if i < 0 {
			t.Fatalf("no fault has %s", want)
		}
		if _, _, err := scenarios.Load(scenarios.Hunted,
			search.Case{Nodes: threeNodes, Before: warmupTime, Faults: drawn[i : i+1]}.Set(nil)); err != nil {
			t.Error(err)
		}
	}
	if strings.Contains(fmt.Sprint(drawn), "rare") {
		t.Error("a trigger waits for a rare operation")
	}
}

func TestNonDefaultWorkloadGetsItsVerdictFromItsOwnChecks(t *testing.T) {
	for verdict, want := range map[run.Verdict]search.Outcome{
		run.Pass:         {Kept: true, At: search.AtEnd},
		run.Inconclusive: {At: search.AtEnd},
		run.Violation:    {Broken: search.Safety, Kind: "gap", IsLabelled: true, At: 9},
	} {
		res := run.Result{Verdict: verdict, Checks: []run.Check{{
			Verdict:    verdict,
			Violations: []run.Conflict{{Label: "gap", At: 9}},
		}, {
			Verdict:    verdict,
			Violations: []run.Conflict{{Label: "reordered", At: 7}},
		}}}
		if got := (search.Case{Load: builtinLoad, Expect: keyValueExpect, Workload: "watch"}).OutcomeOf(res,
			nil); got != want {
			t.Errorf("%s: %+v, want %+v", verdict, got, want)
		}
	}
}

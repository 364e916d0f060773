package hunt

import (
	"slices"
	"testing"

	"brownout/internal/campaign/search"
)

func TestMostRunsLeaveOutWhatAKnownFailureNeeds(t *testing.T) {
	known := &search.Findings{Violations: []search.Finding{
		{Cause: search.Cause{Needs: []string{"power.loss"}}},
		{Cause: search.Cause{Workload: "watch"}},
	}}
	crash := Plan{Faults: []search.Fault{{Kind: "net.delay"}, {Kind: "power.loss"}}}
	pause := Plan{Faults: []search.Fault{{Kind: "process.pause"}}}

	var plans, workloads []int
	for number := range runsPerUnsteeredRun {
		plans = append(plans, len(steerPlans(known, number, []Plan{crash, pause})))
		workloads = append(workloads, len(steerWorkloads(known, number, []string{"watch", "lease"})))
	}
	if want := []int{1, 1, 1, 2}; !slices.Equal(plans, want) || !slices.Equal(workloads, want) {
		t.Errorf("the runs have %v plans and %v workloads, want %v", plans, workloads, want)
	}

	if len(steerPlans(known, 0, []Plan{crash})) != 1 {
		t.Error("a run has lost all its plans")
	}
}

func TestPowerLossesGetTheDefaultModelAfterANoteOnTheStrictOne(t *testing.T) {
	note := search.Note{Finding: search.Finding{Model: &search.ModelCheck{RequiredModel: "synced"}}}
	note.Cause.Needs = []string{"power.loss"}
	strict := Plan{Faults: []search.Fault{{Kind: "power.loss", Params: search.StrictModelParam}}}

	plans := steerPlans(&search.Findings{Notes: []search.Note{note}}, 0, []Plan{strict, {}})
	if len(plans) != 2 || plans[0].Faults[0].UsesStrictModel() {
		t.Errorf("got %+v", plans)
	}
}

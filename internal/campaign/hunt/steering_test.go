package hunt

import (
	"fmt"
	"slices"
	"testing"

	"brownout/internal/campaign/search"
)

func TestMostRunsLeaveOutWhatAKnownFailureNeeds(t *testing.T) {
	known := &search.Findings{Violations: []search.Finding{
		{Cause: search.Cause{Needs: []string{"power.loss"}}},
		{}, // needs no fault
	}}
	crash := Plan{Faults: []search.Fault{{Kind: "net.delay"}, {Kind: "power.loss"}}}
	pause := Plan{Faults: []search.Fault{{Kind: "process.pause"}}}

	var plans []int
	for number := range runsPerUnsteeredRun {
		plans = append(plans, len(steerPlans(known, number, search.Case{}, []Plan{crash, pause})))
	}
	if want := []int{1, 1, 1, 2}; !slices.Equal(plans, want) {
		t.Errorf("the runs have %v plans, want %v", plans, want)
	}

	if len(steerPlans(known, 0, search.Case{}, []Plan{crash})) != 1 {
		t.Error("a run has lost all its plans")
	}
}

func TestFailureAfterACrashOfASingleNodeKeepsAllCrashesFromSingleNodesOnly(t *testing.T) {
	cause := search.Cause{Needs: []string{"power.loss"}, IsSingleNode: true}
	known := &search.Findings{Violations: []search.Finding{{Cause: cause}}}
	var plans []Plan
	for _, kind := range []string{"power.loss", "process.kill", "process.pause"} {
		plans = append(plans, Plan{Faults: []search.Fault{{Kind: kind}}})
	}

	for isSingleNode, want := range map[bool]int{true: 1, false: 3} {
		if got := steerPlans(known, 0, search.Case{IsSingleNode: isSingleNode}, plans); len(got) != want {
			t.Errorf("single node: %t; got %v, want %d plans", isSingleNode, got, want)
		}
	}
}

func TestMostRunsLeaveOutSoManySettingsOfAFailureThatAnotherOneCountsAsNew(t *testing.T) {
	loud := search.Cause{Settings: []search.Setting{{"a=1"}, {"b=1"}, {"c=1"}}}
	known := &search.Findings{Violations: []search.Finding{{Cause: loud}}}
	all := search.Case{Settings: append([]search.Setting{{"other=1"}}, loud.Settings...)}

	var kept []string
	for number := range runsPerUnsteeredRun {
		kept = append(kept, fmt.Sprint(steerSettings(known, number, all).Settings))
	}
	want := []string{"[[other=1] [c=1]]", "[[other=1] [a=1]]", "[[other=1] [b=1]]", fmt.Sprint(all.Settings)}
	if !slices.Equal(kept, want) {
		t.Errorf("the runs have the settings %v, want %v", kept, want)
	}

	if quiet := all.WithoutSetting(loud.Settings[0]); len(steerSettings(known, 0, quiet).Settings) != 3 {
		t.Error("a run that cannot show the failure has lost a setting")
	}
}

func TestRunsTakeTurnsInLeavingOutTheFeaturesAndTheFaultsOfAFailure(t *testing.T) {
	settings := []search.Setting{{"target.config.a=1"}, {"workload.b=1"}}
	known := &search.Findings{Violations: []search.Finding{
		{Cause: search.Cause{Needs: []string{"store.compact"}, Settings: settings}},
	}}
	like := search.Case{Settings: settings}
	plans := []Plan{{Faults: []search.Fault{{Kind: "store.compact"}}}, {Faults: []search.Fault{{Kind: "net.delay"}}}}

	var got []string
	for number := range 2 {
		numPlans := len(steerPlans(known, number, like, plans))
		got = append(got, fmt.Sprint(numPlans, steerSettings(known, number, like).Settings))
	}
	if want := []string{"2 [[target.config.a=1]]", fmt.Sprint(1, settings)}; !slices.Equal(got, want) {
		t.Errorf("the runs have the plans and settings %v, want %v", got, want)
	}
}

func TestStrictModelIsKeptForTheLastPlanUntilItHasANote(t *testing.T) {
	notes := []search.Note{{Finding: search.Finding{Model: &search.ModelCheck{RequiredModel: "synced"}}}}
	strict := Plan{Faults: []search.Fault{{Kind: "power.loss", Params: search.StrictModelParam}}}

	for _, tt := range []struct {
		counts bool
		notes  []search.Note
		want   []bool
	}{
		{false, nil, []bool{false, true}},
		{false, notes, []bool{false, false}},
		{true, nil, []bool{true, true}},
	} {
		var h Hunter
		h.CountsStrictNames = tt.counts
		h.Report.Notes = tt.notes

		var got []bool
		for _, p := range h.limitStrictModel([]Plan{strict, strict}) {
			got = append(got, p.Faults[0].UsesStrictModel())
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

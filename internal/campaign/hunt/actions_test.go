package hunt

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestEnablingOperatorActionsDoesNotChangeGeneratedFaults(t *testing.T) {
	can := func(Fault) bool { return true }
	plain, acting := NewGenerator(7, NumberedLayout(3), can), NewGenerator(7, NumberedLayout(3), can)
	acting.UseActions(func(all []Fault) bool { return all[0].Kind != plan.StoreDefragment })
	kinds := map[string]int{}
	for run := range 20 {
		with := acting.Draw(run, plansPerRun, Coverage{})
		for i, p := range plain.Draw(run, plansPerRun, Coverage{}) {
			faults, actions := splitFaultsAndActions(with[i].Faults)
			if !slices.Equal(faults, p.Faults) {
				t.Fatalf("run %d, plan %d has the faults %v, and %v without actions", run, i, faults, p.Faults)
			}
			for _, a := range actions {
				kinds[a.Kind]++
			}
		}
	}
	if len(kinds) != 6 || kinds[plan.StoreDefragment] > 0 || kinds[plan.MemberAdd] != kinds[plan.MemberRemove] {
		t.Errorf("actions by kind: %v", kinds)
	}
}

func TestShrinkKeepsOnlyTheActionThatCausesTheFailure(t *testing.T) {
	c := Case{Nodes: NumberedLayout(3), Faults: []Fault{
		{For: maxFaultLength, Kind: "process.kill", Params: "on: n1, restart: {for}"},
		{At: minFaultLength, For: minFaultLength, Kind: plan.StoreCompact, Params: "on: n2"},
		{At: maxFaultLength, For: minFaultLength, Kind: plan.LeaderMove, Params: "on: leader"},
	}}
	steps, err := Shrink(c, func(c Case) (bool, error) {
		return slices.ContainsFunc(c.Faults, func(f Fault) bool { return f.Kind == plan.LeaderMove }), nil
	})
	const want = "{baseline: 0s, actions: [{at: 0s, for: 300ms, leader.move: {on: leader}}], "
	if got := steps[len(steps)-1].timeline(); err != nil || !strings.HasPrefix(got, want) {
		t.Errorf("timeline %s, %v; want %s…", got, err, want)
	}
}

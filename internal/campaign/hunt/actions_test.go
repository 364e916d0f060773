package hunt

import (
	"slices"
	"testing"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
)

func TestEnablingOperatorActionsDoesNotChangeGeneratedFaults(t *testing.T) {
	can := func(search.Fault) bool { return true }
	plain, acting := NewGenerator(7, threeNodes, can), NewGenerator(7, threeNodes, can)
	acting.UseActions(func(all []search.Fault) bool { return all[0].Kind != plan.StoreDefragment })
	kinds := map[string]int{}
	for run := range 20 {
		with := acting.Draw(run, plansPerRun, Coverage{})
		for i, p := range plain.Draw(run, plansPerRun, Coverage{}) {
			faults, actions := search.SplitFaultsAndActions(with[i].Faults)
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

package scenarios

import (
	"slices"
	"testing"

	"brownout/internal/plan"
)

func TestRaftMinuteStaysWithinTheStoresGuarantees(t *testing.T) {
	for _, tt := range []struct {
		guarantees, rest string
		expectations     int
		hasPowerLoss     bool
	}{
		{"consistency: linearizable", "", 2, true},
		{"consistency: stale_reads", "", 1, true},
		{"durability: unless_power_loss", "", 2, false},
		{"durability: none", "", 0, true},
		{"durability: unless_power_loss", "expect: [linearizable]", 1, true},
		{"durability: none", "expect: [linearizable]", 1, true},
	} {
		p := mustResolveOwnStore(t, fixedLeader+", guarantees: {"+tt.guarantees+"}", "extends: raft-minute\n"+tt.rest)
		hasPowerLoss := slices.ContainsFunc(p.Faults, func(f plan.Fault) bool { return f.Kind == "power.loss" })
		if len(p.Expect) != tt.expectations || hasPowerLoss != tt.hasPowerLoss || p.WithinGuarantees != (tt.rest == "") {
			t.Errorf("%+v: expects %v, power loss: %t", tt, p.Expect, hasPowerLoss)
		}
	}
}

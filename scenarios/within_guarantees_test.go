package scenarios

import (
	"slices"
	"testing"
	"time"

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

func TestKillThatReplacesAPowerLossKeepsItsRestart(t *testing.T) {
	const scenario = `version: 1
name: kill
timeline:
  needs_failover: true
  faults: [{at: 1s, power.loss: {on: all, restart: 300ms, names: synced}}]
expect: [within guarantees]
`
	f := mustResolveOwnStore(t, fixedLeader+", guarantees: {durability: unless_power_loss}", scenario).Faults[0]

	const downtime = 300 * time.Millisecond
	if f.Kind != "process.kill" || f.End-f.Start != downtime || f.Params.Duration("restart") != downtime {
		t.Errorf("the fault is %+v, want a kill that restarts after %v", f, downtime)
	}
	if f.Params.Has("names") {
		t.Errorf("the kill has a parameter of the power loss: %v", f.Params)
	}
}

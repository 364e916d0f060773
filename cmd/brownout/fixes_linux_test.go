package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// A CPU quota slows the leader. The scenario then applies two mitigations, which it calls fixes: the first raises the
// quota, and the second moves the leadership. The fault stays active through both, and is healed at its planned end.
func TestExclusiveMitigationsTakeEffectDuringCPUFault(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir, file := writeScenario(t, `version: 1
name: fixes
target: {kind: kvserver, nodes: 3}
workload: {keys: {count: 30}, load: {rate: 300/s, clients: 64}}
timeline:
  warmup: 500ms
  baseline: 1500ms
  faults:
    - {at: 0s, for: 6s, cpu.quota: {on: leader, percent: 5%}}
  fixes:
    - {at: 2s, limit.raise: {fault: f1, to: 100%}}
    - {at: 4s, leader.move: {}}
  recovery: 500ms
expect:
  - p50(put) in fixed < 80% of fault
`)
	stdout, stderr, _ := runBrownoutIn(t, dir, "run", file, "--out", "r", "-o", "json")
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("stdout is not a result: %v\n%s\n%s", err, stdout, stderr)
	}
	if len(res.Fixes) != 2 || len(res.Faults) != 1 {
		t.Fatalf("%d fixes of %d faults, want 2 of 1\n%s", len(res.Fixes), len(res.Faults), stderr)
	}
	for _, f := range res.Fixes {
		if f.TookHold != run.EffectVerified || f.Before == nil || f.Slow == nil || f.Fixed == nil {
			t.Errorf("%s %s took hold: %s (%s), %+v", f.ID, f.Kind, f.TookHold, f.Why, f)
		}
	}
	quota, moved := res.Fixes[0], res.Fixes[1]
	if !hostWasBusy(res) && (quota.Regained == nil || *quota.Regained <= 0) {
		t.Errorf("a quota of 100 %% in place of 5 %% regained nothing: %+v", quota)
	}
	if was := strings.Join(moved.Nodes, ","); was != res.Faults[0].Nodes[0] || moved.Measured["leader"] == was {
		t.Errorf("the leadership went from %s to %v", was, moved.Measured["leader"])
	}
	f := res.Faults[0]
	if (f.Bit != run.EffectVerified && !hostWasBusy(res)) || f.Healed != run.HealedYes || f.End < moved.At {
		t.Errorf("the fault bit: %s, healed: %s, lasted %v: %s", f.Bit, f.Healed, time.Duration(f.End-f.Start), f.Why)
	}
	if left := awaitHostCleanup(t, before); len(left) > 0 {
		t.Errorf("left behind:\n  %s", strings.Join(left, "\n  "))
	}
}

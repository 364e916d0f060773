package main

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// In mitigationsScenario, a CPU quota slows the leader. Two fixes follow: the first raises the quota, and the second
// moves the leadership. The fault stays active through both, and is healed at its planned end.
const mitigationsScenario = `version: 1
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
`

func TestLiveMitigationsAreAppliedDuringCPUFault(t *testing.T) {
	t.Parallel()
	runMitigations(t)
}

func TestAccuracyRaisingACPUQuotaRestoresPerformance(t *testing.T) {
	needs.QuietHost(t)
	checkMitigationsHelped(t, runMitigations(t))
}

func TestRecordedMitigationsRestorePerformance(t *testing.T) {
	t.Parallel()
	_, res := mitigationsRecording.judge(t)
	checkMitigationsHelped(t, res)
}

// runMitigations runs [mitigationsScenario], and checks what holds at any speed.
func runMitigations(t *testing.T) run.Result {
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	_, file := writeScenario(t, mitigationsScenario)
	res, _ := runForResult(t, file)
	checkRunOfCorrectStore(t, res)
	checkNothingIsLeft(t, before)

	fault, raised, moved := res.Faults[0], res.Fixes[0], res.Fixes[1]
	if raised.Done <= fault.Start || moved.Done <= fault.Start {
		t.Errorf("want both fixes applied after the fault began at %d ns: %+v", fault.Start, res.Fixes)
	}
	if was := strings.Join(moved.Nodes, ","); moved.TookHold != run.EffectVerified || moved.Measured["leader"] == was {
		t.Errorf("the leadership went from %s to %v: %s", was, moved.Measured["leader"], moved.Why)
	}
	if fault.Healed != run.HealedYes {
		t.Errorf("the quota was not healed: %s", fault.Why)
	}
	return res
}

// checkMitigationsHelped checks the measured effects of the fault and the fixes of [mitigationsScenario].
func checkMitigationsHelped(t *testing.T, res run.Result) {
	t.Helper()
	for _, f := range res.Fixes {
		hasAllPeriods := f.Before != nil && f.Slow != nil && f.Fixed != nil
		if f.TookHold != run.EffectVerified || !hasAllPeriods {
			t.Errorf("%s %s was not verified and measured: %+v", f.ID, f.Kind, f)
		}
	}

	fault, raised, moved := res.Faults[0], res.Fixes[0], res.Fixes[1]
	if raised.Regained == nil || *raised.Regained <= 0 {
		t.Errorf("a quota of 100 %% in place of 5 %% regained nothing: %+v", raised)
	}
	if !slices.Equal(moved.Nodes, fault.Nodes) {
		t.Errorf("the leadership left %v, but the quota was on %v", moved.Nodes, fault.Nodes)
	}
	if fault.Bit != run.EffectVerified || fault.End < moved.At {
		t.Errorf("want a verified fault that outlasts the fix at %d ns: %+v", moved.At, fault)
	}
}

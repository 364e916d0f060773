package main

import (
	"slices"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/scenarios"
)

// Each replica set has its own leader and data, so neither the clients nor the comparison of replica digests may mix
// the sets.
func TestLiveReplicaSetsAreCheckedSeparately(t *testing.T) {
	t.Parallel()
	runTwoReplicaSets(t)
}

func TestAccuracyRunWithTwoReplicaSetsPasses(t *testing.T) {
	needs.QuietHost(t)
	checkPassed(t, runTwoReplicaSets(t))
}

// runTwoReplicaSets kills the leader of one of two replica sets, and checks what holds at any speed.
func runTwoReplicaSets(t *testing.T) run.Result {
	needs.Host(t, needs.Root)
	res, _ := runForResult(t, scenarios.Hunted, "target={groups: {a: {set: east}, b: {set: west}}}",
		"workload={endpoints: any, load: {rate: 50/s}}", "expect=[linearizable]",
		"timeline={baseline: 1s, faults: [{at: 0s, process.kill: {on: leader of west, restart: 500ms}}], recovery: 1s}")
	checkRunOfCorrectStore(t, res)
	if res.Consistency.Verdict != "ok" || res.Replicas.Verdict != "ok" ||
		!slices.Equal(res.Faults[0].Nodes, []string{"n2"}) {
		t.Errorf("consistency %s, replicas %+v, fault on %v", res.Consistency.Verdict, res.Replicas,
			res.Faults[0].Nodes)
	}
	return res
}

package main

import (
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestLiveRunComparesRemainingReplicasIfNodeStaysDown(t *testing.T) {
	t.Parallel()
	runWithFollowerDown(t)
}

func TestAccuracyRunPassesIfAFollowerStaysDown(t *testing.T) {
	needs.QuietHost(t)
	checkPassed(t, runWithFollowerDown(t))
}

// runWithFollowerDown kills a follower without restarting it, and checks what holds at any speed.
func runWithFollowerDown(t *testing.T) run.Result {
	needs.Host(t, needs.Root)
	_, file := writeScenario(t, `version: 1
name: stay-down
workload: {load: {rate: 100/s, clients: 4}}
timeline:
  baseline: 1s
  faults: [{at: 0s, for: 1s, process.kill: {on: follower, restart: never}}]
  recovery: 500ms
`)
	res, _ := runForResult(t, file)
	checkRunOfCorrectStore(t, res)
	if res.Replicas.Verdict != "ok" || len(res.Replicas.States) != 2 {
		t.Errorf("replicas: %+v, want two equal ones", res.Replicas)
	}
	return res
}

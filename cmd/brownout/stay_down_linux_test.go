package main

import (
	"encoding/json"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestRunComparesRemainingReplicasIfNodeStaysDown(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: stay-down
workload: {load: {rate: 100/s, clients: 4}}
timeline:
  baseline: 1s
  faults: [{at: 0s, for: 1s, process.kill: {on: follower, restart: never}}]
  recovery: 500ms
`)
	stdout, stderr, _ := runBrownoutIn(t, dir, "run", file, "--out", "r", "-o", "json")
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("stdout is not a result: %v\n%s\n%s", err, stdout, stderr)
	}
	expectPass(t, res)
	if res.Verdict == run.Pass && (res.Replicas.Verdict != "ok" || len(res.Replicas.States) != 2) {
		t.Errorf("replicas: %+v, want two equal ones", res.Replicas)
	}
}

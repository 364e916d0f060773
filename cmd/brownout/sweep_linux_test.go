package main

import (
	"path/filepath"
	"testing"

	"brownout/internal/campaign/sweep"
	"brownout/internal/dev/needs"
)

func TestLiveSweepCommandRunsItsShardOnceAndStoresTheTrials(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: sizes
target: {nodes: 1}
workload: {load: {rate: 100/s, clients: 8}}
timeline: {baseline: 1s}
vary: {workload.value: [64B, 1KiB]}
until: p50(put) in baseline ±50%
repeats: 3
`)
	args := []string{"sweep", file, "--shard=1/3", "--busy-host", "--out=s"}
	results, code := runForJSON[sweep.Results](t, dir, args...)
	trials, err := sweep.ReadTrials(filepath.Join(dir, "s"))
	if err != nil || len(trials) < 2 || len(results.Violations) > 0 {
		t.Fatalf("exit %d, %d trials, %v: %+v", code, len(trials), err, results)
	}
	for _, trial := range trials {
		if len(trial.Phases) == 0 || trial.Phases[0].Ops["put"].All() == 0 {
			t.Errorf("a trial measured no write: %+v", trial)
		}
	}

	resumed, resumedCode := runForJSON[sweep.Results](t, dir, args...)
	if resumed.Trials != len(trials) || resumedCode != code {
		t.Errorf("resumed: exit %d with %d trials, want %d with %d", resumedCode, resumed.Trials, code, len(trials))
	}
}

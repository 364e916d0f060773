package execute

import (
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
)

func TestSharedFlagsReachTheRunsOfASuite(t *testing.T) {
	load := func(seed uint64) []LoadedScenario {
		flags := RunOptions{Repeat: 1, Seed: seed, SeedSet: true, Keep: true, NoStacks: true}
		all, err := SuiteOptions{RunOptions: flags}.selectScenarios([]string{"kill-leader"})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}

	reporter := SuiteReporter{Output: &console.Output{}, scenarios: load(7)}
	if got := reporter.beginRun(suite.Job{}); got.Plan.Seed != 7 || !got.KeepData || !got.NoStacks {
		t.Errorf("seed %d, KeepData %t, NoStacks %t", got.Plan.Seed, got.KeepData, got.NoStacks)
	}
	if suiteIdentity(reporter.scenarios, shard.Shard{}).Hash == suiteIdentity(load(8), shard.Shard{}).Hash {
		t.Error("shards with different seeds would be merged")
	}
}

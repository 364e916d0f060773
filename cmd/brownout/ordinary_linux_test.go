package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// Each feature has tests of its own. This test combines ordinary settings at random, during an outage of the leader of
// a correct store. With BROWNOUT_BUGS set, it runs 40 scenarios instead of 4.
func TestLiveOrdinarySettingsNeverAccuseACorrectStore(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	count := 4
	if os.Getenv("BROWNOUT_BUGS") != "" {
		count = 40
	}

	for index := range count {
		t.Run(fmt.Sprint(index), func(t *testing.T) {
			t.Parallel()
			scenario := generateOrdinaryScenario(index)
			t.Log(scenario)
			_, file := writeScenario(t, scenario)

			res, _ := runForResult(t, file)
			if res.Stopped != nil {
				t.Errorf("the live check stopped the run: %s", res.Stopped.Why)
			}
			if res.Verdict == run.Fail {
				t.Errorf("the run failed (%s): %s", res.Reason, res.Why)
			}
			checkRunOfCorrectStore(t, res)
		})
	}
}

// The settings from which [generateOrdinaryScenario] chooses.
var (
	ordinaryConfigs = []string{
		"", "", "log: bolt", "shards: 3", "defend: true", "codec: json", "max_in_flight: 1",
		"snapshot_threshold: 50, snapshot_interval: 500ms, trailing_logs: 20",
	}
	ordinaryKeys = []string{
		"count: 100", "count: 1", "count: 10, dist: sequential", "count: 2000", "count: 500, dist: zipf 1.1",
		"count: 100, hot: 90%",
	}
	ordinaryMixes = []string{
		"get: 50%, put: 50%", "get: 90%, put: 10%", "put: 100%", "get: 40%, put: 30%, cas: 30%",
		"get: 40%, put: 40%, delete: 20%", "get: 50%, append: 50%",
	}
	ordinaryOpenLoops = []string{"rate: 20/s", "rate: 100/s", "rate: 100/s", "rate: 100/s, clients: 4"}

	leaderOutages = []string{
		"for: 3s, net.partition: {isolate: leader}",
		"for: 3s, process.pause: {on: leader}",
		"for: 3s, net.delay: {from: leader, to: followers, add: 1500ms}",
		"for: 3s, disk.delay: {on: leader, add: 1500ms}",
		"for: 3s, net.rate: {from: leader, to: followers, limit: 32kbit/s}",
		"process.kill: {on: leader, restart: 2s}",
		"power.loss: {on: all, restart: 1s}",
	}
)

// generateOrdinaryScenario returns the scenario with an index. Of any four in a row, two preload their keys, and one is
// a closed loop. It has no limit on latency, so a correct store cannot fail it.
func generateOrdinaryScenario(index int) string {
	const seed = 1
	random := rand.New(rand.NewPCG(seed, uint64(index)))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }

	load := pick(ordinaryOpenLoops...)
	if index%4 == 1 {
		load = "closed: true, clients: 1"
	}
	return fmt.Sprintf(`version: 1
name: ordinary
target: {kind: kvserver, nodes: 3, config: {%s}}
workload:
  keys: {%s, preload: %t}
  mix: {%s}
  load: {%s}
  endpoints: %s
  retries: %s
  timeout: %s
  value: %s
timeline:
  warmup: 500ms
  baseline: 500ms
  faults: [{at: 0s, %s}]
  recovery: 3s
seed: %d
`,
		pick(ordinaryConfigs...),
		pick(ordinaryKeys...), index%2 == 0,
		pick(ordinaryMixes...),
		load,
		pick("leader", "leader", "any", "round_robin"),
		pick("0", "0", "2"),
		pick("1s", "1s", "300ms", "5s"),
		pick("256B", "256B", "16B", "4KiB"),
		pick(leaderOutages...),
		index,
	)
}

package main

import (
	"os"
	"slices"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/kvserver/slots"
)

const shardedScenario = `version: 1
name: sharded
target: {kind: kvserver, nodes: 3, config: {shards: 3}}
workload:
  keys: {count: 60}
  value: 64B
  mix: {get: 50%, put: 40%, cas: 5%, append: 5%}
  load: {rate: 120/s, clients: 16}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 4s # If it is unsteady, each third needs enough requests of one shard.
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: leader of shard 1, op: fsync, add: 40ms}}
    - {at: 3s, process.kill: {on: leader of key k7, restart: 500ms}}
  recovery: 4s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) of shard 1 during disk.delay > 30ms
  - throughput of shard 1 in recovery > 1% of baseline
seed: 3
`

func TestLiveShardsStayConsistentUnderLeaderFaults(t *testing.T) {
	t.Parallel()
	runShardedScenario(t)
}

func TestAccuracyOnlyTheShardsOfAKilledNodeChangeLeaders(t *testing.T) {
	needs.QuietHost(t)
	res, leaders, leaderAtFault := runShardedScenario(t)
	checkPassed(t, res)
	if res.Progress.Verdict != "ok" {
		t.Errorf("progress: %+v", res.Progress)
	}

	for _, f := range res.Faults {
		if f.Nodes[0] != leaderAtFault[f.ID] {
			t.Errorf("%s hit %s, but the leader of its shard was %s", f.ID, f.Nodes[0], leaderAtFault[f.ID])
		}
	}

	killed := res.Faults[1].Nodes[0]
	for shard, first := range []string{"n1", "n2", "n3"} {
		hasChanged := len(leaders[shard]) > 1
		if leaders[shard][0] != first || hasChanged != (first == killed) {
			t.Errorf("shard %d had the leaders %q; want %s until its kill (%s)", shard, leaders[shard], first, killed)
		}
	}
}

// runShardedScenario injects faults into the leaders of two of three shards. Each fault must hit its shard's leader.
// Every shard must be linearizable and identical on all nodes. It returns the successive leaders of each shard,
// and for each fault the last recorded leader of its shard. On a slow host, that record can lag behind an election.
func runShardedScenario(t *testing.T) (res run.Result, leaders [3][]string, leaderAtFault map[string]string) {
	needs.Host(t, needs.Root)
	_, file := writeScenario(t, shardedScenario)
	res, dir := runForResult(t, file)
	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)
	if r := res.Replicas; r.Verdict != "ok" || len(r.States) != 9 {
		t.Errorf("replicas %s (%s) of %d states, want 9", r.Verdict, r.Why, len(r.States))
	}
	const faultPhase = 2
	if slowest := res.Phases[faultPhase].Shards[1].Response.Max; slowest < 40e6 {
		t.Errorf("the slowest operation of shard 1 took %d ns, less than its leader's fsync", slowest)
	}

	events, err := run.ReadEvents(os.DirFS(dir))
	if err != nil {
		t.Fatal(err)
	}
	shardOf := map[string]int{"f1": 1, "f2": slots.ShardOf("k7", 3)}
	leaderAtFault = map[string]string{}
	for _, e := range events {
		switch e.Type {
		case run.LeaderChanged:
			shard := int(e.Data["shard"].(float64))
			leaders[shard] = append(leaders[shard], e.Node)
		case run.FaultFired:
			led := leaders[shardOf[e.Fault]]
			if !slices.Contains(led, e.Nodes[0]) {
				t.Fatalf("%s hit %s, but the leaders of its shard were %q", e.Fault, e.Nodes[0], led)
			}
			leaderAtFault[e.Fault] = led[len(led)-1]
		}
	}
	if led := leaders[shardOf["f2"]]; len(led) < 2 {
		t.Errorf("no election followed the kill of a shard's leader: %q", led)
	}
	return res, leaders, leaderAtFault
}

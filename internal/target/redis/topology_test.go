package redis

import (
	"slices"
	"testing"

	"brownout/internal/plan"
	"brownout/kvserver/slots"
)

const reshardedNodesReply = `a 10.77.0.1:6379@16379 master,fail - 0 0 1 disconnected 100-5460
b 10.77.0.2:6379@16379,db-2,shard-id=7 master - 0 0 7 connected 0-99 5461-16382 [100-<-a]
c :6379@16379 myself,slave b 0 0 7 connected
d 10.77.0.4:6379@16379 master - 0 0 3 connected 16383
`

func TestParseTopologyFindsShardPrimariesAfterResharding(t *testing.T) {
	view, err := parseTopology(reshardedNodesReply)
	if got, want := view.shardLayout(), (plan.Slots{0, 100, 5461, 16383}); err != nil || !slices.Equal(got, want) {
		t.Fatalf("layout = %v, %v; want %v", got, err, want)
	}
	for shard, want := range []clusterNode{{"a", "10.77.0.1", "", true, 1}, {"b", "10.77.0.2", "", false, 7}} {
		if got := view.shardPrimary(plan.Slots{0, 5461}, shard); *got != want {
			t.Errorf("owner of shard %d = %+v, want %+v", shard, got, want)
		}
	}
}

func FuzzTopology(f *testing.F) {
	f.Add(reshardedNodesReply)
	f.Add("a :1@2 myself,master - 0 0 0 connected 5-3")
	f.Fuzz(func(t *testing.T, text string) {
		view, err := parseTopology(text)
		layout := view.shardLayout()
		for shard, first := range layout {
			if err == nil && (view.shardPrimary(layout, shard) == nil || layout.Shard(first) != shard) {
				t.Fatalf("shard %d of %v has no owner, or not its first slot", shard, layout)
			}
		}
	})
}

func TestHashSlotRangesArePredictedFromSetupCommands(t *testing.T) {
	for commands, want := range map[string]plan.Slots{
		"redis-cli --cluster create a b --cluster-replicas 1":          {0, 5461, 10923},
		"valkey-cli --cluster create a b":                              {0, 2731, 5461, 8192, 10923, 13653},
		"cluster addslotsrange 900 16383; CLUSTER ADDSLOTSRANGE 0 899": {0, 900},
		"./form-cluster.sh": nil,
	} {
		if got := PredictSlotRanges(commands, 6); !slices.Equal(got, want) {
			t.Errorf("SlotsIn(%q) = %v, want %v", commands, got, want)
		}
	}
}

func TestPlanAndClientUseTheSameShardMapping(t *testing.T) {
	layout := plan.Target{Config: map[string]string{settingShards: "7"}}.ShardSlots()
	for slot := range slots.Count {
		if got, want := layout.Shard(slot), slots.Shard(slot, 7); got != want {
			t.Fatalf("slot %d is in shard %d, want %d", slot, got, want)
		}
	}
}

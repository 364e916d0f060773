package scenarios

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
	"brownout/internal/target/redis"
	"brownout/kvserver/slots"
	"brownout/scenarios/internal/yamldoc"
)

// shardsSpec returns a spec that decodes the shards of a Redis Cluster. They are written either as the number of shards
// or as a list with the first hash slot of each shard.
func shardsSpec(v *plan.Slots) *spec {
	sp := intSpec("how a Redis Cluster that you run with `client: redis` divides its hash slots. Give the "+
		"number of shards, or the first slot of each shard. By default, brownout reads this from a `redis-cli "+
		"--cluster create` among your commands. You need it only to select or measure a single shard", "3",
		"%d shards", 1, slots.MaxShards, func(n int) { *v = redis.DefaultSlotRanges(n) })
	sp.maxItems = slots.MaxShards
	sp.beforeDecode = func(*yamldoc.Node) { *v = nil }
	sp.splitScalar = func(count string) (firstSlots []string, err error) {
		err = sp.scalar.parse(count)
		for _, slot := range *v {
			firstSlots = append(firstSlots, strconv.Itoa(slot))
		}
		return firstSlots, err
	}
	sp.itemSpec = func(int) *spec {
		return intSpec("first slot of a shard", "0", "slot %d", 0, plan.SlotCount-1, func(n int) { *v = append(*v, n) })
	}
	return sp
}

// queriesRedisRoles reports whether the replicas run a user's program and brownout queries their roles with the Redis
// protocol.
func (t *Target) queriesRedisRoles() bool {
	all := t.replicaPrograms()
	return len(all) > 0 && t.clientProtocol() == redis.Protocol && !all[0].Leader.Asked() &&
		all[0].Leaders != cluster.NoLeader
}

// withInferredSlots returns t with the hash slot ranges of a Redis Cluster, which it infers from t's commands and
// files. It returns t unchanged if t declares the ranges.
func (t Target) withInferredSlots() Target {
	if t.Slots != nil || !t.queriesRedisRoles() {
		return t
	}
	var words []string
	for _, step := range t.Setup {
		words = append(words, step.Command...)
	}
	planned := t.toPlan()
	for _, g := range planned.NodeGroups() {
		if p := planned.Of(g).Program; p != nil {
			words = append(words, p.Command...)
			for _, name := range slices.Sorted(maps.Keys(p.Files)) {
				words = append(words, p.Files[name])
			}
		}
	}
	t.Slots = redis.PredictSlotRanges(strings.Join(words, " "), t.Nodes)
	return t
}

func (t *Target) validateShards(k kind.Kind) []problem {
	reject := func(field, msg, hint string) []problem {
		return []problem{{path: "target." + field, msg: msg, hint: hint, dependsOn: []string{"target"}}}
	}
	_, setting := k.Setting("shards")
	shards := t.toPlan().Shards()
	switch {
	case len(t.Slots) == 0 && shards > t.Nodes && (k.Name == redis.Kind.Name || k.Name == redis.ValkeyKind.Name):
		return reject("config.shards",
			fmt.Sprintf("%d shards need a primary each, and there are %d nodes", shards, t.Nodes),
			fmt.Sprintf("write nodes: %d", min(2*shards, maxNodes)))
	case len(t.Slots) == 0:
	case setting:
		return reject("shards", "shards is a setting of "+k.Name, fmt.Sprintf("write config: {shards: %d}", shards))
	case !t.queriesRedisRoles():
		return reject("shards", "shards describes a Redis Cluster, with client: redis and without leader",
			"remove shards")
	case t.Slots[0] != 0 || !slices.IsSorted(t.Slots) || len(slices.Compact(slices.Clone(t.Slots))) < shards:
		return reject("shards", "the first slots must ascend from 0", "write shards: [0, 5461, 10923]")
	}
	return nil
}

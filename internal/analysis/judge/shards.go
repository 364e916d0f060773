package judge

import (
	"brownout/internal/plan"
	"brownout/kvserver/slots"
)

// shardOf returns the shard of a key.
func shardOf(t *plan.Target, key string) int {
	switch {
	case len(t.Slots) > 0:
		return t.Slots.Shard(slots.Of(key))
	case t.Config["shards"] == "":
		return 0
	}
	return slots.ShardOf(key, t.Shards())
}

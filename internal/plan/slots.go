package plan

import (
	"slices"
	"strconv"
	"strings"
)

// SlotCount is the number of hash slots, in Redis Cluster and in kvserver.
const SlotCount = 16384

// Slots divides the hash slots into shards. It holds the first slot of each shard, in ascending order from 0.
type Slots []int

// Shard returns the index of the shard that owns a hash slot.
func (s Slots) Shard(slot int) int {
	next, _ := slices.BinarySearch(s, slot+1)
	return max(next-1, 0)
}

// Range returns the first and the last slot of a shard.
func (s Slots) Range(shard int) (first, last int) {
	if shard+1 < len(s) {
		return s[shard], s[shard+1] - 1
	}
	return s[shard], SlotCount - 1
}

// String formats the list in scenario syntax, which is also valid JSON.
func (s Slots) String() string {
	var words []string
	for _, first := range s {
		words = append(words, strconv.Itoa(first))
	}
	return "[" + strings.Join(words, ", ") + "]"
}

// ShardSlots returns the hash slot ranges of the target's shards. If the shards come from the `shards` setting, the
// ranges have equal sizes.
func (t Target) ShardSlots() Slots {
	if len(t.Slots) > 0 {
		return t.Slots
	}
	even := make(Slots, t.Shards())
	for i := range even {
		even[i] = (i*SlotCount + len(even) - 1) / len(even)
	}
	return even
}

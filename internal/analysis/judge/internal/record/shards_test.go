package record_test

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
)

func TestKeyIsMappedToItsShardByRedisClusterHashSlot(t *testing.T) {
	const key, slot = "foo", 12182 // as in Redis Cluster, which has 16384 slots
	for _, tt := range []struct {
		name   string
		target plan.Target
		want   int
	}{
		{"no shards", plan.Target{}, 0},
		{"three equal ranges", plan.Target{Config: map[string]string{"shards": "3"}}, 2},
		{"the second range starts at the key's slot", plan.Target{Slots: plan.Slots{0, slot}}, 1},
		{"the second range starts after the key's slot", plan.Target{Slots: plan.Slots{0, slot + 1}}, 0},
	} {
		judgetest.AssertEqual(t, tt.name, record.ShardOf(&tt.target, key), tt.want)
	}
}

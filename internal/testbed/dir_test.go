package testbed

import (
	"testing"

	"brownout/internal/plan"
)

// The required free space must include one log segment for each shard of each node.
func TestRequiredDiskSpaceGrowsWithClusterSize(t *testing.T) {
	for _, tt := range []struct {
		nodes  int
		config map[string]string
		mib    uint64
	}{
		{3, nil, 64 + 3*64},
		{25, nil, 64 + 25*64},
		{3, map[string]string{"shards": "4"}, 64 + 3*64},
		{3, map[string]string{"shards": "4", "segment_bytes": "67108864"}, 64 + 3*4*64},
		{3, map[string]string{"log": "bolt"}, 64 + 3},
	} {
		if got := minFreeBytesFor(plan.Target{Nodes: tt.nodes, Config: tt.config}) >> 20; got != tt.mib {
			t.Errorf("%d nodes, %v: %d MiB, want %d", tt.nodes, tt.config, got, tt.mib)
		}
	}
}

package testbed

import (
	"testing"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/undo/outputdir"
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

func TestDataIsPublicOnlyIfItCannotHoldASecret(t *testing.T) {
	var secrets secret.Set
	secrets.Add("LICENSE", "a-licence-of-the-user")
	secrets.Register()

	builtin := plan.Plan{Target: plan.Target{Config: map[string]string{"log": "wal"}}}
	if privacyOf(&builtin) != outputdir.Public {
		t.Error("a built-in store without secrets is private")
	}
	for name, p := range map[string]plan.Plan{
		"secret":  {Target: plan.Target{Config: map[string]string{"conf": "a-licence-of-the-user"}}},
		"login":   {Target: plan.Target{Auth: &plan.Auth{}}},
		"TLS":     {Target: plan.Target{TLS: &plan.TLS{}}},
		"program": {Target: plan.Target{Program: &plan.Program{}}},
		"group":   {Target: plan.Target{Groups: []plan.Group{{Program: &plan.Program{}}}}},
		"setup":   {Target: plan.Target{Setup: []plan.Step{{}}}},
		"tool":    {Load: plan.Load{Tool: &plan.Tool{}}},
		"check":   {Checks: []plan.Check{{}}},
	} {
		if privacyOf(&p) != outputdir.Private {
			t.Errorf("%s: the data is public", name)
		}
	}
}

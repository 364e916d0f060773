package faults_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// This test also removes one limit directly in the cgroup, which the nemesis must notice. It must not run
// concurrently with others, because a busy loop has to reach the CPU limit.
func TestExclusiveNodeResourceLimitsAreVerifiedAfterARestart(t *testing.T) {
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) {
		cfg.Dir = needs.DiskDir(t)
		cfg.Disk = cluster.DiskPlain
		cfg.Resources = plan.ResourceMap{plan.AllNodes: {
			CPU: 20, MemoryBytes: 64 << 20, Latency: 10 * time.Millisecond, IOPS: 200, Bandwidth: 1 << 20, Files: 200,
		}}
	})
	n := c.Nodes()[0]
	ctx := t.Context()
	if err := errors.Join(n.Kill(ctx, syscall.SIGKILL), n.Start(ctx), n.WaitReady(ctx)); err != nil {
		t.Fatal(err)
	}
	verdicts := make(chan run.Event, 16)
	nemesis, err := faults.NewNemesis(t.Context(), faults.Bed{
		Cluster: c,
		Network: plan.Network{Topology: &plan.Topology{Delays: []plan.LinkDelay{
			{From: []string{"client"}, To: []string{"n1"}, Delay: 20 * time.Millisecond},
		}}},
		Emit: func(e run.Event) {
			if e.Type == run.ResourceMeasured {
				verdicts <- e
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer nemesis.Close(t.Context())
	if len(verdicts) != 7 {
		t.Fatalf("%d verdicts, want 7", len(verdicts))
	}
	for range 7 {
		e := <-verdicts
		below := strings.Contains(e.Text, ", below the ") // a limit guarantees only an upper bound
		if !tookEffect(e, e.Requested) && !below {
			t.Errorf("%s: %s: %s", e.Kind, e.Bit, e.Text)
		}
	}
	dir, version, err := n.Group().Dir("cpu")
	if err != nil {
		t.Fatal(err)
	}
	unlimited := map[int][2]string{1: {"cpu.cfs_quota_us", "-1"}, 2: {"cpu.max", "max"}}[version]
	if err := os.WriteFile(filepath.Join(dir, unlimited[0]), []byte(unlimited[1]), 0); err != nil {
		t.Fatal(err)
	}
	select {
	case e := <-verdicts:
		if e.Kind != "cpu" || e.Bit != run.EffectAbsent {
			t.Errorf("after the CPU limit was removed: %+v", e)
		}
	case <-time.After(time.Minute):
		t.Error("the removal of the CPU limit was not noticed")
	}
}

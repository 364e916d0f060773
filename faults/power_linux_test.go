package faults_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

func TestUnsyncedWritesAreTrackedOnlyForPowerLossFaults(t *testing.T) {
	for _, tt := range []struct {
		faults []plan.Fault
		want   *faultfs.Keep
	}{
		{[]plan.Fault{{Kind: "disk.full"}, {Kind: "process.kill"}}, nil},
		{[]plan.Fault{{Kind: "power.loss", Provider: "ext4"}}, nil},
		{[]plan.Fault{{Kind: "power.loss", Params: plan.Params{"names": "ordered"}}}, &faultfs.Keep{}},
		{
			[]plan.Fault{{Kind: "disk.torn"}, {Kind: "power.loss", Params: plan.Params{"names": "synced"}}},
			&faultfs.Keep{Torn: true, Names: true},
		},
	} {
		if diff := cmp.Diff(tt.want, faults.Needs(tt.faults).Keep); diff != "" {
			t.Errorf("%v: %s", tt.faults, diff)
		}
	}
}

// The test syncs a new file in the node's data directory, but not the directory itself. A power loss must lose the
// file, although the meter's probe keeps syncing its own files next to it.
func TestLiveVerifyingAPowerLossFaultDoesNotSyncTheNodesFiles(t *testing.T) {
	t.Parallel()
	c := startClusterWith(t, 1, map[string]string{"log": "memory"}, func(cfg *cluster.Config) {
		cfg.Keep = &faultfs.Keep{Names: true}
	})
	ctx, name := t.Context(), filepath.Join(c.Nodes()[0].Data(), "unsynced")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(c.Nodes()[0].SyncDisk(ctx))
	f, err := os.Create(name)
	must(err)
	must(errors.Join(f.Sync(), f.Close()))

	b := faults.NewBench(faults.Bed{Cluster: c})
	site, params := faults.Site{Nodes: []string{"n1"}}, faults.Dose{"names": "synced"}
	m, err := b.Meter("power.loss", site, params)
	must(err)
	defer m.Close()
	_, err = m.Baseline(ctx)
	must(err)
	inj, err := b.Source("power.loss", "fuse").Inject(ctx, site, params)
	must(err)
	defer func() { must(inj.Heal(ctx)) }()
	now, cancel := context.WithCancel(ctx)
	cancel()
	r, _, err := m.Measure(now, params)
	must(err)
	if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) || r.Values["strict_only"] != "n1:unsynced" {
		t.Errorf("stat: %v; measured %v; want the file lost, by the strict model only", err, r.Values)
	}
}

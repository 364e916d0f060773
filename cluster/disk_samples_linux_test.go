package cluster

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
)

func TestDiskSamplesComeFromSharedMemoryAndFollowRemounts(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, scriptTarget{})
	cfg.Keep = &faultfs.Keep{}
	n := startCluster(t, cfg).Nodes()[0]
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	sample := func() faultfs.OpStats {
		t.Helper()
		st, err := n.SampleDisk(ctx)
		must(err)
		return st.Ops[faultfs.Fsync]
	}
	syncDir := func() error {
		dir, err := os.Open(n.Data())
		if err != nil {
			return err
		}
		return errors.Join(dir.Sync(), dir.Close())
	}
	must(n.ArmDisk(ctx, false), n.Kill(ctx, syscall.SIGKILL))
	for mount := 1; mount <= 2; mount++ {
		sample()
		for range mount {
			must(syncDir())
		}
		st, err := n.DiskCounts(ctx)
		must(err)
		want := st.Ops[faultfs.Fsync]
		got := sample()
		if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(want, "Total")); diff != "" || got.Own.N == 0 {
			t.Errorf("mount %d: the sample has %d fsyncs, and differs from init's counts:\n%s", mount, got.Own.N, diff)
		}
		if got.Total.N != 0 {
			t.Errorf("mount %d: the sample has a field that only init knows, so it is not from shared memory", mount)
		}
		_, err = n.LoseDisk(ctx, -1)
		must(err)
	}

	// The time of an fsync counts while it hangs, on the server's clock.
	began := time.Now()
	before := sample().OwnTook
	must(n.SetDisk(ctx, faultfs.Rules{Hang: []faultfs.Op{faultfs.Fsync}}))
	synced := make(chan error, 1)
	go func() { synced <- syncDir() }()
	for sample().OwnTook-before < 10*time.Millisecond {
		must(ctx.Err())
		<-time.After(time.Millisecond)
	}
	if took, elapsed := sample().OwnTook-before, time.Since(began); took > elapsed {
		t.Errorf("an fsync has hung for %v, but began at most %v ago", took, elapsed)
	}
	must(n.SetDisk(ctx, faultfs.Rules{}), <-synced)
}

package faults_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// This test also removes one limit directly in the cgroup, which the nemesis must notice. It watches only verified
// limits, and the verdict on memory does not depend on speed.
func TestLiveNodeResourceLimitsSurviveARestartAndAreWatched(t *testing.T) {
	t.Parallel()
	n, verdicts := measureLimitsAfterRestart(t)
	for range len(verdicts) {
		e := <-verdicts
		t.Logf("%s: %s: %s", e.Kind, e.Bit, e.Text)
	}
	if s := readNodeState(n); s.Quota.Percent() != 20 || s.MemoryLimit != 64<<20 {
		t.Errorf("after the restart: %+v; want 20 %% of a CPU and 64 MiB", s)
	}
	checkFileLimit(t, n, 200)
	checkDiskIsLimited(t, n)

	dir, version, err := n.Group().Dir("memory")
	if err != nil {
		t.Fatal(err)
	}
	unlimited := map[int][2]string{1: {"memory.limit_in_bytes", "-1"}, 2: {"memory.max", "max"}}[version]
	if err := os.WriteFile(filepath.Join(dir, unlimited[0]), []byte(unlimited[1]), 0); err != nil {
		t.Fatal(err)
	}
	select {
	case e := <-verdicts:
		if e.Kind != "memory" || e.Bit != run.EffectAbsent {
			t.Errorf("after the memory limit was removed: %+v", e)
		}
	case <-time.After(time.Minute):
		t.Error("the removal of the memory limit was not noticed")
	}
}

// checkFileLimit checks that a process of the node has the given hard limit of open files.
func checkFileLimit(t *testing.T, n *cluster.Node, want int) {
	t.Helper()
	pids, err := n.Pids()
	if err != nil {
		t.Fatal(err)
	}

	var limits []byte
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid)) // a probe may have exited
		limits = append(limits, text...)
	}
	if !regexp.MustCompile(fmt.Sprintf(`Max open files +\d+ +%d `, want)).Match(limits) {
		t.Errorf("no process of the node is limited to %d open files:\n%s", want, limits)
	}
}

// checkDiskIsLimited checks lower bounds on the duration of writes. Under a rate limit, the first write
// may be free.
func checkDiskIsLimited(t *testing.T, n *cluster.Node) {
	t.Helper()
	for _, tt := range []struct {
		limit                  string
		writers, writes, bytes int
		atLeast                time.Duration
	}{
		{"a latency of 10 ms", 1, 1, 1, 10 * time.Millisecond},
		{"200 IOPS", 20, 5, 1, 900 * time.Millisecond},
		{"1 MiB/s", 1, 4, 256 << 10, 700 * time.Millisecond},
	} {
		began := time.Now()
		var writers sync.WaitGroup
		for range tt.writers {
			writers.Go(func() {
				if err := writeSyncedFile(n.Data(), tt.writes, tt.bytes); err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()

		took := time.Since(began)
		t.Logf("%s: %v", tt.limit, took)
		if took < tt.atLeast {
			t.Errorf("with %s, the writes took %v, want at least %v", tt.limit, took, tt.atLeast)
		}
	}
}

// writeSyncedFile writes to a new file in dir, with an fsync after each write.
func writeSyncedFile(dir string, writes, bytes int) error {
	f, err := os.CreateTemp(dir, "limits")
	if err != nil {
		return err
	}
	defer f.Close()

	for range writes {
		if _, err := f.Write(make([]byte, bytes)); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	return nil
}

func TestAccuracyNodeResourceLimitsAreVerifiedAfterARestart(t *testing.T) {
	needs.QuietHost(t)
	_, verdicts := measureLimitsAfterRestart(t)
	for range len(verdicts) {
		e := <-verdicts
		below := strings.Contains(e.Text, ", below the ") // a limit guarantees only an upper bound
		if e.Bit != run.EffectVerified && !below {
			t.Errorf("%s: %s: %s", e.Kind, e.Bit, e.Text)
		}
	}
}

// measureLimitsAfterRestart restarts a node that has six resource limits and a link delay. The returned channel holds
// a verdict on each, and receives the later ones.
func measureLimitsAfterRestart(t *testing.T) (*cluster.Node, <-chan run.Event) {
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
	t.Cleanup(func() { nemesis.Close(context.Background()) })
	if len(verdicts) != 7 {
		t.Fatalf("%d verdicts, want 7", len(verdicts))
	}
	return n, verdicts
}

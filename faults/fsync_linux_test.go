package faults_test

import (
	"bytes"
	"context"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/sys/seccomp"
)

func runInDataDir(t *testing.T, n *cluster.Node, script string) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if result, err := n.Exec(ctx, "sh", "-ec", "cd /data; "+script); err != nil || result.Code != 0 {
		t.Errorf("%s: %v, exit code %d: %s", script, err, result.Code, result.Tail)
	}
}

func TestHeldFsyncDoesNotLockItsFileOrDirectory(t *testing.T) {
	needs.Supported(t, seccomp.Probe())
	release, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		t.Fatal(err)
	}
	needs.Supported(t, needs.CheckMinVersion("Linux", string(bytes.TrimSpace(release)), "5.19"))

	bench, n := startScriptNode(t, "exec sleep 600")
	runInDataDir(t, n, "mkdir dir; echo a >dir/log")

	var syncs sync.WaitGroup
	defer syncs.Wait()
	heal := injectOnN1(t, bench, "disk.hang", "fuse", faults.Dose{"op": "fsync"})
	defer heal()
	syncs.Go(func() { runInDataDir(t, n, "sync dir/log & sync -d dir/log & sync dir & sync . & wait") })

	waitUntil(t, "four concurrent fsyncs", func() bool {
		st, _ := n.DiskCounts(t.Context())
		return st.Waiting == 4
	})
	runInDataDir(t, n, "echo b >>dir/log; echo c >dir/other; echo d >other")
}

// flaggedSyncsScript syncs a file once with RWF_DSYNC, and once with msync after it has closed the file. Its other
// calls sync nothing.
const flaggedSyncsScript = `
import mmap, os
fd = os.open("log", os.O_RDWR | os.O_CREAT)
os.pwritev(fd, [b"a"], 0, os.RWF_APPEND)
os.pwritev(fd, [b"b"], 0, os.RWF_DSYNC)
mapping = mmap.mmap(fd, 1)
os.closerange(fd, 100)
mapping[0] = 0
mapping.flush()
mmap.mmap(-1, 1).flush()
`

func TestExternalFsyncDelayHoldsMsyncAndWritesWithASyncFlag(t *testing.T) {
	needs.Host(t, needs.Python)
	needs.Supported(t, seccomp.Probe())
	const delay = 20 * time.Millisecond

	for _, provider := range []string{"fuse", "seccomp"} {
		t.Run(provider, func(t *testing.T) {
			c := startNodeWithDisk(t, disksForDelay("fsync", provider), t.TempDir())
			dose := faults.Dose{"op": "fsync", "add_ns": int64(delay)}
			heal := injectOnN1(t, faults.NewBench(faults.Bed{Cluster: c}), "disk.delay", provider, dose)
			defer heal()

			n := c.Nodes()[0]
			runInDataDir(t, n, "python3 -c '"+flaggedSyncsScript+"'")

			holds, err := n.DiskHolds(t.Context(), faultfs.HoldQuery{Op: faultfs.Fsync})
			holds = slices.DeleteFunc(holds, func(h faultfs.Hold) bool { return h.Held < delay/2 })
			if err != nil || len(holds) != 2 {
				t.Errorf("delayed syncs: %+v (%v), want two", holds, err)
			}
		})
	}
}

func TestEveryKindOfSyncCountsOnceAndSurvivesPowerLoss(t *testing.T) {
	_, n := startScriptNode(t, "exec sleep 600")
	ctx := t.Context()
	if err := n.ArmDisk(ctx, false); err != nil {
		t.Fatal(err)
	}

	const dd = "dd if=/dev/zero bs=4096 count=1 "
	runInDataDir(t, n, dd+"of=unsynced oflag=direct")
	synced := map[string]string{
		"fsync": "of=fsync conv=fsync", "mappable": "conv=fdatasync 1<>mappable", "dsync": "of=dsync oflag=dsync",
		"direct": "of=direct oflag=direct,sync",
	}
	for _, options := range synced {
		runInDataDir(t, n, dd+options)
	}

	// An fsync also covers the dirty pages of another process's mapping.
	mapping := mapDataFile(t, n, "mappable")
	mapping[0] = 'm'
	runInDataDir(t, n, "sync mappable")
	if err := syscall.Munmap(mapping); err != nil {
		t.Fatal(err)
	}
	if st, err := n.DiskCounts(ctx); err != nil || st.Ops[faultfs.Fsync].Own.N != 5 {
		t.Errorf("%d fsyncs (%v), want 5", st.Ops[faultfs.Fsync].Own.N, err)
	}

	if err := n.Kill(ctx, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if _, err := n.LoseDisk(ctx, -1); err != nil {
		t.Fatal(err)
	}
	for name := range synced {
		if data, err := os.ReadFile(n.Data() + "/" + name); len(data) != 4096 {
			t.Errorf("%s has %d bytes (%v), want 4096", name, len(data), err)
		}
	}
	if data, _ := os.ReadFile(n.Data() + "/mappable"); !bytes.HasPrefix(data, []byte("m")) {
		t.Error("a synced write to a mapping was lost")
	}
	if data, _ := os.ReadFile(n.Data() + "/unsynced"); len(data) > 0 {
		t.Error("a direct write survived without a sync")
	}
}

// mapDataFile maps the start of a file on the node's disk for writing.
func mapDataFile(t *testing.T, n *cluster.Node, name string) []byte {
	f, err := os.OpenFile(n.Data()+"/"+name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	mapping, err := syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	return mapping
}

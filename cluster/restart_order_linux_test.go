package cluster

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// A trigger must pause the mkdir of the node's program, and not the earlier mkdir of its init command.
func TestFaultTriggerIgnoresFileOperationsOfTheNodesInitCommand(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	cfg, _ := testConfig(t, 1, shellTarget{
		mainScript: "mkdir /data/db/store; exec sleep 1000", readyScript: "test -e /data/db/store",
		cmd: Command{Init: []string{"mkdir", "/data/db"}},
	})
	cfg.WatchFiles = true
	n := startCluster(t, cfg).Nodes()[0]
	must(t, n.Kill(t.Context(), syscall.SIGKILL))
	must(t, os.RemoveAll(filepath.Join(n.Data(), "db")))
	held := make(chan faultfs.Call, 1)
	release, err := n.HoldFileOp(t.Context(), faultfs.Trigger{Filter: faultfs.Filter{Name: "mkdir"}, Nth: 1},
		func(c faultfs.Call) { held <- c })
	must(t, err)
	started := make(chan error)
	go func() { started <- n.Start(t.Context()) }()
	if c := <-held; c.File != "db/store" {
		t.Errorf("held the mkdir of %s, want the store's", c.File)
	}
	release(t.Context())
	must(t, <-started)
}

func TestNodeExitIsRecordedBeforeItsNextStart(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	cfg, _ := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000"})
	exiting := make(chan struct{}, 1)
	var recorded atomic.Bool
	cfg.Emit = func(e run.Event) {
		if e.Type == run.NodeExited {
			exiting <- struct{}{}
			time.Sleep(300 * time.Millisecond) // simulate a slow search of a long log
			recorded.Store(true)
		}
	}
	n := startCluster(t, cfg).Nodes()[0]
	must(t, n.Group().Kill())
	<-exiting
	must(t, n.Start(t.Context()))
	if !recorded.Load() {
		t.Error("the node started before its exit was recorded")
	}
}

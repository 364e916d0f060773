package kvserver

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

// TestMain runs the test binary as a node if KVSERVER_TEST_NODE is set. Tests that kill nodes need them as processes.
func TestMain(m *testing.M) {
	needs.DefaultTier()
	if path := os.Getenv("KVSERVER_TEST_NODE"); path != "" {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		err := Main(ctx, []string{"--config", path}, os.Stdout, os.Stderr)
		stop()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// startProcesses starts the nodes of a cluster as processes and waits for a leader.
func startProcesses(tb testing.TB, n int, tune func(*Config)) *testCluster {
	tb.Helper()
	k := &testCluster{tb: tb, configs: newTestConfigs(tb, n, tune), procs: make([]*exec.Cmd, n)}
	tb.Cleanup(func() {
		for i := range k.procs {
			k.kill(i)
		}
	})
	for i := range k.configs {
		k.startProcess(i)
	}
	k.waitForLeaderProcess()
	return k
}

func (tc *testCluster) startProcess(i int) {
	tc.tb.Helper()
	data, err := json.Marshal(tc.configs[i])
	if err != nil {
		tc.tb.Fatal(err)
	}
	path := tc.configs[i].Dir + ".json"
	if err := os.WriteFile(path, data, 0o644); err != nil {
		tc.tb.Fatal(err)
	}
	stderr, err := os.OpenFile(filepath.Join(filepath.Dir(path), tc.configs[i].ID+".err"),
		os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		tc.tb.Fatal(err)
	}
	defer stderr.Close()
	self, err := os.Executable()
	if err != nil {
		tc.tb.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), "KVSERVER_TEST_NODE="+path)
	cmd.Stderr = stderr
	cmd.SysProcAttr = killWithParentAttr()
	if err := cmd.Start(); err != nil {
		tc.tb.Fatal(err)
	}
	tc.procs[i] = cmd
}

// kill sends SIGKILL to the process of node i, and waits until it has exited.
func (tc *testCluster) kill(i int) {
	if cmd := tc.procs[i]; cmd != nil {
		cmd.Process.Kill()
		cmd.Wait() // the error only reports the kill
		tc.procs[i] = nil
	}
}

// waitForLeaderProcess waits until a node process is the leader and can serve reads, and returns its index.
func (tc *testCluster) waitForLeaderProcess() int {
	tc.tb.Helper()
	found := -1
	eventually(tc.tb, "a leader", func() bool {
		time.Sleep(20 * time.Millisecond) // each poll costs an HTTP connection to every node
		for i, cmd := range tc.procs {
			if cmd == nil {
				continue
			}
			var st Status
			if tc.fetchStatus(i, &st) == nil && st.Readable {
				found = i
			}
		}
		return found >= 0
	})
	return found
}

func (tc *testCluster) fetchStatus(i int, st *Status) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	resp, err := tc.sendAdminRequest(ctx, i, "GET", "/status", "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(st)
}

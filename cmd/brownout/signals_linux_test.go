package main

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// The test sends signals as timeout(1) does: one to the process, and one to its process group.
func TestLiveRunSavesResultsAfterDuplicateSignals(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: under-timeout
target: {kind: kvserver, nodes: 2}
workload: {load: {rate: 50/s, clients: 2}}
timeline:
  warmup: 0s
  baseline: 200ms
  faults: [{at: 0s, for: 5m, net.delay: {from: n1, add: 5ms, provider: wire}}]
`)
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "--no-stacks")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	pid := cmd.Process.Pid
	awaitRunEvent(t, dir, run.FaultFired)
	children, err := proc.Children(pid)
	if err != nil || len(children) == 0 {
		t.Errorf("children of the run: %v, %v", children, err)
	}
	for _, child := range children {
		if group, err := syscall.Getpgid(child); err == nil && group == pid {
			t.Errorf("child %d is in the run's process group", child)
		}
	}
	_ = syscall.Kill(pid, syscall.SIGTERM)
	_ = syscall.Kill(-pid, syscall.SIGINT) // the kernel could merge a second SIGTERM with the first
	_ = cmd.Wait()
	_, err = os.Stat(filepath.Join(dir, "r", run.ResultFile))
	if code := cmd.ProcessState.ExitCode(); code != console.ExitInterrupted || err != nil {
		t.Errorf("exit %d, want %d; result: %v\n%s", code, console.ExitInterrupted, err, &stderr)
	}
}

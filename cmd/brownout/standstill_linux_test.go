package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

const mildFaultScenario = `version: 1
name: mild
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 30}
  value: 64B
  load: {rate: 120/s, clients: 16}
  timeout: 1s
timeline:
  warmup: 200ms
  baseline: 1s
  faults:
    - {at: 0s, for: 4s, net.delay: {from: one follower, to: leader, add: 1ms}}
expect:
  - p99(put) during net.delay < 100ms
seed: 3
`

// kvserverPIDs returns the pids of the kvserver processes among the descendants of pid.
func kvserverPIDs(t *testing.T, pid int) (found []int) {
	t.Helper()
	children, err := proc.Children(pid)
	if err != nil {
		return nil // the process has exited
	}
	for _, child := range children {
		if line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child)); err == nil &&
			bytes.Contains(line, []byte("kvserver")) {
			found = append(found, child)
		}
		found = append(found, kvserverPIDs(t, child)...)
	}
	return found
}

// The test briefly stops all nodes with SIGSTOP while a negligible fault is active. The resulting latency must not be
// attributed to the fault.
func TestLatencyCausedByAnExternalSIGSTOPIsNotBlamedOnTheFault(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, mildFaultScenario)
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "-o", "json")
	var out bytes.Buffer
	cmd.Stdout = &out
	errPipe, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stopped := 0
	for lines := bufio.NewScanner(errPipe); lines.Scan(); {
		if !strings.Contains(lines.Text(), "▼ f1") { // this line means that the fault is active
			continue
		}
		pids := kvserverPIDs(t, cmd.Process.Pid)
		for _, sig := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGCONT} {
			for _, pid := range pids {
				if err := syscall.Kill(pid, sig); err != nil {
					t.Error(err)
				}
			}
			time.Sleep(600 * time.Millisecond)
		}
		stopped = len(pids)
	}
	_ = cmd.Wait()
	var res run.Result
	if err := json.Unmarshal(out.Bytes(), &res); err != nil || stopped != 3 {
		t.Fatalf("%d nodes were stopped, %v", stopped, err)
	}
	// The verdict's reason names the longest disturbance, so on a busy host it may name the host instead of the stopped
	// nodes.
	const want = "were stopped for"
	if e := res.Expectations[0]; e.Verdict != run.Inconclusive ||
		(!strings.Contains(e.Why, want) && !hostWasBusy(res)) {
		t.Errorf("%s: %s, want inconclusive: %s", e.Verdict, e.Why, want)
	}
}

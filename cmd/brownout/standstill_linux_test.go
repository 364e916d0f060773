package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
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
func TestLiveLatencyCausedByAnExternalSIGSTOPIsNotBlamedOnTheFault(t *testing.T) {
	t.Parallel()
	stopNodesDuringMildFault(t)
}

func TestAccuracyExternalSIGSTOPIsNamedAsTheLongestDisturbance(t *testing.T) {
	needs.QuietHost(t)
	checkContainsInOrder(t, stopNodesDuringMildFault(t).Why, "were stopped for")
}

// stopNodesDuringMildFault checks what holds at any speed, and returns the result of the latency expectation.
func stopNodesDuringMildFault(t *testing.T) run.Expectation {
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, mildFaultScenario)
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "-o", "json", "--no-stacks")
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
	if e := res.Expectations[0]; e.Verdict != run.Inconclusive {
		t.Errorf("%s: %s, want inconclusive", e.Verdict, e.Why)
	}

	events, err := run.ReadEvents(os.DirFS(filepath.Join(dir, "r")))
	seenStopped := map[string]bool{}
	for _, e := range events {
		if stall, _ := run.Unpack[run.StallData](e); e.Type == run.NodeStalled && stall.Kind == run.NodeStopped {
			seenStopped[e.Node] = true
		}
	}
	if err != nil || len(seenStopped) != 3 {
		t.Errorf("the run recorded a stop of %v, %v; want all nodes", seenStopped, err)
	}
	return res.Expectations[0]
}

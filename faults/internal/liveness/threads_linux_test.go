package liveness

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"brownout/internal/sys/proc"
)

// A node counts as stopped only while all of its processes are stopped, whether idle or busy, and even if they left its
// cgroup.
func TestNodeCountsAsStoppedOnlyWhileEveryProcessIsStopped(t *testing.T) {
	var pids []int
	for _, script := range []string{"exec sleep 60", "while :; do :; done"} {
		cmd := exec.Command("sh", "-c", script)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		pids = append(pids, cmd.Process.Pid)
	}
	idle, busy := pids[0], pids[1]
	awaitSleep(t, idle)
	w := &threadWatcher{listPIDs: func() ([]int, error) { return pids, nil }}
	for _, step := range []struct {
		name   string
		pid    int
		signal syscall.Signal
		listed []int
		runs   bool
	}{
		{"the idle process runs", busy, syscall.SIGSTOP, pids, true},
		{"both are stopped", idle, syscall.SIGSTOP, pids, false},
		{"the busy process runs", busy, syscall.SIGCONT, pids, true},
		{"the busy process has left the cgroup", idle, syscall.SIGSTOP, []int{idle}, true},
		{"both are stopped again", busy, syscall.SIGSTOP, pids, false},
		{"the idle process wakes", idle, syscall.SIGCONT, pids, true},
	} {
		pids = step.listed
		if err := syscall.Kill(step.pid, step.signal); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
			state, _ := proc.State(step.pid)
			if (state == 'T') == (step.signal == syscall.SIGSTOP) && w.canRun() == step.runs {
				break
			} else if time.Now().After(deadline) {
				t.Fatalf("%s: runs = %t", step.name, !step.runs)
			}
		}
		for range 20 {
			if w.canRun() != step.runs {
				t.Fatalf("%s: runs changed to %t", step.name, !step.runs)
			}
		}
	}
}

// awaitSleep waits until a process is running the sleep command and is asleep. While it loads the binary it may wait
// for the disk, which looks like a frozen thread.
func awaitSleep(t *testing.T, pid int) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if string(name) == "sleep\n" && readThreadState(nil, pid, pid) == threadAsleep {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("process %d did not start to sleep", pid)
		}
	}
}

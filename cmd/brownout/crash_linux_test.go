package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// The test crashes one of brownout's own processes with SIGABRT. A panic in the main process ends in the same signal.
func TestLiveBrownoutCrashMakesRunInconclusive(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	for role, want := range map[string]string{"run": "aborted", "_load": "goroutine"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file, out := filepath.Join(dir, "hung.yaml"), filepath.Join(dir, "out")
			if err := os.WriteFile(file, []byte(diskHangScenario), 0o644); err != nil {
				t.Fatal(err)
			}
			before := listHostResources(t)
			cmd := newCLICommand(t.Context(), dir, "run", file, "--out", out, "--nodes", "1", "--no-stacks")
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				_ = cmd.Wait()
			}()
			awaitFileContains(ended, filepath.Join(out, run.EventsFile), `"fault.fired"`)
			if role == "run" {
				_ = cmd.Process.Signal(syscall.SIGABRT)
			} else {
				_ = syscall.Kill(findHelperPID(t, cmd.Process.Pid, role), syscall.SIGABRT)
			}
			<-ended
			var res run.Result
			err := run.ReadJSON(os.DirFS(out), run.ResultFile, &res)
			stack, _ := os.ReadFile(filepath.Join(out, run.CrashFile))
			if cmd.ProcessState.ExitCode() != 4 || !strings.Contains(res.Why, "defect in brownout") ||
				len(res.Phases) == 0 || !bytes.Contains(stack, []byte(want)) {
				t.Errorf("%s: %v, result %q (%v), stack %.200q", role, cmd.ProcessState, res.Why, err, stack)
			}
			if left := append(awaitHostCleanup(t, before), res.Cleanup.Residue...); len(left) > 0 {
				t.Errorf("%s: left behind: %q", role, left)
			}
		})
	}
}

// findHelperPID returns the pid of the child of parent whose command line contains role, such as "_load".
func findHelperPID(t *testing.T, parent int, role string) int {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		status, _ := os.ReadFile(dir + "/status")
		argv, _ := os.ReadFile(dir + "/cmdline")
		if bytes.Contains(status, fmt.Appendf(nil, "PPid:\t%d\n", parent)) && bytes.Contains(argv, []byte(role)) {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			return pid
		}
	}
	t.Fatalf("the run has no process %s", role)
	return 0
}

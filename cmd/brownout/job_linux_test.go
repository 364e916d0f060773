package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
)

// A job is a cgroup in the hierarchy of the cpu controller, as a scheduler would create it.
type job struct{ dir string }

func newJob(t *testing.T) job {
	needs.Host(t, needs.Root)
	host, err := cgroup.Discover()
	if err != nil {
		t.Fatal(err)
	}
	cpu, err := host.Controller("cpu")
	needs.Supported(t, err)
	if cpu.Version == 2 {
		t.Skip("needs the cpu controller in cgroup v1; make vmtest tests v2 under systemd")
	}

	dir, err := os.MkdirTemp(cpu.Dir, "job-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		awaitCondition(t, "the job is empty", func() bool { return os.Remove(dir) == nil })
	})
	return job{dir: dir}
}

// startRun starts an endless run in the job, and returns it and its working directory once its fault is active.
func (j job) startRun(t *testing.T) (*exec.Cmd, string) {
	dir, file := writeScenario(t, `version: 1
name: in-a-job
target: {kind: kvserver, nodes: 2}
workload: {load: {rate: 10/s}}
timeline:
  warmup: 0s
  baseline: 200ms
  faults: [{at: 0s, for: 5m, net.delay: {from: n1, add: 5ms, provider: wire}}]
`)
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "--no-stacks")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	const enterJob = `echo $$ >"$0/cgroup.procs" && exec -a brownout "$@"`
	cmd.Path = "/bin/bash"
	cmd.Args = slices.Concat([]string{"bash", "-c", enterJob, j.dir, self}, cmd.Args[1:])
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	awaitRunEvent(t, dir, run.FaultFired)
	return cmd, dir
}

// signal sends a signal to the processes of the job and of the cgroups below it, the innermost first.
func (j job) signal(sig syscall.Signal) {
	var pids []string
	_ = filepath.WalkDir(j.dir, func(path string, _ fs.DirEntry, _ error) error {
		text, _ := os.ReadFile(filepath.Join(path, "cgroup.procs"))
		pids = append(pids, strings.Fields(string(text))...)
		return nil
	})

	for _, text := range slices.Backward(pids) {
		pid, _ := strconv.Atoi(text)
		_ = syscall.Kill(pid, sig)
	}
}

func awaitCondition(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timeout before %s", what)
		}
	}
}

func awaitNoCgroupsOf(t *testing.T, pid int) {
	awaitCondition(t, "the run's cgroups are gone", func() bool {
		top, _ := filepath.Glob(fmt.Sprintf("/sys/fs/cgroup/*/bo-*-%d-*", pid))
		inJobs, _ := filepath.Glob(fmt.Sprintf("/sys/fs/cgroup/*/job-*/bo-*-%d-*", pid))
		return top == nil && inJobs == nil
	})
}

// The supervisor of a job without limits is outside of that job, where the signal does not reach it.
func TestLiveRunEndsWithItsJob(t *testing.T) {
	t.Parallel()
	for sig, want := range map[syscall.Signal]string{
		syscall.SIGTERM: fmt.Sprint("exit status ", console.ExitInterrupted),
		syscall.SIGKILL: "signal: killed",
	} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			job := newJob(t)
			cmd, _ := job.startRun(t)

			job.signal(sig)

			awaitNoCgroupsOf(t, cmd.Process.Pid)
			if err := cmd.Wait(); fmt.Sprint(err) != want {
				t.Errorf("the run ended with %v, want %s", err, want)
			}
		})
	}
}

func TestLiveNodesAreBelowALimitedJobAndNotBlamedForItsEnd(t *testing.T) {
	t.Parallel()
	job := newJob(t)
	if err := os.WriteFile(filepath.Join(job.dir, "cpu.cfs_quota_us"), []byte("150000"), 0); err != nil {
		t.Fatal(err)
	}
	cmd, dir := job.startRun(t)
	if nodes, _ := filepath.Glob(filepath.Join(job.dir, "bo-*/n?")); len(nodes) != 2 {
		t.Errorf("the nodes below the job are %v, want n1 and n2", nodes)
	}

	job.signal(syscall.SIGTERM)

	_ = cmd.Wait()
	awaitNoCgroupsOf(t, cmd.Process.Pid)
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "r")))
	if errors.Is(err, fs.ErrNotExist) { // a slow host aborts the run before its verdict
		res, _ = runForJSON[run.Result](t, dir, "check", "r")
	}
	if res.Reason != run.WasInterrupted || len(res.FailedNodes) > 0 {
		t.Errorf("reason %s, failed nodes %v: %s", res.Reason, res.FailedNodes, res.Why)
	}
}

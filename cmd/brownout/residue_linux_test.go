package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// newCLICommand returns a command that runs brownout in dir. It executes the test binary, which acts as brownout when
// it is invoked under that name (see TestMain).
func newCLICommand(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Args[0] = "brownout"
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "NO_COLOR=1", "TMPDIR="+dir)
	return cmd
}

// A resourceSet is a set of host resources of the kinds that a run could leave behind, such as processes, mounts and
// cgroups. Each key describes one resource.
type resourceSet map[string]bool

// isBrownoutName reports whether a resource's name looks like one that brownout creates.
func isBrownoutName(name string) bool {
	return strings.Contains(name, "bo-") || strings.Contains(name, "brownout") || strings.Contains(name, "slowfs")
}

// belongsToLiveRun reports whether a resource name or a process environment belongs to a run whose main brownout
// process is still alive. On a shared host, such a run is another test's or another user's. The resources of any run
// whose main process has exited count as leftovers.
func belongsToLiveRun(text string) bool {
	for _, m := range supervisorPIDPattern.FindAllStringSubmatch(text, -1) {
		if _, err := os.Stat("/proc/" + m[1]); err == nil {
			return true
		}
	}
	return false
}

var supervisorPIDPattern = regexp.MustCompile(`bo-[a-z0-9]+-([0-9]+)-[0-9]+`)

// listHostResources returns the host's current resources of the kinds that a run could leave behind. It inspects the
// host directly, without the code under test.
func listHostResources(t *testing.T) resourceSet {
	t.Helper()
	f := resourceSet{}
	self, err := os.Readlink("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	procs, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	testDirs := filepath.Dir(t.TempDir()) + "/" // the parent of all temporary directories of this test
	for _, p := range procs {
		exe, _ := os.Readlink(p + "/exe")
		environ, _ := os.ReadFile(p + "/environ")
		mine := (exe == self && bytes.Contains(environ, []byte("TMPDIR="+testDirs))) ||
			bytes.Contains(environ, []byte("BROWNOUT_RUN="))
		if p == fmt.Sprintf("/proc/%d", os.Getpid()) || !mine || belongsToLiveRun(string(environ)) {
			continue
		}
		cmdline, _ := os.ReadFile(p + "/cmdline")
		f["process "+p[6:]+" "+strings.ReplaceAll(string(cmdline), "\x00", " ")] = true
		for _, ns := range []string{"net", "mnt", "pid", "uts", "ipc"} {
			if to, err := os.Readlink(p + "/ns/" + ns); err == nil {
				f["namespace "+to] = true
			}
		}
	}
	links, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range links {
		f["link "+l.Name] = true
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(mounts)) {
		if words := strings.Fields(line); len(words) > 4 {
			f["mount "+words[4]] = true
		}
	}
	_ = filepath.WalkDir("/sys/fs/cgroup", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && isBrownoutName(path) && !belongsToLiveRun(path) {
			f["cgroup "+path] = true
		}
		return nil
	})
	loops, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, l := range loops {
		b, _ := os.ReadFile(l)
		if bytes.HasPrefix(b, []byte(testDirs)) {
			f["loop "+l+" "+strings.TrimSpace(string(b))] = true
		}
	}
	for _, dir := range []string{"/run", "/dev/shm", "/tmp", "/var/tmp", "/var/lib", "/etc"} {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if (isBrownoutName(e.Name()) && dir != "/tmp") ||
				(dir == "/tmp" && strings.Contains(e.Name(), "brownout")) {
				f["file "+filepath.Join(dir, e.Name())] = true
			}
		}
	}
	return f
}

// addedSince returns the resources that are in s but not in before.
func (s resourceSet) addedSince(before resourceSet) []string {
	var out []string
	for k := range s {
		if !before[k] {
			out = append(out, k)
		}
	}
	slices.Sort(out)
	return out
}

// awaitHostCleanup polls until the host has no resources beyond those in before. It returns the resources that remain
// after waitTimeout.
func awaitHostCleanup(t *testing.T, before resourceSet) []string {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for {
		left := listHostResources(t).addedSince(before)
		if len(left) == 0 || time.Now().After(deadline) {
			return left
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// checkNothingIsLeft fails the test if the host keeps resources beyond those in before.
func checkNothingIsLeft(t *testing.T, before resourceSet) {
	t.Helper()
	if left := awaitHostCleanup(t, before); len(left) > 0 {
		t.Errorf("left behind:\n  %s", strings.Join(left, "\n  "))
	}
}

const allFaultMechanismsScenario = `version: 1
name: killed
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 20}
  value: 64B
  mix: {get: 50%, put: 50%}
  load: {rate: 100/s, clients: 8}
  timeout: 1s
timeline:
  warmup: 200ms
  baseline: 600ms
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: leader, op: fsync, add: 2ms}}
    - {at: 0s, for: 2s, net.delay: {from: leader, to: followers, add: 2ms}}
    - {at: 0s, for: 2s, cpu.quota: {on: one follower, percent: 20%}}
    - {at: 100ms, for: 2s, process.pause: {on: one follower, length: 300ms, every: 400ms}}
    - {at: 0s, for: 2s, cpu.steal: {on: one follower, percent: 30%}}
    - {at: 0s, for: 2s, neighbour.noisy: {on: leader, cpu: 20%, net: 1Mbit/s, disk: 1MiB/s, memory: 8MiB}}
    - {at: 0s, for: 1500ms, memory.pressure: {on: one follower, limit: 4MiB, rate: 8MiB/s}}
    - {at: 200ms, for: 1s, memory.stall: {on: one follower, length: 200ms, every: 400ms}}
  recovery: 500ms
expect: [linearizable]
`

// The test kills brownout with SIGKILL at random instants of a run that uses every fault injection mechanism, and
// checks that no host resources remain.
func TestLiveKillingBrownoutAtAnyMomentLeavesNoHostResources(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	rounds := 4 // `make bugs` runs more rounds
	if os.Getenv("BROWNOUT_BUGS") != "" {
		rounds = 50
	}
	_, file := writeScenario(t, allFaultMechanismsScenario)
	// the seed differs in each test run; a failure prints the time of the kill
	killTimeSeed := uint64(time.Now().UnixNano())
	t.Logf("seed of the instants: %d", killTimeSeed)
	instants := seed.Stream(killTimeSeed, "kill instants")
	before := listHostResources(t)
	for i := range rounds {
		var combined bytes.Buffer
		runDir := t.TempDir()
		cmd := newCLICommand(t.Context(), runDir, "run", file, "--out", "r")
		cmd.Stdout, cmd.Stderr = &combined, &combined
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}

		// Most host state is created at the start and with the faults. Odd rounds count from the first fault, so that
		// they reach the faults on a slow host too.
		if i%2 == 1 {
			awaitRunEvent(t, runDir, run.FaultFired)
		}
		at := time.Duration(instants.Uint64() % uint64(1500*time.Millisecond))
		timer := time.AfterFunc(at, func() { _ = cmd.Process.Signal(syscall.SIGKILL) })
		_ = cmd.Wait()
		timer.Stop()

		if left := awaitHostCleanup(t, before); len(left) > 0 {
			t.Fatalf("round %d, killed after %v: left behind:\n  %s\nits output:\n%s", i, at,
				strings.Join(left, "\n  "), combined.String())
		}
	}
}

const diskHangScenario = `version: 1
name: hung
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 20}
  value: 64B
  mix: {get: 50%, put: 50%}
  load: {rate: 100/s, clients: 8}
  timeout: 500ms
timeline:
  warmup: 200ms
  baseline: 600ms
  faults:
    - {at: 0s, for: 60s, disk.hang: {on: leader, op: all}}
  recovery: 300ms
expect: [linearizable]
`

// The test kills brownout while a fault makes the leader's disk hang.
func TestLiveKillingBrownoutDuringDiskHangLeavesNoHostResources(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	file, out := filepath.Join(dir, "hung.yaml"), filepath.Join(dir, "out")
	if err := os.WriteFile(file, []byte(diskHangScenario), 0o644); err != nil {
		t.Fatal(err)
	}
	before := listHostResources(t)
	var combined bytes.Buffer
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", out)
	cmd.Stdout, cmd.Stderr = &combined, &combined
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = cmd.Wait() }()
	hung := awaitFileContains(ended, filepath.Join(out, "events.jsonl"), `"fault.measured"`)
	_ = cmd.Process.Signal(syscall.SIGKILL)
	<-ended
	if !hung {
		t.Fatalf("the disk did not hang; it had said:\n%s", combined.String())
	}
	checkNothingIsLeft(t, before)
	if printed, err := newCLICommand(t.Context(), dir, "trace", out).CombinedOutput(); err != nil ||
		!bytes.Contains(printed, []byte("fsync")) {
		t.Errorf("the path of its requests, as far as it was recorded: %v\n%s", err, printed)
	}
}

// awaitFileContains polls file until it contains word. It returns false if ended is closed first.
func awaitFileContains(ended <-chan struct{}, file, word string) bool {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		if b, err := os.ReadFile(file); err == nil && bytes.Contains(b, []byte(word)) {
			return true
		}
		select {
		case <-ended:
			return false
		case <-tick.C:
		}
	}
}

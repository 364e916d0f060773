package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// Without a terminal, the nodes must stop when the run ends, even if --keep asks to leave them running.
func TestLiveConsistencyViolationStopsRunAndNodes(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "run", "bug-stale-follower-read", "--out", "r", "-o", "json", "--keep",
		"--no-stacks")
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("stdout is not a result: %v\n%s\n%s", err, stdout, stderr)
	}
	if code != run.Violation.ExitCode() || res.Verdict != run.Violation || res.Stopped == nil {
		t.Fatalf("exit %d, %s, stopped %+v: %s\n%s", code, res.Verdict, res.Stopped, res.Why, stderr)
	}
	checkReproduceLineRepeatsPlan(t, dir, "r")
	if d := time.Duration(res.Stopped.StoppedIn); d <= 0 {
		t.Errorf("stopped %v after operation %d returned", d, res.Stopped.Op)
	}
	t.Logf("stopped %v after the return, found %v after it", time.Duration(res.Stopped.StoppedIn),
		time.Duration(res.Stopped.Found))
	if res.Durability.Verdict == "unknown" {
		t.Errorf("no final reads: %s", res.Durability.Why)
	}
	if !strings.Contains(stderr, "no terminal") {
		t.Errorf("nothing is said of --keep without a terminal:\n%s", stderr)
	}
	if _, err := os.Stat(filepath.Join(dir, "r", run.StacksFile)); !os.IsNotExist(err) ||
		!strings.Contains(stderr, "not recorded (disabled)") {
		t.Errorf("with --no-stacks: %s: %v\n%s", run.StacksFile, err, stderr)
	}
}

// At a terminal, --keep must leave the nodes running until "brownout down".
func TestLiveKeepFlagLeavesNodesRunningUntilDownCommand(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir := t.TempDir()
	cmd := newCLICommand(t.Context(), dir, "run", "bug-stale-follower-read", "--out", "r", "--keep", "--no-stacks")
	cmd.Env = append(cmd.Environ(), "CI=")
	cmd.Stdin, _ = openPTY(t)
	var out bytes.Buffer
	cmd.Stdout = &out
	errPipe, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(errPipe)
	for lines.Scan() && !strings.Contains(lines.Text(), "brownout down") {
	}
	id := ""
	if m, err := run.ReadManifest(os.DirFS(filepath.Join(dir, "r"))); err == nil {
		id = runner.ShortID(m.Run)
	}
	if stdout, stderr, code := runBrownoutIn(t, dir, "enter", "-c", id, "n2", "--", "hostname"); code != 0 ||
		stdout != "n2\n" {
		t.Errorf("enter n2: exit %d, %q\n%s", code, stdout, stderr)
	}
	if _, stderr, code := runBrownoutIn(t, dir, "down", "-c", id); code != 0 {
		t.Errorf("down: exit %d\n%s", code, stderr)
	}
	for lines.Scan() {
	}
	_ = cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != run.Violation.ExitCode() ||
		!strings.Contains(out.String(), "\nVIOLATION  ") {
		t.Errorf("exit %d\n%s", code, out.String())
	}
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "r")))
	if err != nil || res.Verdict != run.Violation || len(res.Cleanup.Residue) > 0 {
		t.Errorf("result %s, residue %v, %v", res.Verdict, res.Cleanup.Residue, err)
	}
	checkNothingIsLeft(t, before)
}

// openPTY returns both ends of a new pseudo-terminal. Programs use slave, and the test acts as the user on master.
func openPTY(t *testing.T) (slave, master *os.File) {
	t.Helper()
	needs.Host(t, needs.File("/dev/ptmx"))
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Close() })
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { slave.Close() })
	return slave, master
}

package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

var reportLinePattern = regexp.MustCompile(`Report +(\S+)`)

func TestLiveGoPackageDrivesRunsFromAUsersModule(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	binary := buildUsersTests(t)

	// runTest returns the output of one of the user's tests, and the directory that holds all its files.
	runTest := func(t *testing.T, wantCode int, args ...string) (output, dir string) {
		dir = t.TempDir()
		cmd := exec.CommandContext(t.Context(), binary, append([]string{"-test.v", "-test.timeout=5m", "-test.run"}, args...)...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "TMPDIR="+dir, "SUDO_UID=1234", "SUDO_GID=1234", "SUDO_USER=user",
			"BROWNOUT_REQUIRE=root", "BROWNOUT_BINARY=", "BROWNOUT_ARTIFACTS=")
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != wantCode {
			t.Fatalf("%v, want exit code %d:\n%s", err, wantCode, out)
		}
		return string(out), dir
	}

	t.Run("a passing test leaves no file", func(t *testing.T) {
		t.Parallel()
		output, dir := runTest(t, 0, "TestSteers")
		checkContainsInOrder(t, output, "--- PASS: TestSteers/delay")
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	})
	t.Run("a failure can be opened and repeated", func(t *testing.T) {
		t.Parallel()
		output, dir := runTest(t, 2, "TestPanics")
		checkContainsInOrder(t, output, "FAIL  test", `go test -run '^TestPanics$/^it'\''s_a\+b$' -count=1 -exec sudo `)
		if report := reportLinePattern.FindStringSubmatch(output); report == nil || !console.IsFile(report[1]) {
			t.Errorf("the log names no report that exists:\n%s", output)
		}
		checkContentsBelongTo(t, dir, 1234)
	})
	t.Run("the verdict fails the test", func(t *testing.T) {
		t.Parallel()
		output, dir := runTest(t, 1, "TestFailsACheck", "-test.artifacts")
		checkContainsInOrder(t, output, "/_artifacts/", "the verdict is fail, want pass")
		checkContentsBelongTo(t, dir, 1234)
	})
	t.Run("a killed test ends its run", func(t *testing.T) {
		t.Parallel()
		_, dir := runTest(t, -1, "TestIsKilled")
		awaitNoProcessIn(t, dir)
		runs, _ := filepath.Glob(filepath.Join(dir, "*"))
		if len(runs) != 1 {
			t.Fatalf("found %v, want one run", runs)
		}
		var res run.Result
		if err := run.ReadJSON(run.FS(runs[0]), run.ResultFile, &res); err != nil || res.Verdict == run.Pass {
			t.Errorf("verdict %q, %v", res.Verdict, err)
		}
	})
	t.Run("an invalid scenario fails the test", func(t *testing.T) {
		output, _ := runTest(t, 1, "TestHasATypo")
		checkContainsInOrder(t, output, "scenario text:5", "baseline")
	})
}

// buildUsersTests compiles testdata/gotest and the tests of the example go-raft, in a module for Go 1.21 that has no
// requirements.
func buildUsersTests(t *testing.T) (binary string) {
	dir := t.TempDir()
	brownoutOutputIn(t, dir, "init", "--example", "go-raft")
	if err := os.CopyFS(dir, os.DirFS("testdata/gotest")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module raftkv\ngo 1.21\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", "user.test", "user_test.go", "raftkv_test.go")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return filepath.Join(dir, "user.test")
}

func checkContentsBelongTo(t *testing.T, dir string, uid uint32) {
	t.Helper()
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && path != dir && info.Sys().(*syscall.Stat_t).Uid != uid {
			t.Errorf("%s does not belong to the user", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// awaitNoProcessIn waits until dir is no process's working directory.
func awaitNoProcessIn(t *testing.T, dir string) {
	t.Helper()
	dir, _ = filepath.EvalSymlinks(dir)
	leadsToDir := func(link string) bool {
		target, _ := os.Readlink(link)
		return target == dir
	}

	poll := time.Tick(50 * time.Millisecond)
	for start := time.Now(); time.Since(start) < 2*time.Minute; <-poll {
		if links, _ := filepath.Glob("/proc/[0-9]*/cwd"); !slices.ContainsFunc(links, leadsToDir) {
			return
		}
	}
	t.Fatalf("a process still runs in %s", dir)
}

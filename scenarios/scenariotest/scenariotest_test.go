package scenariotest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

var goCodeBlockRegexp = regexp.MustCompile("(?ms)^```go\n(package .*?)^```$")

// This test builds the example of docs/automate/go-api.md in a separate module, and runs it with and without privileges.
func TestLiveDocumentationExampleRunsInASeparateGoModule(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("setpriv"))
	page, err := os.ReadFile("../../docs/automate/go-api.md")
	if err != nil {
		t.Fatal(err)
	}
	found := goCodeBlockRegexp.FindSubmatch(page)
	if found == nil {
		t.Fatal("the page has no example")
	}
	if lines := strings.Count(string(found[1]), "\n"); lines >= 50 {
		t.Errorf("the example has %d lines, want fewer than 50", lines)
	}
	repoRoot, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	files := map[string][]byte{"store_test.go": found[1]}
	// Copy go.mod and go.sum, because generating them with go mod tidy would need the module proxy.
	for _, name := range []string{"go.mod", "go.sum"} {
		if files[name], err = os.ReadFile(filepath.Join(repoRoot, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"store.go", "twins_test.go"} {
		if files[name], err = os.ReadFile(filepath.Join("testdata", name)); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	command := func(name string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "GOPROXY=off", "BROWNOUT_REQUIRE=") // all modules are already in the cache
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	command("go", "mod", "edit", "-module", "example.com/store", "-require", "brownout@v0.0.0", "-replace",
		"brownout="+repoRoot)
	// Check that all imports resolve, and that the example imports no internal package.
	command("go", "list", "-test", "-deps", ".")
	// Build from the repository's directory, which uses the build cache. In the new module, Go would compile the
	// replaced module again, which takes minutes.
	command("go", "-C", repoRoot, "test", "-c", "-vet=off", "-o", filepath.Join(dir, "store.test"),
		filepath.Join(dir, "store.go"), filepath.Join(dir, "store_test.go"), filepath.Join(dir, "twins_test.go"))

	checkWithAndWithoutFsync(t, dir)
	checkWithoutPrivileges(t, dir)
}

// checkWithoutPrivileges expects the example to name the privilege that it lacks. It must skip, unless BROWNOUT_REQUIRE
// makes it fail.
func checkWithoutPrivileges(t *testing.T, dir string) {
	// Let the unprivileged user enter the test's directories, which by default only their owner can access.
	for _, path := range []string{dir, filepath.Dir(dir)} {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}

	for dropFlag, reason := range map[string]string{
		"--reuid=65534":                        "not running as root",
		"--bounding-set=-sys_admin,-net_admin": "without CAP_SYS_ADMIN, CAP_NET_ADMIN",
	} {
		for required, outcome := range map[string]string{"": "SKIP", "root": "FAIL"} {
			cmd := exec.CommandContext(t.Context(), "setpriv", dropFlag, "./store.test", "-test.v")
			cmd.Dir = dir
			cmd.Env = append(os.Environ(), "BROWNOUT_REQUIRE="+required)
			out, _ := cmd.CombinedOutput() // the output has the outcome
			if !strings.Contains(string(out), outcome+": TestPowerLoss") || !strings.Contains(string(out), reason) {
				t.Errorf("%s with BROWNOUT_REQUIRE=%s: want %s and %q in:\n%s", dropFlag, required, outcome, reason, out)
			}
		}
	}
}

// checkWithAndWithoutFsync runs the example's store with and without fsync, and expects the run without fsync to fail.
func checkWithAndWithoutFsync(t *testing.T, dir string) {
	cmd := exec.CommandContext(t.Context(), "./store.test", "-test.v", "-test.run", "TestTwin")
	tempDir := t.TempDir()
	cmd.Env = append(os.Environ(), "GOTMPDIR="+tempDir)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("a store without fsync passed:\n%s", out)
	}
	reports, _ := filepath.Glob(filepath.Join(tempDir, "*", "*", "report.html"))
	if len(reports) != 1 {
		t.Fatalf("found the reports %q, want only that of the failed test:\n%s", reports, out)
	}

	for _, want := range []string{
		`Report +` + regexp.QuoteMeta(reports[0]),
		`Reproduce +go test .*-run '\^TestTwinBroken\$'`,
		`--- PASS: TestTwinCorrect`,
		`--- FAIL: TestTwinBroken`,
		`the verdict is violation, want pass: .*lost`,
		`go test -artifacts keeps it`,
	} {
		if !regexp.MustCompile(want).Match(out) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

package scenariotest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

var goCodeBlockRegexp = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

// TestDocumentationExampleRunsInASeparateGoModule builds the example of docs/automate/go-api.md in a separate module,
// and runs it as root and as an unprivileged user.
func TestDocumentationExampleRunsInASeparateGoModule(t *testing.T) {
	if testing.Short() {
		t.Skip("builds all of brownout for another module, and makes a run")
	}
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
	if os.Geteuid() != 0 {
		if out := command("./store.test", "-test.v"); !strings.Contains(out, "SKIP: TestPowerLoss") ||
			!strings.Contains(out, "needs root") {
			t.Errorf("without root:\n%s", out)
		}
		return
	}
	checkWithAndWithoutFsync(t, dir)
	// Let the unprivileged user enter the test's directories, which by default only their owner can access.
	for _, path := range []string{dir, filepath.Dir(dir)} {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	unprivileged := exec.CommandContext(t.Context(), "./store.test", "-test.v")
	unprivileged.Dir, unprivileged.Env = dir, append(os.Environ(), "BROWNOUT_REQUIRE=")
	unprivileged.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if b, err := unprivileged.CombinedOutput(); err != nil || !strings.Contains(string(b), "needs root") {
		t.Errorf("as nobody: %v\n%s", err, b)
	}
}

// checkWithAndWithoutFsync runs the example's store with and without fsync, and expects the run without fsync to fail.
func checkWithAndWithoutFsync(t *testing.T, dir string) {
	cmd := exec.CommandContext(t.Context(), "./store.test", "-test.v", "-test.run", "TestTwin")
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("a store without fsync passed:\n%s", out)
	}
	for _, want := range []string{
		`--- (PASS|SKIP): TestTwinCorrect`, // SKIP is allowed, because a busy host makes the run inconclusive
		`--- FAIL: TestTwinBroken`,
		`the verdict is violation, want pass: .*lost`,
		`go test -artifacts keeps it`,
	} {
		if !regexp.MustCompile(want).Match(out) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

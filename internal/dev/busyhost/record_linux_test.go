package busyhost

import (
	"errors"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"brownout/internal/dev/needs"
	"brownout/internal/dev/recordtest"
	"brownout/internal/run"
)

// noises are shell commands that run in an empty directory until they are killed.
var noises = []struct{ name, script string }{
	{"alone", "sleep infinity"},
	{"loops", "for i in $(seq $(nproc)); do while :; do :; done & done; wait"},
	{"build", "while GOCACHE=$PWD/cache GOTMPDIR=$PWD GOFLAGS= go build std; do rm -r cache; done"},
	{"sync", "while dd if=/dev/zero of=file bs=1M count=16 conv=fsync; do :; done"},
}

// This test takes 20 minutes. It renews the recordings if the verdicts are right.
func TestAccuracyRecordVerdictsOnABusyHost(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)
	if os.Getenv("BROWNOUT_RECORD") == "" {
		t.Skip("changes the recordings: run make record")
	}
	binDir := t.TempDir()
	if out, err := exec.Command("go", "build", "-o", binDir, "brownout/cmd/brownout").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	scenarios, _ := filepath.Glob("testdata/*/*.yaml")

	s := score{}
	recorded := fstest.MapFS{}
	for _, noise := range noises {
		stop := startNoise(t, noise.script)
		for _, scenario := range scenarios {
			name := noise.name + strings.TrimSuffix(strings.TrimPrefix(scenario, "testdata"), ".yaml")
			dir := filepath.Join(t.ArtifactDir(), name)
			s.add(t, name, runScenario(t, binDir, scenario, dir))
			if noise.name != "alone" {
				addRecording(recorded, name, recordtest.Files(t, dir, binDir))
			}
		}
		stop()
	}

	if s.check(t); !t.Failed() {
		recordtest.Write(t, recordingsFile, recorded)
	}
}

// maxHistoryBytes leaves the runs with a high request rate out of the recordings. Marginal runs test the bound more.
var maxHistoryBytes = map[string]int{"clear": 150_000, "marginal": 450_000}

// nanoseconds matches the last three digits of an operation's times, which take a quarter of the compressed size.
var nanoseconds = regexp.MustCompile(`(_ns":\d+)\d{3}\b`)

func addRecording(all fstest.MapFS, name string, files fstest.MapFS) {
	ops := files[run.HistoryFile]
	if len(ops.Data) > maxHistoryBytes[path.Base(path.Dir(name))] {
		return
	}
	ops.Data = nanoseconds.ReplaceAll(ops.Data, []byte("${1}000"))

	for file, content := range files {
		all[path.Join(name, file)] = content
	}
}

// startNoise runs a script in a PID namespace, so that all its processes end with it.
func startNoise(t *testing.T, script string) (stop func()) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script)
	cmd.Dir = t.TempDir()
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := errors.Join(cmd.Process.Kill(), cmd.Wait()); cmd.ProcessState.Exited() {
			t.Errorf("%q ended before its runs: %v", script, err)
		}
	}
}

func runScenario(t *testing.T, binDir, scenario, dir string) run.Result {
	out, exit := exec.Command(filepath.Join(binDir, "brownout"), "run", scenario, "--out", dir).CombinedOutput()
	result, err := run.ReadResult(os.DirFS(dir))
	if err := errors.Join(err, os.RemoveAll(filepath.Join(dir, run.NodesDir))); err != nil {
		t.Fatalf("%s: %v; brownout ended with %v:\n%s", scenario, err, exit, out)
	}
	return result
}

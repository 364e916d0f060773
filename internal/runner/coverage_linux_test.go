package runner_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run/gocover"
	"brownout/internal/runner"
)

// n1 needs no setting, n2 has its own GOCOVERDIR, and n3 does not handle SIGTERM. Each is the child of a shell.
const coveredNodesScenario = `
target:
  kind: exec
  nodes: 3
  port: 7000
  show: [EXE]
  command: [sh, -c, "case {name} in n1) EXE ok;; n2) GOCOVERDIR=/data EXE ok;; n3) EXE no-handler;; esac; exit"]
workload: {kind: http, load: {rate: 50/s}, requests: [{name: get, path: /}]}
`

func TestLiveCoveredNodesWriteTheirCountersIntoTheRun(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("sh"))
	t.Setenv(gocover.DirVariable, t.TempDir())
	exe := filepath.Join(t.TempDir(), "counter")
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-cover", "-o", exe, "./testdata/counter")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	opt := briefRunOptions(t, strings.ReplaceAll(coveredNodesScenario, "EXE", exe))
	opt.Reproduce = "make it"
	out := runner.Run(t.Context(), opt)
	if out.Err != nil || len(out.Result.FailedNodes) > 0 || out.Result.Reproduce != opt.Reproduce {
		t.Fatalf("%v; %s; reproduce with %q", out.Err, out.Result.Why, out.Result.Reproduce)
	}

	if got := gocover.CountExits(os.DirFS(filepath.Join(opt.Dir, gocover.Dir))); got != 2 {
		t.Errorf("the run has %d files of counters, want 2", got)
	}
	if got := gocover.CountExits(os.DirFS(os.Getenv(gocover.DirVariable))); got < 2 {
		t.Errorf("GOCOVERDIR has %d files of counters, want a copy of both", got)
	}
	if got := gocover.ReadMissing(os.DirFS(opt.Dir)); !slices.Equal(got, []string{"n3"}) {
		t.Errorf("coverage is missing for %q, want n3", got)
	}
}

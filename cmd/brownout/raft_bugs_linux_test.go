package main

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// Each of these public bugs leaves one replica behind while the quorum serves all clients.
var publicRaftBugs = []struct {
	scenario, control string
	reason            run.Reason
	logText           string // shows the bug's mechanism in the log of the affected node
	minLogLines       int
}{
	{"raft-612.yaml", "raft-612-control.yaml", run.NotRecovered, "append timed out", 1},
	{"raft-697.yaml", "raft-697-control.yaml", run.NotRecovered, "Installed remote snapshot", 20},
	{"consul-9609", "consul-9609-fixed", run.ExpectationMissed, "Installed remote snapshot", 4},
}

func TestLivePublicRaftBugsFailAndTheirControlsPass(t *testing.T) {
	if os.Getenv("BROWNOUT_BUGS") == "" {
		t.Skip("takes 15 minutes; run make bugs")
	}
	needs.Host(t, needs.Root)
	dir := buildRaftBugsExample(t)

	for _, bug := range publicRaftBugs {
		t.Run(bug.scenario, func(t *testing.T) {
			reproduced := 0
			for _, seed := range []string{"1", "2", "3", "4", "5"} {
				res, out := runWithSeed(t, dir, bug.scenario, seed)
				lines := maxCountInNodeLogs(t, out, bug.logText)
				t.Logf("seed %s: %s, %d× %q: %s", seed, res.Verdict, lines, bug.logText, res.Why)
				if res.Verdict == run.Fail && res.Reason == bug.reason && lines >= bug.minLogLines {
					reproduced++
				}
			}
			if reproduced < 4 {
				t.Errorf("%d of 5 runs reproduced the bug, want at least 4", reproduced)
			}

			if res, _ := runWithSeed(t, dir, bug.control, "1"); res.Verdict != run.Pass {
				t.Errorf("%s: %s: %s", bug.control, res.Verdict, res.Why)
			}
		})
	}
}

// buildRaftBugsExample returns a directory with the example's scenarios and its store.
func buildRaftBugsExample(t *testing.T) string {
	const source = "../../docs/examples/raft-bugs"
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(source)); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "go", "build", "-o", dir, source+"/raftd.go")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the store: %v\n%s", err, out)
	}
	return dir
}

func runWithSeed(t *testing.T, dir, scenario, seed string) (res run.Result, runDir string) {
	runDir = filepath.Join(t.TempDir(), "run")
	stdout, stderr, _ := runBrownoutIn(t, dir, "run", scenario, "--seed", seed, "--out", runDir, "--no-stacks")
	res, err := run.ReadResult(run.FS(runDir))
	if err != nil {
		t.Fatalf("%v\n%s", err, cmp.Or(stdout, stderr))
	}
	return res, runDir
}

// maxCountInNodeLogs returns how often text occurs in the log of the node that has it most often.
func maxCountInNodeLogs(t *testing.T, runDir, text string) (count int) {
	for _, node := range []string{"n1", "n2", "n3"} {
		log, err := os.ReadFile(filepath.Join(runDir, "nodes", node, "stderr.log"))
		if err != nil {
			t.Fatal(err)
		}
		count = max(count, strings.Count(string(log), text))
	}
	return count
}

package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

const foreignFilesScenario = `version: 1
name: tiny
target: {kind: kvserver, nodes: 1}
timeline:
  baseline: 1s
  faults: [{at: 0s, for: 1s, disk.delay: {on: n1, add: 5ms}}]
`

func TestLiveNoCommandReplacesAFileOfTheUser(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	recorded := slowFsyncRecording.unpack(t)
	for _, tt := range []struct{ file, command string }{
		{"events.csv", "export RUN --format csv --out out"},
		{"page.html", "report RUN --out out/page.html"},
		{"compare.html", "compare RUN RUN --out out"},
		{"junit.xml", "compare s.yaml --b target.config.codec=json --out out"},
		{"summary.md", "test s.yaml --out out"},
		{"results.xml", "test s.yaml --junit out/results.xml"},
		{"junit.xml", "run s.yaml --repeat 2 --out out"},
		{"sweep.yaml", "sweep sweep.yaml --out out"},
		{"methods.md", "profile --quick --out out"},
		{"hunt.html", "hunt --for 1s --out out"},
		{"found-1.yaml", "crashtest --for 1s --out out"},
	} {
		dir := t.TempDir()
		mine := filepath.Join(dir, "out", tt.file)
		sweep := foreignFilesScenario + "vary: {'timeline.faults[0].disk.delay.add': [5ms, 9ms]}\n"
		err := errors.Join(os.Mkdir(filepath.Dir(mine), 0o755), os.WriteFile(mine, []byte("mine"), 0o644),
			os.WriteFile(filepath.Join(dir, "s.yaml"), []byte(foreignFilesScenario), 0o644),
			os.WriteFile(filepath.Join(dir, "sweep.yaml"), []byte(sweep), 0o644))
		if err != nil {
			t.Fatal(err)
		}

		cmd := newCLICommand(t.Context(), dir, strings.Fields(strings.ReplaceAll(tt.command, "RUN", recorded))...)
		output, _ := cmd.CombinedOutput()
		kept, _ := os.ReadFile(mine)
		if cmd.ProcessState.ExitCode() != 2 || !strings.Contains(string(output), tt.file) || string(kept) != "mine" {
			t.Errorf("%s: exit %d, and %s has %.20q:\n%s", tt.command, cmd.ProcessState.ExitCode(), tt.file, kept, output)
		}
	}
}

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
)

func TestLiveOutputFilesBelongToSudoUser(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: fails
target: {nodes: 1}
workload: {load: {rate: 100/s}}
timeline: {baseline: 500ms}
expect: [p50(put) in baseline < 1us]
`)
	for _, line := range []string{"test --out a/b -junit c/j.xml", "export latest --out d", "report scenario.yaml"} {
		cmd := newCLICommand(t.Context(), dir, strings.Fields(line)...)
		cmd.Env = append(cmd.Environ(), "SUDO_UID=65534", "SUDO_GID=65533")
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() == console.ExitUsage {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "runs/latest/nodes/n1/data")); err != nil {
		t.Fatal(err)
	}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		st := info.Sys().(*syscall.Stat_t)
		if given := st.Uid == 65534 && st.Gid == 65533; given == (path == dir || path == file) {
			t.Errorf("%s belongs to %d:%d", path, st.Uid, st.Gid)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

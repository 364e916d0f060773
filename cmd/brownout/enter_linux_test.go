package main

import (
	"bufio"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// The test also checks that "brownout down", which changes a cluster, cannot stop the cluster of a run in progress.
func TestLiveEnterCommandRunsProgramsOnNodesDuringARun(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t,
		"version: 1\nname: visited\ntarget: {nodes: 1}\ntimeline: {baseline: 5m}\n")
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "--no-stacks")
	progress, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(progress)
	for lines.Scan() && !strings.Contains(lines.Text(), " up in ") {
	}
	record := os.DirFS(filepath.Join(dir, "r"))
	m, err := run.ReadManifest(record)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"enter", "-c", m.Run, "n1", "--", "hostname"}, 0, "n1\n"},
		{[]string{"enter", "-c", m.Run, "client", "--", "cat", "/etc/hosts"}, 0, "n1"},
		{[]string{"enter", "-c", m.Run, "n2"}, console.ExitUsage, `no node "n2"`},
		{[]string{"down", "-c", m.Run}, console.ExitUsage, "no cluster"},
	} {
		stdout, stderr, code := runBrownoutIn(t, dir, tt.args...)
		if code != tt.code || !strings.Contains(stdout+stderr, tt.want) {
			t.Errorf("%v: exit %d, want %d and %q\n%s%s", tt.args, code, tt.code, tt.want, stdout, stderr)
		}
	}
	_ = cmd.Process.Signal(os.Interrupt)
	for lines.Scan() {
	}
	_ = cmd.Wait()
	events, err := run.ReadEvents(record)
	visits := slices.DeleteFunc(events, func(e run.Event) bool { return !strings.Contains(e.Text, "a user entered") })
	if err != nil || len(visits) != 2 {
		t.Errorf("recorded visits: %+v, %v; want n1 and client", visits, err)
	}
	if _, stderr, code := runBrownoutIn(t, dir, "enter", "-c", m.Run, "n1"); code != console.ExitUsage {
		t.Errorf("enter after the run: exit %d\n%s", code, stderr)
	}
}

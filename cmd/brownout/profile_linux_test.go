package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/campaign/profile"
	"brownout/internal/dev/needs"
)

// A single node must wait for its own disk, so the longest fsync delay must harm its clients. The test then uses the
// stored profile with each command that reads one.
func TestProfileOfOneNodeFindsThatItsDiskMatters(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: single
target: {nodes: 1}
workload: {mix: {put: 100%}, load: {clients: 1}}
`)
	// The heal releases the waiting requests, so only the slowest one is certain to exceed the limit.
	args := []string{
		"profile", file, "--fault", "fsync", "--hold", "1s", "--limit", "max < 400ms", "--load", "5%", "--busy-host",
		"--out", "p", "-o", "json", "--for",
	}
	var results profile.Results
	// Each command continues the previous one. The first only measures the capacity, and a slow host needs a later one.
	for _, timeLimit := range []string{"1s", "14s", "30s", "90s"} {
		stdout, stderr, code := runBrownoutIn(t, dir, append(args, timeLimit)...)
		results = profile.Results{}
		if err := json.Unmarshal([]byte(stdout), &results); err != nil || code != results.Verdict().ExitCode() {
			t.Fatalf("exit %d, %v\n%s\n%s", code, err, stdout, stderr)
		}
		if results.ValidTrials > 0 {
			break
		}
	}
	cell := results.Cells[0]
	if cell.Role != profile.AnyNode || !cell.Tolerated.HasEffect() || cell.Rescue.HasEffect() ||
		cell.Consistency == profile.Violated || cell.Rate >= cell.Capacity {
		t.Fatalf("unexpected result: %+v", cell)
	}
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"show", "p"}, "Fsync latency of"},
		{[]string{"merge", "p", "--out", "merged"}, "Fsync latency of"},
		{[]string{"report", "merged"}, "profile.html"},
		{[]string{"export", "merged", "--out", "tables"}, "tables"},
		{[]string{"compare", "p", "merged"}, "3 of 3 thresholds agree"},
		{[]string{"run", cell.Scenario, "--dry-run", "-o", "text"}, "disk.delay"},
	} {
		if stdout, stderr, code := runBrownoutIn(t, dir, tt.args...); code != 0 || !strings.Contains(stdout, tt.want) {
			t.Errorf("%v: exit %d, want %q in:\n%s%s", tt.args, code, tt.want, stdout, stderr)
		}
	}
	for _, name := range []string{"thresholds.csv", "trials.parquet", "figures/node-fsync-goodput.pdf"} {
		if !isFile(filepath.Join(dir, "p", name)) {
			t.Errorf("the profile has no %s", name)
		}
	}
}

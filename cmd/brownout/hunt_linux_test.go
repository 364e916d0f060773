package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/search"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/scenarios"
)

// The test enables a bug in kvserver that appears immediately. "brownout hunt" must reproduce the bug, write a valid
// scenario for it, and leave no other files.
func TestLiveRandomFaultInjectionFindsAndReproducesPlantedBug(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before, dir := listHostResources(t), t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "hunt", "--for", "1m", "--seed", "1", "--out", "h", "--tries", "1",
		"--shrink", "5s", "--jobs", "2", "-o", "json",
		"--set", "target.config.bug=cas-ignores-expected", "--set", "target.config.allow_bugs=true")
	var got hunt.Report
	if err := json.Unmarshal([]byte(stdout), &got); err != nil || code != 3 || len(got.Violations) != 1 {
		t.Fatalf("exit %d, %v:\n%s\n%s", code, err, stdout, stderr)
	}
	f := got.Violations[0]
	if f.Property != search.Safety || f.File == "" || f.Tries != 1 {
		t.Errorf("%+v\n%s", f, stderr)
	}
	screen, _, _ := runBrownoutIn(t, dir, "show", "h")
	reproduce := regexp.MustCompile(`(?m)^Reproduce .* (run .*)$`).FindStringSubmatch(screen)
	if reproduce == nil || reproduce[1] != "run "+f.File {
		t.Fatalf("want a command that runs %s:\n%s", f.File, screen)
	}
	if stdout, stderr, code := runBrownoutIn(t, dir, append(strings.Fields(reproduce[1]), "--dry-run")...); code != 0 {
		t.Errorf("the scenario that it wrote: exit %d\n%s%s", code, stdout, stderr)
	}
	checkReproduceLineRepeatsPlan(t, dir, f.Run)
	left, err := os.ReadDir(filepath.Join(dir, "h"))
	left = slices.DeleteFunc(left, func(e os.DirEntry) bool { // ignore parallel runs that also found the violation
		var res run.Result
		return run.ReadJSON(run.FS(filepath.Join(dir, "h", e.Name())), run.ResultFile, &res) == nil &&
			res.Verdict == run.Violation && !strings.HasPrefix(e.Name(), "try-") && e.Name() != filepath.Base(f.Run)
	})
	if err != nil || len(left) != 5 { // want only the scenario, the run, the report, the page and the lock file
		t.Errorf("%v, %v", left, err)
	}
	checkNothingIsLeft(t, before)
}

// The test injects faults with which "brownout hunt" once found a bug. The slow disk gives reads time to arrive while
// the leader shuts down.
func TestLiveLeaderExitsOnSIGTERMUnderLoad(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	stdout, stderr, _ := runBrownoutIn(t, t.TempDir(), "run", scenarios.Hunted, "-o", "json", "--no-stacks", "--set",
		"workload.load.clients=128", "--set", "timeline={baseline: 1s, recovery: 2s, faults: ["+
			"{at: 0s, for: 2s, disk.delay: {on: followers, op: fsync, add: 50ms}}, {at: 1s, process.term: {on: leader, restart: 420ms}}]}")
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil || res.Replicas.Verdict != "ok" ||
		res.Faults[1].End == 0 {
		t.Errorf("%v: %s\n%s", err, res.Why, stderr)
	}
}

// The time limit leaves no time for a hold, so the hunt must not pass.
func TestLiveHuntLearnsFunctionsThatItCanHold(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "hunt", "--fault", "code", "--for", "5s", "--out", "h", "-o", "json")
	var got hunt.Report
	if err := json.Unmarshal([]byte(stdout), &got); err != nil || code != 4 || len(got.Code.Holds) == 0 {
		t.Fatalf("exit %d, %v:\n%s\n%s", code, err, stdout, stderr)
	}

	for i, h := range got.Code.Holds {
		if strings.HasPrefix(h.Function, "runtime.") || h.Role != []string{"leader", "follower"}[i%2] {
			t.Errorf("hold %d: %+v", i, h)
		}
	}
	if !console.IsFile(filepath.Join(dir, "h", run.JUnitFile)) {
		t.Error("no JUnit file")
	}
}

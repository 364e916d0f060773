package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/sweep"
	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/scenarios"
)

var reproduceLinePattern = regexp.MustCompile(`(?m)^Reproduce +(.*)$`)

// checkReproduceLineRepeatsPlan executes, as a dry run in workDir, the Reproduce line of the run in runDir, and
// compares the plans. The tests that run a file, a built-in scenario, a suite and a hunt on a cluster call it too.
func checkReproduceLineRepeatsPlan(t *testing.T, workDir, runDir string) {
	t.Helper()
	shown, stderr, _ := runBrownoutIn(t, workDir, "show", runDir)
	line := reproduceLinePattern.FindStringSubmatch(shown)
	if line == nil {
		t.Fatalf("no Reproduce line:\n%s%s", shown, stderr)
	}
	got, stderr, code := runBrownoutIn(t, workDir, brownoutArgs(t, line[1]+" --dry-run")...)
	want, err := os.ReadFile(filepath.Join(workDir, runDir, run.PlanFile))
	if err != nil || code != 0 {
		t.Fatalf("%s: exit %d, %v\n%s", line[1], code, err, stderr)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s has another plan (-recorded +repeated):\n%s", line[1], diff)
	}
	res, err := run.ReadResult(run.FS(filepath.Join(workDir, runDir)))
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range res.Consistency.Violations {
		if v.Again != strings.TrimPrefix(line[1], "sudo ") {
			t.Errorf("a stored violation has the command %q, want %q", v.Again, line[1])
		}
	}
}

// recordPlan writes into dir the files that a run of p would leave and that a repetition needs.
func recordPlan(t *testing.T, dir string, p *plan.Plan, source []byte) {
	t.Helper()
	err := errors.Join(
		os.MkdirAll(dir, 0o755),
		os.WriteFile(filepath.Join(dir, run.PlanFile), secret.MaskJSON(plan.Encode(p)), 0o644),
		os.WriteFile(filepath.Join(dir, run.ScenarioFile), source, 0o644),
		run.WriteManifest(dir, run.Manifest{Schema: run.ManifestSchema}),
		run.WriteResult(dir, run.Result{Schema: run.ResultSchema, Verdict: run.Pass}),
	)
	if err != nil {
		t.Fatal(err)
	}
}

// A sweep changes a plan after resolving its scenario, so the stored scenario alone would not repeat these runs.
func TestReproduceLineRepeatsThePlanOfASweepsTrial(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	for _, standing := range []string{"false", "true"} {
		dir, file := writeScenario(t, `version: 1
name: delay
workload: {load: {rate: 100/s}}
timeline: {baseline: 2s, faults: [{at: 0s, for: 2s, disk.delay: {on: leader, add: 1ms}}], recovery: 1s}
vary: {"timeline.faults[0].disk.delay.add": [20ms]}
standing: `+standing)
		loaded, err := scenarios.LoadSweep(file, []string{"workload.keys.count=7"})
		if err != nil {
			t.Fatal(err)
		}
		design, err := sweep.New(loaded, sweep.Shard{}, 100)
		if err != nil {
			t.Fatal(err)
		}
		trials := design.Next(nil)
		if len(trials) < 2 {
			t.Fatalf("trials %+v, want a control and a fault", trials)
		}
		for len(trials) > 0 {
			job, err := design.Job(trials, console.Version)
			if err != nil {
				t.Fatal(err)
			}
			recordPlan(t, filepath.Join(dir, job.Name), job.Plan, job.Source)
			if err := os.WriteFile(filepath.Join(dir, job.Name, run.TrialsFile), []byte("[]"), 0o644); err != nil {
				t.Fatal(err)
			}
			checkReproduceLineRepeatsPlan(t, dir, job.Name)
			trials = trials[len(job.Trials):]
		}
	}
}

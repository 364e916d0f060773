package page

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/campaign/sweep"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target"
)

// methodsOfStoredJob stores the plan and the trials of a job, and returns the methods paragraph for them.
func methodsOfStoredJob(t *testing.T, d *sweep.Design, job sweep.Job) string {
	t.Helper()
	dir := t.TempDir()
	runDir := filepath.Join(dir, sweep.RunsDir, job.Name)
	stored, err := json.Marshal(job.Trials)
	if err := errors.Join(err, os.MkdirAll(runDir, 0o755),
		os.WriteFile(filepath.Join(runDir, sweep.TrialsFile), stored, 0o644),
		os.WriteFile(filepath.Join(runDir, run.PlanFile), plan.Encode(job.Plan), 0o644)); err != nil {
		t.Fatal(err)
	}
	manifest, err := json.Marshal(run.Manifest{
		Schema: run.ManifestSchema, Target: run.Target{Stores: target.StoreSettings(job.Plan.Target, "")},
	})
	if err := errors.Join(err, os.WriteFile(filepath.Join(runDir, run.ManifestFile), manifest, 0o644)); err != nil {
		t.Fatal(err)
	}
	trials, err := sweep.ReadTrials(dir)
	if err != nil {
		t.Fatal(err)
	}
	return MethodsParagraph(d, trials, d.Results(trials, dir))
}

func TestMethodsParagraphDescribesClusterLoadAndFault(t *testing.T) {
	file := sweepFile + "target: {nodes: 5}\nworkload: {load: {rate: 120/s}, mix: {put: 70%, get: 30%}}\n"
	d, trials := simulateSweep(t, file)
	trial := trials[0]
	trial.Setting = sweep.Setting{Levels: []string{"10ms", "leader"}}
	job, err := d.Job([]sweep.Trial{trial}, "test")
	if err != nil {
		t.Fatal(err)
	}
	got := methodsOfStoredJob(t, d, job)
	for _, want := range []string{
		"5 nodes of kvserver", "open loop at 120/s", "put 70%", "100 keys", "baseline 4s, fault 4s",
		"disk.delay (on leader, add 10ms, op fsync) at the start of the fault phase, for 4s", "in all combinations",
		"The failure detector's timeout is 1s to 3s",
		"The limit “leader_changes > 0” refers to the leader changes in the fault phase.",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the paragraph lacks %q:\n%s", want, got)
		}
	}
}

func TestMethodsParagraphOfLongRunningClusterDescribesTheFaultOfOneTrial(t *testing.T) {
	d, _ := simulateSweep(t, sweepFile+"standing: true\n")
	job, err := d.Job([]sweep.Trial{
		{Setting: sweep.Setting{Levels: []string{"100ms", "leader"}}},
		{Setting: sweep.Setting{Levels: []string{"1ms", "leader"}}},
	}, "test")
	if err != nil {
		t.Fatal(err)
	}
	for i, f := range job.Plan.Faults {
		job.Trials[i].Phases = []run.Phase{{Name: "fault", Start: int64(f.Start), End: int64(f.End)}}
	}
	got := methodsOfStoredJob(t, d, job)
	const want = "(on leader, add 1ms, op fsync) at the start of the fault phase, for 4s"
	if !strings.Contains(got, want) || strings.Count(got, "We injected") != 1 {
		t.Errorf("want only the fault %q:\n%s", want, got)
	}
}

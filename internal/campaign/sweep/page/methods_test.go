package page

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/campaign/sweep"
	"brownout/internal/run"
	"brownout/scenarios"
)

func TestMethodsParagraphDescribesClusterLoadAndFault(t *testing.T) {
	file := sweepFile + "target: {nodes: 5}\nworkload: {load: {rate: 120/s}, mix: {put: 70%, get: 30%}}\n"
	d, trials := simulateSweep(t, file)
	trial := trials[0]
	trial.Setting = sweep.Setting{Levels: []string{"10ms", "leader"}}
	job, err := d.Job([]sweep.Trial{trial}, "test")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	runDir := filepath.Join(dir, sweep.RunsDir, job.Name)
	stored, err := json.Marshal(job.Trials)
	if err := errors.Join(err, os.MkdirAll(runDir, 0o755),
		os.WriteFile(filepath.Join(runDir, sweep.TrialsFile), stored, 0o644),
		os.WriteFile(filepath.Join(runDir, run.PlanFile), scenarios.Encode(job.Plan), 0o644)); err != nil {
		t.Fatal(err)
	}
	if trials, err = sweep.ReadTrials(dir); err != nil {
		t.Fatal(err)
	}
	got, err := MethodsParagraph(d, trials, d.Results(trials, dir))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"5 nodes of kvserver", "open loop at 120/s", "put 70%", "100 keys", "baseline 4s, fault 4s",
		"disk.delay (on leader, add 10ms, op fsync) at the start of the fault phase, for 4s", "in all combinations",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the paragraph lacks %q:\n%s", want, got)
		}
	}
}

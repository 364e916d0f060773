package sweep

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/internal/campaign/inputs"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/scenarios"
)

// This test kills a sweep at ten random moments and restarts it each time.
func TestKilledSweepResumesAndGivesTheSameResults(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	if dir := os.Getenv("BROWNOUT_TEST_SWEEP"); dir != "" {
		sweepSlowly(t, dir)
		return
	}
	t.Parallel()
	whole, killed := t.TempDir(), t.TempDir()
	for _, dir := range []string{whole, killed} {
		if err := os.WriteFile(filepath.Join(dir, "file.yaml"),
			[]byte(baseScenario+varyThreeDelays+"repeats: 4\nuntil: p50(put) ±5%\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	begin := func(dir string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "BROWNOUT_TEST_SWEEP="+dir)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		return cmd
	}
	if err := begin(whole).Wait(); err != nil {
		t.Fatal(err)
	}
	r, kills := seed.Stream(uint64(time.Now().UnixNano()), "kills"), 0
	for kills < 10 {
		cmd := begin(killed)
		// The test needs to kill the sweep at a random moment.
		time.Sleep(time.Duration(20+r.IntN(60)) * time.Millisecond)
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		if cmd.Wait() == nil {
			break // The sweep finished before the kill.
		}
		kills++
	}
	if err := begin(killed).Wait(); err != nil {
		t.Fatal(err)
	}
	t.Logf("killed %d times", kills)
	if want, got := runsCSV(t, whole), runsCSV(t, killed); got != want || len(strings.Split(want, "\n")) != 2*16+2 {
		t.Errorf("after %d kills:\n%s\nwant:\n%s", kills, got, want)
	}
}

func runsCSV(t *testing.T, dir string) string {
	t.Helper()
	d, _, err := Load(filepath.Join(dir, "out"))
	if err != nil {
		t.Fatal(err)
	}
	trials, err := ReadTrials(filepath.Join(dir, "out"))
	if err == nil {
		err = d.WriteTables(dir, trials)
	}
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "runs.csv"))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// sweepSlowly runs a simulated sweep whose runs write their result files in several steps, so that a kill can leave a
// partial file.
func sweepSlowly(t *testing.T, dir string) {
	s, err := scenarios.LoadSweep(filepath.Join(dir, "file.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	d, err := New(s, Shard{}, 100)
	if err != nil {
		t.Fatal(err)
	}
	store, err := Open(filepath.Join(dir, "out"), State{Name: s.Name, Hash: s.Hash}, s.Source)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	w := fakeStore{noise: 0.1, slowdown: constantSlowdown(2)}
	if _, err := store.Run(t.Context(), d, func(_ context.Context, j Job, dir string) ([]Trial, error) {
		v := w.runTrial(d, j.Trials[0])
		b, err := json.Marshal(run.Result{Schema: run.ResultSchema, Run: j.Name, Phases: v.Phases})
		if err == nil {
			err = os.Mkdir(dir, 0o755)
		}
		for i := 0; i < len(b) && err == nil; i += len(b) / 4 {
			err = os.WriteFile(filepath.Join(dir, run.ResultFile), b[:i], 0o644)
			time.Sleep(time.Millisecond)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, run.ResultFile), b, 0o644)
		}
		return []Trial{v}, err
	}, "test"); err != nil {
		t.Fatal(err)
	}
}

func TestResultsDirectoryIsRejectedIfLockedOrFromADifferentSweep(t *testing.T) {
	dir := t.TempDir()
	state := State{Name: "a", Hash: "1", Version: "v1"}
	s, err := Open(dir, state, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, state, nil); err == nil || !strings.Contains(err.Error(), "another campaign is running") {
		t.Errorf("opened twice: %v", err)
	}
	s.Close()
	for _, tt := range []struct {
		change func(*State)
		want   string
	}{
		{func(*State) {}, ""},
		{func(s *State) { s.Name = "b" }, "it is a, not b"},
		{func(s *State) { s.Hash = "2" }, "its file or its flags, such as --set, differ"},
		{func(s *State) { s.Version = "v2" }, "run by brownout v1, not v2"},
		{func(s *State) { s.Shard = Shard{Index: 2, Count: 3} }, "it is shard 1/1, not 2/3"},
	} {
		want := state
		tt.change(&want)
		s, err := Open(dir, want, nil)
		if err == nil {
			s.Close()
		}
		if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%+v: %v, want %q", want, err, tt.want)
		}
	}
}

func TestSweepWithChangedInputsStartsAgainAndKeepsTheOldTrials(t *testing.T) {
	dir := t.TempDir()
	for i, tt := range []struct {
		build      string
		wantTrials int
		wantSaid   string
	}{
		{"old", 0, ""},
		{"old", 1, ""},
		{"new", 0, "./store changed, so the sweep starts again; the earlier results are in " + dir + "/earlier-1"},
		{"new", 1, ""},
	} {
		s, err := Open(dir, State{Name: "a", Hash: "1", Inputs: inputs.Hashes{"./store": tt.build}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		s.Close()
		if trials, err := ReadTrials(dir); err != nil || len(trials) != tt.wantTrials || s.Restart != tt.wantSaid {
			t.Errorf("command %d: %d trials, %v, and it says %q", i+1, len(trials), err, s.Restart)
		}

		runDir := filepath.Join(dir, RunsDir, "block001")
		err = errors.Join(os.MkdirAll(runDir, 0o755), writeJSON(filepath.Join(runDir, TrialsFile), []Trial{{Run: tt.build}}))
		if err != nil {
			t.Fatal(err)
		}
	}

	if kept, err := ReadTrials(filepath.Join(dir, "earlier-1")); err != nil || len(kept) != 1 || kept[0].Run != "old" {
		t.Errorf("the earlier trials are %+v, %v", kept, err)
	}
}

package main

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/sweep"
	"brownout/internal/dev/needs"
	"brownout/internal/stats"
)

func TestLiveProfileMeasuresTheCapacityAndResumesWithTrials(t *testing.T) {
	t.Parallel()
	profileOneNode(t)
}

func TestAccuracyProfileOfOneNodeFindsThatItsDiskMatters(t *testing.T) {
	needs.QuietHost(t)
	checkProfileShowsThatDiskMatters(t, profileOneNode(t))
}

func TestAccuracyProfileOfKVServerMatchesTheArithmetic(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	results, _ := runForJSON[profile.Results](t, dir,
		"profile", "--fault", "delay,fsync,gc", "--role", "leader", "--load", "500/s", "--for", "3m", "--out", "p")

	// These are the intensities in ms at which the p95 of half reads and half writes reaches 50 ms.
	room := 50 - healthyLatencyMillis(t, filepath.Join(dir, "p"))
	predicted := map[string]float64{
		"delay": room / 2,   // A request waits for the leader's packet to a follower, and for that to the client.
		"fsync": room / 1.9, // Nine of ten writes wait for at most 0.9 of the running fsync, and for their own.
		"gc":    room + 50,  // The slowest 5 % become due in the first 50 ms of each second's pause.
	}
	for name, want := range predicted {
		cell, _ := results.Cell(profile.CellID{Fault: name, Role: profile.Leader})
		got := cell.Tolerated
		t.Logf("%s: %v ms, predicted %.1f ms", name, got.Value, want)
		if got.Basis == profile.BasisBracket || math.Abs(got.Value/want-1) > 0.15 {
			t.Errorf("%s: %+v, want an estimate within 15 %%", name, got)
		}
	}
}

// healthyLatencyMillis returns the median of the p95 latencies before the faults of a profile.
func healthyLatencyMillis(t *testing.T, profileDir string) float64 {
	trials, err := sweep.ReadTrials(profileDir)
	if err != nil {
		t.Fatal(err)
	}

	var latencies []float64
	for _, trial := range trials {
		var observation profile.Observation
		if json.Unmarshal(trial.Details, &observation) == nil && !trial.Control {
			latencies = append(latencies, observation.Baseline.Metric/1e6)
		}
	}
	return stats.Median(latencies)
}

func TestRecordedProfileIsShownMergedReportedAndCompared(t *testing.T) {
	t.Parallel()
	checkProfileShowsThatDiskMatters(t, profileRecording.unpack(t))
}

// profileOneNode profiles the fsync latency of one node, checks what holds at any speed, and returns the profile's
// directory.
func profileOneNode(t *testing.T) string {
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: single
target: {nodes: 1}
workload: {mix: {put: 100%}, load: {clients: 1}}
`)
	// The heal releases the waiting requests, so only the slowest one is certain to exceed the limit.
	args := []string{
		"profile", file, "--fault", "fsync", "--hold", "1s", "--limit", "max < 400ms", "--load", "5%", "--busy-host",
		"--out", "p", "--for",
	}
	var results profile.Results
	// Each command continues the previous one, and starts only the trials that fit into its time limit. The first
	// only measures the capacity.
	for timeLimit := time.Second; results.Trials == 0; timeLimit += 13 * time.Second {
		var code int
		results, code = runForJSON[profile.Results](t, dir, append(args, timeLimit.String())...)
		if code != results.Verdict().ExitCode() || timeLimit > 2*waitTimeout {
			t.Fatalf("--for %v: exit %d, %+v", timeLimit, code, results)
		}
	}

	if cell := results.Cells[0]; cell.Role != profile.AnyNode || cell.Consistency == profile.Violated {
		t.Errorf("unexpected result: %+v", cell)
	}
	if !console.IsFile(filepath.Join(dir, "p", "trials.parquet")) {
		t.Error("the profile has no table of its trials")
	}

	// An export reads whole runs, which a recording of a profile lacks.
	runBrownoutIn(t, dir, "merge", "p", "--out", "copy")
	checkOutput(t, dir, "export copy --out tables", "tables")
	return filepath.Join(dir, "p")
}

// checkProfileShowsThatDiskMatters uses a profile from [profileOneNode] with the commands that read one. A single node
// must wait for its own disk, so the longest fsync delay must harm its clients.
func checkProfileShowsThatDiskMatters(t *testing.T, profileDir string) {
	dir, name := filepath.Split(profileDir)
	checkOutput(t, dir, "show "+name, "Fsync latency of")
	checkOutput(t, dir, "merge "+name+" --out merged", "Fsync latency of")
	checkOutput(t, dir, "report merged", "profile.html")
	checkOutput(t, dir, "compare "+name+" merged", "3 of 3 thresholds agree")
	for _, file := range []string{"thresholds.csv", "trials.parquet", "figures/node-fsync-goodput.pdf"} {
		if !console.IsFile(filepath.Join(dir, "merged", file)) {
			t.Errorf("the profile has no %s", file)
		}
	}

	points, err := os.ReadFile(filepath.Join(dir, "merged", "points.csv"))
	if !bytes.Contains(points, []byte("\nfsync,node,670,ms,max,ns,")) {
		t.Errorf("the points lack the longest delay: %v\n%s", err, points)
	}

	results, _ := runForJSON[profile.Results](t, dir, "show", name)
	cell := results.Cells[0]
	if !cell.Tolerated.HasEffect() || cell.Rescue.HasEffect() || cell.Rate >= cell.Capacity {
		t.Fatalf("unexpected result: %+v", cell)
	}
	checkOutput(t, dir, "run "+cell.Scenario+" --dry-run -o text", "disk.delay")
}

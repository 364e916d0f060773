package profile

import (
	"encoding/csv"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/sweep"
	"brownout/internal/run"
)

// readSimulated stores a profile of link delay on a simulated leader, and reads it.
func readSimulated(t *testing.T, truth simulatedCell) Results {
	t.Helper()
	dir := t.TempDir()
	options := defaultOptions()
	options.Faults = []string{leaderDelay.Fault}
	options.Roles = []string{Leader}
	runSimulated(t, dir, options, map[CellID]simulatedCell{leaderDelay: truth})
	return mustRead(t, dir)
}

func TestAWithheldFailureInAnInvalidTrialMakesAProfileInconclusive(t *testing.T) {
	passed := readSimulated(t, simulatedCell{tolerated: 20})
	trial := passed.faultTrials[0]
	trial.Excluded = "the host ran out of memory"
	trial.StoreVerdict = run.Inconclusive
	trial.StoreFailure = "n1 exited unexpectedly"
	if err := run.WriteDocument(filepath.Join(trial.Dir(), sweep.TrialsFile), []sweep.Trial{trial}); err != nil {
		t.Fatal(err)
	}

	if r := mustRead(t, passed.Dir); passed.Verdict() != run.Pass || r.Verdict() != run.Inconclusive {
		t.Errorf("%s without the failure, and %s with it", passed.Verdict(), r.Verdict())
	}
}

func TestAViolationInAStoredProfileDecidesItsVerdict(t *testing.T) {
	r := readSimulated(t, simulatedCell{tolerated: 20, violatesFrom: 1000})
	finding, ok := r.MainFinding()
	if r.Verdict() != run.Violation || !ok || finding.Reason != run.WriteLost || r.Cells[0].Finding == nil {
		t.Errorf("verdict %s, finding %+v", r.Verdict(), finding)
	}
	if _, err := os.Stat(finding.Run); err != nil {
		t.Errorf("the finding's run: %v", err)
	}
	if got := r.Cells[0].Example; got < 1000 {
		t.Errorf("the cell's scenario has %v ms, which causes no violation", got)
	}
}

func TestCurveHasOnePointForEachTestedIntensity(t *testing.T) {
	r := readSimulated(t, simulatedCell{tolerated: 22, collapse: 180, failover: 900})
	trials := 0
	for _, point := range r.Cells[0].Points {
		trials += point.Trials
		countIf := func(hasEffect bool) int {
			if hasEffect {
				return point.Trials
			}
			return 0
		}
		if point.OverLimit != countIf(point.Intensity > 22) || point.Rescued != countIf(point.Intensity > 900) ||
			(point.Metric.Median > point.Limit) != (point.Intensity > 22) {
			t.Errorf("unexpected point %+v", point)
		}
	}
	if trials != r.ValidTrials || trials == 0 {
		t.Errorf("the points have %d trials, want %d", trials, r.ValidTrials)
	}
}

func TestDangerZoneRunsFromHarmToRescue(t *testing.T) {
	for _, tt := range []struct {
		name   string
		truth  simulatedCell
		wantTo float64
	}{
		{"a failover", simulatedCell{tolerated: 22, failover: 900}, 900},
		{"no rescue", simulatedCell{tolerated: 22}, 2000},
	} {
		zone := searchOne(t, leaderDelay, tt.truth).DangerZone
		if zone == nil || !isWithinFactor(zone.From, 22, 1.2) || !isWithinFactor(zone.To, tt.wantTo, 1.2) ||
			!isWithinFactor(zone.Ratio, zone.To/zone.From, 1.01) {
			t.Errorf("%s: %+v", tt.name, zone)
		}
	}
}

func TestAnOpenRescueAlsoLeavesOpenThatThereIsNoCollapse(t *testing.T) {
	store := newSimulatedStore(1, map[CellID]simulatedCell{leaderDelay: {tolerated: 20, failover: 900}})
	r, _ := store.search(t, 3, leaderDelay)
	if got := r.Cells[0].Collapse; got.State != NotReached || got.Open != OpenByTimeLimit {
		t.Errorf("collapse: %+v", got)
	}
}

// readTable returns the rows of a stored CSV table, each by the names of its columns.
func readTable(t *testing.T, dir, name string) (rows []map[string]string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name+".csv"))
	if err != nil {
		t.Fatal(err)
	}
	records, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, record := range records[1:] {
		row := map[string]string{}
		for i, column := range records[0] {
			row[column] = record[i]
		}
		rows = append(rows, row)
	}
	return rows
}

func TestTablesHaveNumbersOnlyWhereTheyWereMeasured(t *testing.T) {
	r := readSimulated(t, simulatedCell{tolerated: 22, unverifiedAt: func(ms float64) bool { return ms == 2000 }})
	if err := r.WriteTables(r.Dir); err != nil {
		t.Fatal(err)
	}
	excluded := 0
	for _, row := range readTable(t, r.Dir, TrialsTable) {
		if row["excluded"] != "" {
			excluded++
		}
		if (row["excluded"] == "") != (row["metric"] != "") {
			t.Errorf("trial %v", row)
		}
	}
	if len(r.Exclusions) != 1 || r.Exclusions[0].N != excluded {
		t.Errorf("exclusions %+v, want one reason for %d trials", r.Exclusions, excluded)
	}
	for _, row := range readTable(t, r.Dir, ThresholdsTable) {
		if row["value"] == "" || (row["state"] == string(Found)) != (row["low"] != "") {
			t.Errorf("threshold %v", row)
		}
	}
}

func TestProgressLineSummarizesATrial(t *testing.T) {
	for want, observation := range map[string]Observation{
		"5ms, goodput 131/s":                            {Metric: 5e6, Goodput: 1},
		"80ms, goodput 131/s, over the limit, collapse": {Metric: 8e7, Goodput: 0.3, OverLimit: true},
		"80ms, goodput 131/s, over the limit, failover": {
			Metric: 8e7, Goodput: 0.3, OverLimit: true, RescuedBy: ByFailover,
		},
	} {
		trial := sweep.Trial{Setting: plannedTrial{CellID: leaderDelay, intensity: 8}.setting()}
		trial.Details, _ = json.Marshal(observation) // An Observation has only plain fields.
		trial.Values = map[string]metric.Measurement{"p95": {Value: observation.Metric}, "goodput": {Value: 131}}
		got := strings.Join(strings.Fields(Settings{Limit: DefaultLimit}.Line(trial)), " ")
		if got != "leader delay 8ms "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDamagedSettingsAreRefused(t *testing.T) {
	for _, settings := range []string{
		`{"hold_ns": 3000000000, "cells": []}`,
		`{"hold_ns": 3000000000000, "cells": [{"fault": "delay", "role": "leader"}]}`,
		`{"hold_ns": 3000000000, "cells": [{"fault": "flood", "role": "leader"}]}`,
		`{"hold_ns": 3000000000, "cells": [{"fault": "delay", "role": "witness"}]}`,
	} {
		var r Results
		err := r.addShard(t.TempDir(), sweep.State{Settings: []byte(settings)}, nil)
		if err == nil || !strings.Contains(err.Error(), StateFile) {
			t.Errorf("%s: %v", settings, err)
		}
	}
}

func TestRunOfATrialEndsOnRecoveryAndSamplesNoStacks(t *testing.T) {
	d := mustDesign(t, defaultOptions())
	capacity, _, err := d.NextJob(nil, "test")
	if err != nil {
		t.Fatal(err)
	}
	job, _, err := d.NextJob(newSimulatedStore(1, nil).run(capacity.Name, capacity.Trials), "test")
	if err != nil || job.Schedule == nil {
		t.Fatalf("schedule %v, error %v", job.Schedule, err)
	}
	trial := job.Trials[0]
	if job.Name != "002-"+cellOf(trial).FileName() || !job.NoStacks || job.Schedule.MinLength != testHold ||
		trial.FaultID == "" || d.Timeout != job.Plan.Load.Timeout {
		t.Errorf("unexpected job %s with %+v", job.Name, job.Schedule)
	}
}

func TestACrashIsAFindingButNoViolation(t *testing.T) {
	got := observeRun("002-mixed", run.Result{Verdict: run.Fail, Reason: run.NodeEnded})
	if got.Finding == nil || got.Consistency == Violated {
		t.Fatalf("%+v", got)
	}
	own := Finding{Run: "003-leader-cpu", Verdict: run.Fail}
	r := Results{Findings: []Finding{*got.Finding, own}, Cells: []Cell{{Finding: &own}}}
	if main, _ := r.MainFinding(); r.Verdict() != run.Fail || main != own {
		t.Errorf("verdict %s and finding %+v, want the failure that a cell accounts for", r.Verdict(), main)
	}
}

func TestThresholdIsClientLimitedIfTheTrialsJustBeyondItWaitedForClients(t *testing.T) {
	trialAt := func(step int, waits bool) *cellTrial {
		var all run.Ops
		if waits {
			all.Response.P50 = 1e9
		}
		phase := run.Phase{Name: "fault", Ops: map[string]run.Ops{"all": all}}
		return &cellTrial{Trial: sweep.Trial{Phases: []run.Phase{phase}}, step: step}
	}
	for _, waits := range []bool{false, true} {
		cell := cellState{trials: []*cellTrial{trialAt(9, !waits), trialAt(11, waits), trialAt(20, !waits)}}
		if got := cell.isClientLimited(location{state: Found, at: 10}); got != waits {
			t.Errorf("client-limited: %v, want %v", got, waits)
		}
	}
}

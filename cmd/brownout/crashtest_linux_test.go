package main

import (
	"encoding/json"
	"testing"

	"brownout/internal/campaign/crashtest"
	"brownout/internal/dev/needs"
)

// The test runs the shortest possible "brownout crashtest" on a correct store: one run that records the store's file
// operations, and one run that crashes the store at one of them.
func TestLiveCrashtestCommandRecordsFileOperationsAndInjectsOneCrash(t *testing.T) {
	t.Parallel()
	runShortestCrashtest(t)
}

func TestAccuracyCrashtestCommandVerifiesItsCrash(t *testing.T) {
	needs.QuietHost(t)
	if got := runShortestCrashtest(t); got.PointsTested != 1 {
		t.Errorf("%d crash points were verified, want 1: %s", got.PointsTested, got.Coverage)
	}
}

// runShortestCrashtest injects one crash, and checks what holds at any speed.
func runShortestCrashtest(t *testing.T) crashtest.Report {
	needs.Host(t, needs.Root)
	stdout, stderr, code := runBrownoutIn(t, t.TempDir(), "crashtest", "--nodes", "1", "--no-actions", "--for", "1s",
		"--set", "workload.load.rate=100/s", "-o", "json")
	var got crashtest.Report
	if err := json.Unmarshal([]byte(stdout), &got); err != nil || got.Runs != 2 ||
		len(got.Violations)+len(got.FailedRecoveries) > 0 {
		t.Fatalf("exit %d, %v:\n%s\n%s", code, err, stdout, stderr)
	}
	syncs := map[crashtest.Phase]bool{}
	for _, k := range got.Kinds {
		syncs[k.Phase] = syncs[k.Phase] || k.Op == "fsync"
	}
	fired := got.PointsTested + got.Coverage.PointsUnverified
	if !syncs[crashtest.PhaseLoad] || !syncs[crashtest.PhaseRecovery] || !syncs[crashtest.PhaseFirstStart] ||
		fired != 1 {
		t.Errorf("phases with an fsync: %v; %d points fired; %s", syncs, fired, got.Coverage)
	}
	return got
}

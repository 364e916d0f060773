package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"brownout/internal/run"
)

// waitTimeout limits waits in tests that could otherwise hang.
const waitTimeout = time.Minute

// runForResult runs a scenario without sampling stacks, and returns its result and its run directory.
func runForResult(t *testing.T, file string, set ...string) (res run.Result, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "run")
	args := []string{"run", file, "-o", "json", "--out", dir, "--no-stacks"}
	for _, s := range set {
		args = append(args, "--set", s)
	}
	stdout, stderr, _ := runBrownoutIn(t, t.TempDir(), args...)
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}
	return res, dir
}

// reasonsOfBrokenRuns are the reasons for an inconclusive verdict that a slow host does not explain.
var reasonsOfBrokenRuns = []run.Reason{
	run.TestbedBroken, run.NodeEnded, run.EndedEarly, run.WasInterrupted, run.ChangedByHand, run.SetupFailed,
	run.LoginRefused, run.ToolBroken, run.ClientBroken, run.ReplyUnreadable, run.ExpectationUnsupported,
	run.DiskFull, run.FileLimit, run.HostPolicy, run.FsyncInterrupted,
}

// checkRunOfCorrectStore checks what holds at any speed for a run on a correct store: the run reached its end, injected
// and removed each fault, and did not accuse the store. Whether the run also passes depends on latencies and on the
// probes' tolerances, so only a test on a quiet host may call [checkPassed].
func checkRunOfCorrectStore(t *testing.T, res run.Result) {
	t.Helper()
	storeFailed := res.Verdict == run.Fail && res.Reason != run.ExpectationMissed
	if res.Verdict == run.Violation || storeFailed || slices.Contains(reasonsOfBrokenRuns, res.Reason) {
		t.Fatalf("verdict %s (%s): %s", res.Verdict, res.Reason, res.Why)
	}

	for _, f := range res.Faults {
		if f.Provider == "" || f.End == 0 {
			t.Fatalf("%s %s was not injected and removed: %s", f.ID, f.Kind, f.Why)
		}
	}
	if len(res.Cleanup.Residue) > 0 {
		t.Errorf("the run could not remove %q", res.Cleanup.Residue)
	}
}

// checkHistoryIsCorrect checks that a key-value history is linearizable and lost no write, and that both checks had
// evidence.
func checkHistoryIsCorrect(t *testing.T, res run.Result) {
	t.Helper()
	if c := res.Consistency; c.Verdict != "ok" || c.Evidence.N == 0 {
		t.Errorf("consistency is %s, with the evidence %+v: %s", c.Verdict, c.Evidence, c.Why)
	}
	if d := res.Durability; d.Verdict != "ok" || d.Evidence.N == 0 {
		t.Errorf("durability is %s, with the evidence %+v: %s", d.Verdict, d.Evidence, d.Why)
	}
}

func checkPassed(t *testing.T, res run.Result) {
	t.Helper()
	if res.Verdict != run.Pass {
		t.Errorf("verdict %s (%s), want a pass: %s", res.Verdict, res.Reason, res.Why)
	}
}

// checkMeasuredAtLeast checks a lower bound on a value that a fault's probe measured.
func checkMeasuredAtLeast(t *testing.T, f run.Fault, key string, bound float64) {
	t.Helper()
	if got, _ := f.Measured[key].(float64); got < bound {
		t.Errorf("%s: %s is %v, want at least %v: %s", f.Kind, key, f.Measured[key], bound, f.Why)
	}
}

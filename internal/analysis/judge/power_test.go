package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

// The verdict states whether the loss occurs only under the strict model, which reverts unsynced directory entries.
func TestDataLossReportSaysWhetherItNeedsTheStrictPowerLossModel(t *testing.T) {
	unmeasured := func(names string) run.Fault {
		return run.Fault{Kind: "power.loss", Provider: "fuse", Requested: map[string]any{"names": names}}
	}
	loss := func(names string, only, common float64) run.Fault {
		f := unmeasured(names)
		f.Measured = map[string]any{"strict_only_n": only, "strict_only": "n1:wal/log", "default_lost_n": common}
		if common > 0 {
			f.Measured["unsynced_files"] = "n1:meta"
		}
		return f
	}
	unfired := unmeasured("synced")
	unfired.Provider = ""
	for _, tt := range []struct {
		name    string
		verdict run.Verdict
		reason  run.Reason
		faults  []run.Fault
		want    string // expected prefix of the appended text
	}{
		{
			"only the strict model lost something", run.Violation, run.WriteLost,
			[]run.Fault{loss("synced", 1, 0)},
			"; this requires names: synced, which reverted n1:wal/log",
		},
		{
			"both models lost something", run.Fail, run.NodeEnded,
			[]run.Fault{loss("synced", 1, 2)},
			"; only names: synced reverts n1:wal/log, but the default model",
		},
		{
			"another power loss discarded unsynced data", run.Violation, run.WriteLost,
			[]run.Fault{loss("ordered", 0, 1), loss("synced", 1, 0)},
			"; only names: synced reverts",
		},
		{
			"the strict model lost no more than the default", run.Violation, run.WriteLost,
			[]run.Fault{loss("synced", 0, 1)},
			"; this does not require names: synced",
		},
		{
			"the default model", run.Violation, run.WriteLost,
			[]run.Fault{loss("ordered", 0, 1)},
			"; the power loss discarded only what common file systems can lose; " +
				"unsynced data was lost in n1:meta",
		},
		{
			"strict model without a measurement", run.Violation, run.WriteLost,
			[]run.Fault{unmeasured("synced")},
			"; this may require names: synced: rerun",
		},
		{"default model without a measurement", run.Violation, run.WriteLost, []run.Fault{unmeasured("ordered")}, ""},
		{"nothing was lost", run.Violation, run.NotLinearizable, []run.Fault{loss("ordered", 0, 0)}, ""},
		{"was never injected", run.Violation, run.WriteLost, []run.Fault{unfired}, ""},
		{"a missed latency expectation", run.Fail, run.ExpectationMissed, []run.Fault{loss("synced", 1, 0)}, ""},
		{"a pass", run.Pass, run.AllChecksPassed, []run.Fault{loss("synced", 1, 0)}, ""},
	} {
		got := withPowerLossModelNote(tt.verdict, findings.Finding{Reason: tt.reason, Why: "why"}, tt.faults)
		added := strings.TrimPrefix(got.Why, "why")
		if got.Reason != tt.reason || !strings.HasPrefix(added, tt.want) || (tt.want == "" && added != "") {
			t.Errorf("%s: got %+v, want why%s", tt.name, got, tt.want)
		}
	}
}

func TestBrokenGuaranteeMentionsPOSIXIfPowerLossRevertedUnsyncedDirectoryEntries(t *testing.T) {
	broken := run.Breach{Verdict: run.GuaranteeBroken, Text: "the store violated its guarantee"}
	for names, want := range map[float64]bool{0: false, 2: true} {
		got := withStrictPowerLossCaveat(broken,
			[]run.Fault{{Kind: "power.loss", Measured: map[string]any{"strict_only_n": names}}})
		if strings.Contains(got.Text, "POSIX") != want {
			t.Errorf("with %v names that only the strict model took: %q", names, got.Text)
		}
	}
}

func TestFaultInjectedAfterAViolationIsNotBlamedForIt(t *testing.T) {
	res := &run.Result{Faults: []run.Fault{{ID: "f1", Start: 2}, {ID: "f2", Start: 9}}}
	if got := faultsBeforeViolation(res); len(got) != 2 {
		t.Errorf("without a time: %+v", got)
	}
	res.Consistency.Violations = []run.Conflict{{At: 12}, {At: 6}}
	if got := faultsBeforeViolation(res); len(got) != 1 || got[0].ID != "f1" {
		t.Errorf("before a violation at 6: %+v", got)
	}
}

// A violation without a time is ignored.
func TestOnlyFaultsUpToTheEarliestViolationOfAnyCheckAreBlamed(t *testing.T) {
	faults := []run.Fault{{ID: "f1", Start: 2}, {ID: "f2", Start: 6}, {ID: "f3", Start: 9}}
	res := &run.Result{
		Faults:      faults,
		Consistency: run.Consistency{Violations: []run.Conflict{{}}},
		Checks:      []run.Check{{Violations: []run.Conflict{{}, {At: 6}}}},
	}
	judgetest.AssertEqual(t, "faults", faultsBeforeViolation(res), faults[:2])
}

func TestNoteOnStrictPOSIXPowerLossIsOmittedIfNoGuaranteeWasBroken(t *testing.T) {
	breach := run.Breach{Verdict: "not_promised", Text: "the store does not guarantee this"}
	faults := []run.Fault{{Kind: "power.loss", Measured: map[string]any{"strict_only_n": 2.0}}}
	judgetest.AssertEqual(t, "breach", withStrictPowerLossCaveat(breach, faults), breach)
}

func TestPowerLossesAreDescribedTogether(t *testing.T) {
	const (
		gap     = "a POSIX compliance gap, not data loss on common file systems"
		common  = "the power loss discarded only what common file systems can lose"
		mayStay = "only names: synced reverts a, but the default model loses other unsynced changes; " +
			"if a run with names: ordered passes, this is " + gap
	)
	loss := func(names string, measured map[string]any) run.Fault {
		requested := map[string]any{"names": names}
		return run.Fault{Kind: "power.loss", Provider: "fuse", Requested: requested, Measured: measured}
	}
	reverted := func(name string) run.Fault {
		return loss("synced", map[string]any{"strict_only_n": 1.0, "strict_only": name})
	}
	lostFile := func(name string) run.Fault {
		return loss("ordered", map[string]any{"strict_only_n": 0.0, "default_lost_n": 1.0, "unsynced_files": name})
	}
	harmless := loss("ordered", map[string]any{"strict_only_n": 0.0})
	onExt4 := harmless
	onExt4.Provider = "ext4"
	for _, tt := range []struct {
		name   string
		faults []run.Fault
		want   string
	}{
		{
			"the first reverted name, and an unrelated fault",
			[]run.Fault{reverted("a"), reverted("b"), {Kind: "net.delay", Provider: "netem"}},
			"this requires names: synced, which reverted a; the default model loses nothing here: " + gap,
		},
		{"another power loss was not measured", []run.Fault{reverted("a"), loss("ordered", nil)}, mayStay},
		{"ext4 does not report its losses", []run.Fault{onExt4}, common},
		{
			"the first lost file",
			[]run.Fault{harmless, lostFile("a"), lostFile("b"), loss("ordered", nil)},
			common + "; unsynced data was lost in a",
		},
		{
			"only the first power loss was strict",
			[]run.Fault{loss("synced", map[string]any{"strict_only_n": 0.0}), harmless},
			"this does not require names: synced: the default model loses the same data, as common file systems can",
		},
		{
			"only the first power loss was strict, and it was not measured",
			[]run.Fault{loss("synced", nil), harmless},
			"this may require names: synced: rerun with names: ordered, and if that passes, this is " + gap,
		},
	} {
		judgetest.AssertEqual(t, tt.name, describePowerLossModel(tt.faults), tt.want)
	}
}

func TestPowerLossIsNamedOnlyBetweenTheWriteAndTheReadThatMissedIt(t *testing.T) {
	// The power loss lasts from 5 s to 8 s.
	for name, tt := range map[string]struct {
		staleRead   int // the index of an operation; there are 50 per second
		stopsWrites bool
		isNamed     bool
	}{
		"the write came before it": {staleRead: 450, stopsWrites: true, isNamed: true},
		"the write came after it":  {staleRead: 450},
		"the read came before it":  {staleRead: 99},
	} {
		r := newHealthyRun()
		r.plan.Faults[0].Kind = "power.loss"
		r.event(run.FaultFired).Kind = "power.loss"
		r.event(run.FaultMeasured).Measured = map[string]any{"strict_only_n": 0.0, "default_lost_n": 1.0}
		read := &r.ops[tt.staleRead]
		read.Result = r.ops[tt.staleRead-10].Value
		if tt.stopsWrites {
			read.Result = r.ops[5].Value
			r.ops = append(r.ops[:240:240], *read)
		}

		res := mustJudge(t, r.files(t))
		judgetest.AssertEqual(t, name, res.Verdict, run.Violation)
		judgetest.AssertEqual(t, name+": "+res.Why, strings.Contains(res.Why, "the power loss"), tt.isNamed)
	}
}

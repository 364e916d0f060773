package judge

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestVerdictStatesWhetherDataLossNeedsStrictPowerLossModel(t *testing.T) {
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
			"; only names: synced reverts n1:wal/log: a POSIX compliance gap",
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
			"; the power loss discarded only what common file systems can lose (names: ordered); " +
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
		{"a missed latency expectation", run.Fail, run.Missed, []run.Fault{loss("synced", 1, 0)}, ""},
		{"a pass", run.Pass, run.Held, []run.Fault{loss("synced", 1, 0)}, ""},
	} {
		got := withPowerLossModelNote(tt.verdict, finding{tt.reason, "why"}, tt.faults)
		added := strings.TrimPrefix(got.why, "why")
		if got.reason != tt.reason || !strings.HasPrefix(added, tt.want) || (tt.want == "" && added != "") {
			t.Errorf("%s: got %+v, want why%s", tt.name, got, tt.want)
		}
	}
}

func TestBrokenGuaranteeMentionsPOSIXUnderStrictPowerLossModel(t *testing.T) {
	broken := run.Breach{Verdict: run.GuaranteeBroken, Text: "the store violated its guarantee"}
	for names, want := range map[float64]bool{0: false, 2: true} {
		got := withStrictPowerLossCaveat(broken,
			[]run.Fault{{Kind: "power.loss", Measured: map[string]any{"strict_only_n": names}}})
		if strings.Contains(got.Text, "POSIX") != want {
			t.Errorf("with %v names that only the strict model took: %q", names, got.Text)
		}
	}
}

func TestFaultsBeforeViolationExcludesLaterFaults(t *testing.T) {
	res := &run.Result{Faults: []run.Fault{{ID: "f1", Start: 2}, {ID: "f2", Start: 9}}}
	if got := faultsBeforeViolation(res); len(got) != 2 {
		t.Errorf("without a time: %+v", got)
	}
	res.Consistency.Violations = []run.Conflict{{At: 12}, {At: 6}}
	if got := faultsBeforeViolation(res); len(got) != 1 || got[0].ID != "f1" {
		t.Errorf("before a violation at 6: %+v", got)
	}
}

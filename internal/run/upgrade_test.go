package run

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestUpgradeEventFillsFieldsMissingFromOlderRuns(t *testing.T) {
	const oomKill = "killed by SIGKILL (out of memory)"
	refused := []FailedNode{{Node: "n1", State: "serves no get: refused"}}
	for _, tt := range []struct{ old, want Event }{
		{
			Event{Type: NodeExited, Text: "exit code 1: panic: x\nfirst\nlast", Data: Pack(ExitData{})},
			Event{
				Type: NodeExited, Text: "exit code 1: panic: x", Tail: []string{"first", "last"},
				Data: Pack(ExitData{Cause: "exit code 1", LogError: "panic: x"}),
			},
		},
		{
			Event{Type: NodeExited, Text: oomKill, Data: Pack(ExitData{})},
			Event{Type: NodeExited, Text: oomKill, Data: Pack(ExitData{Cause: oomKill, OutOfMemory: true})},
		},
		{
			Event{Type: StepFailed, Text: "init failed; the end of its output:\nno such file\n"},
			Event{Type: StepFailed, Text: "init failed", Tail: []string{"no such file"}},
		},
		{
			Event{Type: FaultFailed, Text: "too low: use 1MiB or more"},
			Event{Type: FaultFailed, Text: "too low: use 1MiB or more", Remedy: "use 1MiB or more"},
		},
		{
			Event{Type: StoreFailed, Data: Pack(FailureData{Nodes: refused})},
			Event{Type: StoreFailed, Data: Pack(FailureData{Nodes: refused, RequestError: "refused"})},
		},
		{
			Event{Type: Note, Text: "cluster    3 nodes up"},
			Event{Type: Note, Text: "cluster    3 nodes up", Kind: ClusterNote},
		},
	} {
		for range 2 { // the second upgrade must leave the event unchanged
			upgradeEvent(&tt.old)
			if diff := cmp.Diff(tt.want, tt.old); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		}
	}
}

func TestUpgradeFillsFieldsMissingFromOlderResult(t *testing.T) {
	const lost = `k1: "v2" of client 1's put (op 2, n1, 1.000000 to 1.001000 s) was acknowledged`
	r := Result{
		Verdict: Inconclusive, Reason: SetupFailed, Why: "a probe did not match: n1",
		Expectations: []Expectation{{Verdict: Inconclusive, Why: "2s; but the host was busy"}},
		Checks: []Check{
			{Name: "sum", Why: "check sum failed; its output ends: 3", Output: []string{"3"}},
			{Name: "count", Why: "check count did not run"},
		},
		Consistency: Consistency{Verdict: "illegal", Why: "2 of 9 keys are not linearizable"},
		Durability: Durability{
			Verdict: "ok", Why: "5 read back (keys were read only at the end, so a loss is not visible)",
			Lost: []LostWrite{{Text: lost}},
		},
	}
	r.Upgrade()
	got := []any{
		r.FailedStep, r.Expectations[0].Finding(), r.Checks[0].Brief, r.Checks[1].Brief, r.Consistency.IllegalKeys,
		r.Durability.Brief, r.Durability.Caveat, r.Durability.Lost[0].Brief,
	}
	want := []any{
		ProbeStep, "2s", "failed", "did not run", 2, "5 read back", "a loss is not visible",
		`k1: "v2" of put 2 (n1, 1.000000s) was acknowledged`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

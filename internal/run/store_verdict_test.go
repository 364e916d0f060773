package run

import "testing"

func TestStoreVerdictKeepsEveryFailureButAMissedExpectation(t *testing.T) {
	for _, reason := range Reasons() {
		want := Fail
		if reason == ExpectationMissed {
			want = Pass
		}
		if got, _ := (Result{Verdict: Fail, Reason: reason}).StoreVerdict(); got != want {
			t.Errorf("%s: got %s, want %s", reason, got, want)
		}
	}
}

func TestStoreVerdictIsInconclusiveOnlyForAWithheldFailure(t *testing.T) {
	exited := []FailedNode{{Node: "n1", State: "exited unexpectedly"}}
	hang := Progress{Verdict: "unknown", Why: "no write for 6s"}
	hang.End = 6e9

	for _, tt := range []struct {
		name   string
		result Result
		want   Verdict
	}{
		{"a violation", Result{Verdict: Violation, Why: "a stale read"}, Violation},
		{"a busy host", Result{Verdict: Inconclusive, Reason: HostBusy}, Pass},
		{"an exit on a busy host", Result{Verdict: Inconclusive, Reason: HostBusy, FailedNodes: exited}, Inconclusive},
		{"a hang on a busy host", Result{Verdict: Inconclusive, Reason: HostBusy, Progress: hang}, Inconclusive},
		{"an exit behind a limit", Result{Verdict: Fail, Reason: ExpectationMissed, FailedNodes: exited}, Inconclusive},
		{"an exit that a fault explains", Result{Verdict: Pass, FailedNodes: exited}, Pass},
	} {
		if got, why := tt.result.StoreVerdict(); got != tt.want || (why == "") != (got == Pass) {
			t.Errorf("%s: got %s (%q), want %s", tt.name, got, why, tt.want)
		}
	}
}

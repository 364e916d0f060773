package ci

import (
	"cmp"
	"testing"

	"brownout/internal/run"
)

func TestTextOfAFailureOrErrorBeginsWithItsReason(t *testing.T) {
	for _, tt := range []struct{ message, details, want string }{
		{"too few samples", "s.yaml:6", "too few samples\ns.yaml:6"},
		{"nothing observed", "", "nothing observed"},
		{"a write was lost", "a write was lost\nkey 7", "a write was lost\nkey 7"},
	} {
		for _, verdict := range []run.Verdict{run.Fail, run.Violation, run.Inconclusive} {
			var suite Suite
			suite.Add(Case{Verdict: verdict, Message: tt.message, Details: tt.details})

			got := cmp.Or(suite.Cases[0].Failure, suite.Cases[0].Error)
			if got.Details != tt.want || got.Message != tt.message {
				t.Errorf("%s: message %q and text %q, want %q and %q", verdict, got.Message, got.Details, tt.message, tt.want)
			}
		}
	}
}

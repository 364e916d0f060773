package checker

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestPassingCheckThatObservedNothingIsReportedAsNotChecked(t *testing.T) {
	for _, tt := range []struct {
		name        string
		finding     Finding
		missing     string
		wantMissing string // "" if the finding must not change
	}{
		{"one observation", Finding{Verdict: OK, Evidence: Evidence{1, "reads"}}, "no luck", ""},
		{"violation", Finding{Verdict: Illegal}, "no luck", ""},
		{"undecided", Finding{Verdict: Unknown}, "no luck", ""},
		{"given reason", Finding{Verdict: OK, Evidence: Evidence{0, "reads"}}, "no luck", "no luck"},
		{"reason from the unit", Finding{Verdict: OK, Evidence: Evidence{0, "reads"}}, "", "no reads"},
		{"no unit", Finding{Verdict: OK}, "", "no evidence"},
	} {
		want := tt.finding
		if tt.wantMissing != "" {
			want.Verdict = NotChecked
			want.Missing = tt.wantMissing
			want.Why = "nothing observed: " + tt.wantMissing
		}
		if diff := cmp.Diff(want, tt.finding.RequireEvidence(tt.missing)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestNoteOnAVerdictIsAppendedInParentheses(t *testing.T) {
	for note, want := range map[string]string{"": "kept", "barely": "kept (barely)"} {
		if got := (Finding{Note: note}).WithNote("kept"); got != want {
			t.Errorf("WithNote = %q, want %q", got, want)
		}
	}
}

func TestViolationSummarySaysHowManyMoreViolationsWereFound(t *testing.T) {
	for want, c := range map[string]Conflict{
		"bad":                                    {Key: "k", Text: "bad"},
		"bad (and 1 more)":                       {Text: "bad", More: 1},
		"bad (and 2 more conflicts on this key)": {Key: "k", Text: "bad", More: 2},
	} {
		if got := c.Summary(); got != want {
			t.Errorf("Summary = %q, want %q", got, want)
		}
	}
}

package text

import (
	"testing"

	"brownout/internal/run"
)

func TestViolationIsDescribedFromItsPartsAndFromAnOlderSentenceAlike(t *testing.T) {
	r := run.Result{
		Verdict: run.Violation,
		Consistency: run.Consistency{
			Violations: []run.Conflict{{Label: "stale read", Text: "long read", Brief: "read"}},
		},
		Durability: run.Durability{Lost: []run.LostWrite{{Text: "long put", Brief: "put"}}},
		Checks:     []run.Check{{Name: "ordered", Violations: []run.Conflict{{Label: "gap", Text: "no record 7"}}}},
	}

	for _, tt := range []struct{ check, olderWhy, want string }{
		{run.LinearizableCheck, "not linearizable: long read; a note", "stale read: read; a note"},
		{run.DurableCheck, "1 write lost: long put; a note", "put; a note"},
		{"ordered", "no record 7; a note", "gap: no record 7; a note"},
	} {
		current, older := r, r
		current.Why = "any wording"
		current.WhyParts = run.WhyParts{Check: tt.check, Note: "a note"}
		older.Why = tt.olderWhy
		older.Upgrade()

		if briefReason(current) != tt.want || briefReason(older) != tt.want {
			t.Errorf("got %q and, for the older result, %q; want %q", briefReason(current), briefReason(older), tt.want)
		}
	}
}

func TestReasonIsTheWholeSentenceIfItsPartsNameNothing(t *testing.T) {
	for _, verdict := range []run.Verdict{run.Fail, run.Violation} {
		r := run.Result{Verdict: verdict, Why: "all of it", WhyParts: run.WhyParts{Expectation: 3, Check: "gone"}}
		if got := briefReason(r); got != r.Why {
			t.Errorf("%s: got %q", verdict, got)
		}
	}
}

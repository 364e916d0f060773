package hunt

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

func TestHistoryThatIsNotLinearizableIsAFindingEvenIfItDoesNotRepeat(t *testing.T) {
	stale := run.Result{Verdict: run.Violation, Reason: run.NotLinearizable}
	stale.Consistency.Violations = []run.Conflict{{Label: "stale read"}}

	synctest.Test(t, func(t *testing.T) {
		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			if r.Again {
				return cleanResult, nil, nil
			}
			return stale, nil, nil
		}), t.TempDir())

		r, err := h.Run(t.Context())
		if err != nil || r.Verdict() != run.Violation || len(r.Violations) != 1 {
			t.Fatalf("%s, %v: %+v", r.Verdict(), err, r.Findings)
		}
		found, screen := r.Violations[0], screenOf(t, r)
		if found.File == "" || !strings.Contains(screen, fmt.Sprintf("fails in 0 of %d runs", found.Tries)) {
			t.Errorf("want a scenario and its rate:\n%s", screen)
		}

		// An interrupted hunt has not yet tried to repeat it.
		r.Violations, r.Pending = nil, []search.Failure{{Finding: found}}
		if screen := screenOf(t, r); !strings.Contains(screen, "VIOLATION  stale read") {
			t.Errorf("want a violation:\n%s", screen)
		}
	})
}

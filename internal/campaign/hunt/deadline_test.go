package hunt

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// However slowly its failures reproduce, a search ends within the overtime that it has announced.
func TestSearchEndsWithinItsOvertime(t *testing.T) {
	lostWrite := run.Result{Verdict: run.Violation, Reason: run.WriteLost}
	var runs atomic.Int64
	for _, tt := range []struct {
		name     string
		collect  bool
		confirm  time.Duration
		result   func(search.Round) run.Result
		want     run.Verdict
		wantText string
	}{
		{
			name: "a failure that never reproduces", confirm: 30 * time.Second,
			result: func(r search.Round) run.Result {
				if r.Again {
					return cleanResult
				}
				return lostWrite
			},
			want: run.Inconclusive, wantText: "a longer --confirm may reproduce it",
		},
		{
			name: "a failure that takes long to shrink and measure", confirm: 5 * time.Minute,
			result: func(r search.Round) run.Result {
				if len(r.Faults) < 4 {
					return cleanResult
				}
				return lostWrite
			},
			want: run.Violation, wantText: "a longer --shrink may reduce it further",
		},
		{
			name: "a new kind of failure in each run", collect: true, confirm: time.Minute,
			result: func(search.Round) run.Result {
				return run.Result{Verdict: run.Violation, Reason: run.Reason(fmt.Sprint("kind", runs.Add(1)))}
			},
			want: run.Violation, wantText: "fails in",
		},
		{
			name: "a run that outlasts the overtime", confirm: time.Second,
			result: func(search.Round) run.Result {
				<-time.After(2*time.Minute + 3*time.Second)
				return cleanResult
			},
			want: run.Inconclusive, wantText: "run 1 had not ended",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
				return tt.result(r), nil, nil
			}), t.TempDir())
			h.TimeLimit, h.ConfirmTimeout, h.ShrinkTimeout = 2*time.Minute, tt.confirm, time.Minute
			h.ContinueAfterFinding, h.Tries = tt.collect, 100
			began := time.Now()
			r, _ := h.Run(t.Context())
			screen := strings.Join(strings.Fields(screenOf(t, r)), " ")
			if r.Verdict() != tt.want || !strings.Contains(screen, tt.wantText) {
				t.Errorf("%s: want %s and %q: %s", tt.name, tt.want, tt.wantText, screen)
			}
			hasFixedDeadline := r.StopReason == "" && !tt.collect
			if took := time.Since(began); hasFixedDeadline && took > h.TimeLimit+h.Overtime() {
				t.Errorf("%s: took %v: %s", tt.name, took, h.DescribeLimits())
			}
			for _, f := range r.Violations {
				if f.Failed == 0 {
					t.Errorf("%s: %s never failed", tt.name, f.File)
				}
			}
		})
	}
}

// Parallel runs can starve each other, so that none of them reaches the state in which the store fails.
func TestFailureThatNeedsAnIdleHostIsReproduced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			running.Add(1)
			<-time.After(time.Second)
			isStarved := running.Load() > 1
			<-time.After(time.Second)
			running.Add(-1)
			if r.Again && isStarved {
				return cleanResult, nil, nil
			}
			return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
		}), t.TempDir())
		h.Jobs, h.ShrinkTimeout = 3, 0
		if r, err := h.Run(t.Context()); err != nil || r.Verdict() != run.Violation {
			t.Errorf("%v: %s", err, screenOf(t, r))
		}
	})
}

func TestSearchContinuesAfterAFailureThatDidNotReproduce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		h := newTestHunter(fakeTestbed(func(search.Round) (run.Result, []run.Event, error) {
			if runs.Add(1) == 1 {
				return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
			}
			return cleanResult, nil, nil
		}), t.TempDir())
		h.TimeLimit, h.ConfirmTimeout, h.ShrinkTimeout = 5*time.Minute, time.Hour, 0
		r, err := h.Run(t.Context())
		if searched := time.Duration(r.SearchTime); err != nil || len(r.Unconfirmed) != 1 || searched < 4*time.Minute {
			t.Errorf("searched for %v, error %v: %s", searched, err, screenOf(t, r))
		}
	})
}

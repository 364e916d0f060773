package search

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"brownout/internal/run"
)

// A partlyJudgedTestbed shows a stale read, but its runs have a verdict only if isJudged says so.
type partlyJudgedTestbed struct {
	sourceTestbed
	isJudged func(name string, number int32) bool
	runs     *atomic.Int32
}

func (s partlyJudgedTestbed) Run(_ context.Context, r Round) (run.Result, error) {
	if !s.isJudged(filepath.Base(r.Dir), s.runs.Add(1)) {
		return run.Result{Why: "the host was busy"}, nil
	}
	return violationOf("stale read"), writeEmptyEvents(r.Dir)
}

func TestAttemptRepeatsRunsOnlyUntilOneHasAVerdict(t *testing.T) {
	never := func(string, int32) bool { return false }

	for name, tt := range map[string]struct {
		jobs     int
		isJudged func(name string, number int32) bool
		want     []bool
		runs     int32
	}{
		"two of three": {3, func(name string, _ int32) bool { return name != "try-2" }, []bool{true, true}, 3},
		"only alone":   {3, func(_ string, number int32) bool { return number > 3 }, []bool{true}, 4},
		"never":        {3, never, nil, 4},
		"never alone":  {1, never, nil, MaxInconclusiveRuns},
	} {
		testbed := partlyJudgedTestbed{isJudged: tt.isJudged, runs: new(atomic.Int32)}
		l := &Lab{Options: Options{Dir: t.TempDir()}, Testbed: testbed}
		l.Start(0)

		s := l.newShrinker(&Finding{Property: Safety, Kind: "stale read"})
		got, err := s.attempt(t.Context(), Case{Nodes: NumberedLayout(1)}, tt.jobs)
		if !slices.Equal(got, tt.want) || errors.Is(err, errInconclusiveRuns) != (tt.want == nil) {
			t.Errorf("%s: got %v and %v, want %v", name, got, err, tt.want)
		}
		if runs := testbed.runs.Load(); runs != tt.runs {
			t.Errorf("%s: %d runs, want %d", name, runs, tt.runs)
		}
	}
}

// A rarelyFailingTestbed shows a stale read in the search's run, and in only the first ordinary run.
type rarelyFailingTestbed struct {
	buggyStore
	runs *atomic.Int32
}

func (s rarelyFailingTestbed) Run(ctx context.Context, r Round) (run.Result, error) {
	if s.runs.Add(1) <= 2 {
		return violationOf("stale read"), writeEmptyEvents(r.Dir)
	}
	return s.buggyStore.Run(ctx, r)
}

func TestRateOfARareFindingIncludesTheRunThatReproducedIt(t *testing.T) {
	l := collecting()
	l.ShrinkTimeout = time.Hour
	l.Tries = 10

	found := l.searchOn(t, rarelyFailingTestbed{runs: new(atomic.Int32)}, kill).Violations
	if want := (FailureRate{Hits: 1, N: 11}); len(found) != 1 || found[0].failureRate() != want {
		t.Errorf("got %+v, want one finding with the rate %v", found, want)
	}
}

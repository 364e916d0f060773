package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"
)

// This file makes the ordinary runs that show whether a case reproduces a failure.

// newFailFunc returns a [FailFunc] that reports whether a case fails in the same way as the finding. The function
// counts its runs with a verdict in s.tries, and returns an error once ctx has ended.
//
// A case is nearly always tried several times in a row. The function therefore starts several runs in parallel (as many
// as jobs), buffers their results, and returns one result per call.
func (s *shrinker) newFailFunc(ctx context.Context, jobs int) FailFunc {
	if s.finding.Kind == retryStorm { // parallel storms would share the CPUs, and each would stay below the limit
		jobs = 1
	}
	var pendingCase []string // overrides of the case that the pending results belong to
	var pending []bool
	return func(c Case) (failed bool, err error) {
		if len(pending) == 0 || !slices.Equal(pendingCase, c.Set(nil)) {
			if _, err := s.Testbed.Source(c); err != nil {
				return false, nil // The case is invalid, which can happen because some settings depend on others.
			}
			s.showAttempt(ctx, c)
			if pending, err = s.attempt(ctx, c, jobs); err != nil {
				return false, err
			}
			pendingCase = c.Set(nil)
			s.tries += len(pending)
		}
		failed = pending[0]
		pending = pending[1:]
		return failed, nil
	}
}

// showAttempt describes the next run of c for the progress messages, with the time until ctx ends the current step.
func (s *shrinker) showAttempt(ctx context.Context, c Case) {
	activity := fmt.Sprintf("%s; attempt %d takes %s", s.step, s.tries+1, FormatSeconds(int64(c.Length())))
	if end, ok := ctx.Deadline(); ok {
		activity += fmt.Sprintf("; ends by %s", FormatSeconds(int64(end.Sub(s.progress.startedAt))))
	}
	s.setActivity(activity)
}

// attempt starts jobs parallel runs of a case, and reports for each one with a verdict whether it failed in the same
// way as the finding. If none has a verdict, it tries one run at a time, since the runs may have overloaded the host.
func (s *shrinker) attempt(ctx context.Context, c Case, jobs int) (failed []bool, err error) {
	for runs := jobs; ; runs, jobs = runs+1, 1 {
		results, err := s.runCases(ctx, slices.Repeat([]Case{c}, jobs))
		if err != nil {
			return nil, err
		}

		for _, o := range results {
			if o.HasVerdict() {
				failed = append(failed, s.finding.IsReproducedBy(o))
			}
		}
		if failed != nil {
			return failed, nil
		}
		if jobs == 1 && runs >= MaxInconclusiveRuns {
			return nil, NewInconclusiveRunsError(results[0].Why)
		}
	}
}

// runCases runs the cases in parallel. The finding takes on the symptoms of those that reproduce it.
func (s *shrinker) runCases(ctx context.Context, cases []Case) ([]RunResult, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	results := make([]RunResult, len(cases))
	var group errgroup.Group
	group.SetLimit(s.capClusters(len(cases)))
	for i, c := range cases {
		group.Go(func() (err error) {
			results[i], err = s.runAndDiscard(ctx, c, fmt.Sprint("try-", i+1))
			return err
		})
	}
	err := group.Wait()

	f := s.finding
	for i, o := range results {
		switch isReproduced := f.IsReproducedBy(o); {
		case isReproduced && cases[i].hasOnlyNeededSettings():
			f.Cause.Symptoms = appendNew(slices.Clip(f.symptoms()), o.Symptoms...)
		case !isReproduced && o.HasVerdict() && !o.Kept:
			s.sawOtherFailure.Store(true)
		}
	}
	if err := errors.Join(err, context.Cause(ctx)); err != nil {
		return nil, err
	}
	return results, nil
}

// runAndDiscard runs a case from a scenario file with the given name, and removes that file and the run.
func (l *Lab) runAndDiscard(ctx context.Context, c Case, name string) (o RunResult, err error) {
	r := Round{Case: c, Seed: findingSeed, Dir: filepath.Join(l.Dir, name), Again: true}
	if r.File, err = l.Write(c, name, r.Seed, ""); err != nil {
		return o, err
	}
	defer os.Remove(r.File)

	o, err = l.RunRound(ctx, r)
	return o, errors.Join(err, os.RemoveAll(r.Dir))
}

// IsReproducedBy reports whether a run with outcome o failed in the same way as the finding.
func (f *Finding) IsReproducedBy(o RunResult) bool {
	if f.Kind == noRecovery {
		return o.FailedToRecover()
	}
	// A workload's own labels tell bugs apart. In a key-value history, one bug can cause many kinds of wrong reply.
	if f.IsLabelled {
		return slices.Contains(o.Symptoms, symptomOfKind(f.Kind))
	}
	return o.Broken == f.Property && (o.Kind == f.Kind || f.Property == Safety)
}

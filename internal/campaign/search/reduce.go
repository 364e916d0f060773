package search

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

const (
	// triesPerCase is the number of runs that a candidate reproduction gets before the next candidate is tried.
	triesPerCase = 3
	// minReproduceTime is the minimum time for reproducing a failure, even if [Options.ShrinkTimeout] is shorter.
	minReproduceTime = time.Minute
	// findingSeed is the seed of every finding's scenario. With the faults fixed, the seed affects only the load's
	// operations.
	findingSeed = 1
	// maxUnshrunkEntries is the number of faults and actions up to which [Lab.SkipDetailedShrinking] skips the
	// shrinking of a case.
	maxUnshrunkEntries = 3
)

// A shrinker reproduces a failure in ordinary scenario runs, and then shrinks the failing case.
type shrinker struct {
	*Lab
	finding   *Finding
	earlier   []Finding // the violations that the search found before this one
	startedAt time.Time
	step      string      // what the current runs are for, as shown in progress messages
	tries     int         // number of runs so far
	smallest  Case        // the smallest case that is known to fail
	rate      FailureRate // failure rate of that case
	timedOut  bool        // whether [Options.ConfirmTimeout] ended the attempts to reproduce the failure
}

func (l *Lab) newShrinker(f *Finding) *shrinker {
	return &shrinker{Lab: l, finding: f, startedAt: time.Now()}
}

// beginStep reports what the following runs are for.
func (s *shrinker) beginStep(format string, a ...any) {
	s.step = filepath.Base(s.finding.Run) + ": " + fmt.Sprintf(format, a...)
	s.Logf("%s", s.step)
}

// reproduce finds the first of the candidate cases that fails. It tries every case alone, then in a round of parallel
// runs, and repeats those rounds until timeout has passed. [Options.ConfirmTimeout] ends even the first attempts.
func (s *shrinker) reproduce(ctx context.Context, cases []Case, timeout time.Duration) error {
	ctx, cancel := context.WithDeadlineCause(ctx, s.startedAt.Add(s.confirmTimeout()), errStepTimeout)
	defer cancel()
	err := s.tryEachAlone(ctx, cases)
	if err == nil && s.rate.Hits == 0 {
		err = s.tryInRounds(ctx, cases, timeout)
		s.rate.N++ // the attempt alone
	}
	if errors.Is(err, errStepTimeout) {
		s.timedOut = ctx.Err() != nil
		return nil
	}
	return err
}

// tryEachAlone runs each case once, until one fails. On a small host, parallel runs can slow each other down so much
// that none of them reaches the state in which the store fails.
func (s *shrinker) tryEachAlone(ctx context.Context, cases []Case) error {
	fails := s.newFailFunc(ctx, 1)
	for i, c := range cases {
		s.beginStep("reproducing with candidate %d of %d", i+1, len(cases))
		hit, err := fails(c)
		if hit {
			s.smallest, s.rate = c, FailureRate{Hits: 1, N: 1}
			return nil
		}
		if err != nil && !errors.Is(err, errInconclusiveRuns) {
			return err
		}
	}
	return nil
}

// tryInRounds gives each case several parallel runs, until one fails. It returns errStepTimeout if timeout has passed
// after a whole round.
func (s *shrinker) tryInRounds(ctx context.Context, cases []Case, timeout time.Duration) (err error) {
	fails := s.newFailFunc(ctx, min(s.ParallelRuns(), triesPerCase))
	calls := 0
	inconclusiveIndex := -1 // position of the candidate whose runs had no verdict; its remaining tries are skipped
	s.smallest, s.rate, err = Reproduce(cases, triesPerCase, func(c Case) (bool, error) {
		if calls >= len(cases)*triesPerCase && calls%triesPerCase == 0 && time.Since(s.startedAt) >= timeout {
			return false, errStepTimeout
		}
		current := calls / triesPerCase
		if calls%triesPerCase == 0 {
			s.beginStep("repeating candidate %d of %d", current%len(cases)+1, len(cases))
		}
		calls++
		if current == inconclusiveIndex {
			return false, nil
		}
		hit, err := fails(c)
		if errors.Is(err, errInconclusiveRuns) {
			inconclusiveIndex = current
			return false, nil
		}
		return hit, err
	})
	return err
}

// shrinkAndMeasure shrinks the failing case, measures how its failure depends on each fault, and stores the results in
// the finding. After an error, s.smallest is the smallest failing case so far.
func (s *shrinker) shrinkAndMeasure(ctx context.Context) (err error) {
	if s.finding.Kind == noTimeout && len(s.smallest.Faults) == 1 {
		s.finding.ShrinkSummary = "not shrunk further, because each attempt waits for the timeout"
		return nil
	}
	if s.ShrinkTimeout > 0 {
		err = s.shrink(ctx)
	}
	if !s.smallest.usesStrictModel() && s.finding.Model != nil && s.finding.Model.RequiredModel != "ordered" {
		s.finding.Model = nil // Shrinking has removed the power loss.
	}
	if err == nil && s.ShrinkTimeout > 0 && len(s.smallest.Faults) > 0 && !s.SkipDetailedShrinking {
		s.beginStep("measuring the rate with fewer faults")
		s.finding.PrefixFailureRates, err = MeasurePrefixFailureRates(s.smallest, s.rate, s.Tries,
			s.newFailFunc(ctx, min(s.ParallelRuns(), s.Tries)))
	}
	return err
}

func (s *shrinker) shrink(ctx context.Context) (err error) {
	shrinkCtx, cancel := context.WithDeadlineCause(ctx, s.startedAt.Add(s.ShrinkTimeout), errStepTimeout)
	defer cancel()
	// The failure rate in the scenario file is measured without parallel runs.
	failsAlone := s.newFailFunc(ctx, 1)
	cutShort := false
	// A case that begins by emptying the disks is not shrunk, since a store cannot survive if only some nodes' disks
	// are emptied.
	if !s.SkipDetailedShrinking || (len(s.smallest.Faults) > maxUnshrunkEntries && !s.smallest.startsWithWipe()) {
		s.Logf("%s: reproduced in %s", filepath.Base(s.finding.Run), formatRuns(s.rate))
		s.beginStep("shrinking the plan")
		var all []Case
		stillFails := NewSequentialFailFunc(s.rate, s.newFailFunc(shrinkCtx, s.ParallelRuns()))
		all, err = Shrink(s.smallest, s.stopAtKnownCause(rejectInconclusive(stillFails)))
		cutShort = isTimeout(err)
		smallest, rate := all[len(all)-1], FailureRate{}
		if err == nil || cutShort {
			s.beginStep("measuring the failure rate")
			smallest, rate, err = ConfirmShrunkCase(all, s.Tries, failsAlone)
		}
		if isUnshrunk := err == nil && rate.Hits == 0; isUnshrunk { // The runs that reproduced that case count too.
			rate = FailureRate{Hits: s.rate.Hits, N: s.rate.N + rate.N}
		}
		// If the time was too short for the shrunk case to fail again, keep the case whose failure rate is known.
		if rate.Hits > 0 || !isTimeout(err) {
			s.smallest, s.rate = smallest, rate
		}
	} else if s.rate.N < s.Tries {
		s.beginStep("measuring the failure rate")
		var more FailureRate
		more, err = MeasureFailureRate(s.smallest, s.Tries-s.rate.N, failsAlone)
		s.rate = FailureRate{Hits: s.rate.Hits + more.Hits, N: s.rate.N + more.N}
	}
	faults, actions := SplitFaultsAndActions(s.smallest.Faults)
	left := "no faults"
	if len(faults) > 0 {
		left = quantity.Plural(len(faults), "fault")
	}
	if len(actions) > 0 {
		left += " and " + quantity.Plural(len(actions), "action")
	}
	s.finding.ShrinkSummary = fmt.Sprintf("shrunk to %s in %d attempts", left, s.tries)
	if cutShort || isTimeout(err) {
		s.finding.ShrinkSummary += "; a longer --shrink may reduce it further"
	}
	return err
}

// rejectInconclusive makes shrinking pass over a case whose runs have no verdict, as when its load is too short.
func rejectInconclusive(fails FailFunc) FailFunc {
	return func(c Case) (bool, error) {
		hit, err := fails(c)
		if errors.Is(err, errInconclusiveRuns) {
			return false, nil
		}
		return hit, err
	}
}

// writeScenario saves the case as the finding's scenario.
func (s *shrinker) writeScenario(name string) (err error) {
	f := s.finding
	f.Failed = s.rate.Hits
	f.Tries = s.rate.N
	f.Call = CallsOf(s.smallest.Faults)
	f.Cause.setNeeds(s.smallest)
	f.Faults = nil
	for _, entries := range s.smallest.timelineLists() {
		f.Faults = append(f.Faults, entries...)
	}
	comment := FindingHeaderComment(s.Command, f.Kind, f.failureRate(), f.PrefixFailureRates)
	if f.Call != "" {
		comment += "\nCall: " + f.Call
	}
	if f.Model != nil {
		comment += "\nModel: " + f.Model.String() + "."
	}
	if f.File, err = s.Write(s.smallest, name, findingSeed, comment); err != nil {
		return err
	}
	if len(f.PrefixFailureRates) == 0 {
		return nil
	}
	return run.WriteFile(s.chartFile(name), []byte(newFailureRateChart(f).SVG()))
}

// chartFile returns the path of the chart that belongs to the scenario with the given name.
func (l *Lab) chartFile(name string) string { return filepath.Join(l.Dir, name+".svg") }

package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Failure is a search run that did not pass. Search runs skip waits and share the host, so a failure stays
// unconfirmed until an ordinary run of a scenario reproduces it, unless its history proves it.
type Failure struct {
	Finding
	Cases []Case `json:"cases"` // candidate reproductions, the smallest first and the whole run last
	Seed  uint64 `json:"seed"`  // seed of the failed run

	// NotRecovered is set if the store did not recover. The failure is then reported as a [FailedRecovery], and not as
	// a [Finding].
	NotRecovered bool `json:"stuck,omitempty"`
	// HostMayBeCause is set if a busy host may have caused the failure. The run then counts as inconclusive, unless the
	// failure reproduces.
	HostMayBeCause bool `json:"excused,omitempty"`

	seenAt time.Time
}

const (
	// noRecovery is the [Finding.Kind] of all failures in which the store did not recover.
	noRecovery = "no recovery"
	// minReproductionDelay is how long the search may continue before it pauses to reproduce a pending failure.
	// Only then can it steer away from that failure. A pause leaves clusters idle, so later ones are rarer.
	minReproductionDelay = time.Minute
	// MaxDismissals is the number of failures with the same symptom that get a full attempt at reproduction without
	// success. After that, a failure with this symptom gets a shorter attempt: one round of only the smaller half of
	// its candidate cases.
	MaxDismissals = 3
)

// QueueFailure queues a failure for reproduction, unless a confirmed failure explains it.
func (l *Lab) QueueFailure(all *Findings, f Failure) error {
	if f.NotRecovered {
		f.Property = Liveness
		f.Kind = noRecovery
	}
	if l.recordIfKnown(all, f) {
		return nil
	}
	l.Logf("%s after %s; saved in %s", nameFailure(f.Kind, f.StuckReplica),
		cmp.Or(f.CrashPoint, quantity.Plural(f.Plans, "plan")), f.Run)
	if f.Kind == findingKindOf(run.ReplicasDiffer) {
		// An ordinary run compares the replicas only at its end, and further load may overwrite the difference.
		for i, c := range f.Cases {
			if len(c.Faults) > 0 {
				f.Cases[i].After = 10 * time.Millisecond
			}
		}
	}
	f.seenAt = time.Now()
	all.Pending = append(all.Pending, f)
	return nil
}

// recordIfKnown reports whether a confirmed failure explains f, so that f need not be reproduced. It counts f there. If
// a busy host may have caused f, that is an inconclusive run instead.
func (l *Lab) recordIfKnown(all *Findings, f Failure) bool {
	suspect := f.firstSuspect()
	// Only runs under the default model show that a failure needs the strict one. A crashtest makes them anyway.
	if f.CrashPoint == "" && !l.CountsStrictNames {
		suspect.Faults = WithDefaultPowerLossModel(suspect.Faults)
	}

	cause := all.causeOf(f.Finding, suspect)
	switch {
	case cause == nil:
		return false
	case f.HostMayBeCause:
		l.search.MoveFailure(f.CrashPoint, "")
		all.InconclusiveRuns = append(all.InconclusiveRuns, InconclusiveRun{Run: f.Run, Why: f.Why})
	default:
		cause.Repeats = append(cause.Repeats, f.Run)
	}
	return true
}

// firstSuspect returns the smallest candidate reproduction that has a fault.
func (f Failure) firstSuspect() Case {
	i := slices.IndexFunc(f.Cases, func(c Case) bool { return len(c.Faults) > 0 })
	return f.Cases[max(i, 0)]
}

func (f Failure) toFailedRecovery() FailedRecovery {
	return FailedRecovery{
		Run:        f.Run,
		Why:        f.Why,
		CrashPoint: f.CrashPoint,
		Timeline:   f.Timeline,
		Story:      f.Story,

		StuckReplica: f.StuckReplica,
		Cause:        f.Cause,
	}
}

// symptomKey returns the key that groups failures of the same kind at the same crash point in Lab.dismissalsBySymptom.
func (f Failure) symptomKey() string {
	if f.HostMayBeCause { // A busy host can cause a failure at any crash point, so all such failures share one key.
		return "excused"
	}
	return f.Kind + f.CrashPoint
}

// mustPauseToReproduce reports whether the runs in progress should end so that a pending failure can be reproduced.
func (l *Lab) mustPauseToReproduce(all *Findings) bool {
	delay := max(minReproductionDelay, l.SearchTime()/3)
	return slices.ContainsFunc(all.Pending, func(f Failure) bool {
		return (!l.ContinueAfterFinding && !f.NotRecovered) || time.Since(f.seenAt) > delay
	})
}

// reproducePending reproduces and shrinks the pending failures. That time does not count as search time.
func (l *Lab) reproducePending(ctx context.Context, all *Findings) error {
	defer func() {
		l.awaitEarlyReproduction()
		l.earlyRepro = nil
	}()
	for len(all.Pending) > 0 && l.hasTime(ctx) {
		l.pausedAt = time.Now()
		l.setActivity("reproducing " + filepath.Base(all.Pending[0].Run))
		l.awaitEarlyReproduction()
		confirming, cancel := l.withDeadline(ctx)
		err := l.confirmNextFailure(confirming, all)
		cause := context.Cause(confirming)
		cancel()

		paused := time.Since(l.pausedAt)
		all.ReproductionTime += int64(paused)
		l.startedAt = l.startedAt.Add(paused)
		l.pausedAt = time.Time{}
		if errors.Is(err, errSearchDone) {
			return nil
		}
		if err != nil && errors.Is(err, cause) { // The failure may still be pending, and has had its time.
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// errSearchDone means that the search has a finding and ends. The remaining failures stay pending until the search
// resumes with [Options.ContinueAfterFinding].
var errSearchDone = errors.New("the search has its finding")

// confirmNextFailure turns the first pending failure into a finding if it reproduces.
func (l *Lab) confirmNextFailure(ctx context.Context, all *Findings) error {
	defer l.search.Store()
	f := all.Pending[0]
	if len(f.Cases) == 0 {
		return fmt.Errorf("%s: a pending failure has no cases; remove the directory", l.Dir)
	}
	for i := range f.Cases { // The stored report omits Nodes and Load, so restore them.
		f.Cases[i].Nodes = l.Like.Nodes
		f.Cases[i].Load = l.Like.Load
		if f.Cases[i].IsSingleNode {
			f.Cases[i] = f.Cases[i].OnSingleNode()
		}
	}
	resolve := func() { all.Pending = all.Pending[1:] }
	if l.recordIfKnown(all, f) {
		resolve()
		return nil
	}
	if l.hasFinalFinding(all) {
		return errSearchDone
	}
	r := l.newShrinkerWithEarlyResult(&f.Finding)
	if r.rate.Hits == 0 {
		cases, timeout := f.Cases, max(l.ShrinkTimeout, minReproduceTime)
		if l.dismissalsBySymptom[f.symptomKey()] >= MaxDismissals {
			cases, timeout = cases[:(len(cases)+1)/2], 0
		}
		if err := r.reproduce(ctx, cases, timeout); err != nil && r.rate.Hits == 0 {
			return err
		}
	}
	resolve()
	if r.rate.Hits == 0 && f.IsProof {
		return l.keepUnrepeatedProof(all, f, r.tries)
	}
	if r.rate.Hits == 0 {
		return l.dismissFailure(all, f, r)
	}
	// The run may have failed only after a later crash point than the one that did the damage.
	if point := lastCrashPoint(r.smallest.Faults); point != "" && point != f.CrashPoint {
		l.search.MoveFailure(f.CrashPoint, point)
		f.CrashPoint = point
	}
	f.Cause.setNeeds(r.smallest)
	// If the time runs out or the search is interrupted, the failure stays a finding.
	if err := r.checkModel(ctx); err != nil && !errors.Is(err, errInconclusiveRuns) && ctx.Err() == nil {
		return err
	}
	if f.needsStrictModel() && !l.CountsStrictNames {
		return r.addStrictModelNote(all)
	}
	if f.NotRecovered {
		st := f.toFailedRecovery()
		st.Reproduced = true
		return l.AddFailedRecovery(all, st, r.smallest, findingSeed)
	}
	return r.addViolation(ctx, all)
}

// addViolation records the reproduced failure as a violation, and shrinks it. If that shows it to have the cause
// of an earlier violation, the two are merged.
func (s *shrinker) addViolation(ctx context.Context, all *Findings) error {
	index := len(all.Violations)
	name := fmt.Sprint("found-", index+1)
	all.Violations = append(all.Violations, *s.finding)
	s.finding = &all.Violations[index]
	s.earlier = all.Violations[:index]
	if err := s.writeScenario(name); err != nil {
		return err
	}
	s.search.Store()

	err := s.shrinkAndMeasure(ctx)
	if isTimeout(err) || errors.Is(err, errInconclusiveRuns) || errors.Is(err, errKnownCause) { // The search can go on.
		err = nil
	}

	if same := s.findSameCause(s.smallest); same != nil {
		err = errors.Join(err, s.mergeInto(same))
		all.Violations = s.earlier
		all.moveUnconfirmedTo(same)
		return err
	}

	err = errors.Join(err, s.writeScenario(name))
	all.moveUnconfirmedTo(s.finding)
	s.Logf("%s: %s", s.finding.File, s.finding.failureRateText())
	return err
}

// keepUnrepeatedProof records a violation that none of the given number of ordinary runs has repeated. Its scenario
// has all faults of the run that proves it.
func (l *Lab) keepUnrepeatedProof(all *Findings, f Failure, tries int) (err error) {
	f.Tries = tries
	f.ShrinkSummary = "not shrunk, since no ordinary run repeated it; the failed run's history is the proof"
	l.Logf("%s: %s", filepath.Base(f.Run), f.ShrinkSummary)

	comment := "Found by brownout " + l.Command + ": " + f.Kind + ". No ordinary run has repeated it."
	f.File, err = l.Write(f.Cases[len(f.Cases)-1], fmt.Sprint("found-", len(all.Violations)+1), f.Seed, comment)
	all.Violations = append(all.Violations, f.Finding)
	return err
}

// dismissFailure records a failure that did not reproduce in the ordinary runs of attempt.
func (l *Lab) dismissFailure(all *Findings, f Failure, attempt *shrinker) (err error) {
	tries := attempt.tries
	l.dismissalsBySymptom[f.symptomKey()]++
	l.search.MoveFailure(f.CrashPoint, "")
	f.Tries = tries
	f.ShrinkSummary = "not reproduced in " + quantity.Plural(tries, "ordinary run")
	switch {
	case attempt.timedOut:
		f.ShrinkSummary += "; a longer --confirm may reproduce it"
	case tries == 0:
		f.ShrinkSummary = "not confirmed, since the ordinary runs were inconclusive"
	}
	sawOtherFailure := l.sawOtherFailure.Swap(false)
	if sawOtherFailure {
		f.ShrinkSummary += "; an ordinary run failed in another way"
	}

	l.Logf("%s: %s", filepath.Base(f.Run), f.ShrinkSummary)
	if f.HostMayBeCause && tries > 0 && !sawOtherFailure {
		all.InconclusiveRuns = append(all.InconclusiveRuns, InconclusiveRun{Run: f.Run, Why: f.Why})
		return nil
	}

	isRepeat := func(earlier Finding) bool { return earlier.explains(f.Finding, f.firstSuspect()) }
	if i := slices.IndexFunc(all.Unconfirmed, isRepeat); i >= 0 {
		all.Unconfirmed[i].Cause.Repeats = append(all.Unconfirmed[i].Cause.Repeats, f.Run)
		return nil
	}
	f.File, err = l.Write(f.Cases[len(f.Cases)-1], filepath.Base(f.Run), f.Seed,
		"The faults of a run that failed in a "+l.Command+". The failure was "+f.ShrinkSummary+".")
	f.Cause.setNeeds(f.firstSuspect())
	all.Unconfirmed = append(all.Unconfirmed, f.Finding)
	return err
}

// AddFailedRecovery records a run in which the store did not recover, and writes the run's last faults as a scenario.
func (l *Lab) AddFailedRecovery(all *Findings, st FailedRecovery, last Case, seed uint64) (err error) {
	comment := "The last plan of a " + l.Command + " before the store failed to recover. It was not reproduced."
	if st.Reproduced {
		comment = "Found by brownout " + l.Command + ": the store does not recover from these faults."
	}
	st.Call = CallsOf(last.Faults)
	st.File, err = l.Write(last, fmt.Sprint("stuck-", len(all.FailedRecoveries)+1), seed, comment)
	all.FailedRecoveries = append(all.FailedRecoveries, st)
	l.Logf("%s: %s; logs: %s, plan: %s",
		nameFailure(noRecovery, st.StuckReplica), st.Why, filepath.Join(st.Run, run.NodesDir), cmp.Or(st.File, st.Run))
	return err
}

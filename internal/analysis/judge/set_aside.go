package judge

import (
	"context"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/judge/internal/replies"
	"brownout/internal/history"
	"brownout/internal/run"
)

// setAsideReplies holds the wrong answers on which the key-value checks give no verdict. observations.go weighs them.
type setAsideReplies struct {
	wrong            []history.Op // among [record.SetAside.Reads]
	wrongUnconfirmed []history.Op // among [record.SetAside.Unconfirmed]

	// droppedCanaries is the zero value unless the store counts as a cache.
	droppedCanaries replies.Canaries
}

func (s setAsideReplies) isCache() bool { return len(s.droppedCanaries.Missing) > 0 }

func findWrongReplies(rec *record.Record, s *setAsideReplies) (err error) {
	if s.wrong, err = replies.FindWrong(rec, rec.History.SetAside.Reads); err != nil {
		return err
	}

	s.wrongUnconfirmed, err = replies.FindWrong(rec, rec.History.SetAside.Unconfirmed)
	return err
}

// findDroppedCanaries returns the missing canaries if the scenario does not claim to keep them. A cache may drop the
// keys that no client uses. Without a declaration, only a store that has lost its oldest canary counts as one.
func findDroppedCanaries(rec *record.Record) (replies.Canaries, error) {
	if rec.WorkloadName() != "kv" || claimsDurability(rec) {
		return replies.Canaries{}, nil
	}

	canaries, err := replies.FindMissingCanaries(rec)
	if !canaries.IsOldestMissing && !declaresNoDurability(rec) {
		return replies.Canaries{}, err
	}
	return canaries, err
}

// An opView returns an operation as a checker should see it, or nil to leave it out.
type opView func(*history.Op) *history.Op

// checkAgain checks a key-value history once more, through a view. The caller closes the checker, even after an error.
func checkAgain(
	ctx context.Context, rec *record.Record, opt Options, change opView,
) (checker.Checker, []checker.Finding, error) {
	again := checkers.NewKeyValueChecker(checkers.Input{Plan: &rec.Plan, Manifest: &rec.Manifest, Events: rec.Events})
	setAside := rec.NewSetAside()
	_, err := history.Scan(rec.Fsys, func(recorded *history.Op) {
		if checked := setAside.ForChecker(recorded); checked != nil {
			if changed := change(checked); changed != nil {
				again.Add(changed)
			}
		}
	}, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return again, nil, err
	}

	describeReplicasTo(again, rec)
	found, err := again.Findings(ctx, opt.CheckerOptions())
	return again, found, err
}

// findDisplacedKeys returns a finding if the violations of a cache consist of absent keys, which it may have evicted to
// make room for the canaries. Each canary explains one key, and a node's exit is the likelier cause.
func (j *judgement) findDisplacedKeys() findings.Finding {
	keyValue, isKeyValue := j.rec.Checker.(checkers.RegisterChecker)
	if !isKeyValue || !j.setAside.isCache() || j.res.Consistency.Verdict != string(checker.Illegal) ||
		j.firstViolation().Why == "" || j.res.Replicas.Verdict == findings.Diverged {
		return findings.Finding{}
	}

	foundAbsent := func(o history.Op) bool {
		return (o.Kind == history.Get || o.Kind == history.CAS) && o.Outcome == history.OK && o.Result == nil
	}
	hasOtherCause := func(c checker.Conflict) bool { return !slices.ContainsFunc(c.Core, foundAbsent) }
	hasExited := func(node string) bool { return exitedUnderLoad(j.rec, node) }
	canaries := j.setAside.droppedCanaries
	if canaries.MissingOfLoad > canaries.Written ||
		slices.ContainsFunc(keyValue.Consistency().Conflicts, hasOtherCause) ||
		slices.ContainsFunc(j.rec.Nodes.Names(), hasExited) {
		return findings.Finding{}
	}

	const why = "keys of the load are missing, but the store may have evicted them to make room for brownout's " +
		"canaries; set workload.canaries: false"
	return findings.Finding{Reason: run.Undecided, Why: why}
}

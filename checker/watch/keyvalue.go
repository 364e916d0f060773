package watch

import (
	"context"

	"brownout/checker"
	"brownout/internal/history"
)

// NewRevisions returns a checker for the revisions and range reads in a key-value history. It reports no finding if the
// history has neither.
func NewRevisions(opt Options) checker.Checker {
	return &keyValueChecker{revisionChecker: newRevisionChecker(opt)}
}

// A keyValueChecker checks the revisions and range reads of a key-value history, if its store has revisions.
type keyValueChecker struct {
	*revisionChecker
	storeLacksRevisions bool
}

func (*keyValueChecker) Close() {}

func (k *keyValueChecker) Add(op *history.Op) {
	wrote := op.Outcome == history.OK && op.Kind != history.Get && (op.Kind != history.CAS || op.Swapped)
	// If a write returns no revision, and no earlier reply had one, the store does not have revisions.
	if wrote && op.Data == "" && k.numWithRevision == 0 {
		k.storeLacksRevisions = true
	}
	if op.Kind == Range || (!k.storeLacksRevisions && (op.Data != "" || op.Kind != history.Get)) {
		q, a := k.decode(op)
		k.add(op, q, a)
	}
}

func (k *keyValueChecker) Findings(context.Context, checker.Options) ([]checker.Finding, error) {
	if k.numWithRevision == 0 && k.numRanges == 0 {
		return nil, nil
	}
	return []checker.Finding{k.finding()}, nil
}

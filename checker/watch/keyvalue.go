package watch

import (
	"context"

	"brownout/checker"
	"brownout/internal/history"
)

// NewRevisions returns the checker of the revisions and range reads in a key-value history. It has no finding if the
// history has neither.
func NewRevisions(opt Options) checker.Checker { return &keyValue{revisions: newRevisions(opt)} }

type keyValue struct {
	*revisions
	noRevisions bool
}

func (*keyValue) Close() {}

func (k *keyValue) Add(op *history.Op) {
	wrote := op.Outcome == history.OK && op.Kind != history.Get && (op.Kind != history.CAS || op.Swapped)
	// A write without a revision, before any reply had one, means that the store has none.
	if wrote && op.Data == "" && k.checked == 0 {
		k.noRevisions = true
	}
	if op.Kind == Range || !k.noRevisions && (op.Data != "" || op.Kind != history.Get) {
		q, a := k.decode(op)
		k.add(op, q, a)
	}
}

func (k *keyValue) Findings(context.Context, checker.Options) ([]checker.Finding, error) {
	if k.checked == 0 && k.ranges == 0 {
		return nil, nil
	}
	return []checker.Finding{k.check()}, nil
}

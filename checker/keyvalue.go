package checker

import (
	"context"

	"brownout/internal/history"
)

// Names of the findings of [KeyValue].
const (
	Linearizable = "linearizable"
	Durable      = "durable"
)

// KeyValue is the [Checker] of registers. It skips range reads, which package watch checks by their revisions.
type KeyValue struct {
	*Survey
	seen   readEvidence
	result Result
}

// NewKeyValue returns a checker without operations. The caller closes it.
func NewKeyValue() *KeyValue { return &KeyValue{Survey: NewSurvey()} }

// Add implements [Checker].
func (k *KeyValue) Add(op *Operation) {
	if op.Kind != history.Range {
		k.Survey.Add(op)
		k.seen.add(op)
	}
}

// Findings returns the findings [Linearizable] and [Durable].
func (k *KeyValue) Findings(ctx context.Context, opt Options) (_ []Finding, err error) {
	if k.result, err = k.Check(ctx, opt); err != nil {
		return nil, err
	}
	d := k.Durability()
	return []Finding{k.seen.linearizable(k.result, d), d.finding()}, nil
}

// Consistency returns the details of the finding [Linearizable]. Call [KeyValue.Findings] first.
func (k *KeyValue) Consistency() Result { return k.result }

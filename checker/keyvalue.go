package checker

import (
	"context"
	"slices"
	"strings"

	"brownout/internal/history"
)

// These are the names of the findings of [KeyValue].
const (
	Linearizable = "linearizable"
	Durable      = "durable"
)

// KeyValue is the [Checker] for key-value histories. It skips range reads, which package watch checks by their
// revisions.
type KeyValue struct {
	*Survey
	// Unaudited is set if the workload sent no audit reads, which read a key after a crash before it is written again.
	// The final reads then count as the evidence that writes survived a crash.
	Unaudited bool

	evidence readEvidence
	result   Result
}

// NewKeyValue returns a checker without operations. The caller closes it.
func NewKeyValue() *KeyValue { return &KeyValue{Survey: NewSurvey()} }

// Add implements [Checker].
func (k *KeyValue) Add(op *Operation) {
	if op.Kind != history.Range {
		k.Survey.Add(op)
		k.evidence.add(op)
	}
}

// Findings returns the findings [Linearizable] and [Durable].
func (k *KeyValue) Findings(ctx context.Context, opt Options) (_ []Finding, err error) {
	if k.result, err = k.Check(ctx, opt); err != nil {
		return nil, err
	}
	d := k.Durability()
	if k.durability.staleReadsAllowed && k.result.Verdict != OK {
		k.result.Conflicts = slices.DeleteFunc(k.result.Conflicts, isExplainedByStaleRead)
		if len(k.result.Conflicts) == 0 {
			allowed := Finding{Name: Linearizable, Verdict: NotChecked, Why: "stale reads allowed as declared"}
			return []Finding{allowed, k.durabilityFinding(d)}, nil
		}
	}

	if replicas := k.durability.replicas; replicas != nil {
		for i := range k.result.Conflicts {
			replicas.nameSplitBrain(&k.result.Conflicts[i])
		}
	}

	linearizable := k.evidence.linearizableFinding(k.result, d)
	if hint := k.describeReplicas(); hint != "" && linearizable.Verdict == Illegal {
		linearizable.Hint = hint
		linearizable.Why += "; " + hint
	}
	return []Finding{linearizable, k.durabilityFinding(d)}, nil
}

// describeReplicas returns the evidence for the name of the first conflict, or "".
func (k *KeyValue) describeReplicas() string {
	var parts []string
	if conflicts := k.result.Conflicts; len(conflicts) > 0 && conflicts[0].Holders != "" {
		parts = append(parts, conflicts[0].Holders)
	}
	if waited := k.durability.longestWait; waited > 0 {
		parts = append(parts, describeWait(waited))
	}
	return strings.Join(parts, "; ")
}

// isExplainedByStaleRead reports whether a stale read can cause conflict c. That includes conflicts that are labeled as
// lost writes: they may be only stale reads, and the durability check reports the real losses.
func isExplainedByStaleRead(c Conflict) bool {
	switch c.Label {
	case labelStale, labelNonMonotonic, "cas refused a match", "not linearizable", labelLostWrite, labelLostAppend,
		labelMissingAppend, LabelDiverged, "resurrected value":
		return true
	}
	return false
}

// Consistency returns the details of the finding [Linearizable]. Call [KeyValue.Findings] first.
func (k *KeyValue) Consistency() Result { return k.result }

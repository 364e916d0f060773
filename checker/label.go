package checker

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/history"
)

// These labels are for conflicts in which a read was out of date, but no data is known to be lost.
const (
	labelStale        = "stale read"
	labelNonMonotonic = "non-monotonic read"
)

// These labels are for conflicts in which a write is missing.
const (
	labelLostWrite     = "lost acknowledged write"
	labelLostAppend    = "lost append"
	labelMissingAppend = "missing append" // a read lacks an append, but the durability check finds no loss
)

// LabelDiverged is for a read that missed a write, on a replica that still differs from the others at the end.
const LabelDiverged = "diverged replica"

// labelRank returns the sort key of a conflict's label. A result lists only its first conflicts, so those that a weak
// guarantee may permit come last: a loss, and then a read that may only have been stale.
func labelRank(label string) int {
	switch label {
	case "phantom value", "read from the future", "aborted write observed", "double apply", "reordered appends",
		"cas ignored its expectation":
		return 0
	case labelStale, labelNonMonotonic:
		return 2
	}
	return 1
}

// A stopPoint is the operation at which an [Online] checker stopped the run. Its key is "" if there is none.
type stopPoint struct {
	op  int64
	key string
	// allowsStaleReads puts the conflicts that a stale read explains last, so that they hide no other.
	allowsStaleReads bool
}

// StopAt makes the conflict of the given operation the first one, so that the result is about the violation that
// stopped the run. Call it before the first Add.
func (s *Survey) StopAt(op int64) { s.stop.op = op }

// compare orders conflicts by their importance, and equally important ones by time.
func (p stopPoint) compare(a, b Conflict) int {
	rank := func(c Conflict) int {
		switch {
		case p.allowsStaleReads && isExplainedByStaleRead(c):
			return math.MaxInt
		case p.key == "" || c.Key != p.key:
			return labelRank(c.Label)
		case slices.Contains(c.Ops, p.op):
			return -2
		}
		return -1
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.At, b.At), cmp.Compare(a.Key, b.Key),
		cmp.Compare(len(a.Ops), len(b.Ops)))
}

func namesStaleRead(label string) bool { return label == labelStale || label == labelNonMonotonic }

func namesLoss(label string) bool { return label == labelLostWrite || label == labelLostAppend }

// labelWithoutLoss returns the label that says only what contradicts.
func labelWithoutLoss(label string) string {
	switch label {
	case labelLostWrite:
		return labelStale
	case labelLostAppend:
		return labelMissingAppend
	}
	return label
}

// labelForLostWrite returns the label for the loss of acknowledged write x.
func labelForLostWrite(x *op) string {
	if x.Kind == history.Append {
		return labelLostAppend
	}
	return labelLostWrite
}

// markLostWrites records in f.lostWrites the writes that the final reads prove lost.
func (f *conflictFinder) markLostWrites() {
	for i := range f.ops {
		if r := &f.ops[i]; r.Phase == finalPhase && r.observesState() {
			lost, _, _ := findLostWrites(r, f.ops, f.values)
			for _, x := range lost {
				f.lostWrites[x.ID] = x.completed()
			}
		}
	}
}

// isLost reports whether write x, which followed version a, was acknowledged and is permanently lost. Either the final
// reads prove the loss, or a write that was called after x had returned was applied to version a.
func (f *conflictFinder) isLost(x *op, a *keyVersion) bool {
	return x.completed() && (f.lostWrites[x.ID] ||
		(a != nil && slices.ContainsFunc(a.successors, func(o *op) bool { return o.Call > x.ret })))
}

// lateObservationLabel returns the label for operation reader, which observed version a after version b had replaced
// it. b is never the initial version, so it has a writer.
func (f *conflictFinder) lateObservationLabel(a, b *keyVersion, reader *op) string {
	switch {
	case reader == a.writer:
		return "read from the future"
	case reader.Kind == history.CAS && reader.Swapped && a.minReturn < b.writer.Call:
		// If only reads put b after a, one of those may be stale instead.
		return "lost update"
	case b.writer.Kind == history.Delete && b.maxCall < reader.Return &&
		(f.lostWrites[b.writer.ID] || f.nodeShowedDeletion(a, b, reader)):
		// The old value came back after a delete, and no later read found the key deleted.
		return "resurrected value"
	case f.lostWrites[b.writer.ID]:
		return labelForLostWrite(b.writer)
	case a.minReturn < b.writer.Call && f.isLost(b.writer, a):
		// The time comparison above proves that b was written after a, and not before it.
		return labelForLostWrite(b.writer)
	case f.opProvingVersionBefore(b, reader.Call) != b.writer:
		return labelNonMonotonic
	case a.minReturn < b.writer.Call && b.writer.completed() && reader.Phase == finalPhase:
		return labelForLostWrite(b.writer)
	}
	return labelStale
}

// nodeShowedDeletion reports whether the node that served reader had returned the deletion b before. In that case
// version a, which reader found, was resurrected; the node was not merely slow to apply the deletion.
func (f *conflictFinder) nodeShowedDeletion(a, b *keyVersion, reader *op) bool {
	if !b.writer.isDeleteToAbsent() {
		return slices.ContainsFunc(b.ops,
			func(o *op) bool { return o.observesState() && o.Node == reader.Node && o.ret < reader.Call })
	}
	shown := false
	// Scan all operations. A read of an absent key belongs to no version, since any of several deletes may explain it.
	for i := range f.ops {
		switch o := &f.ops[i]; {
		case !o.observesState() || o.Result != nil:
		case o.Call > reader.Return:
			return false
		case o.Node == reader.Node && a.minReturn < o.Call && o.ret < reader.Call:
			shown = true
		}
	}
	return shown
}

// hasPartWrittenAfter reports whether the write of some part of value p was called after x had returned.
func (f *conflictFinder) hasPartWrittenAfter(p parsedValue, x *op) bool {
	return slices.ContainsFunc(p.parts, func(v string) bool {
		i, only := f.values.soleWriter(v)
		return only && f.ops[i].Call > x.ret
	})
}

// title returns the conflict's label as a message prints it.
func (c *Conflict) title() string {
	if c.MayBeStale {
		return "lost or stale write"
	}
	return c.Label
}

package checker

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/history"
)

// This file has the rules of a [conflictFinder] that find a read of a version which should no longer have existed.

// findConflictingPairs finds versions a and b that would each have to precede the other: an operation of a returned
// before an operation of b was called, and vice versa.
func (f *conflictFinder) findConflictingPairs() {
	// A forward version has a return before one of its calls, so it was current throughout the interval between them.
	// Any other version is called backward, and may have been current for only an instant.
	var forward, backward []*keyVersion
	for _, b := range f.versions {
		switch {
		case b.maxCallOp == nil:
		case b.minReturn < b.maxCall:
			forward = append(forward, b)
		default:
			backward = append(backward, b)
		}
	}
	slices.SortStableFunc(forward, func(a, b *keyVersion) int { return cmp.Compare(a.minReturn, b.minReturn) })
	latest := make([]*keyVersion, len(forward)) // latest[i] is the version in forward[:i+1] with the largest maxCall
	for i, b := range forward {
		latest[i] = b
		if i > 0 {
			if a := latest[i-1]; a.maxCall > b.minReturn {
				f.reportConflictingPair(a, b)
			}
			if latest[i-1].maxCall > b.maxCall {
				latest[i] = latest[i-1]
			}
		}
	}
	for _, b := range backward {
		n, _ := slices.BinarySearchFunc(forward, b.maxCall,
			func(a *keyVersion, s int64) int { return cmp.Compare(a.minReturn, s) })
		if n > 0 && latest[n-1].maxCall > b.minReturn {
			f.reportConflictingPair(latest[n-1], b)
		}
	}
}

// reportConflictingPair reports versions a and b, which would each have to precede the other: a.minReturn < b.maxCall
// and b.minReturn < a.maxCall. Only a can be the initial version.
func (f *conflictFinder) reportConflictingPair(a, b *keyVersion) {
	if f.outOfTime() || f.omitIfFull() {
		return
	}
	// Use the earliest operations that prove the conflict.
	x := b.firstCalledAfter(a.minReturn, nil)
	z := a.firstCalledAfter(b.minReturn, nil)
	if a.writer != nil && x.Call > z.Call {
		a, b, x, z = b, a, z, x
	}
	if a.writer == nil { // The read missed all writes, but only the last one should still have existed.
		for _, later := range f.versions {
			if w := later.writer; w != nil && w.completed() && w.Kind != history.Append && b.minReturn < w.Call &&
				w.ret < z.Call {
				b = later
			}
		}
	}
	if b.writer.Call > a.minReturn {
		x = b.writer // prefer the writer, which the conflict names anyway
	} else if z != a.writer && !f.wasBuiltOn(x, a) && !f.wasBuiltOn(z, b) {
		f.reportDisagreeingReads(a, b, f.preferStopPoint(a, b, z), f.preferStopPoint(b, a, x))
		return
	}
	since := f.opProvingVersionBefore(a, x.Call)
	f.reportLateObservation(a, b, z, fmt.Sprintf("%s was visible before %s was called", f.describeVisibility(a, since),
		f.nameWithValue(x)), since, x)
}

// wasBuiltOn reports whether a read found the value of version v, or one that appends or cas operations made from it.
func (f *conflictFinder) wasBuiltOn(read *op, v *keyVersion) bool {
	return v.writer != nil && v.writer.Value != nil && f.derivesFrom(read.Result, *v.writer.Value)
}

// reportDisagreeingReads reports a read of each of two versions whose writes overlap. Each read began when the other
// version existed, so one of them is stale. Nothing shows which, so the conflict has no [Overtaken].
func (f *conflictFinder) reportDisagreeingReads(a, b *keyVersion, ofA, ofB *op) {
	missesB, proofOfB := f.describeLateRead(a, b, ofA)
	missesA, proofOfA := f.describeLateRead(b, a, ofB)

	label := labelStale
	if proofOfA != a.writer && proofOfB != b.writer {
		label = labelNonMonotonic
	}

	text := missesB + "; " + missesA + "; the two writes overlap, so either read may be the stale one"
	f.addConflict(label, text, max(ofA.Return, ofB.Return), ofA, ofB, proofOfA, proofOfB, a.writer, b.writer)
	f.setOrderingConstraints(f.describeOrder(a, b, proofOfA, ofB), f.describeOrder(b, a, proofOfB, ofA))
}

// describeVisibility returns the start of a sentence that explains how operation since proves that version a was
// visible.
func (f *conflictFinder) describeVisibility(a *keyVersion, since *op) string {
	if since == nil {
		return f.describeAbsent()
	}
	if since.Client < 0 {
		return "that was the initial value, so it"
	}
	if since == a.writer {
		return fmt.Sprintf("the older value's write (op %d) had returned at %s, so that value", since.ID,
			f.formatTime(since.ret))
	}
	return fmt.Sprintf("op %d had read the older value and returned at %s, so that value", since.ID,
		f.formatTime(since.ret))
}

// reportLateObservation reports that operation reader observed version a after version b had replaced it. If the same
// operation is reported more than once, the explanation with the fewest operations is kept.
func (f *conflictFinder) reportLateObservation(a, b *keyVersion, reader *op, because string, more ...*op) {
	reader = f.preferStopPoint(a, b, reader)
	if b.writer.Value != nil && reader.observesState() &&
		slices.Contains(f.values.parse(reader.Result).parts, *b.writer.Value) {
		return // the read's value includes the write that created b, so the read did not miss that write
	}
	text, proof := f.describeLateRead(a, b, reader)
	named := map[*op]bool{reader: true, proof: true, a.writer: true, b.writer: true}
	for _, o := range more {
		named[o] = true
	}
	delete(named, nil)
	n, reported := f.conflictIndex[reader]
	if reported && len(named) >= len(f.conflicts[n].Ops) {
		return
	}
	at := reader.Return
	for _, o := range more {
		if o != nil && o.ret != timeNever {
			at = max(at, o.ret)
		}
	}
	f.addConflict(f.lateObservationLabel(a, b, reader), text+"; "+because, at,
		append(more, reader, proof, a.writer, b.writer)...)
	if proof == b.writer && b.writer.completed() {
		f.markMissedWrite(reader, proof)
	}
	f.setOrderingConstraints(fmt.Sprintf("%s before %s: %s", f.describeVersion(a), f.describeVersion(b), because),
		f.describeOrder(b, a, proof, reader))
	last := len(f.conflicts) - 1
	if reported {
		f.conflicts[n], f.conflicts = f.conflicts[last], f.conflicts[:last]
		return
	}
	f.conflictIndex[reader] = last
}

// preferStopPoint returns the read at which the run was stopped, if it too found version a after b existed. It proves
// the same as reader, at the moment that the run's events name.
func (f *conflictFinder) preferStopPoint(a, b *keyVersion, reader *op) *op {
	stoppedRun := func(o *op) bool { return o.ID == f.first.op && o.observesState() && o.Call > b.minReturn }
	if i := slices.IndexFunc(a.ops, stoppedRun); f.first.key != "" && i >= 0 && a.ops[i] != b.writer {
		return a.ops[i]
	}
	return reader
}

// describeLateRead says that reader observed version a after version b existed, which the operation proof shows.
func (f *conflictFinder) describeLateRead(a, b *keyVersion, reader *op) (text string, proof *op) {
	proof = f.opProvingVersionBefore(b, reader.Call)

	var proofText string
	switch {
	case proof == b.writer && b.writer.completed():
		proofText = fmt.Sprintf("%s had been acknowledged", f.nameWithValue(proof))
	case proof == b.writer:
		proofText = fmt.Sprintf("%s had taken effect, as a read shows", f.nameWithValue(proof))
	default:
		proofText = fmt.Sprintf("%s had found %s", f.opName(proof), f.formatFound(proof.Result))
	}

	verb := "found " + f.formatFound(reader.Result)
	if reader == a.writer {
		verb = "wrote " + f.formatWritten(reader.Value)
	}
	return fmt.Sprintf("%s %s %s %s", f.opName(reader), verb, f.formatGap(proof.ret, reader.Call), proofText), proof
}

// describeOrder explains why version a precedes b: an operation of a returned before one of b was called.
func (f *conflictFinder) describeOrder(a, b *keyVersion, ofA, ofB *op) string {
	return fmt.Sprintf("%s before %s: operation %d returned at %s, before operation %d was called at %s",
		f.describeVersion(a), f.describeVersion(b), ofA.ID, f.formatTime(ofA.ret), ofB.ID, f.formatTime(ofB.Call))
}

// findReadsOfReplacedVersions finds versions that were observed after their direct successor had taken effect.
func (f *conflictFinder) findReadsOfReplacedVersions() {
	for _, a := range f.versions {
		for _, o := range a.successors {
			if f.outOfTime() {
				return
			}
			b := f.versionByWriter[o]
			if b == nil || b.minReturnOp == nil || a.maxCall <= b.minReturn {
				continue
			}
			if reader := a.firstCalledAfter(b.minReturn, o); reader != nil && reader != a.writer && !f.omitIfFull() {
				f.reportLateObservation(a, b, reader, fmt.Sprintf("%s directly replaced that version, so it cannot reappear",
					f.opName(o)), o,
					a.successorProof[o])
			}
		}
	}
}

package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
)

// A conflictFinder looks for operations of one key that contradict each other. Each of its rules proves a violation
// directly, without a search.
type conflictFinder struct {
	messageFormatter
	keyHist         *keyHistory
	first           stopPoint
	ops             []op
	values          *valueIndex
	versionByWriter map[*op]*keyVersion // the versions by their write; the nil key is the initial version
	versions        []*keyVersion       // the values of versionByWriter, in the order of their first appearance
	conflicts       []Conflict
	// conflictIndex maps each operation that reportLateObservation reported to the index of its conflict in conflicts.
	conflictIndex    map[*op]int
	lostWrites       map[int64]bool // the IDs of acknowledged writes that a final read proves lost
	omittedConflicts int            // the number of conflicts beyond maxDescribedConflicts, which are only counted

	// rejectedWrites maps a value to its first write that failed or was rejected. reportAbortedWrite builds the map.
	rejectedWrites map[string]*op

	shouldStop     func() bool // reports whether the time for explanations has run out
	outOfTimeCalls int
	timedOut       bool
}

// outOfTime reports whether the time has run out. The conflicts found until then are still reported.
func (f *conflictFinder) outOfTime() bool {
	f.outOfTimeCalls++
	if f.outOfTimeCalls&0x3f == 0 {
		f.timedOut = f.timedOut || f.shouldStop()
	}
	return f.timedOut
}

// maxDescribedConflicts limits how many conflicts of one key are described. The conflict to report is chosen among
// them.
const maxDescribedConflicts = 200

// findBestConflict runs all rules of a [conflictFinder] on a key. It returns the most severe conflict, and the earliest
// if several are equally severe. If stop returns true, it chooses among the conflicts found so far.
func findBestConflict(
	k *keyHistory, ops []op, w *valueIndex, t messageFormatter, first stopPoint, stop func() bool,
) (Conflict, bool) {
	w = w.allowingEmptyValue()
	f := &conflictFinder{
		messageFormatter: t, shouldStop: stop, keyHist: k, ops: ops, values: w, versionByWriter: map[*op]*keyVersion{},
		first:         first,
		conflictIndex: map[*op]int{},
		lostWrites:    map[int64]bool{},
	}
	f.findInconsistentCAS()
	if f.isLock && len(f.conflicts) == 0 {
		f.findLockViolation()
	}
	if !w.hasEmptyValue && len(f.conflicts) == 0 {
		f.findImpossibleValues()
		f.buildVersions()
		f.markLostWrites()
		f.findFutureReads()
		f.findAppendsInTwoPlaces()
		f.findDoubleSuccessors()
		f.findReadsOfReplacedVersions()
		f.findConflictingPairs()
		f.findMissingWrites()
	}
	if !f.isLock || len(f.conflicts) == 0 {
		f.findRepeatedValueConflicts()
	}
	if len(f.conflicts) == 0 {
		return Conflict{}, false
	}
	best := slices.MinFunc(f.conflicts, first.compare)
	if f.keyHist.key != "" {
		best.Text = f.keyHist.key + ": " + best.Text
	}
	best.More = len(f.conflicts) - 1 + f.omittedConflicts
	return best, true
}

// addConflict records a conflict between ops, ignoring nil entries. at is the time at which the conflict became
// certain.
func (f *conflictFinder) addConflict(label, text string, at int64, ops ...*op) {
	ops = slices.DeleteFunc(ops, func(o *op) bool { return o == nil })
	slices.SortFunc(ops, func(a, b *op) int { return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.ID, b.ID)) })
	c := Conflict{Key: f.keyHist.key, Label: label, Text: text, At: at}
	for _, o := range ops {
		if !slices.Contains(c.Ops, o.ID) {
			c.Ops = append(c.Ops, o.ID)
		}
	}
	f.conflicts = append(f.conflicts, c)
}

// markMissedWrite records in the last conflict that o missed an acknowledged write.
func (f *conflictFinder) markMissedWrite(o, write *op) {
	if write.Client >= 0 { // the initial state does not count as a write
		f.conflicts[len(f.conflicts)-1].Overtaken = &Overtaken{Op: o.ID, Write: write.ID}
	}
}

// findInconsistentCAS finds each cas that swapped on a mismatch, or did not swap on a match.
func (f *conflictFinder) findInconsistentCAS() {
	for i := range f.ops {
		o := &f.ops[i]
		if o.Kind != history.CAS || !o.observesState() {
			continue
		}
		switch same := equalValues(o.Expect, o.Result); {
		case o.Swapped && !same:
			f.addConflict("cas ignored its expectation", fmt.Sprintf("%s swapped although it found %s and expected %s",
				f.opName(o), f.formatFound(o.Result), f.formatWritten(o.Expect)), o.Return, o)
		case !o.Swapped && same:
			f.addConflict("cas refused a match", fmt.Sprintf("%s did not swap although it found what it expected, %s",
				f.opName(o), f.formatFound(o.Result)), o.Return, o)
		}
	}
}

// findImpossibleValues finds reads of values that no operation wrote, that come from a failed write, or that contain an
// append twice or out of order.
func (f *conflictFinder) findImpossibleValues() {
	var all *valueIndex // an index that includes the failed writes; built on first use
	start := slices.IndexFunc(f.ops, func(o op) bool { return o.Client < 0 })
	for i := range f.ops {
		o := &f.ops[i]
		if f.outOfTime() {
			return
		}
		if !o.observesState() {
			continue
		}
		if o.Result == nil && start >= 0 && !f.values.hasDeleteToAbsent {
			f.addConflict("phantom value", fmt.Sprintf("%s found %s, but the initial value was %s, "+
				"and no operation had replaced it", f.opName(o), f.formatFound(nil), f.formatFound(f.ops[start].Value)),
				o.Return, o)
			continue
		}
		p := f.values.parse(o.Result)
		if p.parseCount == 1 {
			f.findDuplicatedAppend(o, p)
			f.findReorderedAppends(o, p)
		}
		if p.parseCount != 0 {
			continue
		}
		if all == nil {
			all = f.indexWithFailedWrites()
		}
		if q := all.parse(o.Result); q.parseCount > 0 && !all.hasEmptyValue {
			f.reportAbortedWrite(o, q)
			continue
		}
		f.addConflict("phantom value", fmt.Sprintf("%s found %s, which no operation wrote", f.opName(o),
			f.formatFound(o.Result)), o.Return, o)
	}
}

// indexWithFailedWrites returns a value index that also contains the values of failed writes and of rejected cas
// operations.
func (f *conflictFinder) indexWithFailedWrites() *valueIndex {
	ops := slices.Clone(f.ops)
	for _, o := range f.rejectedOps() {
		if o.Kind != history.Get {
			failed := *o.Op
			failed.Outcome = history.Unknown // change the outcome so that the index counts the operation as a writer
			ops = append(ops, op{&failed, timeNever})
		}
	}
	return newValueIndex(ops).allowingEmptyValue()
}

// rejectedOps returns the key's failed operations and rejected cas operations. It does not use f.ops, which for a long
// key holds only the operations near the violation.
func (f *conflictFinder) rejectedOps() []op {
	var out []op
	for _, o := range f.keyHist.failedOps {
		out = append(out, op{o, o.Return})
	}
	for i := range f.keyHist.ops {
		if o := &f.keyHist.ops[i]; o.Kind == history.CAS && !o.mayWrite() {
			out = append(out, *o)
		}
	}
	return out
}

// reportAbortedWrite reports that read o, whose parsed value is p, found the value of a failed write or of a rejected
// cas. A write that was sent after the read had ended cannot be its source.
func (f *conflictFinder) reportAbortedWrite(o *op, p parsedValue) {
	if f.rejectedWrites == nil {
		f.rejectedWrites = map[string]*op{}
		rejected := f.rejectedOps()
		for i := range rejected {
			v := rejected[i].Value
			if v != nil && (f.rejectedWrites[*v] == nil || rejected[i].Call < f.rejectedWrites[*v].Call) {
				f.rejectedWrites[*v] = &rejected[i]
			}
		}
	}
	for _, part := range p.parts {
		bad := f.rejectedWrites[part]
		if bad == nil {
			continue
		}
		if f.omitIfFull() {
			return
		}
		if bad.Call > o.Return {
			f.addConflict("phantom value", fmt.Sprintf("%s found %s, which no operation had written by then",
				f.opName(o), f.formatFound(o.Result)), o.Return, o)
			return
		}

		why := "reported as failed"
		if bad.completed() {
			why = "reported as not swapped"
		}
		f.addConflict("aborted write observed", fmt.Sprintf("%s found %s, the value of %s, which was %s", f.opName(o),
			f.formatWritten(bad.Value), f.opName(bad), why), o.Return, o, bad)
		return
	}
}

// findDuplicatedAppend reports a conflict if the value p that o found contains an element twice that was written only
// once.
func (f *conflictFinder) findDuplicatedAppend(o *op, p parsedValue) {
	if len(p.parts) < 2 {
		return
	}
	seen := map[string]bool{}
	for _, v := range p.parts {
		i, only := f.values.soleWriter(v)
		if seen[v] && only {
			f.addConflict("double apply", fmt.Sprintf("%s found %s twice, which was written once, by %s", f.opName(o),
				f.formatWritten(&v), f.opName(&f.ops[i])), o.Return, o, &f.ops[i])
			return
		}
		seen[v] = true
	}
}

// findReorderedAppends reports a conflict if, in the value p that o found, an append follows a write that was called
// only after the append had returned.
func (f *conflictFinder) findReorderedAppends(o *op, p parsedValue) {
	for n := 1; n < len(p.parts); n++ {
		i, firstUnique := f.values.soleWriter(p.parts[n-1])
		j, secondUnique := f.values.soleWriter(p.parts[n])
		if !firstUnique || !secondUnique || !f.ops[j].completed() || f.ops[j].ret >= f.ops[i].Call {
			continue
		}
		x, y := &f.ops[i], &f.ops[j]
		f.addConflict("reordered appends",
			fmt.Sprintf("%s found %s, where %s of %s comes before %s of %s, although the latter had returned before the former was called",
				f.opName(o), f.formatFound(o.Result), f.formatWritten(x.Value), f.opName(x), f.formatWritten(y.Value),
				f.opName(y)), o.Return, o, x, y)
		return
	}
}

// versionOfValue returns the version that an observed value belongs to, or nil if the value does not identify a
// version.
func (f *conflictFinder) versionOfValue(found *string) *keyVersion {
	p := f.values.parse(found)
	if p.parseCount != 1 {
		return nil
	}
	if len(p.parts) == 0 {
		return f.versionByWriter[nil]
	}
	if i, only := f.values.soleWriter(p.parts[len(p.parts)-1]); only {
		return f.versionByWriter[&f.ops[i]]
	}
	return nil
}

// findAppendsInTwoPlaces finds appends whose element was observed directly after two different versions.
func (f *conflictFinder) findAppendsInTwoPlaces() {
	first := map[*op]*keyVersion{} // for each append, the first version that it was found to follow
	for _, b := range f.versions {
		for _, o := range b.successors {
			if o.Kind != history.Append || b.successorProof[o] == nil {
				continue
			}
			a := first[o]
			if a == nil {
				first[o] = b
				continue
			}
			if f.outOfTime() || f.omitIfFull() {
				return
			}
			p := a.successorProof[o]
			q := b.successorProof[o]
			if p.ret > q.ret {
				a, b, p, q = b, a, q, p
			}
			f.addConflict("append in two places",
				fmt.Sprintf("%s ran once, but %s found %s, where it follows %s, and %s found %s, where it follows %s",
					f.nameWithValue(o), f.opName(p), f.formatFound(p.Result), f.describeVersion(a), f.opName(q),
					f.formatFound(q.Result), f.describeVersion(b)), max(p.ret, q.ret), o, p, q, a.writer, b.writer)
			f.setOrderingConstraints(f.describeSuccession(a, o), f.describeSuccession(b, o))
		}
	}
}

// findFutureReads finds reads that returned before a write of their value was called.
func (f *conflictFinder) findFutureReads() {
	for i := range f.ops {
		o := &f.ops[i]
		if f.outOfTime() {
			return
		}
		if !o.observesState() {
			continue
		}
		p := f.values.parse(o.Result)
		if p.parseCount != 1 {
			continue
		}
		for _, v := range p.parts {
			if n, only := f.values.soleWriter(v); only && o.Return < f.ops[n].Call && !f.omitIfFull() {
				w := &f.ops[n]
				f.addConflict("read from the future", fmt.Sprintf("%s found %s before it was written by %s",
					f.opName(o), f.formatWritten(&v), f.opName(w)), w.Call, o, w)
				break
			}
		}
	}
}

// findDoubleSuccessors finds two writes that both directly followed the same version.
func (f *conflictFinder) findDoubleSuccessors() {
	for _, b := range f.versions {
		for n, o := range b.successors {
			if f.outOfTime() {
				return
			}
			if n == 0 || slices.Contains(b.successors[:n], o) || f.omitIfFull() {
				continue
			}
			prev := b.successors[0]
			label := "lost update"
			switch {
			case f.isLost(prev, b):
				label = labelForLostWrite(prev)
			case o.Kind == history.Append && prev.Kind == history.Append:
				label = "diverging appends"
			}
			seen := ""
			if p, q := b.successorProof[prev], b.successorProof[o]; p != nil && q != nil {
				seen = fmt.Sprintf(": %s found %s, but %s found %s", f.opName(p), f.formatFound(p.Result), f.opName(q),
					f.formatFound(q.Result))
			}
			f.addConflict(label, fmt.Sprintf("%s and %s both took effect on the same version, %s%s", f.opName(prev),
				f.opName(o), f.describeVersion(b), seen),
				max(prev.ret, o.ret), prev, o, b.writer, b.successorProof[prev], b.successorProof[o], f.opProvingWrite(prev),
				f.opProvingWrite(o))
			f.setOrderingConstraints(f.describeSuccession(b, prev), f.describeSuccession(b, o))
		}
	}
}

// setOrderingConstraints sets the sentences that describe the ordering constraints of the last conflict.
func (f *conflictFinder) setOrderingConstraints(texts ...string) {
	f.conflicts[len(f.conflicts)-1].Arrows = texts
}

// describeSuccession returns a sentence that explains how it is known that o directly followed version b.
func (f *conflictFinder) describeSuccession(b *keyVersion, o *op) string {
	how := fmt.Sprintf("it is a cas that swapped %s", f.formatWritten(o.Expect))
	if proof := b.successorProof[o]; proof != nil {
		how = f.nameWithValue(proof)
	}
	return fmt.Sprintf("operation %d directly after %s: %s", o.ID, f.describeVersion(b), strings.TrimSuffix(how, ","))
}

// describeVersion returns the name of a version for a message.
func (f *conflictFinder) describeVersion(b *keyVersion) string {
	if b.writer == nil {
		return f.describeAbsent()
	}
	if b.writer.isDeleteToAbsent() {
		return fmt.Sprintf("the deletion by operation %d", b.writer.ID)
	}
	if b.writer.Client < 0 {
		return fmt.Sprintf("%s, the initial value", f.formatWritten(b.writer.Value))
	}
	return fmt.Sprintf("%s of operation %d", f.formatWritten(b.writer.Value), b.writer.ID)
}

// opProvingVersionBefore returns an operation that proves that version b existed before time t. That is b's write if it
// was acknowledged before t, and otherwise the operation that returned first.
func (f *conflictFinder) opProvingVersionBefore(b *keyVersion, t int64) *op {
	w := b.writer
	if w != nil && w.completed() && w.ret < t {
		return w
	}
	if b.minReturnOp != nil && b.minReturnOp == w {
		if by := f.opProvingWrite(w); by != nil {
			return by
		}
	}
	return b.minReturnOp
}

// opProvingWrite returns the operation whose return proves that write x had taken effect. That is x itself if it
// completed. If x's outcome is unknown, it is a read of x's value or of a value derived from it, or nil if there is no
// such read.
func (f *conflictFinder) opProvingWrite(x *op) *op {
	if x.completed() {
		return x
	}
	i := slices.IndexFunc(f.ops,
		func(o op) bool { return o.observesState() && o.Return == x.ret && f.derivesFrom(o.Result, *x.Value) })
	if i < 0 {
		return nil
	}
	return &f.ops[i]
}

// derivesFrom reports whether value v contains the written value part, or results by cas operations from a value that
// contains part.
func (f *conflictFinder) derivesFrom(v *string, part string) bool {
	seen := map[string]bool{}
	for todo := []*string{v}; len(todo) > 0; todo = todo[1:] {
		for _, w := range f.values.parse(todo[0]).parts {
			if w == part {
				return true
			}
			if seen[w] {
				continue
			}
			seen[w] = true
			for _, i := range f.values.writers[w] {
				todo = append(todo, f.ops[i].Expect)
			}
		}
	}
	return false
}

// omitIfFull reports whether maxDescribedConflicts is reached. If so, it counts the caller's conflict as omitted, and
// the caller must not add that conflict.
func (f *conflictFinder) omitIfFull() bool {
	if len(f.conflicts) < maxDescribedConflicts {
		return false
	}
	f.omittedConflicts++
	return true
}

// maxMissingWriteComparisons limits how many pairs of a read and a write findMissingWrites compares on one key.
const maxMissingWriteComparisons = 4_000_000

// findMissingWrites finds reads of values with appended elements that lack an acknowledged write.
func (f *conflictFinder) findMissingWrites() {
	if len(f.values.appendedElements) == 0 {
		return
	}
	latest := map[string]*op{} // for each value, the read of it that was called last
	var values []string
	for i := range f.ops {
		o := &f.ops[i]
		if !o.observesState() || o.Result == nil {
			continue
		}
		if old := latest[*o.Result]; old == nil {
			values = append(values, *o.Result)
			latest[*o.Result] = o
		} else if o.Call > old.Call {
			latest[*o.Result] = o
		}
	}
	left := maxMissingWriteComparisons
	for _, v := range values {
		since, baseProof, ok := f.baseWriteTime(v)
		if !ok {
			continue
		}
		p := f.values.parse(&v)
		reader := latest[v]
		inValue := make(map[string]bool, len(p.parts))
		for _, word := range p.parts {
			inValue[word] = true
		}
		// The operations are sorted by call time, so the loop can stop at the first one that was called after the read.
		from, _ := slices.BinarySearchFunc(f.ops, since, func(o op, t int64) int { return cmp.Compare(o.Call, t+1) })
		for i := from; i < len(f.ops) && f.ops[i].Call < reader.Call; i++ {
			left--
			if left < 0 || f.outOfTime() {
				return
			}
			x := &f.ops[i]
			if !x.mayWrite() || x.ret >= reader.Call || x.Call <= since || (x.Value != nil && inValue[*x.Value]) {
				continue
			}
			writeProof := f.opProvingWrite(x)
			if writeProof == nil {
				continue
			}
			label := labelStale
			if f.isLost(x, f.versionOfValue(&v)) || (x.completed() && f.hasPartWrittenAfter(p, x)) {
				label = labelForLostWrite(x)
			}
			f.addConflict(label, fmt.Sprintf("%s found %s, which lacks %s of %s, "+
				"although that write completed after the base value was written and before the read",
				f.opName(reader), f.formatFound(reader.Result), f.formatWritten(x.Value), f.opName(x)), reader.Return, reader, x,
				baseProof, writeProof)
			beginning := "the base value is " + f.describeAbsent()
			if p.hasBase {
				beginning = fmt.Sprintf("the base value is %s, written no later than %s", f.formatWritten(&p.parts[0]),
					f.formatTime(since))
			}
			before := "it"
			if writeProof != x {
				before = fmt.Sprintf("operation %d, which found it,", writeProof.ID)
			}
			f.setOrderingConstraints(fmt.Sprintf("operation %d after the base value: %s, and operation %d was called at %s", x.ID,
				beginning, x.ID, f.formatTime(x.Call)),
				fmt.Sprintf("operation %d before operation %d: %s returned at %s, and the other was called at %s", x.ID,
					reader.ID, before, f.formatTime(x.ret), f.formatTime(reader.Call)))
			break
		}
	}
}

// baseWriteTime returns the time by which the base of value v (the part before the appended elements) was written. If
// the base write's outcome is unknown, proof is the read that shows that it took effect. ok is false if v has no
// appended elements, or if it does not identify its writes.
func (f *conflictFinder) baseWriteTime(v string) (since int64, proof *op, ok bool) {
	p := f.values.parse(&v)
	if p.parseCount != 1 || (!p.hasBase && f.values.hasDeleteToAbsent) || (p.hasBase && len(p.parts) == 1) {
		return 0, nil, false
	}
	if !p.hasBase {
		return math.MinInt64 + 1, nil, true
	}
	i, only := f.values.soleWriter(p.parts[0])
	if !only {
		return 0, nil, false
	}
	base := &f.ops[i]
	proof = f.opProvingWrite(base)
	if proof == base {
		return base.ret, nil, true
	}
	return base.ret, proof, proof != nil
}

func equalValues(a, b *string) bool { return a == b || (a != nil && b != nil && *a == *b) }

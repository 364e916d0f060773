package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

// This file has the rules that find conflicts among values that are written more than once, so that a read does not
// identify its write. Such a read is still certainly wrong if all possible writers of its value returned before the key
// held a different value, and the key held that value before the read was called. Proving this needs no search. It
// covers most violations in the register histories of other tools, which write only a few distinct values.

// stateAfter returns the key's value after an operation: the value that it wrote, or else the value that it found.
func stateAfter(o *op) *string {
	if o.mayWrite() {
		return o.Value
	}
	return o.Result
}

// A latestOps tracks two of the operations that are added to it. latest is the operation with the latest call.
// latestOther has the latest call among the operations that left the key with a different value than latest did.
type latestOps struct{ latest, latestOther *op }

func (l *latestOps) add(o *op) {
	switch {
	case l.latest == nil:
		l.latest = o
	case equalValues(stateAfter(o), stateAfter(l.latest)):
		if o.Call > l.latest.Call {
			l.latest = o
		}
	case o.Call > l.latest.Call:
		l.latest, l.latestOther = o, l.latest
	case l.latestOther == nil || o.Call > l.latestOther.Call:
		l.latestOther = o
	}
}

// latestExcept returns the last-called operation that left a state other than v, or nil.
func (l *latestOps) latestExcept(v *string) *op {
	if l.latest != nil && equalValues(stateAfter(l.latest), v) {
		return l.latestOther
	}
	return l.latest
}

// A valueWriters lists the writes of one value. writes is in call order, and lastReturned[i] is the write in
// writes[:i+1] that returned last.
type valueWriters struct{ writes, lastReturned []*op }

func (w *valueWriters) add(o *op) {
	last := o
	if n := len(w.lastReturned); n > 0 && w.lastReturned[n-1].ret > o.ret {
		last = w.lastReturned[n-1]
	}
	w.writes = append(w.writes, o)
	w.lastReturned = append(w.lastReturned, last)
}

// findRepeatedValueConflicts finds reads of a repeatedly written value that none of its writes can explain.
func (f *conflictFinder) findRepeatedValueConflicts() {
	if len(f.values.appendedElements) > 0 { // with appends, many sequences of writes can explain an observed value
		f.findMissingRepeatedAppends()
		return
	}
	writersByValue := map[string]*valueWriters{}
	var deletes valueWriters
	var completed []*op // the completed operations, sorted by return time below
	for i := range f.ops {
		o := &f.ops[i]
		if o.completed() {
			completed = append(completed, o)
		}
		switch {
		case !o.mayWrite():
		case o.isDeleteToAbsent():
			deletes.add(o)
		default:
			if writersByValue[*o.Value] == nil {
				writersByValue[*o.Value] = &valueWriters{}
			}
			writersByValue[*o.Value].add(o)
		}
	}
	slices.SortStableFunc(completed, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	var puts, seen latestOps
	// rejectedCAS maps an expected value to the last-called cas that was rejected without returning the value it found.
	rejectedCAS := map[string]*op{}
	isWrongRead := map[*op]bool{} // such a read says nothing about the value that the key held
	isRepeated := func(v *string) bool { return v == nil || len(f.values.writers[*v]) > 1 }
	for i := range f.ops {
		reader := &f.ops[i]
		if f.outOfTime() {
			return
		}
		for ; len(completed) > 0 && completed[0].ret < reader.Call; completed = completed[1:] {
			switch o := completed[0]; {
			case o.Blind && o.Expect != nil:
				if r := rejectedCAS[*o.Expect]; r == nil || o.Call > r.Call {
					rejectedCAS[*o.Expect] = o
				}
			case o.Blind, isWrongRead[o]:
			default:
				seen.add(o)
				if o.Kind == history.Put || o.Kind == history.Delete {
					puts.add(o)
				}
			}
		}
		if !reader.observesState() || (reader.mayWrite() && equalValues(reader.Value, reader.Result)) {
			continue
		}
		writers := &deletes
		lastWriter := (*op)(nil)
		if reader.Result != nil {
			writers = writersByValue[*reader.Result]
		}
		if writers == nil || len(writers.writes) == 0 {
			continue
		}
		n, _ := slices.BinarySearchFunc(writers.writes, reader.Return+1,
			func(o *op, t int64) int { return cmp.Compare(o.Call, t) })
		if n == 0 && reader.Result != nil {
			if isRepeated(reader.Result) && !f.omitIfFull() {
				f.addConflict("read from the future", fmt.Sprintf("%s found %s before it was written, first by %s",
					f.opName(reader), f.formatFound(reader.Result), f.opName(writers.writes[0])),
					writers.writes[0].Call, reader, writers.writes[0])
			}
			continue
		}
		if n > 0 {
			lastWriter = writers.lastReturned[n-1]
		}
		intervening := []*op{puts.latestExcept(reader.Result), seen.latestExcept(reader.Result)}
		if reader.Result != nil {
			intervening = append(intervening, rejectedCAS[*reader.Result])
		}
		for _, b := range intervening {
			if b == nil || (lastWriter != nil && lastWriter.ret >= b.Call) {
				continue
			}

			isWrongRead[reader] = !reader.mayWrite()
			_, isReported := f.conflictIndex[reader]
			isCoveredByVersions := !isRepeated(reader.Result) && (isReported || !isRepeated(stateAfter(b)))
			if !isCoveredByVersions && !f.omitIfFull() {
				f.reportOverwrittenValue(reader, lastWriter, b, n)
			}
			break
		}
	}
}

// reportOverwrittenValue reports that reader found a value after operation b had found or written a different value. n
// writes of the value were called before reader returned, and lastWriter is the write among them that returned last.
func (f *conflictFinder) reportOverwrittenValue(reader, lastWriter, b *op, n int) {
	label := labelNonMonotonic
	what := fmt.Sprintf("%s had found %s", f.opName(b), f.formatFound(stateAfter(b)))
	switch {
	case b.Blind:
		label = labelStale
		what = fmt.Sprintf("%s had been rejected because the value was not %s", f.opName(b),
			f.formatWritten(b.Expect))
	case b.mayWrite():
		label = labelStale
		what = f.nameWithValue(b) + " had been acknowledged"
		if reader.Phase == finalPhase || f.lostWrites[b.ID] {
			label = labelForLostWrite(b)
		}
	}
	if reader.mayWrite() && b.mayWrite() { // If b only read, it may be the stale one.
		label = "lost update"
	}
	wrote, past := "wrote "+f.formatFound(reader.Result), "written "+f.formatFound(reader.Result)
	if reader.Result == nil {
		wrote = "deleted the key"
		past = "deleted the key"
	}
	before := fmt.Sprintf("no operation had %s by then", past)
	switch {
	case n == 1:
		before = fmt.Sprintf("only op %d had %s by then, and it returned at %s, before that operation was called",
			lastWriter.ID, past, f.formatTime(lastWriter.ret))
	case n > 1:
		before = fmt.Sprintf("the %d operations that had %s by then all returned before that operation was called, "+
			"the last, op %d, at %s", n, past, lastWriter.ID, f.formatTime(lastWriter.ret))
	}
	f.addConflict(label, fmt.Sprintf("%s found %s %s %s; %s", f.opName(reader), f.formatFound(reader.Result),
		f.formatGap(b.ret, reader.Call), what, before), reader.Return, reader, lastWriter, b)
	if !b.Blind && b.mayWrite() {
		f.markMissedWrite(reader, b)
	}
	f.setOrderingConstraints(fmt.Sprintf("an operation that %s before operation %d: %s", wrote, b.ID, before),
		fmt.Sprintf("operation %d before operation %d: it returned at %s, and the other was called at %s",
			b.ID, reader.ID,
			f.formatTime(b.ret), f.formatTime(reader.Call)))
}

// findMissingRepeatedAppends finds reads of a list that contain a repeated element fewer times than it had been
// appended when the read was called. It applies only if all writes are appends, so that no element can be removed.
func (f *conflictFinder) findMissingRepeatedAppends() {
	// appends maps each element to its appends that certainly took effect. They are sorted by return time below.
	appends := map[string][]*op{}
	for i := range f.ops {
		switch o := &f.ops[i]; {
		case !o.mayWrite():
		case o.Kind != history.Append:
			return
		case o.ret != timeNever && len(f.values.writers[*o.Value]) > 1:
			appends[*o.Value] = append(appends[*o.Value], o)
		}
	}
	for _, writers := range appends {
		slices.SortStableFunc(writers, func(a, b *op) int { return cmp.Compare(a.ret, b.ret) })
	}
	for i := range f.ops {
		reader := &f.ops[i]
		if len(appends) == 0 || f.outOfTime() {
			return
		}
		p := f.values.parse(reader.Result)
		if !reader.observesState() || p.parseCount != 1 {
			continue
		}
		has := map[string]int{}
		for _, v := range p.parts {
			has[v]++
		}
		for v, writers := range appends {
			n, _ := slices.BinarySearchFunc(writers, reader.Call,
				func(o *op, t int64) int { return cmp.Compare(o.ret, t) })
			if n <= has[v] || f.omitIfFull() {
				continue
			}
			label := "lost append"
			if slices.ContainsFunc(f.ops, func(o op) bool {
				return o.observesState() && o.Result != nil && strings.Count(*o.Result, v) > has[v]
			}) {
				label = labelStale
			}
			f.addConflict(label, fmt.Sprintf("%s found %s, which has %s %s, although it had been appended %s before, the last time by %s",
				f.opName(reader), f.formatFound(reader.Result), f.formatWritten(&v), formatCount(has[v]),
				formatCount(n),
				f.opName(writers[n-1])), reader.Return, append([]*op{reader}, writers[:n]...)...)
		}
	}
}

func formatCount(n int) string {
	switch n {
	case 0:
		return "not at all"
	case 1:
		return "once"
	case 2:
		return "twice"
	}
	return fmt.Sprint(n, " times")
}

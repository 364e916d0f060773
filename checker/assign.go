package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
)

// This file decides keys in which a value is written more than once, so that a read does not identify its write. For
// each read, a query asks which write the read observed. A query has few alternatives: the writes of that value that
// had been called when the read returned, and that were not certainly overwritten when the read was called. Once an
// alternative is chosen for every query, each write can be given a unique value, and each read the value of its write.
// The block engine (blocks.go), which requires unique values, then decides the history.
//
// The method is exact. If some choices yield a linearizable history, the same order is a linearization of the original
// history, in which the same values are read. Conversely, in a linearization of the original history every read
// observes the state that particular writes produced. Those writes are among the alternatives, and if they are chosen,
// the same order is a linearization of the history with unique values. So the history is linearizable if and only if
// some choices make it so.
//
// The choices are not enumerated. The block engine returns a few operations that contradict each other
// ([blockEngine.contradictions]). These operations contradict each other as long as the choices for them stay the same,
// whatever the other choices are, so that combination is forbidden permanently. A [choiceSolver] either finds choices
// that avoid all forbidden combinations, or proves that none are left, in which case the history is not linearizable.
//
// The state after a compare-and-swap (cas) or an append consists of several writes: a base value and the elements
// appended to it. For a read of such a state, the alternatives are all sequences of writes that produce the observed
// value.
//
// A cas without a result (history.Op.Blind) was rejected and did not return the value that it found. Such operations
// are left out at first, since a history that is not linearizable without them is not linearizable with them. If a
// linearization is found, it shows when the state differed from the value that each of them expected. If each of them
// overlaps such a time, the history is linearizable. Otherwise this method cannot decide.

// These constants limit the work of a [readWriteMatcher]. They bound the sequences of writes that can explain one
// observed list, the candidates of all reads together, and the literals in the SAT solver's clauses (about 100 MB).
const (
	maxWriteSequencesPerRead = 64
	maxTotalCandidateWrites  = 1_000_000
	maxClauseLiterals        = 16 << 20
)

// A readWriteMatcher checks a part of a key's history in which values repeat, by matching each read to the write that
// it observed. Each read becomes a solver query, whose alternatives are the read's candidate writes.
type readWriteMatcher struct {
	segment segment
	// ops holds the segment's operations, except for each rejected cas that returned no value. If the segment has an
	// initial value, the last entry is a synthetic put of that value.
	ops []op
	// uniqueValues holds, for each of ops, the unique value that replaces the value it wrote.
	uniqueValues []*string

	opByQuery []int32      // for each solver query, the index in ops of the read that it is about
	solver    choiceSolver // chooses one candidate write (an alternative) for each read (a query)
	// candidateWrites[q][i] lists the writes that produce the value of query q under its alternative i, in the order in
	// which they are applied.
	candidateWrites  [][][]int32
	firstAlternative []int32 // for each solver query, the solver's number for its first alternative
	queryByOp        []int32 // for each of ops, the index of its solver query, or -1 if it has none

	// order holds the IDs of the linearization that decide found. It is nil if a cas returned no value.
	order []int64
}

// newReadWriteMatcher lists the candidate writes of each read in a part of a key's history. applicable is false if this
// method cannot decide whether that part is linearizable.
func newReadWriteMatcher(p segment) (a *readWriteMatcher, applicable bool) {
	a = &readWriteMatcher{segment: p}
	return a, a.buildQueries()
}

// decide tries ways of matching reads to writes until it has a verdict or stop returns true. After a stop, it can be
// called again to continue. applicable is false, and the verdict is Unknown, if this method cannot decide the history.
func (wm *readWriteMatcher) decide(stop func() bool) (v Verdict, applicable bool) {
	for {
		ok, stopped := wm.solver.solve(stop)
		switch {
		case stopped:
			return Unknown, true
		case !ok:
			return Illegal, true
		case wm.solver.literalCount > maxClauseLiterals:
			return Unknown, false
		}
		k := wm.withUniqueValues()
		e := &blockEngine{ops: k.ops, collectAll: true}
		r := e.decide(k, true)
		switch r.verdict {
		case OK:
			if !wm.hasCASWithoutResult() {
				wm.recordOrder(r.linearization)
			} else if !wm.canLinearizeRejectedCAS(k.ops, r.linearization) {
				return Unknown, false
			}
			return OK, true
		case Unknown:
			return Unknown, false
		}
		var forbidden [][]int32
		for _, contradiction := range e.contradictions {
			forbidden = append(forbidden,
				wm.chosenAlternatives(contradiction,
					func(i int32) bool { return e.lacksPredecessor(i, contradiction) }))
		}
		for _, c := range e.misplacedElementOps {
			forbidden = append(forbidden, wm.chosenAlternatives(c, nil))
		}
		// Forbid only after all combinations are collected, because forbid undoes the solver's current choices.
		for _, f := range forbidden {
			wm.solver.forbid(f)
		}
	}
}

func (wm *readWriteMatcher) recordOrder(linearization []int32) {
	for _, i := range linearization {
		if isInitialValue := int(i) == len(wm.segment.ops); !isInitialValue {
			wm.order = append(wm.order, wm.ops[i].ID)
		}
	}
}

func (wm *readWriteMatcher) hasCASWithoutResult() bool {
	return slices.ContainsFunc(wm.segment.ops, func(o op) bool { return o.Blind })
}

// buildQueries adds a query to the solver for each read, with the read's candidate writes as its alternatives.
// applicable is false if there are too many alternatives, or if an append has an empty value.
func (wm *readWriteMatcher) buildQueries() (applicable bool) {
	p := wm.segment
	appends := false
	for i := range p.ops {
		if o := &p.ops[i]; !o.Blind {
			wm.ops = append(wm.ops, *o)
			appends = appends || o.Kind == history.Append
			if o.Kind == history.Append && *o.Value == "" {
				return false
			}
		}
	}
	if p.initialState != nil {
		wm.ops = append(wm.ops, op{&history.Op{Kind: history.Put, Value: p.initialState, Outcome: history.OK, Call: math.MinInt64, Return: math.MinInt64}, math.MinInt64})
	}
	wm.uniqueValues = make([]*string, len(wm.ops))
	wm.queryByOp = make([]int32, len(wm.ops))
	for i := range wm.ops {
		name := fmt.Sprintf("%07d", i)
		wm.uniqueValues[i] = &name
		wm.queryByOp[i] = -1
	}
	index := newWriteIndex(wm.ops, p.initialState == nil, appends)
	total := 0
	for i := range wm.ops {
		o := &wm.ops[i]
		found, needsQuery := o.Result, o.observesState()
		if o.Kind == history.CAS && !o.completed() {
			found = o.Expect
			needsQuery = true
		}
		if !needsQuery {
			continue
		}
		sequences, complete := index.candidateSequences(int32(i), found)
		total += len(sequences)
		if !complete || total > maxTotalCandidateWrites {
			return false
		}
		if len(sequences) == 0 && o.completed() {
			wm.solver.forbid(nil) // forbidding nothing adds an empty clause: no write can have produced the value
			return true
		}
		if len(sequences) == 0 {
			continue // this cas has an unknown outcome, and cannot have taken effect
		}
		wm.queryByOp[i] = int32(len(wm.opByQuery))
		wm.opByQuery = append(wm.opByQuery, int32(i))
		wm.candidateWrites = append(wm.candidateWrites, sequences)
		wm.firstAlternative = append(wm.firstAlternative, wm.solver.addQuery(len(sequences)))
	}
	return true
}

// withUniqueValues returns the history in which every write has a unique value, and every read has the value of the
// writes that are currently chosen for it.
func (wm *readWriteMatcher) withUniqueValues() *keyHistory {
	k := &keyHistory{ops: make([]op, len(wm.ops))}
	copies := make([]history.Op, len(wm.ops))
	unwritten := "?"
	for i := range wm.ops {
		o := &copies[i]
		*o = *wm.ops[i].Op
		matches := equalValues(o.Expect, o.Result)
		if o.Value != nil || o.Kind == history.Delete {
			o.Value = wm.uniqueValues[i]
		}
		observedValue := &unwritten
		if q := wm.queryByOp[i]; q >= 0 {
			observedValue = wm.joinValues(wm.candidateWrites[q][wm.solver.chosenIndex(int(q))])
		}
		switch {
		case o.Kind != history.Get && o.Kind != history.CAS:
		case o.Outcome == history.OK:
			o.Result = observedValue
			if o.Kind == history.CAS {
				o.Expect = &unwritten
				if matches {
					o.Expect = observedValue
				}
			}
		case o.Kind == history.CAS:
			o.Expect = observedValue
		}
		k.ops[i] = op{o, wm.ops[i].ret}
		if k.ops[i].mayWrite() {
			k.numWrites++
		}
		k.hasAppends = k.hasAppends || o.Kind == history.Append
	}
	return k
}

// joinValues concatenates the unique values of the given writes. It returns nil (absent) if there are none.
func (wm *readWriteMatcher) joinValues(writes []int32) *string {
	switch len(writes) {
	case 0:
		return nil
	case 1:
		return wm.uniqueValues[writes[0]]
	}
	var b strings.Builder
	for _, i := range writes {
		b.WriteString(*wm.uniqueValues[i])
	}
	v := b.String()
	return &v
}

// chosenAlternatives returns the solver's current choices for a set of operations that contradict each other. It skips
// reads that have only one candidate write, and operations for which ignore returns true.
func (wm *readWriteMatcher) chosenAlternatives(contradiction map[int32]bool, ignore func(int32) bool) []int32 {
	var out []int32
	for i := range contradiction {
		q := wm.queryByOp[i]
		if q < 0 || len(wm.candidateWrites[q]) == 1 || (ignore != nil && ignore(i)) {
			continue
		}
		out = append(out, wm.firstAlternative[q]+int32(wm.solver.chosenIndex(int(q))))
	}
	slices.Sort(out)
	return out
}

// A writeIndex finds the writes that can have produced an observed value.
type writeIndex struct {
	ops               []op
	startsAbsent      bool               // set if the key was absent at the start
	hasAppends        bool               // set if some operations append; then no write is ruled out as overwritten
	overwritesByValue map[string][]int32 // the writes that replace the whole value, by value
	deletes           []int32            // the deletes that leave the key absent
	appendsByElement  map[string][]int32 // the appends, by appended element
	elementLengths    []int              // the distinct lengths of the appended elements
	minWriteReturn    []int64            // the result of [computeMinWriteReturns]; nil if hasAppends is set
}

func newWriteIndex(ops []op, absent, appends bool) *writeIndex {
	f := &writeIndex{
		ops: ops, startsAbsent: absent, hasAppends: appends, overwritesByValue: map[string][]int32{},
		appendsByElement: map[string][]int32{},
	}
	for i := range ops {
		switch o := &ops[i]; {
		case !o.mayWrite():
		case o.isDeleteToAbsent():
			f.deletes = append(f.deletes, int32(i))
		case o.Kind == history.Append:
			f.appendsByElement[*o.Value] = append(f.appendsByElement[*o.Value], int32(i))
			f.elementLengths = addDistinctLen(f.elementLengths, len(*o.Value))
		default:
			f.overwritesByValue[*o.Value] = append(f.overwritesByValue[*o.Value], int32(i))
		}
	}
	if !appends {
		f.minWriteReturn = computeMinWriteReturns(ops)
	}
	return f
}

// computeMinWriteReturns returns a time for each read: the read cannot have observed a write that returned before that
// time. The time is the latest call among the operations that returned before the read was called, and that left or
// found a different state than the read found.
func computeMinWriteReturns(ops []op) []int64 {
	var done, byCallTime []int32
	for i := range ops {
		if ops[i].completed() {
			done = append(done, int32(i))
		}
		byCallTime = append(byCallTime, int32(i))
	}
	slices.SortFunc(done, func(a, b int32) int { return cmp.Compare(ops[a].ret, ops[b].ret) })
	slices.SortFunc(byCallTime, func(a, b int32) int { return cmp.Compare(ops[a].Call, ops[b].Call) })
	since := make([]int64, len(ops))
	var seen latestOps
	for _, i := range byCallTime {
		reader := &ops[i]
		for ; len(done) > 0 && ops[done[0]].ret < reader.Call; done = done[1:] {
			seen.add(&ops[done[0]])
		}
		since[i] = math.MinInt64
		if reader.observesState() {
			if o := seen.latestExcept(reader.Result); o != nil {
				since[i] = o.Call
			}
		}
	}
	return since
}

// candidateSequences returns every sequence of writes that can have produced the value that operation i found, the most
// likely first. complete is false if there are too many.
func (wi *writeIndex) candidateSequences(i int32, found *string) (sequences [][]int32, complete bool) {
	reader := &wi.ops[i]
	isCandidate := func(w int32) bool {
		o := &wi.ops[w]
		return w != i && o.Call <= reader.ret && (wi.hasAppends || o.ret >= wi.minWriteReturn[i])
	}
	if found == nil {
		if wi.startsAbsent && (wi.hasAppends || wi.minWriteReturn[i] == math.MinInt64) {
			sequences = append(sequences, nil)
		}
		for _, w := range wi.deletes {
			if isCandidate(w) {
				sequences = append(sequences, []int32{w})
			}
		}
		wi.sortByLikelihood(reader, sequences)
		return sequences, true
	}
	if !wi.hasAppends {
		for _, w := range wi.overwritesByValue[*found] {
			if isCandidate(w) {
				sequences = append(sequences, []int32{w})
			}
		}
		wi.sortByLikelihood(reader, sequences)
		return sequences, true
	}
	var grow func(writes []int32, rest string) bool
	grow = func(writes []int32, rest string) bool {
		if rest == "" {
			sequences = append(sequences, slices.Clone(writes))
			return len(sequences) <= maxWriteSequencesPerRead
		}
		for _, n := range wi.elementLengths {
			if n > len(rest) {
				continue
			}
			for _, w := range wi.appendsByElement[rest[:n]] {
				if isCandidate(w) && !slices.Contains(writes, w) && !grow(append(writes, w), rest[n:]) {
					return false
				}
			}
		}
		return true
	}
	for n := range len(*found) + 1 {
		for _, w := range wi.overwritesByValue[(*found)[:n]] {
			if isCandidate(w) && !grow([]int32{w}, (*found)[n:]) {
				return sequences, false
			}
		}
	}
	if *found != "" {
		if wi.startsAbsent && !grow(nil, *found) {
			return sequences, false
		}
		for _, w := range wi.deletes {
			if isCandidate(w) && !grow([]int32{w}, *found) {
				return sequences, false
			}
		}
	}
	wi.sortByLikelihood(reader, sequences)
	return sequences, true
}

// sortByLikelihood sorts the candidate write sequences of a read by how long their value must have lasted for the read
// to observe it. The shortest time comes first, because it constrains the other operations least. A write with an
// unknown outcome comes last, because a much later read may need it.
func (wi *writeIndex) sortByLikelihood(reader *op, sequences [][]int32) {
	minLifetime := func(writes []int32) float64 {
		if len(writes) == 0 {
			return float64(reader.Call) - math.MinInt64
		}
		o := &wi.ops[writes[len(writes)-1]]
		if o.ret == timeNever {
			return math.Inf(1)
		}
		return float64(max(o.Call, reader.Call)) - float64(min(o.ret, reader.ret))
	}
	if len(sequences) > 1 {
		slices.SortStableFunc(sequences, func(a, b []int32) int { return cmp.Compare(minLifetime(a), minLifetime(b)) })
	}
}

// canLinearizeRejectedCAS reports whether each rejected cas that returned no value can be added to a linearization of
// the other operations. That requires a moment during the cas at which the key did not have the expected value. The
// other operations take effect in the given order, each as early as the call times allow.
func (wm *readWriteMatcher) canLinearizeRejectedCAS(ops []op, order []int32) bool {
	type moment struct {
		from  int64
		state *string
	}
	p := wm.segment
	values := make([]*string, len(ops)) // the values as recorded, before they were replaced by unique values
	n := 0
	for i := range p.ops {
		if !p.ops[i].Blind {
			values[n] = p.ops[i].Value
			n++
		}
	}
	times := []moment{{math.MinInt64, p.initialState}}
	now := int64(math.MinInt64)
	for _, i := range order {
		o := &ops[i]
		now = max(now, o.Call)
		if !o.mayWrite() || o.Call == math.MinInt64 {
			continue
		}
		state := values[i]
		if o.Kind == history.Append {
			state = appendToValue(times[len(times)-1].state, *state)
		}
		times = append(times, moment{now, state})
	}
	for i := range p.ops {
		o := &p.ops[i]
		if !o.Blind {
			continue
		}
		at, _ := slices.BinarySearchFunc(times, o.Call, func(m moment, t int64) int { return cmp.Compare(m.from, t) })
		differs := false
		for j := max(at-1, 0); j < len(times) && times[j].from <= o.Return && !differs; j++ {
			differs = !equalValues(times[j].state, o.Expect)
		}
		if !differs {
			return false
		}
	}
	return true
}

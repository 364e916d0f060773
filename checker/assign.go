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
// The block engine (blocks.go) then decides the history.
//
// The method is exact. If some choices yield a linearizable history, the same order is a linearization of the original
// history, in which the same values are read. Conversely, in a linearization of the original history every read
// observes the state that particular writes produced. Those writes are among the alternatives, and if they are chosen,
// the same order is a linearization of the history with unique values. So the history is linearizable if and only if
// some choices make it so.
//
// The choices are not enumerated. The block engine returns a few operations that contradict each other
// ([blockEngine.cores]). These operations contradict each other as long as the choices for them stay the same, whatever
// the other choices are, so that combination is forbidden permanently. A [choiceSolver] either finds choices that avoid
// all forbidden combinations, or proves that none are left, in which case the history is not linearizable.
//
// The state after a swap or an append consists of several writes: a base value and the elements appended to it. For a
// read of such a state, the alternatives are all derivations of the observed value.
//
// A blind cas (history.Op.Blind) is a refused swap that did not return the value it found. Blind operations are left
// out at first, since a history that is not linearizable without them is not linearizable with them. If a linearization
// is found, it shows when the state differed from the value that each blind cas expected. If each blind cas overlaps
// such a time, the history is linearizable. Otherwise this method cannot decide.

// Limits of the assignment method: the derivations of one observed list, the alternatives of all queries, and the
// literals in forbidden or learned clauses (about 100 MB).
const (
	maxWays         = 64
	maxAlternatives = 1_000_000
	maxForbidden    = 16 << 20
)

// An assignment is the problem of matching each read to the write that it observed.
type assignment struct {
	piece piece
	// ops holds the segment's operations, except for blind ones. If the segment has an initial value, the last entry is
	// a synthetic put of that value.
	ops []op
	// uniqueValues holds, for each of ops, the unique value that replaces the value it wrote.
	names []*string

	questions []int32     // by query: the index in ops of the operation that the query is about
	choices   chooser     // chooses one alternative for each query
	made      [][][]int32 // by query and alternative: the writes that produce the value, base first
	first     []int32     // by query: the solver's number for its first alternative
	at        []int32     // by operation: the index of its query, or -1 if it has none
}

// newAssignment lists the candidate writes of each read in a segment. applicable is false if the block engine cannot
// decide the segment.
func assign(p piece) (a *assignment, able bool) {
	a = &assignment{piece: p}
	return a, a.begin()
}

// decide tries assignments until it has a verdict or stop returns true. After a stop, it can be called again to
// continue. applicable is false, and the verdict is Unknown, if the block engine cannot decide this segment.
func (a *assignment) decide(stop func() bool) (v Verdict, able bool) {
	for {
		ok, stopped := a.choices.choose(stop)
		switch {
		case stopped:
			return Unknown, true
		case !ok:
			return Illegal, true
		case a.choices.size > maxForbidden:
			return Unknown, false
		}
		k := a.answered()
		e := &blockEngine{ops: k.ops, every: true}
		r := e.decide(k, a.blind())
		switch r.verdict {
		case OK:
			if a.blind() && !a.fit(k.ops, r.order) {
				return Unknown, false
			}
			return OK, true
		case Unknown:
			return Unknown, false
		}
		var forbidden [][]int32
		for _, core := range e.cores {
			forbidden = append(forbidden, a.answers(core, func(i int32) bool { return e.relaxed(i, core) }))
		}
		for _, c := range e.clashes {
			forbidden = append(forbidden, a.answers(c, nil))
		}
		// Forbid only after all combinations are collected, because forbid undoes the solver's current choices.
		for _, f := range forbidden {
			a.choices.forbid(f)
		}
	}
}

func (a *assignment) blind() bool {
	return slices.ContainsFunc(a.piece.ops, func(o op) bool { return o.Blind })
}

// buildQueries creates the queries and their alternatives. applicable is false if there are too many alternatives, or
// if an append has an empty value.
func (a *assignment) begin() (able bool) {
	p := a.piece
	appends := false
	for i := range p.ops {
		if o := &p.ops[i]; !o.Blind {
			a.ops = append(a.ops, *o)
			appends = appends || o.Kind == history.Append
			if o.Kind == history.Append && *o.Value == "" {
				return false
			}
		}
	}
	if p.init != nil {
		a.ops = append(a.ops, op{&history.Op{Kind: history.Put, Value: p.init, Outcome: history.OK, Call: math.MinInt64, Return: math.MinInt64}, math.MinInt64})
	}
	a.names = make([]*string, len(a.ops))
	a.at = make([]int32, len(a.ops))
	for i := range a.ops {
		name := fmt.Sprintf("%07d", i)
		a.names[i] = &name
		a.at[i] = -1
	}
	f := newMakers(a.ops, p.init == nil, appends)
	total := 0
	for i := range a.ops {
		o := &a.ops[i]
		found, asks := o.Result, o.observes()
		if o.Kind == history.CAS && !o.completed() {
			found = o.Expect
			asks = true
		}
		if !asks {
			continue
		}
		ways, all := f.ways(int32(i), found)
		total += len(ways)
		if !all || total > maxAlternatives {
			return false
		}
		if len(ways) == 0 && o.completed() {
			a.choices.forbid(nil) // an empty clause: no write can have produced the observed value
			return true
		}
		if len(ways) == 0 {
			continue // a swap with an unknown outcome that cannot have taken effect
		}
		a.at[i] = int32(len(a.questions))
		a.questions = append(a.questions, int32(i))
		a.made = append(a.made, ways)
		a.first = append(a.first, a.choices.ask(len(ways)))
	}
	return true
}

// withUniqueValues returns the history in which every write has a unique value, and every read has the value of the
// writes that are currently chosen for it.
func (a *assignment) answered() *keyed {
	k := &keyed{ops: make([]op, len(a.ops))}
	room := make([]history.Op, len(a.ops))
	unwritten := "?"
	for i := range a.ops {
		o := &room[i]
		*o = *a.ops[i].Op
		matches := equal(o.Expect, o.Result)
		if o.Value != nil || o.Kind == history.Delete {
			o.Value = a.names[i]
		}
		made := &unwritten
		if q := a.at[i]; q >= 0 {
			made = a.join(a.made[q][a.choices.answer(int(q))])
		}
		switch {
		case o.Kind != history.Get && o.Kind != history.CAS:
		case o.Outcome == history.OK:
			o.Result = made
			if o.Kind == history.CAS {
				o.Expect = &unwritten
				if matches {
					o.Expect = made
				}
			}
		case o.Kind == history.CAS:
			o.Expect = made
		}
		k.ops[i] = op{o, a.ops[i].ret}
		if k.ops[i].writes() {
			k.writes++
		}
		k.appends = k.appends || o.Kind == history.Append
	}
	return k
}

// joinValues concatenates the unique values of the given writes. It returns nil (absent) if there are none.
func (a *assignment) join(made []int32) *string {
	switch len(made) {
	case 0:
		return nil
	case 1:
		return a.names[made[0]]
	}
	var b strings.Builder
	for _, i := range made {
		b.WriteString(*a.names[i])
	}
	v := b.String()
	return &v
}

// chosenAlternatives returns the current choices on which the contradiction between the operations in core depends. It
// skips queries that have only one alternative, and operations for which ignore returns true.
func (a *assignment) answers(core map[int32]bool, without func(int32) bool) []int32 {
	var out []int32
	for i := range core {
		q := a.at[i]
		if q < 0 || len(a.made[q]) == 1 || without != nil && without(i) {
			continue
		}
		out = append(out, a.first[q]+int32(a.choices.answer(int(q))))
	}
	slices.Sort(out)
	return out
}

// A writeIndex finds the writes that can have produced an observed value.
type makers struct {
	ops     []op
	absent  bool               // the key was absent at the start
	appends bool               // set if some operations append; then no write is ruled out as overwritten
	bases   map[string][]int32 // the writes that replace the whole value, by value
	deletes []int32            // the deletes that leave the key absent
	elems   map[string][]int32 // the appends, by appended element
	long    []int              // the distinct lengths of the appended elements
	since   []int64            // the result of [overwriteBounds]; nil if hasAppends is set
}

func newMakers(ops []op, absent, appends bool) *makers {
	f := &makers{ops: ops, absent: absent, appends: appends, bases: map[string][]int32{}, elems: map[string][]int32{}}
	for i := range ops {
		switch o := &ops[i]; {
		case !o.writes():
		case o.bare():
			f.deletes = append(f.deletes, int32(i))
		case o.Kind == history.Append:
			f.elems[*o.Value] = append(f.elems[*o.Value], int32(i))
			f.long = addLen(f.long, len(*o.Value))
		default:
			f.bases[*o.Value] = append(f.bases[*o.Value], int32(i))
		}
	}
	if !appends {
		f.since = overwritten(ops)
	}
	return f
}

// overwriteBounds returns a time for each read: the read cannot have observed a write that returned before that time.
// The time is the latest call among the operations that returned before the read was called, and that left or found a
// different state than the read found.
func overwritten(ops []op) []int64 {
	var done, asked []int32
	for i := range ops {
		if ops[i].completed() {
			done = append(done, int32(i))
		}
		asked = append(asked, int32(i))
	}
	slices.SortFunc(done, func(a, b int32) int { return cmp.Compare(ops[a].ret, ops[b].ret) })
	slices.SortFunc(asked, func(a, b int32) int { return cmp.Compare(ops[a].Call, ops[b].Call) })
	since := make([]int64, len(ops))
	var seen recent
	for _, i := range asked {
		z := &ops[i]
		for ; len(done) > 0 && ops[done[0]].ret < z.Call; done = done[1:] {
			seen.add(&ops[done[0]])
		}
		since[i] = math.MinInt64
		if z.observes() {
			if o := seen.not(z.Result); o != nil {
				since[i] = o.Call
			}
		}
	}
	return since
}

// derivations returns every sequence of writes that can have produced the value that operation i found, the most likely
// first. complete is false if there are too many.
func (f *makers) ways(i int32, found *string) (ways [][]int32, all bool) {
	z := &f.ops[i]
	may := func(w int32) bool {
		o := &f.ops[w]
		return w != i && o.Call <= z.ret && (f.appends || o.ret >= f.since[i])
	}
	if found == nil {
		if f.absent && (f.appends || f.since[i] == math.MinInt64) {
			ways = append(ways, nil)
		}
		for _, w := range f.deletes {
			if may(w) {
				ways = append(ways, []int32{w})
			}
		}
		f.sort(z, ways)
		return ways, true
	}
	if !f.appends {
		for _, w := range f.bases[*found] {
			if may(w) {
				ways = append(ways, []int32{w})
			}
		}
		f.sort(z, ways)
		return ways, true
	}
	var grow func(made []int32, rest string) bool
	grow = func(made []int32, rest string) bool {
		if rest == "" && len(made) > 0 {
			ways = append(ways, slices.Clone(made))
			return len(ways) <= maxWays
		}
		for _, n := range f.long {
			if n > len(rest) {
				continue
			}
			for _, w := range f.elems[rest[:n]] {
				if may(w) && !slices.Contains(made, w) && !grow(append(made, w), rest[n:]) {
					return false
				}
			}
		}
		return true
	}
	for n := range len(*found) + 1 {
		for _, w := range f.bases[(*found)[:n]] {
			if may(w) && !grow([]int32{w}, (*found)[n:]) {
				return ways, false
			}
		}
	}
	if *found != "" {
		if f.absent && !grow(nil, *found) {
			return ways, false
		}
		for _, w := range f.deletes {
			if may(w) && !grow([]int32{w}, *found) {
				return ways, false
			}
		}
	}
	f.sort(z, ways)
	return ways, true
}

// sortByLikelihood orders the derivations by how long the value must have lasted for z to observe it. The shortest
// comes first, because it constrains the other operations least.
func (f *makers) sort(z *op, ways [][]int32) {
	lasted := func(made []int32) float64 {
		if len(made) == 0 {
			return float64(z.Call) - math.MinInt64
		}
		o := &f.ops[made[len(made)-1]]
		return float64(max(o.Call, z.Call)) - float64(min(o.ret, z.ret))
	}
	if len(ways) > 1 {
		slices.SortStableFunc(ways, func(a, b []int32) int { return cmp.Compare(lasted(a), lasted(b)) })
	}
}

// canPlaceBlindCAS reports whether every blind cas overlaps a moment at which the state differed from its expected
// value. The other operations take effect in the given order, each at the latest call time up to that point.
func (a *assignment) fit(ops []op, order []int32) bool {
	type moment struct {
		from  int64
		state *string
	}
	p := a.piece
	values := make([]*string, len(ops)) // the original values, not the unique ones
	n := 0
	for i := range p.ops {
		if !p.ops[i].Blind {
			values[n] = p.ops[i].Value
			n++
		}
	}
	times := []moment{{math.MinInt64, p.init}}
	now := int64(math.MinInt64)
	for _, i := range order {
		o := &ops[i]
		now = max(now, o.Call)
		if !o.writes() || o.Call == math.MinInt64 {
			continue
		}
		state := values[i]
		if o.Kind == history.Append {
			state = concat(times[len(times)-1].state, *state)
		}
		times = append(times, moment{now, state})
	}
	for i := range p.ops {
		o := &p.ops[i]
		if !o.Blind {
			continue
		}
		at, _ := slices.BinarySearchFunc(times, o.Call, func(m moment, t int64) int { return cmp.Compare(m.from, t) })
		there := false
		for j := max(at-1, 0); j < len(times) && times[j].from <= o.Return && !there; j++ {
			there = !equal(times[j].state, o.Expect)
		}
		if !there {
			return false
		}
	}
	return true
}

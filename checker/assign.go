package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
)

// Where a value was written more than once, a read does not name its write. Which write each
// read saw is then a question with few alternatives: those writes of the value that had been
// called when the read returned, and that were not certainly overwritten when it was called.
// With every question answered, each write can be given a value of its own, and each read
// that of its write. Values are then unique, and blocks decide (blocks.go).
//
// That is exact. If some answers make a history that is linearizable, the same order is a
// linearization of the given one, in which the same values are read. If the given one has
// a linearization, every read in it saw the state that certain writes made: these are among
// the alternatives, and with them as answers the order is one of the history with unique
// values. So the history is linearizable if and only if some answers make it so.
//
// Answers are not tried one after the other. Blocks name a few operations that contradict each
// other ([blockEngine.cores]); whatever the other answers are, these operations contradict
// each other as long as the answers about them are the same, so that combination is
// forbidden for good. A [chooser] finds answers without any forbidden combination, or
// that there are none left: then the history is not linearizable.
//
// The state that a swap or an append left is made of several writes: a base and what was
// appended to it. There the alternatives are all ways to make what was found.
//
// A refused swap that only said what was not there (history.Op.Blind) is left out first. A
// history that is not linearizable without it is not with it. Else the linearization that was
// found tells at which times the state was another than the one that it expected; if there is
// always one, it fits in. If not, this cannot decide.

// Bounds of what is tried: alternatives of one operation that found a list, and of all,
// and the size of what was forbidden or learned, some 100 MB.
const (
	maxWays         = 64
	maxAlternatives = 1_000_000
	maxForbidden    = 16 << 20
)

// An assignment is the problem of matching each read to the write that it observed.
type assignment struct {
	piece piece
	ops   []op // without refused swaps that did not say what they found; last, if the piece begins with a value, an invented write of it
	names []*string

	questions []int32     // operations
	choices   chooser     // by question
	made      [][][]int32 // by question: of each alternative, the writes that made it, from the base on
	first     []int32     // by question: its first alternative in choices
	at        []int32     // by operation: its question, or -1
}

// assign looks for the questions in a piece. Not able: blocks are no use.
func assign(p piece) (a *assignment, able bool) {
	a = &assignment{piece: p}
	return a, a.begin()
}

// decide tries answers until it is stopped; it can go on then. Unknown and not able: blocks cannot
// decide this piece.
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
		for _, f := range forbidden { // only now, for that takes the answers back
			a.choices.forbid(f)
		}
	}
}

func (a *assignment) blind() bool {
	return slices.ContainsFunc(a.piece.ops, func(o op) bool { return o.Blind })
}

// begin finds the questions and their alternatives. Not able: there are too many.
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
			a.choices.forbid(nil) // no write can have made that
			return true
		}
		if len(ways) == 0 {
			continue // an unknown swap that cannot have taken place
		}
		a.at[i] = int32(len(a.questions))
		a.questions = append(a.questions, int32(i))
		a.made = append(a.made, ways)
		a.first = append(a.first, a.choices.ask(len(ways)))
	}
	return true
}

// answered returns the history with a value of its own for every write.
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

// join is the value that some writes made.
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

// answers are those on which a contradiction between some operations rests: about all but
// those of which does not matter what they found.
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

// makers index the writes that can have produced an observed value.
type makers struct {
	ops     []op
	absent  bool               // the key was absent at the start
	appends bool               // some operations append: no write is ruled out as overwritten
	bases   map[string][]int32 // writes of whole values
	deletes []int32            // that left the key absent
	elems   map[string][]int32 // appends
	long    []int              // lengths of elements
	since   []int64            // by operation: what returned before that had been overwritten when it was called, see [overwritten]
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

// overwritten returns, for each operation that observed, the latest call of those that
// returned before it was called and left, or found, another state than it found: whatever had
// returned before that call was not what it saw.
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

// ways returns all ways in which what operation i found can have been made, the likeliest
// first. Not all: there are too many.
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

// sort puts first what was there for the shortest time if z saw it: that leaves most room.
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

// fit reports whether every refused swap that did not say what it found has a moment in
// which the state was another than it expected. Operations take effect, in the given order,
// each at the latest call so far.
func (a *assignment) fit(ops []op, order []int32) bool {
	type moment struct {
		from  int64
		state *string
	}
	p := a.piece
	values := make([]*string, len(ops)) // as they were, not as they are named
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

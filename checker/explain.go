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
type finder struct {
	formatter
	k      *keyed
	ops    []op
	w      *words
	blocks map[*op]*block // the versions by writer; the nil key is the initial version
	order  []*block       // the values of blocks, in the order of their first appearance
	found  []Conflict
	told   map[*op]int    // for each operation that reportLateObservation reported: the conflict's index in found
	gone   map[int64]bool // the IDs of acknowledged writes that a final read proves lost
	more   int            // the number of conflicts beyond maxDescribedConflicts, which are only counted

	refused map[string]*op // by value: the first write of it that failed or was refused; built by reportAbortedWrite

	stop  func() bool // reports whether the time for explanations has run out
	steps int
	ended bool
}

// outOfTime reports whether the time has run out. The conflicts found until then are still reported.
func (f *finder) outOfTime() bool {
	f.steps++
	if f.steps&0x3f == 0 {
		f.ended = f.ended || f.stop()
	}
	return f.ended
}

// maxDescribedConflicts limits the conflicts of one key that get a text and compete for being reported.
const maxTold = 200

// findBestConflict applies the conflict rules to a key and returns the most severe conflict, the earliest among equals.
// If stop returns true, it chooses among the conflicts found so far.
func explain(k *keyed, ops []op, w *words, t formatter, stop func() bool) (Conflict, bool) {
	w = w.apart()
	f := &finder{
		formatter: t, stop: stop, k: k, ops: ops, w: w, blocks: map[*op]*block{}, told: map[*op]int{},
		gone: map[int64]bool{},
	}
	f.casAnswers()
	if f.isLock && len(f.found) == 0 {
		f.lock()
	}
	if !w.empty && len(f.found) == 0 {
		f.strangers()
		f.build()
		f.lose()
		f.future()
		f.places()
		f.successors()
		f.chains()
		f.pairs()
		f.missing()
	}
	if !f.isLock || len(f.found) == 0 {
		f.repeated()
	}
	if len(f.found) == 0 {
		return Conflict{}, false
	}
	best := slices.MinFunc(f.found, func(a, b Conflict) int {
		return cmp.Or(cmp.Compare(rank(a.Label), rank(b.Label)), cmp.Compare(a.At, b.At), cmp.Compare(len(a.Ops), len(b.Ops)))
	})
	if f.k.key != "" {
		best.Text = f.k.key + ": " + best.Text
	}
	best.More = len(f.found) - 1 + f.more
	return best, true
}

// addConflict records a conflict between ops, ignoring nil entries. at is the time at which the conflict became
// certain.
func (f *finder) conflict(label, text string, at int64, ops ...*op) {
	ops = slices.DeleteFunc(ops, func(o *op) bool { return o == nil })
	slices.SortFunc(ops, func(a, b *op) int { return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.ID, b.ID)) })
	c := Conflict{Key: f.k.key, Label: label, Text: text, At: at}
	for _, o := range ops {
		if !slices.Contains(c.Ops, o.ID) {
			c.Ops = append(c.Ops, o.ID)
		}
	}
	f.found = append(f.found, c)
}

// markOvertaken records in the last conflict that o missed an acknowledged write.
func (f *finder) markOvertaken(o, write *op) {
	if write.Client >= 0 { // the initial state does not count as a write
		f.found[len(f.found)-1].Overtaken = &Overtaken{Op: o.ID, Write: write.ID}
	}
}

// findInconsistentCAS finds each cas that swapped on a mismatch, or did not swap on a match.
func (f *finder) casAnswers() {
	for i := range f.ops {
		o := &f.ops[i]
		if o.Kind != history.CAS || !o.observes() {
			continue
		}
		switch same := equal(o.Expect, o.Result); {
		case o.Swapped && !same:
			f.conflict("cas ignored its expectation", fmt.Sprintf("%s swapped although it found %s and expected %s", f.who(o), f.saw(o.Result), f.show(o.Expect)), o.Return, o)
		case !o.Swapped && same:
			f.conflict("cas refused a match", fmt.Sprintf("%s did not swap although it found what it expected, %s", f.who(o), f.saw(o.Result)), o.Return, o)
		}
	}
}

// findImpossibleValues finds reads of values that no operation wrote, that come from a failed write, or that contain an
// append twice or out of order.
func (f *finder) strangers() {
	var all *words // an index that includes the failed writes; built on first use
	start := slices.IndexFunc(f.ops, func(o op) bool { return o.Client < 0 })
	for i := range f.ops {
		o := &f.ops[i]
		if f.outOfTime() {
			return
		}
		if !o.observes() {
			continue
		}
		if o.Result == nil && start >= 0 && !f.w.bare {
			f.conflict("phantom value", fmt.Sprintf("%s found %s, but the initial value was %s, "+
				"and no operation had replaced it", f.who(o), f.saw(nil), f.saw(f.ops[start].Value)), o.Return, o)
			continue
		}
		p := f.w.parse(o.Result)
		if p.ways == 1 {
			f.twice(o, p)
			f.swapped(o, p)
		}
		if p.ways != 0 {
			continue
		}
		if all == nil {
			all = f.withFailed()
		}
		if q := all.parse(o.Result); q.ways > 0 && !all.empty {
			f.aborted(o, q)
			continue
		}
		f.conflict("phantom value", fmt.Sprintf("%s found %s, which no operation wrote", f.who(o), f.saw(o.Result)), o.Return, o)
	}
}

// indexWithFailedWrites returns a value index that also contains the values of failed writes and refused swaps.
func (f *finder) withFailed() *words {
	ops := slices.Clone(f.ops)
	for _, o := range f.undone() {
		if o.Kind != history.Get {
			failed := *o.Op
			failed.Outcome = history.Unknown // so that the index counts it as a writer
			ops = append(ops, op{&failed, never})
		}
	}
	return newWords(ops).apart()
}

// rejectedOps returns the key's failed operations and refused swaps. It does not use f.ops, which for a long key holds
// only the operations near the violation.
func (f *finder) undone() []op {
	var out []op
	for _, o := range f.k.failed {
		out = append(out, op{o, o.Return})
	}
	for i := range f.k.ops {
		if o := &f.k.ops[i]; o.Kind == history.CAS && !o.writes() {
			out = append(out, *o)
		}
	}
	return out
}

// reportAbortedWrite reports that read o, whose parsed value is p, found the value of a failed write or a refused swap.
func (f *finder) aborted(o *op, p parse) {
	if f.refused == nil {
		f.refused = map[string]*op{}
		undone := f.undone()
		for i := range undone {
			if v := undone[i].Value; v != nil && f.refused[*v] == nil {
				f.refused[*v] = &undone[i]
			}
		}
	}
	for _, word := range p.words {
		bad := f.refused[word]
		if bad == nil {
			continue
		}
		if f.full() {
			return
		}
		why := "reported as failed"
		if bad.completed() {
			why = "reported as not swapped"
		}
		f.conflict("aborted write observed", fmt.Sprintf("%s found %s, the value of %s, which was %s", f.who(o), f.show(bad.Value), f.who(bad), why), o.Return, o, bad)
		return
	}
}

// findDoubleApply reports a conflict if the value p that o found contains an element twice that was written only once.
func (f *finder) twice(o *op, p parse) {
	if len(p.words) < 2 {
		return
	}
	seen := map[string]bool{}
	for _, v := range p.words {
		i, only := f.w.owner(v)
		if seen[v] && only {
			f.conflict("double apply", fmt.Sprintf("%s found %s twice, which was written once, by %s", f.who(o), f.show(&v), f.who(&f.ops[i])), o.Return, o, &f.ops[i])
			return
		}
		seen[v] = true
	}
}

// findReorderedAppends reports a conflict if, in the value p that o found, an append follows a write that was called
// only after the append had returned.
func (f *finder) swapped(o *op, p parse) {
	for n := 1; n < len(p.words); n++ {
		i, only := f.w.owner(p.words[n-1])
		j, too := f.w.owner(p.words[n])
		if !only || !too || !f.ops[j].completed() || f.ops[j].ret >= f.ops[i].Call {
			continue
		}
		x, y := &f.ops[i], &f.ops[j]
		f.conflict("reordered appends", fmt.Sprintf("%s found %s, where %s of %s comes before %s of %s, although the latter had returned before the former was called",
			f.who(o), f.saw(o.Result), f.show(x.Value), f.who(x), f.show(y.Value), f.who(y)), o.Return, o, x, y)
		return
	}
}

// blockOf returns the version that an observed value belongs to, or nil if the value does not identify one.
func (f *finder) version(found *string) *block {
	p := f.w.parse(found)
	if p.ways != 1 {
		return nil
	}
	if len(p.words) == 0 {
		return f.blocks[nil]
	}
	if i, only := f.w.owner(p.words[len(p.words)-1]); only {
		return f.blocks[&f.ops[i]]
	}
	return nil
}

// findAppendsInTwoPlaces finds appends whose element was observed directly after two different versions.
func (f *finder) places() {
	first := map[*op]*block{} // by append: the first version that it was found to follow
	for _, b := range f.order {
		for _, o := range b.next {
			if o.Kind != history.Append || b.proof[o] == nil {
				continue
			}
			a := first[o]
			if a == nil {
				first[o] = b
				continue
			}
			if f.outOfTime() || f.full() {
				return
			}
			p := a.proof[o]
			q := b.proof[o]
			if p.ret > q.ret {
				a, b, p, q = b, a, q, p
			}
			f.conflict("append in two places",
				fmt.Sprintf("%s ran once, but %s found %s, where it follows %s, and %s found %s, where it follows %s",
					f.did(o), f.who(p), f.saw(p.Result), f.madeBy(a), f.who(q), f.saw(q.Result), f.madeBy(b)), max(p.ret, q.ret), o, p, q, a.writer, b.writer)
			f.arrows(f.directly(a, o), f.directly(b, o))
		}
	}
}

// findFutureReads finds reads that returned before a write of their value was called.
func (f *finder) future() {
	for i := range f.ops {
		o := &f.ops[i]
		if f.outOfTime() {
			return
		}
		if !o.observes() {
			continue
		}
		p := f.w.parse(o.Result)
		if p.ways != 1 {
			continue
		}
		for _, v := range p.words {
			if n, only := f.w.owner(v); only && o.Return < f.ops[n].Call && !f.full() {
				w := &f.ops[n]
				f.conflict("read from the future", fmt.Sprintf("%s found %s before it was written by %s", f.who(o), f.show(&v), f.who(w)), w.Call, o, w)
				break
			}
		}
	}
}

// findDoubleSuccessors finds two writes that both directly followed the same version.
func (f *finder) successors() {
	for _, b := range f.order {
		for n, o := range b.next {
			if f.outOfTime() {
				return
			}
			if n == 0 || slices.Contains(b.next[:n], o) || f.full() {
				continue
			}
			prev := b.next[0]
			label := "lost update"
			switch {
			case f.lost(prev, b):
				label = lostLabel(prev)
			case o.Kind == history.Append && prev.Kind == history.Append:
				label = "diverging appends"
			}
			seen := ""
			if p, q := b.proof[prev], b.proof[o]; p != nil && q != nil {
				seen = fmt.Sprintf(": %s found %s, but %s found %s", f.who(p), f.saw(p.Result), f.who(q), f.saw(q.Result))
			}
			f.conflict(label, fmt.Sprintf("%s and %s both took effect on the same version, %s%s", f.who(prev), f.who(o), f.madeBy(b), seen),
				max(prev.ret, o.ret), prev, o, b.writer, b.proof[prev], b.proof[o], f.shows(prev), f.shows(o))
			f.arrows(f.directly(b, prev), f.directly(b, o))
		}
	}
}

// setArrows sets the ordering constraints that make up the last conflict.
func (f *finder) arrows(texts ...string) { f.found[len(f.found)-1].Arrows = texts }

// describeSuccession returns a sentence that explains how it is known that o directly followed version b.
func (f *finder) directly(b *block, o *op) string {
	how := fmt.Sprintf("it is a cas that swapped %s", f.show(o.Expect))
	if proof := b.proof[o]; proof != nil {
		how = f.did(proof)
	}
	return fmt.Sprintf("operation %d directly after %s: %s", o.ID, f.madeBy(b), strings.TrimSuffix(how, ","))
}

// describeVersion returns the name of a version for a message.
func (f *finder) madeBy(b *block) string {
	if b.writer == nil {
		return f.nothing()
	}
	if b.writer.bare() {
		return fmt.Sprintf("the deletion by operation %d", b.writer.ID)
	}
	if b.writer.Client < 0 {
		return fmt.Sprintf("%s, the initial value", f.show(b.writer.Value))
	}
	return fmt.Sprintf("%s of operation %d", f.show(b.writer.Value), b.writer.ID)
}

// findConflictingPairs finds versions a and b that would each have to precede the other: an operation of a returned
// before an operation of b was called, and vice versa.
func (f *finder) pairs() {
	// A forward version must have been current throughout an interval. A backward version may have been current for
	// only an instant.
	var forward, backward []*block
	for _, b := range f.order {
		switch {
		case b.last == nil:
		case b.f < b.s:
			forward = append(forward, b)
		default:
			backward = append(backward, b)
		}
	}
	slices.SortStableFunc(forward, func(a, b *block) int { return cmp.Compare(a.f, b.f) })
	longest := make([]*block, len(forward)) // longest[i] is the block in forward[:i+1] with the largest maxCall
	for i, b := range forward {
		longest[i] = b
		if i > 0 {
			if a := longest[i-1]; a.s > b.f {
				f.pair(a, b)
			}
			if longest[i-1].s > b.s {
				longest[i] = longest[i-1]
			}
		}
	}
	for _, b := range backward {
		n, _ := slices.BinarySearchFunc(forward, b.s, func(a *block, s int64) int { return cmp.Compare(a.f, s) })
		if n > 0 && longest[n-1].s > b.f {
			f.pair(longest[n-1], b)
		}
	}
}

// reportPair reports versions a and b, for which a.minReturn < b.maxCall and b.minReturn < a.maxCall.
func (f *finder) pair(a, b *block) {
	if f.outOfTime() || f.full() {
		return
	}
	// Use the earliest operations that prove the conflict.
	x := b.after(a.f, nil)
	z := a.after(b.f, nil)
	if b.writer == nil || a.writer != nil && x.Call > z.Call {
		a, b, x, z = b, a, z, x
	}
	if w := b.writer; w != nil && w.Call > a.f {
		x = w // prefer the writer, which the conflict names anyway
	}
	since := f.before(a, x.Call)
	f.late(a, b, z, fmt.Sprintf("%s was visible before %s was called", f.held(a, since), f.did(x)), since, x)
}

// proofBefore returns an operation that proves that version b existed before time t. That is b's write if it was
// acknowledged before t, and otherwise the operation that returned first.
func (f *finder) before(b *block, t int64) *op {
	w := b.writer
	if w != nil && w.completed() && w.ret < t {
		return w
	}
	if b.first != nil && b.first == w {
		if by := f.shows(w); by != nil {
			return by
		}
	}
	return b.first
}

// proofOfWrite returns the operation whose return proves that write x had taken effect. That is x itself if it
// completed. If x's outcome is unknown, it is a read of x's value or of a value derived from it, or nil if there is no
// such read.
func (f *finder) shows(x *op) *op {
	if x.completed() {
		return x
	}
	i := slices.IndexFunc(f.ops, func(o op) bool { return o.observes() && o.Return == x.ret && f.madeOf(o.Result, *x.Value) })
	if i < 0 {
		return nil
	}
	return &f.ops[i]
}

// derivesFrom reports whether value v contains the written value part, or results by swaps from a value that contains
// it.
func (f *finder) madeOf(v *string, word string) bool {
	seen := map[string]bool{}
	for todo := []*string{v}; len(todo) > 0; todo = todo[1:] {
		for _, w := range f.w.parse(todo[0]).words {
			if w == word {
				return true
			}
			if seen[w] {
				continue
			}
			seen[w] = true
			for _, i := range f.w.owners[w] {
				todo = append(todo, f.ops[i].Expect)
			}
		}
	}
	return false
}

// countIfFull reports whether maxDescribedConflicts is reached. If so, it counts one omitted conflict, which the caller
// must not add.
func (f *finder) full() bool {
	if len(f.found) < maxTold {
		return false
	}
	f.more++
	return true
}

// describeVisibility returns the start of a sentence that explains how operation since proves that version a was
// visible.
func (f *finder) held(a *block, since *op) string {
	if since == nil {
		return f.nothing()
	}
	if since.Client < 0 {
		return "that was the initial value, so it"
	}
	if since == a.writer {
		return fmt.Sprintf("the older value's write (op %d) had returned at %s, so that value", since.ID,
			f.sec(since.ret))
	}
	return fmt.Sprintf("op %d had read the older value and returned at %s, so that value", since.ID, f.sec(since.ret))
}

// reportLateObservation reports that z observed version a after version b had replaced it. If z is reported more than
// once, the explanation with the fewest operations is kept.
func (f *finder) late(a, b *block, z *op, because string, more ...*op) {
	if b.writer != nil && b.writer.Value != nil && z.observes() && slices.Contains(f.w.parse(z.Result).words, *b.writer.Value) {
		return // z's value includes b's write, so z did not miss it
	}
	shown := f.before(b, z.Call)
	named := map[*op]bool{z: true, shown: true, a.writer: true, b.writer: true}
	for _, o := range more {
		named[o] = true
	}
	delete(named, nil)
	n, told := f.told[z]
	if told && len(named) >= len(f.found[n].Ops) {
		return
	}
	var seen string // describes the proof that b had taken effect
	switch {
	case shown == b.writer && b.writer.completed():
		seen = fmt.Sprintf("%s had been acknowledged", f.did(shown))
	case shown == b.writer:
		seen = fmt.Sprintf("%s had taken effect, as a read shows,", f.did(shown))
	default:
		seen = fmt.Sprintf("%s had found %s", f.who(shown), f.saw(shown.Result))
	}
	verb := "found " + f.saw(z.Result)
	if z == a.writer {
		verb = "wrote " + f.show(z.Value)
	}
	text := fmt.Sprintf("%s %s %s %s; %s", f.who(z), verb, f.later(shown.ret, z.Call), seen, because)
	at := z.Return
	for _, o := range more {
		if o != nil && o.ret != never {
			at = max(at, o.ret)
		}
	}
	f.conflict(f.lateLabel(a, b, z), text, at, append(more, z, shown, a.writer, b.writer)...)
	if shown == b.writer && b.writer.completed() {
		f.markOvertaken(z, shown)
	}
	f.arrows(fmt.Sprintf("%s before %s: %s", f.madeBy(a), f.madeBy(b), because),
		fmt.Sprintf("%s before %s: operation %d returned at %s, before operation %d was called at %s", f.madeBy(b), f.madeBy(a), shown.ID, f.sec(shown.ret), z.ID, f.sec(z.Call)))
	last := len(f.found) - 1
	if told {
		f.found[n], f.found = f.found[last], f.found[:last]
		return
	}
	f.told[z] = last
}

// findReadsOfReplacedVersions finds versions that were observed after their direct successor had taken effect.
func (f *finder) chains() {
	for _, a := range f.order {
		for _, o := range a.next {
			if f.outOfTime() {
				return
			}
			b := f.blocks[o]
			if b == nil || b.first == nil || a.s <= b.f {
				continue
			}
			if z := a.after(b.f, o); z != nil && z != a.writer && !f.full() {
				f.late(a, b, z, fmt.Sprintf("%s directly replaced that version, so it cannot reappear", f.who(o)), o,
					a.proof[o])
			}
		}
	}
}

// maxComparisons limits the work of findMissingWrites on one key.
const maxComparisons = 4_000_000

// findMissingWrites finds reads of values with appended elements that lack an acknowledged write.
func (f *finder) missing() {
	if len(f.w.elem) == 0 {
		return
	}
	latest := map[string]*op{} // by value: the reader that was called last
	var values []string
	for i := range f.ops {
		o := &f.ops[i]
		if !o.observes() || o.Result == nil {
			continue
		}
		if old := latest[*o.Result]; old == nil {
			values = append(values, *o.Result)
			latest[*o.Result] = o
		} else if o.Call > old.Call {
			latest[*o.Result] = o
		}
	}
	left := maxComparisons
	for _, v := range values {
		since, begun, ok := f.derivation(v)
		if !ok {
			continue
		}
		p := f.w.parse(&v)
		z := latest[v]
		made := make(map[string]bool, len(p.words))
		for _, word := range p.words {
			made[word] = true
		}
		// The operations are sorted by call time. Those called after z cannot matter.
		from, _ := slices.BinarySearchFunc(f.ops, since, func(o op, t int64) int { return cmp.Compare(o.Call, t+1) })
		for i := from; i < len(f.ops) && f.ops[i].Call < z.Call; i++ {
			left--
			if left < 0 || f.outOfTime() {
				return
			}
			x := &f.ops[i]
			if !x.writes() || x.ret >= z.Call || x.Call <= since || x.Value != nil && made[*x.Value] || x.bare() && !p.based {
				continue
			}
			done := f.shows(x)
			if done == nil {
				continue
			}
			label := labelStale
			if f.lost(x, f.version(&v)) || x.completed() && f.after(p, x) {
				label = lostLabel(x)
			}
			f.conflict(label, fmt.Sprintf("%s found %s, which lacks %s of %s, "+
				"although that write completed after the base value was written and before the read",
				f.who(z), f.saw(z.Result), f.show(x.Value), f.who(x)), z.Return, z, x, begun, done)
			beginning := "the base value is " + f.nothing()
			if p.based {
				beginning = fmt.Sprintf("the base value is %s, written no later than %s", f.show(&p.words[0]),
					f.sec(since))
			}
			before := "it"
			if done != x {
				before = fmt.Sprintf("operation %d, which found it,", done.ID)
			}
			f.arrows(fmt.Sprintf("operation %d after the base value: %s, and operation %d was called at %s", x.ID,
				beginning, x.ID, f.sec(x.Call)),
				fmt.Sprintf("operation %d before operation %d: %s returned at %s, and the other was called at %s", x.ID, z.ID, before, f.sec(x.ret), f.sec(z.Call)))
			break
		}
	}
}

// baseWriteTime returns the time by which the base of value v was written. If the base write's outcome is unknown,
// proof is the read that shows that it took effect. ok is false if v has no appended elements, or if it does not
// identify its writes.
func (f *finder) derivation(v string) (since int64, shown *op, ok bool) {
	p := f.w.parse(&v)
	if p.ways != 1 || len(p.words) == 0 || !p.based && f.w.bare || p.based && len(p.words) == 1 {
		return 0, nil, false
	}
	if !p.based {
		return math.MinInt64 + 1, nil, true
	}
	i, only := f.w.owner(p.words[0])
	if !only {
		return 0, nil, false
	}
	base := &f.ops[i]
	shown = f.shows(base)
	if shown == base {
		return base.ret, nil, true
	}
	return base.ret, shown, shown != nil
}

func equal(a, b *string) bool { return a == b || a != nil && b != nil && *a == *b }

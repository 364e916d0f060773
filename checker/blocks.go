package checker

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"brownout/internal/history"
)

// The block engine decides a key whose values are unique, exactly and in
// O(n log n), whatever the number of clients and of unknown outcomes.
//
// A version is a state of the key: the absent value, what a put or a delete
// wrote, or what a swap or an append made of the version before it. As values
// are unique, a read names its version, and a swap or an append its
// predecessor. Versions linked that way make a chain, and a chain is a block: in any
// linearization its versions follow each other with no other write between, for
// each must last until the next is made of it. With f the earliest return and s
// the latest call of a block's operations, A must precede B if and only if
// f(A) < s(B). The key is linearizable if and only if
//
//   - every value found was written, no version is made twice or has two
//     successors, and every chain begins with a put, a delete or the absent value;
//   - along each chain, no operation returned before one of an earlier version was called;
//   - no two blocks must each precede the other.
//
// Then the blocks in the order of f+s are a linearization: A before B means
// f(A) < s(B) and not f(B) < s(A), so f+s of A is less than that of B. (Zones of
// Gibbons and Korach, SIAM J. Comput. 26, 1997, and of Golab, Li and Shah, PODC
// 2011, with chains of read-modify-writes in place of single writes.)
//
// A write of unknown outcome that nobody observed may be left out: if it took
// effect in some linearization, nothing that depends on the state came between it
// and the next put, so leaving it out changes no answer. One that was observed
// did take effect, and its own return says nothing. Observed is what a completed
// operation found, what an effective swap expected, and what either is made of.
//
// A refused swap that does not say what it found, a delete that leaves no
// tombstone, a value that is written twice or can be taken apart in two ways:
// such keys are not for this engine.

// A ruling is the block engine's result for one key.
type ruling struct {
	verdict Verdict // Unknown: not for this engine
	why     string  // of Unknown and Illegal
	core    []op    // of Illegal: operations that are illegal by themselves, see [blockEngine.core]
	whole   []op    // of Illegal: these with all that their versions are made of, if that is not too much
	around  []op    // of Illegal: the first contradictions with all that they are made of; nil if that is too much
	more    int     // of Illegal: contradictions that are not in around
	dropped int     // unknown writes that were left out
	bounded int     // unknown writes that took effect
	order   []int32 // of OK, if asked for: operations in an order that is a linearization
}

// A kept is a version of a key; number 0 is the absent value at the start.
type kept struct {
	writer     int32 // the operation that made it; -1 for version 0
	pred, succ int32 // versions; 0 for none, as version 0 has no predecessor and is no successor
	linked     bool  // pred counts: the writer is a swap or an append
	effective  bool  // it existed
	visited    bool
	least      int32 // reader with the earliest return; -1 for none
	latest     int32 // reader with the latest call
}

// A fact packs the fields of an operation that the engine needs, for cache locality on histories of millions.
type fact struct {
	call, ret int64
	wrote     int32 // version, if it writes
	found     int32 // version, if it observes
	writes    bool
	observes  bool
	swapped   bool
	denied    bool // a swap that did not do what it says it found
	appends   bool
	unknown   bool // its outcome
}

// version is the one that it wrote, else the one that it read.
func (f *fact) version() int32 {
	if f.writes {
		return f.wrote
	}
	return f.found
}

type blockEngine struct {
	ops      []op
	facts    []fact
	ids      *table // version by the value that was written; of an append, by its element
	versions []kept
	words    *words           // only if there are appends
	leads    [256]bool        // first bytes of appended elements
	made     map[string]int32 // version by a whole value that was found, if there are appends
	work     []int32          // versions found to exist, whose predecessors are to be looked at
	hits     []int32          // operations of collisions so far
	collided int
	told     map[int32]bool // blocks that collided, by the operation that returned first
	asking   int32          // the operation whose value is being taken apart
	linker   []int32        // by version, if there are appends: the operation whose value told what it was made of
	next     []int32        // by version: one that is made of it; see witnesses
	bad      *ruling

	// For who wants to know all contradictions, and not how to tell the first one:
	every   bool
	cores   []map[int32]bool // of each, the operations that contradict each other
	clashes []map[int32]bool // likewise, where it matters of each what it found
	other   map[string]int32 // by a value with an element that was found elsewhere, who found it there
}

// register gives every write its version and finds the version of every value that
// was read, or says why the engine cannot judge the operations.
func (e *blockEngine) register(writes int, appends, blind bool) (why string) {
	if blind {
		return "a refused swap did not say what it found"
	}
	n := writes + 1
	e.facts = make([]fact, len(e.ops))
	e.ids = newTable(n)
	e.versions = make([]kept, 1, n)
	e.versions[0] = kept{writer: -1, effective: true, least: -1, latest: -1}
	var later []unseen
	for from := 0; from < len(e.ops); from += together {
		some := e.ops[from:min(from+together, len(e.ops))]
		var wrote, found [together]uint64
		var texts [2 * together]*string
		for i := range some {
			texts[2*i], texts[2*i+1] = some[i].Value, some[i].Result
		}
		e.ids.fetchTexts(texts[:2*len(some)])
		for i := range some {
			o := &some[i]
			f := &e.facts[from+i]
			*f = fact{call: o.Call, ret: o.ret, writes: o.writes(), observes: o.observes(), swapped: o.Swapped, appends: o.Kind == history.Append, unknown: !o.completed()}
			switch {
			case !f.writes:
			case o.Value == nil:
				return "a delete left no tombstone"
			case *o.Value == "":
				return "an empty value"
			default:
				wrote[i] = e.ids.hash(o.Value)
			}
			if f.observes && o.Result != nil && !appends {
				found[i] = e.ids.hash(o.Result)
			}
			f.denied = o.Kind == history.CAS && f.observes && equal(o.Expect, o.Result) != o.Swapped
		}
		e.ids.fetch(wrote[:len(some)])
		e.ids.fetch(found[:len(some)])
		for i := range some {
			o := &some[i]
			f := &e.facts[from+i]
			if f.writes {
				f.wrote = e.ids.add(o.Value, wrote[i])
				if f.wrote == 0 {
					return "a value is written twice"
				}
				// A put and a delete that was acknowledged made its version in any case.
				resets := o.Kind == history.Put || o.Kind == history.Delete
				e.versions = append(e.versions, kept{writer: int32(from + i), effective: resets && o.completed(), least: -1, latest: -1})
			}
			if f.observes && o.Result != nil {
				if !appends {
					f.found, _ = e.ids.find(o.Result, found[i])
				}
				if f.found == 0 {
					later = append(later, unseen{int32(from + i), found[i]})
				}
			}
		}
	}
	if appends {
		e.words = engineWords(e)
		e.linker = make([]int32, len(e.versions))
		e.other = map[string]int32{}
		e.made = map[string]int32{}
	}
	for some := range slices.Chunk(later, together) {
		var hashes [together]uint64
		for i, l := range some {
			hashes[i] = l.hash
		}
		e.ids.fetch(hashes[:len(some)])
		for _, l := range some {
			f := &e.facts[l.op]
			o := &e.ops[l.op]
			switch {
			case appends:
				e.asking = l.op
				f.found = e.version(o.Result)
			default:
				f.found, _ = e.ids.find(o.Result, l.hash)
				if f.found == 0 {
					f.found = stranger
				}
			}
		}
	}
	return ""
}

// An unseen is an operation that found what no operation before it in the history wrote.
type unseen struct {
	op   int32
	hash uint64
}

// Not a version.
const (
	stranger  = -1 // nobody wrote it
	ambiguous = -2 // it can be taken apart in two ways
	twice     = -3 // an element is in two places
)

// version returns that of a value that was found or expected.
func (e *blockEngine) version(v *string) int32 {
	if v == nil {
		return 0
	}
	if e.words == nil || !e.mayHoldElement(*v) {
		if id := e.ids.version(v); id != 0 {
			return id
		}
		return stranger
	}
	if id, ok := e.made[*v]; ok {
		return id
	}
	id := e.assemble(*v)
	e.made[*v] = id
	return id
}

func (e *blockEngine) mayHoldElement(v string) bool {
	for i := range len(v) {
		if e.leads[v[i]] {
			return true
		}
	}
	return false
}

// assemble finds the version of a value that may hold appended elements: a base
// and one append after the other, each of which made a version.
func (e *blockEngine) assemble(v string) int32 {
	p := e.words.parse(&v)
	switch {
	case p.ways == 0:
		return stranger
	case p.ways > 1:
		return ambiguous
	}
	at := int32(0)
	for i, w := range p.words {
		id := e.ids.version(&w)
		if i == 0 && p.based {
			at = id
			continue
		}
		x := &e.versions[id]
		if !x.linked {
			x.linked = true
			x.pred = at
			e.linker[id] = e.asking
		} else if x.pred != at {
			if e.every {
				e.other[v] = e.linker[id]
			}
			return twice
		}
		at = id
	}
	return at
}

// decide judges a key. With order it also returns a linearization.
func decide(k *keyed, order bool) ruling { return (&blockEngine{ops: k.ops}).decide(k, order) }

func (e *blockEngine) decide(k *keyed, order bool) ruling {
	if why := e.register(k.writes, k.appends, k.blind); why != "" {
		return ruling{verdict: Unknown, why: why}
	}
	e.observe()
	if e.bad != nil {
		return *e.bad
	}
	e.link()
	if e.bad != nil {
		return *e.bad
	}
	blocks := e.chains()
	if e.bad != nil && e.collided == 0 {
		return *e.bad
	}
	e.collide(blocks)
	if e.bad != nil {
		return *e.bad
	}
	r := ruling{verdict: OK}
	for i := range e.versions {
		if v := &e.versions[i]; v.writer >= 0 && e.facts[v.writer].unknown {
			if v.effective {
				r.bounded++
			} else {
				r.dropped++
			}
		}
	}
	if order {
		r.order = e.order(blocks)
	}
	return r
}

// illegal ends the engine with a contradiction between operations.
func (e *blockEngine) illegal(why string, is ...int32) {
	if e.every {
		e.cores = append(e.cores, e.closure(is, 0))
		e.bad = &ruling{verdict: Illegal, why: why}
		return
	}
	if e.bad == nil {
		e.bad = &ruling{verdict: Illegal, why: why, core: e.core(is, 0), whole: e.core(is, maxWhole)}
		e.bad.around = e.complete(is)
	}
}

// unfit ends the engine without an answer, whatever it held for illegal so far.
func (e *blockEngine) unfit(why string) {
	e.bad = &ruling{verdict: Unknown, why: why}
}

// observe takes all that completed operations found.
func (e *blockEngine) observe() {
	for i := range e.facts {
		f := &e.facts[i]
		if !f.observes {
			continue
		}
		v := f.found
		switch {
		case v == ambiguous:
			e.unfit("a value can be taken apart in two ways")
			return
		case v < 0 && e.bad == nil:
			// Go on: what is ambiguous makes even this uncertain.
			if e.every {
				e.bad = &ruling{verdict: Illegal, why: "found an element in two places"}
				e.clashes = append(e.clashes, map[int32]bool{int32(i): true, e.other[*e.ops[i].Result]: true})
				continue
			}
			core := e.strange(int32(i))
			e.bad = &ruling{verdict: Illegal, why: "found a value that no operation wrote", core: core, whole: core, around: core}
			continue
		case v < 0 || e.bad != nil:
			continue
		}
		e.exists(v)
		if f.denied {
			e.illegal("a swap contradicts itself", int32(i))
			continue
		}
		if f.swapped {
			e.versions[f.wrote].linked = true
			e.versions[f.wrote].pred = v
			e.exists(f.wrote)
			continue
		}
		x := &e.versions[v]
		if x.least < 0 || f.ret < e.facts[x.least].ret {
			x.least = int32(i)
		}
		if x.latest < 0 || f.call > e.facts[x.latest].call {
			x.latest = int32(i)
		}
	}
}

func (e *blockEngine) exists(v int32) {
	if x := &e.versions[v]; !x.effective {
		x.effective = true
		e.work = append(e.work, v)
	}
}

// link finds what else must have existed: what versions that did were made of.
func (e *blockEngine) link() {
	e.next = nil
	for len(e.work) > 0 {
		v := e.work[len(e.work)-1]
		e.work = e.work[:len(e.work)-1]
		x := &e.versions[v]
		o := &e.ops[x.writer]
		if o.Kind == history.CAS && !x.linked {
			e.asking = x.writer
			p := e.version(o.Expect)
			switch {
			case p == ambiguous:
				e.unfit("a value can be taken apart in two ways")
				return
			case p == twice && e.every:
				e.clashes = append(e.clashes, e.closure(append(e.witnesses(v), e.other[*o.Expect]), 0))
				e.bad = &ruling{verdict: Illegal, why: "expected an element in two places"}
				return
			case p < 0: // it cannot have swapped, and yet its value was seen
				e.illegal("found what a swap cannot have written", e.witnesses(v)...)
				return
			}
			x.linked = true
			x.pred = p
		}
		if x.linked {
			e.exists(x.pred)
		}
	}
	e.next = nil // there are more now
	for v := 1; v < len(e.versions); v++ {
		x := &e.versions[v]
		if !x.effective || !x.linked {
			continue
		}
		p := &e.versions[x.pred]
		if p.succ != 0 {
			is := append(e.witnesses(p.succ), e.witnesses(int32(v))...)
			if p.writer >= 0 {
				is = append(is, p.writer)
			}
			e.illegal("two writes follow the same version", is...)
			if e.every {
				continue
			}
			return
		}
		p.succ = int32(v)
	}
}

// witnesses are the operations that show that a version existed: its writer and a reader
// of it, or who made something of it. Who shows that the latter took effect, [blockEngine.closure]
// asks next.
func (e *blockEngine) witnesses(v int32) []int32 {
	x := &e.versions[v]
	out := []int32{}
	if x.writer >= 0 {
		out = append(out, x.writer)
	}
	if x.least >= 0 {
		return append(out, x.least)
	}
	if x.writer < 0 || e.ops[x.writer].completed() && e.ops[x.writer].Kind != history.Append {
		return out
	}
	if e.next == nil {
		e.next = make([]int32, len(e.versions))
		for u := range e.versions {
			if y := &e.versions[u]; y.effective && y.linked {
				e.next[y.pred] = int32(u)
			}
		}
	}
	if u := e.next[v]; u != 0 { // an unknown write or an append: something was made of it
		out = append(out, e.versions[u].writer)
	}
	return out
}

// ever is before all times.
const ever = int64(math.MinInt64)

// A span is a block: its first version, f and s and the operations that have them.
type span struct {
	root     int32 // -1: an append that nobody saw, which is a block of its own
	f, s     int64
	fOp, sOp int32
}

// chains checks the versions of each chain against each other, and returns the blocks:
// the chains that do not contradict themselves.
func (e *blockEngine) chains() []span {
	n := 0
	for root := range e.versions {
		if x := &e.versions[root]; !x.linked || !x.effective {
			n++
		}
	}
	out := make([]span, 0, n)
chains:
	for root := range e.versions {
		x := &e.versions[root]
		switch {
		case !x.effective:
			// An acknowledged append that nobody saw took effect at the end of some
			// block, where what follows is a put: it stands alone.
			if f := &e.facts[x.writer]; f.appends && !f.unknown {
				out = append(out, span{-1, f.ret, f.call, x.writer, x.writer})
			}
			continue
		case x.linked:
			continue
		}
		b := span{root: int32(root), f: math.MaxInt64, s: ever, fOp: -1, sOp: -1}
		if root == 0 {
			b.f = ever
		}
		for v := int32(root); ; {
			x := &e.versions[v]
			x.visited = true
			if x.writer >= 0 {
				f := &e.facts[x.writer]
				if f.ret < b.s {
					e.breaks(v, x.writer, b.sOp)
					continue chains
				}
				b.cover(f, f, x.writer, x.writer)
			}
			if x.least >= 0 {
				first := &e.facts[x.least]
				if first.ret < b.s {
					e.breaks(v, x.least, b.sOp)
					continue chains
				}
				b.cover(first, &e.facts[x.latest], x.least, x.latest)
			}
			if x.succ == 0 {
				break
			}
			v = x.succ
		}
		if b.sOp >= 0 { // who touched the absent value at the start, if anybody
			out = append(out, b)
		}
	}
	for v := range e.versions {
		if x := &e.versions[v]; x.effective && !x.visited {
			e.illegal("writes are made of each other", e.circle(int32(v))...)
			return nil
		}
	}
	return out
}

// breaks notes that i, of version v, returned before by was called, of what v was made of or
// of its write. The other chains are looked at, too, to tell the best.
func (e *blockEngine) breaks(v, i, by int32) {
	for u := v; u != 0; u = e.versions[u].succ { // not looked at, but no circle
		e.versions[u].visited = true
	}
	e.collided++
	if e.collided <= maxCollisions {
		is := append(e.path(by, v), i, by)
		e.hits = append(e.hits, is...)
		e.illegal("one returned before what it was made of, or found, was called", is...)
	}
}

// cover takes in the earliest return and the latest call of some more operations.
func (b *span) cover(first, last *fact, fOp, sOp int32) {
	if first.ret < b.f {
		b.f = first.ret
		b.fOp = fOp
	}
	if last.call > b.s {
		b.s = last.call
		b.sOp = sOp
	}
}

// path are the writers of the versions from that of an operation to v.
func (e *blockEngine) path(from, v int32) []int32 { return e.ancestry(e.facts[from].version(), v) }

func (e *blockEngine) ancestry(start, v int32) (out []int32) {
	for {
		if w := e.versions[v].writer; w >= 0 {
			out = append(out, w)
		}
		if v == start || !e.versions[v].linked {
			return out
		}
		v = e.versions[v].pred
	}
}

func (e *blockEngine) circle(v int32) (out []int32) {
	for seen := map[int32]bool{}; !seen[v]; v = e.versions[v].pred {
		seen[v] = true
		out = append(out, e.witnesses(v)...)
		if !e.versions[v].linked {
			break
		}
	}
	return out
}

// collide looks for two blocks that must each precede the other.
func (e *blockEngine) collide(blocks []span) {
	forward := make([]span, 0, len(blocks))
	for _, b := range blocks {
		if b.f < b.s {
			forward = append(forward, b)
		}
	}
	slices.SortFunc(forward, func(a, b span) int { return cmp.Or(cmp.Compare(a.f, b.f), cmp.Compare(a.s, b.s)) })
	e.told = map[int32]bool{}
	defer e.tell()
	longest := 0 // of those so far, the one that lasts longest
	for i := 1; i < len(forward); i++ {
		a, b := forward[longest], forward[i]
		if b.f < a.s {
			e.collision(a, b)
		}
		if b.s > a.s {
			longest = i
		}
	}
	near := 0
	for _, b := range blocks {
		if b.f < b.s {
			continue
		}
		// The last forward block that must precede it, near that of the block before.
		low, high := near, near
		for step := 1; low > 0 && forward[low-1].f >= b.s; step *= 2 {
			low = max(low-step, 0)
		}
		for step := 1; high < len(forward) && forward[high].f < b.s; step *= 2 {
			high = min(high+step, len(forward))
		}
		i, _ := slices.BinarySearchFunc(forward[low:high], b.s, func(a span, s int64) int { return cmp.Compare(a.f, s) })
		i += low
		near = i
		if i > 0 && b.f < forward[i-1].s {
			e.collision(forward[i-1], b)
		}
	}
}

// maxCollisions is how many collisions are looked at to find the one that is best to tell.
const maxCollisions = 32

// order returns a linearization: the blocks by the middle of f and s, in each
// the versions of its chain, and of each its write and then its reads by call.
func (e *blockEngine) order(blocks []span) []int32 {
	readers := make([][]int32, len(e.versions))
	for i := range e.facts {
		if f := &e.facts[i]; f.observes && !f.writes {
			readers[f.found] = append(readers[f.found], int32(i))
		}
	}
	slices.SortStableFunc(blocks, func(a, b span) int {
		if (a.root == 0) != (b.root == 0) {
			return cmp.Compare(min(uint32(a.root), 1), min(uint32(b.root), 1)) // version 0 is first
		}
		ah, al := sum(a.f, a.s)
		bh, bl := sum(b.f, b.s)
		return cmp.Or(cmp.Compare(ah, bh), cmp.Compare(al, bl))
	})
	out := make([]int32, 0, len(e.ops))
	for _, b := range blocks {
		if b.root < 0 {
			out = append(out, b.fOp)
			continue
		}
		for v := b.root; ; v = e.versions[v].succ {
			x := &e.versions[v]
			if x.writer >= 0 {
				out = append(out, x.writer)
			}
			rs := readers[v]
			slices.SortStableFunc(rs, func(a, b int32) int { return cmp.Compare(e.facts[a].call, e.facts[b].call) })
			out = append(out, rs...)
			if x.succ == 0 {
				break
			}
		}
	}
	return out
}

// sum adds two times without overflow, as a number of two words that compares.
func sum(a, b int64) (hi int64, lo uint64) {
	l, carry := bits.Add64(uint64(a), uint64(b), 0)
	return a>>63 + b>>63 + int64(carry), l
}

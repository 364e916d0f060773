package checker

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"brownout/internal/history"
)

// The block engine decides a key whose written values are unique. It is exact and takes O(n log n) time, regardless of
// the number of clients and of unknown outcomes.
//
// A version is a state of the key: the initial absent value, the value of a put or a delete, or the result of applying
// a swap or an append to the previous version. Because values are unique, a read identifies its version, and a swap or
// an append identifies its predecessor. Versions that are linked in this way form a chain. A chain with its operations
// is called a block: in any linearization its versions follow each other with no other write in between, because each
// version must last until its successor is derived from it. Let f be the earliest return (minReturn) and s the latest
// call (maxCall) of a block's operations. Block A must precede block B if and only if f(A) < s(B). The key is
// linearizable if and only if all of the following hold:
//
//   - Every observed value was written, no version is produced twice or has two successors, and every chain begins with
//     a put, a delete or the absent value.
//   - Along each chain, no operation returned before an operation of an earlier version was called.
//   - No two blocks must each precede the other. Such a pair is called a collision.
//
// Sorting the blocks by f+s then gives a linearization: if A must precede B, then f(A) < s(B) and not f(B) < s(A), so
// f+s is smaller for A than for B. (Blocks are the zones of Gibbons and Korach, SIAM J. Comput. 26, 1997, and of Golab,
// Li and Shah, PODC 2011, with chains of read-modify-writes in place of single writes.)
//
// A write with an unknown outcome that was never observed can be dropped. If it took effect in some linearization, no
// operation that depends on the state came between it and the next put, so dropping it changes no result. If such a
// write was observed, it did take effect, but its own return time is no constraint. A version counts as observed if a
// completed operation found it, if a swap that took effect expected it, or if an observed version is derived from it.
//
// The engine cannot decide a key that has a blind cas (a refused swap that did not return the value it found), a delete
// without a tombstone, a value that is written twice, or a value that can be parsed into writes in two ways.

// A blockResult is the block engine's result for one key.
type ruling struct {
	verdict Verdict // Unknown if the block engine cannot decide the key
	why     string  // the reason for an Unknown or Illegal verdict
	core    []op    // if Illegal: operations that are not linearizable by themselves, see [blockEngine.buildCore]
	whole   []op    // if Illegal: core plus the writes that its versions derive from, up to a size limit
	around  []op    // if Illegal: the first contradictions and the writes they derive from; nil if too many
	more    int     // if Illegal: the number of contradictions that relevantOps leaves out
	dropped int     // the number of writes with an unknown outcome that were left out
	bounded int     // the number of writes with an unknown outcome that took effect
	order   []int32 // if OK and requested: the indexes of the operations in linearization order
}

// A versionNode is one version (state) of a key in the block engine. Version 0 is the initial absent value.
type kept struct {
	writer int32 // the index of the operation that wrote the version; -1 for version 0
	// pred and succ are the previous and the next version in the chain. pred is valid only if linked is set. succ is 0
	// if there is no successor, since version 0 never follows another version.
	pred, succ int32
	linked     bool // set once pred is known; the writer is then a swap or an append
	effective  bool // set if the version certainly existed
	visited    bool
	least      int32 // the index of the reader with the earliest return, or -1 if there is no reader
	latest     int32 // the index of the reader with the latest call, or -1 if there is no reader
}

// A packedOp holds the fields of an operation that the block engine needs. It is compact, for cache locality on
// histories with millions of operations.
type fact struct {
	call, ret int64
	wrote     int32 // the version that the operation wrote; valid if writes is set
	found     int32 // the version that the operation found; valid if observes is set
	writes    bool
	observes  bool
	swapped   bool
	denied    bool // set for a cas that swapped on a mismatch, or did not swap on a match
	appends   bool
	unknown   bool // set if the outcome is unknown
}

// version returns the version that the operation wrote or, if it does not write, the version that it read.
func (f *fact) version() int32 {
	if f.writes {
		return f.wrote
	}
	return f.found
}

// A blockEngine holds the state of the block algorithm for one key. Operations are identified by their index in ops,
// and versions by their index in versions.
type blockEngine struct {
	ops      []op
	facts    []fact
	ids      *table // maps each written value or appended element to its version
	versions []kept
	words    *words           // parses observed values; nil unless the key has appends
	leads    [256]bool        // marks the first byte of each appended element
	made     map[string]int32 // caches the version of each observed value, if the key has appends
	work     []int32          // versions known to exist, whose predecessors are still to be examined
	hits     []int32          // the operations involved in the collisions found so far
	collided int
	told     map[int32]bool // blocks that are part of a collision, keyed by their minReturnOp
	asking   int32          // the operation whose value is being parsed
	linker   []int32        // by version, if the key has appends: the operation whose value revealed pred
	next     []int32        // by version: a version derived from it; built on demand by witnesses
	bad      *ruling

	// If collectAll is set, the engine collects contradictions in the fields below instead of building a counterexample
	// for the first one.
	every   bool
	cores   []map[int32]bool // for each contradiction, the set of operations involved
	clashes []map[int32]bool // like cores, but the value that each operation found is always relevant
	other   map[string]int32 // by value with a misplaced element: the operation that found the element elsewhere
}

// registerVersions assigns a version to every write and looks up the version of every value that was read. It returns a
// reason if the engine cannot decide the key, and "" otherwise.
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
				// An acknowledged put or delete certainly created its version, even if no read observed it.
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

// A deferredLookup is a read whose version is looked up after all writes are registered. Either the write comes later
// in the history, or the value may contain appended elements.
type unseen struct {
	op   int32
	hash uint64
}

// These negative numbers take the place of a version if a value has none.
const (
	stranger  = -1 // no operation wrote the value
	ambiguous = -2 // the value can be parsed into writes in two ways
	twice     = -3 // an appended element was also observed after a different predecessor
)

// versionOf returns the version of a value that was found or expected, or one of the negative constants above.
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

// parseVersion returns the version of a value that may consist of a base and appended elements. It links the version of
// each append to its predecessor.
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

// decideByBlocks decides a key with the block engine. If order is set, an OK result includes a linearization.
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

// recordContradiction marks the key as illegal because the given operations contradict each other. Only the first
// contradiction is kept, unless collectAll is set.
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

// giveUp sets the verdict to Unknown. It overrides any contradiction found so far.
func (e *blockEngine) unfit(why string) {
	e.bad = &ruling{verdict: Unknown, why: why}
}

// applyObservations processes the values that completed operations found. It marks their versions as effective, links
// each successful swap to its predecessor, and records each version's first and last reader.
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
			// Keep scanning after this violation: an ambiguous value later on turns the verdict into Unknown.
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

// markEffective records that version v existed, and queues it so that linkVersions examines its predecessor.
func (e *blockEngine) exists(v int32) {
	if x := &e.versions[v]; !x.effective {
		x.effective = true
		e.work = append(e.work, v)
	}
}

// linkVersions marks the predecessors of all effective versions as effective too, and then sets each version's
// successor.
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
			case p < 0: // the swap expected an impossible value, yet its new value was observed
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
	e.next = nil // invalidate the cache, since more versions are linked by this point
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

// witnesses returns the operations that prove that version v existed: its writer, plus a reader of v or the writer of a
// version derived from v. [blockEngine.closure] adds the proof that the latter write took effect.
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
	if u := e.next[v]; u != 0 { // a successor proves that an unknown write or an append took effect
		out = append(out, e.versions[u].writer)
	}
	return out
}

// minTime is earlier than every timestamp.
const ever = int64(math.MinInt64)

// A blockSpan summarizes a block: its first version, the earliest return and the latest call of its operations, and the
// two operations that have those times.
type span struct {
	root     int32 // the first version, or -1 for an unobserved append, which forms its own block
	f, s     int64
	fOp, sOp int32
}

// buildBlocks checks the order of the operations along each chain, and returns a block for each chain that has no
// internal contradiction.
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
			// An acknowledged append that was never observed took effect at the end of some block, just before a put.
			// It forms a block of its own.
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
		if b.sOp >= 0 { // skip the initial version if no operation observed it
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

// recordChainViolation records that operation i of version v returned before operation earlier was called, although
// earlier wrote v or belongs to a predecessor of v. The caller goes on to the other chains, so that the clearest
// conflict can be reported.
func (e *blockEngine) breaks(v, i, by int32) {
	for u := v; u != 0; u = e.versions[u].succ { // so that the rest of the chain is not taken for a cycle
		e.versions[u].visited = true
	}
	e.collided++
	if e.collided <= maxCollisions {
		is := append(e.path(by, v), i, by)
		e.hits = append(e.hits, is...)
		e.illegal("one returned before what it was made of, or found, was called", is...)
	}
}

// extend updates the block's earliest return with operation first, and its latest call with operation last.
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

// writersFromOp returns the writers of the versions from the version of operation from up to version v.
func (e *blockEngine) path(from, v int32) []int32 { return e.ancestry(e.facts[from].version(), v) }

// writersBetween returns the writers of version v and of its predecessors, back to version start or to the beginning of
// the chain.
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

// cycleWitnesses returns the witnesses of version v and of its predecessors, which form a cycle.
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

// findCollisions looks for pairs of blocks that must each precede the other. A forward block is one whose earliest
// return is before its latest call.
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
	longest := 0 // the index of the forward block with the latest call so far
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
		// Find the last forward block that must precede b. Start from the result for the previous block, which is
		// usually close.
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

// maxCollisions limits the collisions that are examined to find the clearest one to report.
const maxCollisions = 32

// linearization returns the operations in a valid order. Blocks are sorted by the midpoint of minReturn and maxCall.
// Within a block, the versions follow the chain. Each version's write comes first, followed by its reads in call order.
func (e *blockEngine) order(blocks []span) []int32 {
	readers := make([][]int32, len(e.versions))
	for i := range e.facts {
		if f := &e.facts[i]; f.observes && !f.writes {
			readers[f.found] = append(readers[f.found], int32(i))
		}
	}
	slices.SortStableFunc(blocks, func(a, b span) int {
		if (a.root == 0) != (b.root == 0) {
			return cmp.Compare(min(uint32(a.root), 1), min(uint32(b.root), 1)) // version 0 comes first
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

// addTimes returns a+b as a 128-bit number, so that the sum cannot overflow. Compare results by hi, then by lo.
func sum(a, b int64) (hi int64, lo uint64) {
	l, carry := bits.Add64(uint64(a), uint64(b), 0)
	return a>>63 + b>>63 + int64(carry), l
}

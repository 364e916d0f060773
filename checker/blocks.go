package checker

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"brownout/internal/history"
)

// The block engine decides whether a key with unique written values is linearizable. It is exact and takes O(n log n)
// time, regardless of the number of clients and of unknown outcomes.
//
// A version is a state of the key: the initial absent value, the value of a put or a delete, or the result of applying
// a swap (a successful compare-and-swap, or cas) or an append to the previous version. Because values are unique, a
// read identifies its version, and a swap or an append identifies its predecessor. Versions that are linked in this way
// form a chain. A chain with its operations is called a block: in any linearization its versions follow each other with
// no other write in between, because each version must last until its successor is derived from it. Let f be the
// earliest return (minReturn) and s the latest call (maxCall) of a block's operations. Block A must precede block B if
// and only if f(A) < s(B). The key is linearizable if and only if all of the following hold:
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
// The engine cannot decide a key that has a rejected cas that did not return the value it found, a delete without a
// tombstone, a value that is written twice, or a value that can be parsed into writes in two ways.

// A blockResult is the block engine's result for one key.
type blockResult struct {
	verdict Verdict // Unknown if the block engine cannot decide the key
	reason  string  // the reason for an Unknown or Illegal verdict
	// counterexample holds a few operations that are not linearizable by themselves, if the verdict is Illegal. See
	// [blockEngine.buildCounterexample].
	counterexample []op
	// fullCounterexample is counterexample plus the earlier writes that its values are built on, up to a size limit.
	fullCounterexample []op
	// relevantOps holds the operations of the first contradictions and the earlier writes that their values are built
	// on. It is nil if there are too many, or if the verdict is not Illegal.
	relevantOps           []op
	omittedContradictions int     // the number of contradictions that relevantOps leaves out
	droppedUnknownWrites  int     // the number of writes with an unknown outcome that were left out
	appliedUnknownWrites  int     // the number of writes with an unknown outcome that took effect
	linearization         []int32 // the operation indexes in a valid order; set only on request, for OK
}

// A versionNode is one version (state) of a key in the block engine. Version 0 is the initial absent value.
type versionNode struct {
	writer int32 // the index of the operation that wrote the version; -1 for version 0
	// pred and succ are the previous and the next version in the chain. pred is valid only if hasPred is set. succ is 0
	// if there is no successor, since version 0 never follows another version.
	pred, succ  int32
	hasPred     bool // set once pred is known; the writer is then a cas or an append
	existed     bool // set if the version certainly existed
	visited     bool
	firstReader int32 // the index of the reader with the earliest return, or -1 if there is no reader
	lastReader  int32 // the index of the reader with the latest call, or -1 if there is no reader
}

// A packedOp holds the fields of an operation that the block engine needs. It is compact, for cache locality on
// histories with millions of operations.
type packedOp struct {
	call, ret       int64
	writtenVersion  int32 // the version that the operation wrote; valid if mayWrite is set
	foundVersion    int32 // the version that the operation found; valid if observesState is set
	mayWrite        bool
	observesState   bool
	swapped         bool
	inconsistentCAS bool // set for a cas that swapped on a mismatch, or did not swap on a match
	isAppend        bool
	outcomeUnknown  bool // set if the outcome is unknown
}

// version returns the version that the operation wrote or, if it does not write, the version that it read.
func (o *packedOp) version() int32 {
	if o.mayWrite {
		return o.writtenVersion
	}
	return o.foundVersion
}

// A blockEngine holds the state of the block algorithm for one key. Operations are identified by their index in ops,
// and versions by their index in versions.
type blockEngine struct {
	ops               []op
	packedOps         []packedOp
	table             *versionTable // maps each written value or appended element to its version
	versions          []versionNode
	values            *valueIndex      // parses observed values; nil unless the key has appends
	elementFirstBytes [256]bool        // marks the first byte of each appended element
	versionByValue    map[string]int32 // caches the version of each observed value, if the key has appends
	// the versions that are known to have existed, and whose predecessors have not been examined yet
	worklist       []int32
	collisionOps   []int32 // the operations that prove the ordering contradictions (collisions) found so far
	numCollisions  int
	collidedBlocks map[int32]bool // the blocks that are already part of a reported pair, keyed by their minReturnOp
	parsingOp      int32          // the operation whose value is being parsed
	// predRevealedBy holds, for each version, the operation whose result showed the version's predecessor. It is nil
	// unless the key has appends.
	predRevealedBy []int32
	// anySuccessor holds, for each version, some version that is derived from it. opsProvingVersion builds it on
	// demand.
	anySuccessor []int32
	failure      *blockResult

	// If collectAll is set, the engine collects contradictions in the fields below instead of building a counterexample
	// for the first one.
	collectAll     bool
	contradictions []map[int32]bool // for each contradiction, the set of operations involved
	// misplacedElementOps holds a set of operations for each appended element that was found in two positions. Unlike
	// in contradictions, the value that each operation found is always relevant.
	misplacedElementOps []map[int32]bool
	// otherPositionReader maps a value that contains a misplaced element to the operation that found the element in
	// another position.
	otherPositionReader map[string]int32
}

// registerVersions assigns a version to every write and looks up the version of every value that was read. It returns a
// reason if the engine cannot decide the key, and "" otherwise.
func (e *blockEngine) registerVersions(writes int, appends, hasCASWithoutResult bool) (why string) {
	if hasCASWithoutResult {
		return "a refused swap did not say what it found"
	}
	n := writes + 1
	e.packedOps = make([]packedOp, len(e.ops))
	e.table = newVersionTable(n)
	e.versions = make([]versionNode, 1, n)
	e.versions[0] = versionNode{writer: -1, existed: true, firstReader: -1, lastReader: -1}
	var deferred []deferredLookup
	for from := 0; from < len(e.ops); from += lookupBatchSize {
		batch := e.ops[from:min(from+lookupBatchSize, len(e.ops))]
		var wrote, found [lookupBatchSize]uint64
		var texts [2 * lookupBatchSize]*string
		for i := range batch {
			texts[2*i], texts[2*i+1] = batch[i].Value, batch[i].Result
		}
		e.table.prefetchValues(texts[:2*len(batch)])
		for i := range batch {
			o := &batch[i]
			f := &e.packedOps[from+i]
			*f = packedOp{
				call: o.Call, ret: o.ret, mayWrite: o.mayWrite(), observesState: o.observesState(), swapped: o.Swapped,
				isAppend: o.Kind == history.Append, outcomeUnknown: !o.completed(),
			}
			switch {
			case !f.mayWrite:
			case o.Value == nil:
				return "a delete left no tombstone"
			case *o.Value == "":
				return "an empty value"
			default:
				wrote[i] = e.table.hash(o.Value)
			}
			if f.observesState && o.Result != nil && !appends {
				found[i] = e.table.hash(o.Result)
			}
			f.inconsistentCAS = o.Kind == history.CAS && f.observesState && equalValues(o.Expect, o.Result) != o.Swapped
		}
		e.table.prefetchSlots(wrote[:len(batch)])
		e.table.prefetchSlots(found[:len(batch)])
		for i := range batch {
			o := &batch[i]
			f := &e.packedOps[from+i]
			if f.mayWrite {
				f.writtenVersion = e.table.add(o.Value, wrote[i])
				if f.writtenVersion == 0 {
					return "a value is written twice"
				}
				// An acknowledged put or delete certainly created its version, even if no read observed that version.
				overwrites := o.Kind == history.Put || o.Kind == history.Delete
				e.versions = append(e.versions, versionNode{
					writer: int32(from + i), existed: overwrites && o.completed(),
					firstReader: -1, lastReader: -1,
				})
			}
			if f.observesState && o.Result != nil {
				if !appends {
					f.foundVersion, _ = e.table.find(o.Result, found[i])
				}
				if f.foundVersion == 0 {
					deferred = append(deferred, deferredLookup{int32(from + i), found[i]})
				}
			}
		}
	}
	if appends {
		e.values = newEngineValueIndex(e)
		e.predRevealedBy = make([]int32, len(e.versions))
		e.otherPositionReader = map[string]int32{}
		e.versionByValue = map[string]int32{}
	}
	for batch := range slices.Chunk(deferred, lookupBatchSize) {
		var hashes [lookupBatchSize]uint64
		for i, l := range batch {
			hashes[i] = l.hash
		}
		e.table.prefetchSlots(hashes[:len(batch)])
		for _, l := range batch {
			f := &e.packedOps[l.op]
			o := &e.ops[l.op]
			switch {
			case appends:
				e.parsingOp = l.op
				f.foundVersion = e.versionOf(o.Result)
			default:
				f.foundVersion, _ = e.table.find(o.Result, l.hash)
				if f.foundVersion == 0 {
					f.foundVersion = unwrittenValue
				}
			}
		}
	}
	return ""
}

// A deferredLookup is a read whose version is looked up after all writes are registered. Either the write comes later
// in the history, or the value may contain appended elements.
type deferredLookup struct {
	op   int32
	hash uint64
}

// These negative numbers take the place of a version if a value has none.
const (
	unwrittenValue   = -1 // no operation wrote the value
	ambiguousValue   = -2 // the value can be parsed into writes in two ways
	misplacedElement = -3 // an appended element was also observed after a different predecessor
)

// versionOf returns the version of a value that was found or expected. If there is no such version, it returns
// unwrittenValue, ambiguousValue or misplacedElement.
func (e *blockEngine) versionOf(v *string) int32 {
	if v == nil {
		return 0
	}
	if e.values == nil || !e.mayContainAppendedElement(*v) {
		if id := e.table.version(v); id != 0 {
			return id
		}
		return unwrittenValue
	}
	if id, ok := e.versionByValue[*v]; ok {
		return id
	}
	id := e.parseVersion(*v)
	e.versionByValue[*v] = id
	return id
}

func (e *blockEngine) mayContainAppendedElement(v string) bool {
	for i := range len(v) {
		if e.elementFirstBytes[v[i]] {
			return true
		}
	}
	return false
}

// parseVersion returns the version of a value that may consist of a put's value followed by appended elements. It links
// the version of each append to its predecessor.
func (e *blockEngine) parseVersion(v string) int32 {
	p := e.values.parse(&v)
	switch {
	case p.parseCount == 0:
		return unwrittenValue
	case p.parseCount > 1:
		return ambiguousValue
	}
	at := int32(0)
	for i, w := range p.parts {
		id := e.table.version(&w)
		if i == 0 && p.hasBase {
			at = id
			continue
		}
		x := &e.versions[id]
		if !x.hasPred {
			x.hasPred = true
			x.pred = at
			e.predRevealedBy[id] = e.parsingOp
		} else if x.pred != at {
			if e.collectAll {
				e.otherPositionReader[v] = e.predRevealedBy[id]
			}
			return misplacedElement
		}
		at = id
	}
	return at
}

// decideByBlocks uses a [blockEngine] to decide whether a key is linearizable. If order is set, an OK result includes a
// linearization.
func decideByBlocks(k *keyHistory, order bool) blockResult {
	return (&blockEngine{ops: k.ops}).decide(k, order)
}

func (e *blockEngine) decide(k *keyHistory, order bool) blockResult {
	if why := e.registerVersions(k.numWrites, k.hasAppends, k.hasCASWithoutResult); why != "" {
		return blockResult{verdict: Unknown, reason: why}
	}
	e.applyObservations()
	if e.failure != nil {
		return *e.failure
	}
	e.linkVersions()
	if e.failure != nil {
		return *e.failure
	}
	blocks := e.buildBlocks()
	if e.failure != nil && e.numCollisions == 0 {
		return *e.failure
	}
	e.findCollisions(blocks)
	if e.failure != nil {
		return *e.failure
	}
	r := blockResult{verdict: OK}
	for i := range e.versions {
		if v := &e.versions[i]; v.writer >= 0 && e.packedOps[v.writer].outcomeUnknown {
			if v.existed {
				r.appliedUnknownWrites++
			} else {
				r.droppedUnknownWrites++
			}
		}
	}
	if order {
		r.linearization = e.buildLinearization(blocks)
	}
	return r
}

// recordContradiction marks the key as illegal because the given operations contradict each other. Only the first
// contradiction is kept, unless collectAll is set.
func (e *blockEngine) recordContradiction(why string, indexes ...int32) {
	if e.collectAll {
		e.contradictions = append(e.contradictions, e.withSupportingOps(indexes, 0))
		e.failure = &blockResult{verdict: Illegal, reason: why}
		return
	}
	if e.failure == nil {
		e.failure = &blockResult{
			verdict: Illegal, reason: why, counterexample: e.buildCounterexample(indexes, 0),
			fullCounterexample: e.buildCounterexample(indexes, maxCounterexampleOps),
		}
		e.failure.relevantOps = e.withAncestors(indexes)
	}
}

// giveUp sets the verdict to Unknown. It overrides any contradiction found so far.
func (e *blockEngine) giveUp(why string) {
	e.failure = &blockResult{verdict: Unknown, reason: why}
}

// applyObservations processes the values that completed operations found. It marks their versions as having existed,
// links each successful cas to its predecessor, and records each version's first and last reader.
func (e *blockEngine) applyObservations() {
	for i := range e.packedOps {
		f := &e.packedOps[i]
		if !f.observesState {
			continue
		}
		v := f.foundVersion
		switch {
		case v == ambiguousValue:
			e.giveUp("a value can be taken apart in two ways")
			return
		case v < 0 && e.failure == nil:
			// Keep scanning after this violation: an ambiguous value later on turns the verdict into Unknown.
			if e.collectAll {
				e.failure = &blockResult{verdict: Illegal, reason: "found an element in two places"}
				e.misplacedElementOps = append(e.misplacedElementOps,
					map[int32]bool{int32(i): true, e.otherPositionReader[*e.ops[i].Result]: true})
				continue
			}
			core := e.unwrittenValueCounterexample(int32(i))
			e.failure = &blockResult{
				verdict: Illegal, reason: "found a value that no operation wrote", counterexample: core,
				fullCounterexample: core, relevantOps: core,
			}
			continue
		case e.failure != nil:
			continue
		}
		e.markExisted(v)
		if f.inconsistentCAS {
			e.recordContradiction("a swap contradicts itself", int32(i))
			continue
		}
		if f.swapped {
			e.versions[f.writtenVersion].hasPred = true
			e.versions[f.writtenVersion].pred = v
			e.markExisted(f.writtenVersion)
			continue
		}
		x := &e.versions[v]
		if x.firstReader < 0 || f.ret < e.packedOps[x.firstReader].ret {
			x.firstReader = int32(i)
		}
		if x.lastReader < 0 || f.call > e.packedOps[x.lastReader].call {
			x.lastReader = int32(i)
		}
	}
}

// markExisted records that version v existed, and queues it so that linkVersions examines its predecessor.
func (e *blockEngine) markExisted(v int32) {
	if x := &e.versions[v]; !x.existed {
		x.existed = true
		e.worklist = append(e.worklist, v)
	}
}

// linkVersions marks the predecessor of each version that existed as having existed too, and then sets each version's
// successor.
func (e *blockEngine) linkVersions() {
	for len(e.worklist) > 0 {
		v := e.worklist[len(e.worklist)-1]
		e.worklist = e.worklist[:len(e.worklist)-1]
		x := &e.versions[v]
		o := &e.ops[x.writer]
		if o.Kind == history.CAS && !x.hasPred {
			e.parsingOp = x.writer
			p := e.versionOf(o.Expect)
			switch {
			case p == ambiguousValue:
				e.giveUp("a value can be taken apart in two ways")
				return
			case p == misplacedElement && e.collectAll:
				e.misplacedElementOps = append(e.misplacedElementOps,
					e.withSupportingOps(append(e.opsProvingVersion(v), e.otherPositionReader[*o.Expect]), 0))
				e.failure = &blockResult{verdict: Illegal, reason: "expected an element in two places"}
				return
			case p < 0: // the cas expected an impossible value, yet its new value was observed
				e.recordContradiction("found what a swap cannot have written", e.opsProvingVersion(v)...)
				return
			}
			x.hasPred = true
			x.pred = p
		}
		if x.hasPred {
			e.markExisted(x.pred)
		}
	}
	for v := 1; v < len(e.versions); v++ {
		x := &e.versions[v]
		if !x.existed || !x.hasPred {
			continue
		}
		p := &e.versions[x.pred]
		if p.succ != 0 {
			indexes := append(e.opsProvingVersion(p.succ), e.opsProvingVersion(int32(v))...)
			if p.writer >= 0 {
				indexes = append(indexes, p.writer)
			}
			e.recordContradiction("two writes follow the same version", indexes...)
			if e.collectAll {
				continue
			}
			return
		}
		p.succ = int32(v)
	}
}

// opsProvingVersion returns the operations that prove that version v existed: its writer, plus a reader of v or the
// writer of a version derived from v. [blockEngine.withSupportingOps] adds the proof that the latter write took effect.
func (e *blockEngine) opsProvingVersion(v int32) []int32 {
	x := &e.versions[v]
	out := []int32{}
	if x.writer >= 0 {
		out = append(out, x.writer)
	}
	if x.firstReader >= 0 {
		return append(out, x.firstReader)
	}
	if x.writer < 0 || (e.ops[x.writer].completed() && e.ops[x.writer].Kind != history.Append) {
		return out
	}
	if e.anySuccessor == nil {
		e.anySuccessor = make([]int32, len(e.versions))
		for u := range e.versions {
			if y := &e.versions[u]; y.existed && y.hasPred {
				e.anySuccessor[y.pred] = int32(u)
			}
		}
	}
	// No read observed v, so use a version derived from v as the proof that v's write took effect.
	if u := e.anySuccessor[v]; u != 0 {
		out = append(out, e.versions[u].writer)
	}
	return out
}

// minTime is earlier than every timestamp.
const minTime = int64(math.MinInt64)

// A blockSpan summarizes a block, which is a chain of versions that are derived from each other. It holds the first
// version, the earliest return and the latest call of the chain's operations, and the operations with those two times.
type blockSpan struct {
	root                   int32 // the first version, or -1 for an unobserved append, which forms its own block
	minReturn, maxCall     int64
	minReturnOp, maxCallOp int32
}

// buildBlocks checks the order of the operations along each chain of derived versions. It returns a blockSpan for each
// chain that has no internal contradiction.
func (e *blockEngine) buildBlocks() []blockSpan {
	n := 0
	for root := range e.versions {
		if x := &e.versions[root]; !x.hasPred || !x.existed {
			n++
		}
	}
	out := make([]blockSpan, 0, n)
chains:
	for root := range e.versions {
		x := &e.versions[root]
		switch {
		case !x.existed:
			// An acknowledged append that was never observed took effect at the end of some chain of versions, just
			// before a put. It gets a blockSpan of its own.
			if f := &e.packedOps[x.writer]; f.isAppend && !f.outcomeUnknown {
				out = append(out, blockSpan{-1, f.ret, f.call, x.writer, x.writer})
			}
			continue
		case x.hasPred:
			continue
		}
		b := blockSpan{root: int32(root), minReturn: math.MaxInt64, maxCall: minTime, minReturnOp: -1, maxCallOp: -1}
		if root == 0 {
			b.minReturn = minTime
		}
		for v := int32(root); ; {
			x := &e.versions[v]
			x.visited = true
			if x.writer >= 0 {
				f := &e.packedOps[x.writer]
				if f.ret < b.maxCall {
					e.recordChainViolation(v, x.writer, b.maxCallOp)
					continue chains
				}
				b.extend(f, f, x.writer, x.writer)
			}
			if x.firstReader >= 0 {
				first := &e.packedOps[x.firstReader]
				if first.ret < b.maxCall {
					e.recordChainViolation(v, x.firstReader, b.maxCallOp)
					continue chains
				}
				b.extend(first, &e.packedOps[x.lastReader], x.firstReader, x.lastReader)
			}
			if x.succ == 0 {
				break
			}
			v = x.succ
		}
		if b.maxCallOp >= 0 { // skip the initial version if no operation observed it
			out = append(out, b)
		}
	}
	for v := range e.versions {
		if x := &e.versions[v]; x.existed && !x.visited {
			e.recordContradiction("writes are made of each other", e.opsProvingCycle(int32(v))...)
			return nil
		}
	}
	return out
}

// recordChainViolation records that operation i of version v returned before operation earlier was called, although
// earlier wrote v or belongs to a predecessor of v. The caller goes on to the other chains of versions, so that the
// clearest conflict can be reported.
func (e *blockEngine) recordChainViolation(v, i, earlier int32) {
	for u := v; u != 0; u = e.versions[u].succ { // mark the rest of the chain, so that it is not reported as a cycle
		e.versions[u].visited = true
	}
	e.numCollisions++
	if e.numCollisions <= maxCollisions {
		indexes := append(e.writersFromOp(earlier, v), i, earlier)
		e.collisionOps = append(e.collisionOps, indexes...)
		e.recordContradiction("one returned before what it was made of, or found, was called", indexes...)
	}
}

// extend updates the block's earliest return with operation first, and its latest call with operation last.
func (b *blockSpan) extend(first, last *packedOp, firstOp, lastOp int32) {
	if first.ret < b.minReturn {
		b.minReturn = first.ret
		b.minReturnOp = firstOp
	}
	if last.call > b.maxCall {
		b.maxCall = last.call
		b.maxCallOp = lastOp
	}
}

// writersFromOp returns the writes along one chain of versions. They lead from the version of the operation with index
// startOp to version v.
func (e *blockEngine) writersFromOp(startOp, v int32) []int32 {
	return e.writersBetween(e.packedOps[startOp].version(), v)
}

// writersBetween returns the writers of version v and of its predecessors, back to version start or to the beginning of
// the chain.
func (e *blockEngine) writersBetween(start, v int32) (out []int32) {
	for {
		if w := e.versions[v].writer; w >= 0 {
			out = append(out, w)
		}
		if v == start || !e.versions[v].hasPred {
			return out
		}
		v = e.versions[v].pred
	}
}

// opsProvingCycle returns the operations that prove that version v and its predecessors existed. These versions form a
// cycle.
func (e *blockEngine) opsProvingCycle(v int32) (out []int32) {
	for seen := map[int32]bool{}; !seen[v]; v = e.versions[v].pred {
		seen[v] = true
		out = append(out, e.opsProvingVersion(v)...)
	}
	return out
}

// findCollisions looks for pairs of blocks (chains of versions) that must each precede the other. It calls a block
// forward if its earliest return is before its latest call.
func (e *blockEngine) findCollisions(blocks []blockSpan) {
	forward := make([]blockSpan, 0, len(blocks))
	for _, b := range blocks {
		if b.minReturn < b.maxCall {
			forward = append(forward, b)
		}
	}
	slices.SortFunc(forward, func(a, b blockSpan) int {
		return cmp.Or(cmp.Compare(a.minReturn, b.minReturn), cmp.Compare(a.maxCall, b.maxCall))
	})
	e.collidedBlocks = map[int32]bool{}
	defer e.attachCollisionOps()
	latest := 0 // the index in forward of the block with the latest call so far
	for i := 1; i < len(forward); i++ {
		a, b := forward[latest], forward[i]
		if b.minReturn < a.maxCall {
			e.recordCollision(a, b)
		}
		if b.maxCall > a.maxCall {
			latest = i
		}
	}
	near := 0
	for _, b := range blocks {
		if b.minReturn < b.maxCall {
			continue
		}
		// Find the last block in forward that must precede b. Start from the result for the previous block, which is
		// usually close.
		low, high := near, near
		for step := 1; low > 0 && forward[low-1].minReturn >= b.maxCall; step *= 2 {
			low = max(low-step, 0)
		}
		for step := 1; high < len(forward) && forward[high].minReturn < b.maxCall; step *= 2 {
			high = min(high+step, len(forward))
		}
		i, _ := slices.BinarySearchFunc(forward[low:high], b.maxCall,
			func(a blockSpan, s int64) int { return cmp.Compare(a.minReturn, s) })
		i += low
		near = i
		if i > 0 && b.minReturn < forward[i-1].maxCall {
			e.recordCollision(forward[i-1], b)
		}
	}
}

// maxCollisions limits how many ordering contradictions of a key are examined to find the clearest one to report.
const maxCollisions = 32

// buildLinearization returns the operations in a valid order. Blocks are sorted by the midpoint of minReturn and
// maxCall. Within a block, the versions follow the chain. Each version's write comes first, followed by its reads in
// call order.
func (e *blockEngine) buildLinearization(blocks []blockSpan) []int32 {
	readers := make([][]int32, len(e.versions))
	for i := range e.packedOps {
		if f := &e.packedOps[i]; f.observesState && !f.mayWrite {
			readers[f.foundVersion] = append(readers[f.foundVersion], int32(i))
		}
	}
	slices.SortStableFunc(blocks, func(a, b blockSpan) int {
		if (a.root == 0) != (b.root == 0) {
			return cmp.Compare(min(uint32(a.root), 1), min(uint32(b.root), 1)) // version 0 comes first
		}
		ah, al := addTimes(a.minReturn, a.maxCall)
		bh, bl := addTimes(b.minReturn, b.maxCall)
		return cmp.Or(cmp.Compare(ah, bh), cmp.Compare(al, bl))
	})
	out := make([]int32, 0, len(e.ops))
	for _, b := range blocks {
		if b.root < 0 {
			out = append(out, b.minReturnOp)
			continue
		}
		for v := b.root; ; v = e.versions[v].succ {
			x := &e.versions[v]
			if x.writer >= 0 {
				out = append(out, x.writer)
			}
			rs := readers[v]
			slices.SortStableFunc(rs,
				func(a, b int32) int { return cmp.Compare(e.packedOps[a].call, e.packedOps[b].call) })
			out = append(out, rs...)
			if x.succ == 0 {
				break
			}
		}
	}
	return out
}

// addTimes returns a+b as a 128-bit number, so that the sum cannot overflow. Compare results by hi, then by lo.
func addTimes(a, b int64) (hi int64, lo uint64) {
	l, carry := bits.Add64(uint64(a), uint64(b), 0)
	return a>>63 + b>>63 + int64(carry), l
}

// Package checker checks recorded histories of client operations for consistency violations.
//
// This package checks key-value histories. [Check] decides whether a history is linearizable, [Durability] finds
// acknowledged writes that were lost, and [Levels] measures the weaker guarantees that reads satisfied. [KeyValue] runs
// the first two checks on a streamed history, and [Online] detects violations while a history is being recorded.
//
// Each key-value operation acts on one key. Subpackages check the other workloads, and also report [Finding] values:
//
//   - txn: the isolation of transactions, which can span several keys
//   - invariant: bank accounts, sets and counters
//   - lease: locks that expire
//   - queue: work queues with competing consumers
//   - stream: message streams
//   - watch: revisions, range reads and watches
//
// # How linearizability is decided
//
// Linearizability is local (Herlihy and Wing 1990), so each key is checked separately. If written values are unique, a
// read identifies its write, and the block engine decides the key in O(n log n) (blocks.go). Otherwise, writes with an
// unknown outcome are dropped or bounded where that cannot change the verdict (prune.go), and a long key is cut into
// segments where no operation is in flight and the state is known (cut.go). It then remains to match reads to writes.
// For an append-only key, the longest list gives the match (list.go). For other keys, the block engine tests candidate
// matches (assign.go, choice.go), alternating with porcupine's search (porcupine.go) within a time and memory budget.
// Both take a long segment in short steps (stepwise.go). If the budget runs out, the verdict is Unknown with a reason,
// never a pass. explain.go describes conflicts.
//
// porcupine also checks each key by itself, as far as a small budget lasts (engines.go). If the two engines disagree, one
// of them has a defect, and the key is undecided.
//
// [Survey] bounds the memory: it checks a batch of keys at a time, and a long key through an exact sliding window
// (window.go).
package checker

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
)

// A Verdict is the outcome of a check.
type Verdict string

// These are the verdicts of [Check]. Unknown is not a pass: it means that the search did not finish.
const (
	OK      Verdict = "ok"
	Illegal Verdict = "illegal"
	Unknown Verdict = "unknown"
)

// Options configure a check and limit its resources. A zero value selects the field's default.
type Options struct {
	Budget time.Duration // the wall time limit of the search for a linearization; default 2 min
	// Memory is the number of bytes that the search may add to the heap. The default is half of the available memory,
	// but at most 2 GiB.
	Memory  int64
	Workers int           // the number of keys that are checked in parallel; default GOMAXPROCS
	Keys    int           // the maximum number of violating keys to explain; default 20
	Untimed bool          // set if the history's times are line numbers, which messages then print as such
	Names   Names         // names the operations in messages; the default is like "client 3's put"
	Lock    bool          // set if each key is a lock, initially free, that cas operations acquire and release
	Explain time.Duration // the wall time limit for explaining conflicts and shrinking them; default 5 s
	Engine  Engine        // default [BothEngines]

	stop  stopPoint
	steps stepSize
}

// Names returns an operation's name in the terms of the tool that recorded it.
type Names interface{ Name(*Operation) string }

// Values is an optional extension of [Names] that formats values as the recording tool does. If whole is set, v is a
// key's entire content. Otherwise v is a written value, which may be a list element. nil is an absent key. An empty
// result selects the default format, the quoted text.
type Values interface {
	Value(v *string, whole bool) string
}

func (o Options) withDefaults() Options {
	o.Budget = cmp.Or(max(o.Budget, 0), 2*time.Minute)
	o.Memory = max(o.Memory, 0) // 0 is resolved on first use, see [searchMemoryAllowance]
	o.Workers = cmp.Or(max(o.Workers, 0), runtime.GOMAXPROCS(0))
	o.Keys = cmp.Or(max(o.Keys, 0), 20)
	o.Explain = cmp.Or(max(o.Explain, 0), 5*time.Second)
	o.Engine = cmp.Or(o.Engine, BothEngines)
	return o
}

// A Result is the outcome of [Check].
type Result struct {
	Model   string // always "kv"
	Verdict Verdict
	Engine  string // "porcupine" if porcupine decided any key or ran alone, and otherwise "blocks" (see blocks.go)
	Ops     int    // the number of operations of all outcomes, excluding a synthetic initial write
	Keys    int
	CPU     time.Duration // the total time that the workers spent checking keys
	Why     string        // the reason for an Unknown verdict

	Illegal int // the number of keys that are not linearizable; Conflicts describes up to Options.Keys of them
	// Conflicts holds one conflict per key. Wrong replies come first, then lost data, then stale reads. Each group is in
	// time order.
	Conflicts []Conflict
	Found     int // the number of distinct conflicts on all keys that are not linearizable

	// Counts shows how much evidence the history holds. An OK verdict without reads proves nothing.
	Counts Counts

	CheckedBy CheckedBy
	// Disagreements holds the first few keys on which the engines disagree. If there is one, only a violation that both
	// engines found counts, and without such a violation the verdict is Unknown.
	Disagreements []Disagreement
}

// Counts classify the operations of a history.
type Counts struct {
	Reads   int // the number of completed get and cas operations, each of which constrains the order
	Writes  int // the number of acknowledged writes
	Unknown int // the number of operations without a known outcome
	// Failed is the number of operations that certainly did not take effect.
	Failed int
	Pruned int // the number of writes with an unknown outcome that were dropped, since no read observed them
	// Bounded is the number of writes with an unknown outcome that a read observed. The read's return bounds the time
	// at which such a write took effect.
	Bounded int
	Pieces  int // the number of segments (parts of a key's history) that were checked separately
	Longest int // the number of operations in the largest segment
}

// A Conflict explains why one key is not linearizable.
type Conflict struct {
	Key   string
	Label string  // the kind of conflict, such as "stale read" or "lost update"
	Ops   []int64 // the IDs of the operations that contradict each other, in the order of their calls
	Text  string  // the explanation, in one or two sentences
	At    int64   // the earliest time at which the conflict was detectable, in ns since the run's start
	More  int     // the number of further conflicts on the same key

	Overtaken *Overtaken // set if an operation missed an acknowledged write
	// MayBeStale is set if Label names a lost write, but stale reads can explain all losses of the history.
	MayBeStale bool
	// Holders says what the replicas returned after a read had missed a write, and Node is the replica that this shows
	// to be wrong. Only a [Survey] sets them, and only if the later reads show something.
	Holders, Node string

	Arrows []string     // one sentence for each ordering constraint; together the constraints form a cycle
	Core   []history.Op // the counterexample: the operations in Ops and the writes that they read, in call order

	// Excerpt is the first part of the key's history in which porcupine found no linearization, for [Visualize]. It is
	// nil if porcupine did not decide the key, or if that part is too long to draw.
	Excerpt []history.Op

	Steps []Step // the events of the conflict; other workloads set this instead of Key, Arrows and Core

	Anomaly string       // the formal name of an isolation anomaly, such as G2-item
	Cycle   []Dependency // if Steps form a cycle of transactions, the dependency of each transaction on the next
}

// Overtaken identifies an operation that missed a write. Op is the ID of the operation, which observed an old state.
// Write is the ID of the write, which had been acknowledged before Op was called.
type Overtaken struct{ Op, Write int64 }

// An InvalidError reports a malformed history, which gets no verdict.
type InvalidError struct {
	Index int // the operation's position in the history, from 0
	Op    int64
	Why   string
}

func (e *InvalidError) Error() string {
	return fmt.Sprintf("history: operation %d (position %d): %s", e.Op, e.Index+1, e.Why)
}

// timeNever is later than every timestamp. It is the return time of an operation whose outcome is unknown, because such
// an operation may take effect at any time after its call.
const timeNever = math.MaxInt64

// An op is a recorded operation, together with the return time that the checking algorithms use for it.
type op struct {
	*history.Op
	ret int64 // the time by which the operation has certainly taken effect, or [timeNever]
}

func (o *op) completed() bool { return o.Outcome == history.OK }

// observesState reports whether o is a get or a cas that completed and returned the value that it found.
func (o *op) observesState() bool {
	return o.completed() && (o.Kind == history.Get || (o.Kind == history.CAS && !o.Blind))
}

// mayWrite reports whether o may change the state.
func (o *op) mayWrite() bool {
	switch o.Kind {
	case history.Get:
		return false
	case history.CAS:
		return !o.completed() || o.Swapped
	}
	return true
}

// isDeleteToAbsent reports whether o is a delete that leaves the key absent instead of writing a tombstone value.
func (o *op) isDeleteToAbsent() bool { return o.Kind == history.Delete && o.Value == nil }

// Validate checks the rules that the checking algorithms rely on: operation IDs are unique, a client has one operation
// in flight at a time, and only a client's last operation may have an unknown outcome.
func Validate(ops []history.Op) error {
	r := newFastValidator(ops)
	for i := range ops {
		if !r.acceptAt(i) {
			return findInvalidOp(ops)
		}
	}
	return nil
}

// findInvalidOp returns an [*InvalidError] for an operation that breaks the rules of [Validate], or nil. Unlike a
// [fastValidator], it is exact for operations in any order.
func findInvalidOp(ops []history.Op) error {
	seen := make(map[int64]int, len(ops))
	order := make([]int, len(ops))
	for i := range ops {
		if j, dup := seen[ops[i].ID]; dup {
			return &InvalidError{i, ops[i].ID, fmt.Sprintf("duplicate id, first used at position %d", j+1)}
		}
		if ops[i].Return < ops[i].Call {
			return &InvalidError{i, ops[i].ID, "it returned before it was called"}
		}
		if isOtherWorkload(&ops[i]) {
			return &InvalidError{
				i, ops[i].ID,
				fmt.Sprintf("%q is not a key-value operation; use the checker of its workload", ops[i].Kind),
			}
		}
		seen[ops[i].ID] = i
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		x, y := &ops[a], &ops[b]
		return cmp.Or(cmp.Compare(x.Client, y.Client), cmp.Compare(x.Call, y.Call), cmp.Compare(x.Return, y.Return),
			cmp.Compare(unknownSortKey(x), unknownSortKey(y)), cmp.Compare(a, b))
	})
	for n := 1; n < len(order); n++ {
		a, b := &ops[order[n-1]], &ops[order[n]]
		if a.Client != b.Client {
			continue
		}
		if a.Outcome == history.Unknown {
			return &InvalidError{order[n], b.ID, fmt.Sprintf("client %d continues after its operation %d had an "+
				"unknown outcome (it needs a new client number)", b.Client, a.ID)}
		}
		if b.Call < a.Return {
			return &InvalidError{
				order[n], b.ID,
				fmt.Sprintf("client %d called it while its operation %d was in flight", b.Client, a.ID),
			}
		}
	}
	return nil
}

// unknownSortKey returns 1 for an operation with an unknown outcome, and 0 otherwise. It breaks ties between a client's
// operations that have identical times, because an operation with an unknown outcome must be the client's last.
func unknownSortKey(o *history.Op) int {
	if o.Outcome == history.Unknown {
		return 1
	}
	return 0
}

// A fastValidator is the single-pass fast path of [Validate]. It accepts a valid history if each client's operations
// are in order, as recorders write them, and the IDs are close together. If it rejects a history, the history may still
// be valid, and [findInvalidOp] decides.
type fastValidator struct {
	ops           []history.Op
	seenIDs       map[int64]*[bitmapWordsPerPage]uint64 // a bitmap of the operation IDs seen, by page number
	pageNumber    int64                                 // the page number of currentPage
	currentPage   *[bitmapWordsPerPage]uint64           // the page of the previous ID, which usually holds the next ID too
	lastOps       []clientLastOp                        // each client's previous operation, indexed by client number
	sparseLastOps map[int]clientLastOp                  // like lastOps, for negative or large numbers
	opCount       int                                   // a lower bound on the number of operations in the history

	// backToBack holds the clients that called an operation at the instant at which their previous operation returned.
	backToBack backToBackClients
}

const (
	bitmapWordsPerPage = 1 << 10 // the number of 64-bit words in one page of the bitmap of operation IDs
	// minSparseClient is the first client number that is kept in a map instead of a slice.
	minSparseClient = 1 << 20
)

// A clientLastOp is what a fastValidator keeps of a client's previous operation.
type clientLastOp struct {
	ret            int64
	exists         bool // set if the client has a previous operation
	outcomeUnknown bool // set if that operation's outcome is unknown
}

func newFastValidator(ops []history.Op) *fastValidator {
	return &fastValidator{
		ops: ops, opCount: len(ops), seenIDs: map[int64]*[bitmapWordsPerPage]uint64{},
		sparseLastOps: map[int]clientLastOp{},
	}
}

func (v *fastValidator) acceptAt(i int) bool { return v.accept(&v.ops[i]) }

// accept processes the next operation. It returns false if the operation may break a rule.
func (v *fastValidator) accept(o *history.Op) bool {
	if o.ID < 0 || o.Return < o.Call || isOtherWorkload(o) {
		return false
	}
	at := o.ID / (64 * bitmapWordsPerPage)
	word := o.ID / 64 % bitmapWordsPerPage
	bit := uint64(1) << (o.ID % 64)
	if v.currentPage == nil || at != v.pageNumber {
		v.currentPage = v.seenIDs[at]
		if v.currentPage == nil {
			if 4*bitmapWordsPerPage*len(v.seenIDs) > 64*bitmapWordsPerPage+v.opCount {
				return false // the IDs are too sparse: the bitmap would be large for this many operations
			}
			v.currentPage = new([bitmapWordsPerPage]uint64)
			v.seenIDs[at] = v.currentPage
		}
		v.pageNumber = at
	}
	if v.currentPage[word]&bit != 0 {
		return false
	}
	v.currentPage[word] |= bit
	var last clientLastOp
	now := clientLastOp{o.Return, true, o.Outcome == history.Unknown}
	if o.Client < 0 || o.Client >= minSparseClient {
		last = v.sparseLastOps[o.Client]
		v.sparseLastOps[o.Client] = now
	} else {
		if o.Client >= len(v.lastOps) {
			v.lastOps = append(v.lastOps, make([]clientLastOp, o.Client+1-len(v.lastOps))...)
		}
		last = v.lastOps[o.Client]
		v.lastOps[o.Client] = now
	}
	if last.exists {
		if last.outcomeUnknown || o.Call < last.ret {
			return false
		}
		if o.Call == last.ret {
			v.backToBack.add(o.Client)
		}
	}
	return true
}

// isOtherWorkload reports whether an operation belongs to a workload other than key-value.
func isOtherWorkload(o *history.Op) bool { return o.Data != "" && !o.Kind.KeyValue() }

// A keyHistory is the history of one key.
type keyHistory struct {
	key       string
	ops       []op // the operations that may have taken effect: the completed ones, and writes with an unknown outcome
	failedOps []*history.Op

	numWrites           int  // the number of ops that may write
	hasAppends          bool // set if ops contains an append
	hasCASWithoutResult bool // set if ops contains a rejected cas that did not return the value it found
}

// splitByKey divides a history by key. The keys are sorted by name. Each key's operations keep their order in the
// history.
func splitByKey(ops []history.Op) []keyHistory {
	s := newKeySplitter(ops)
	for i := range ops {
		s.add(i)
	}
	return s.finish()
}

// A keySplitter divides a history by key. It collects all that it needs in a single pass, because reading millions of
// operations again would dominate the running time.
type keySplitter struct {
	ops          []history.Op
	keyIndex     map[string]int32
	keys         []keyHistory
	allOps       []op    // the operations of all keys that may have taken effect
	keyIndexByOp []int32 // for each entry of allOps, the index of its key
	opCountByKey []int   // for each key index, the number of entries in allOps
	lastKeyIndex int32   // the key index of the previous operation
}

func newKeySplitter(ops []history.Op) *keySplitter {
	return &keySplitter{
		ops: ops, keyIndex: map[string]int32{}, allOps: make([]op, 0, len(ops)),
		keyIndexByOp: make([]int32, 0, len(ops)), lastKeyIndex: -1,
	}
}

// add assigns operation i to its key.
func (s *keySplitter) add(i int) {
	o := &s.ops[i]
	if s.lastKeyIndex < 0 || s.keys[s.lastKeyIndex].key != o.Key {
		var ok bool
		if s.lastKeyIndex, ok = s.keyIndex[o.Key]; !ok {
			s.lastKeyIndex = int32(len(s.keys))
			s.keyIndex[o.Key] = s.lastKeyIndex
			s.keys = append(s.keys, keyHistory{key: o.Key})
			s.opCountByKey = append(s.opCountByKey, 0)
		}
	}
	k := &s.keys[s.lastKeyIndex]
	p := op{o, o.Return}
	switch {
	case o.Outcome == history.Fail:
		k.failedOps = append(k.failedOps, o)
		return
	case o.Outcome == history.OK:
	case o.Kind == history.Get:
		return
	default:
		p.ret = timeNever
	}
	s.allOps = append(s.allOps, p)
	s.keyIndexByOp = append(s.keyIndexByOp, s.lastKeyIndex)
	s.opCountByKey[s.lastKeyIndex]++
	if p.mayWrite() {
		k.numWrites++
	}
	k.hasAppends = k.hasAppends || o.Kind == history.Append
	k.hasCASWithoutResult = k.hasCASWithoutResult || o.Blind
}

// finish returns the history of each key, sorted by key.
func (s *keySplitter) finish() []keyHistory {
	keys := s.keys
	if len(keys) == 1 {
		keys[0].ops = s.allOps
		return keys
	}
	backing := make([]op, len(s.allOps))
	for i, n := range s.opCountByKey {
		keys[i].ops = backing[:0:n]
		backing = backing[n:]
	}
	for i, k := range s.keyIndexByOp {
		keys[k].ops = append(keys[k].ops, s.allOps[i])
	}
	slices.SortFunc(keys, func(a, b keyHistory) int { return strings.Compare(a.key, b.key) })
	return keys
}

func sortOps(ops []op) {
	slices.SortFunc(ops, func(a, b op) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.Return, b.Return), cmp.Compare(a.ID, b.ID))
	})
}

// Check decides whether a history is linearizable with respect to a map of strings. The operations may be in any order.
//
// It returns an [*InvalidError] if the history breaks the rules of [Validate], or ctx's error. There is no verdict in
// either case. Exceeding the budget is not an error, but gives the verdict Unknown.
func Check(ctx context.Context, ops []history.Op, opt Options) (Result, error) {
	opt = opt.withDefaults()
	res := Result{Model: "kv", Engine: "blocks", Verdict: OK}
	keys, backToBack, err := res.validateAndSplit(ops)
	if err != nil {
		return Result{}, err
	}
	all := newResultBuilder(res, opt)
	for i, a := range newCrossCheck(ctx, opt, backToBack).checkKeys(keys) {
		all.add(keys[i].key, &a)
	}
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	return all.result(), nil
}

// A resultBuilder combines the results of single keys, which can be added in any order.
type resultBuilder struct {
	res                           Result
	stop                          stopPoint
	maxConflicts                  int // the maximum number of conflicts to keep
	numUndecided                  int
	undecidedKey, undecidedReason string // the undecided key that sorts first, and the reason why it is undecided
	bothFoundViolation            bool
}

func newResultBuilder(counted Result, opt Options) resultBuilder {
	if opt.Engine == Porcupine {
		counted.Engine = string(Porcupine)
	}
	return resultBuilder{res: counted, stop: opt.stop, maxConflicts: opt.Keys}
}

func (r *resultBuilder) add(key string, a *keyResult) {
	res := &r.res
	res.Keys++
	res.CPU += a.busyTime
	if a.byPorcupine {
		res.Engine = string(Porcupine)
		res.CheckedBy.Porcupine++
	}
	if a.byBlocks {
		res.CheckedBy.Blocks++
	}

	if a.disagreement != nil {
		all := append(res.Disagreements, *a.disagreement)
		slices.SortFunc(all, func(a, b Disagreement) int { return cmp.Compare(a.Key, b.Key) })
		res.Disagreements = all[:min(len(all), maxDisagreements)]
	}

	res.Counts.Pruned += a.prunedWrites
	res.Counts.Bounded += a.boundedWrites
	res.Counts.Pieces += a.numSegments
	res.Counts.Longest = max(res.Counts.Longest, a.longestSegmentOps)
	switch a.verdict {
	case Illegal:
		r.bothFoundViolation = r.bothFoundViolation || (a.byPorcupine && a.byBlocks)
		res.Illegal++
		res.Found += 1 + a.conflict.More
		i, _ := slices.BinarySearchFunc(res.Conflicts, a.conflict, r.stop.compare)
		res.Conflicts = slices.Insert(res.Conflicts, i, a.conflict)
		res.Conflicts = res.Conflicts[:min(len(res.Conflicts), r.maxConflicts)]
	case Unknown:
		r.numUndecided++
		if r.numUndecided == 1 || key < r.undecidedKey {
			r.undecidedKey = key
			r.undecidedReason = a.undecidedReason
		}
	}
}

func (r *resultBuilder) result() Result {
	res := r.res
	if r.numUndecided > 0 {
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("%d of %d keys undecided; key %s: %s", r.numUndecided, res.Keys, r.undecidedKey,
			r.undecidedReason)
	}

	if len(res.Disagreements) > 0 {
		res.Why = res.Disagreements[0].String()
		if !r.bothFoundViolation { // either engine may be the defective one
			res.Illegal = 0
			res.Found = 0
			res.Conflicts = nil
		}
	}

	if res.Illegal > 0 {
		res.Verdict = Illegal
	}
	return res
}

// validateAndSplit validates a history, counts its operations and divides it by key. A history may take gigabytes, so
// all of this is done in one pass, plus a second pass that distributes the operations.
func (res *Result) validateAndSplit(ops []history.Op) (keys []keyHistory, backToBack backToBackClients, err error) {
	r := newFastValidator(ops)
	s := newKeySplitter(ops)
	accepted := true
	for i := range ops {
		accepted = accepted && r.acceptAt(i)
		s.add(i)
		res.countOp(&ops[i])
	}
	if !accepted {
		if err := findInvalidOp(ops); err != nil {
			return nil, backToBack, err
		}
	}
	// If the validator stopped early, any client may have called an operation at the instant of its previous return.
	r.backToBack.allClients = !accepted
	return s.finish(), r.backToBack, nil
}

// countOp adds an operation to the counts. It skips the initial state, which a history parser may represent as a write
// by a negative client number.
func (res *Result) countOp(h *history.Op) {
	if h.Client < 0 {
		return
	}
	res.Ops++
	o := op{Op: h}
	switch {
	case o.Outcome == history.Fail:
		res.Counts.Failed++
	case o.Outcome == history.Unknown:
		res.Counts.Unknown++
	default:
		if o.observesState() {
			res.Counts.Reads++
		}
		if o.mayWrite() {
			res.Counts.Writes++
		}
	}
}

// A keyResult is the result for one key.
type keyResult struct {
	verdict           Verdict
	undecidedReason   string
	conflict          Conflict
	withoutSearch     bool // set if the key was decided without porcupine's search
	uniqueValues      bool // set if the key is linearizable and each observed value identifies its writes
	busyTime          time.Duration
	prunedWrites      int
	boundedWrites     int
	numSegments       int
	longestSegmentOps int

	// [crossCheck.reconcile] sets these.
	byPorcupine, byBlocks bool
	disagreement          *Disagreement
}

// forEachKey calls check with the index of each key, on several workers. It starts with the smallest keys, so that as few
// as possible stay undecided if the budget runs out.
func forEachKey(keys []keyHistory, workers int, check func(int)) {
	order := make([]int, len(keys))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(len(keys[a].ops), len(keys[b].ops)) })

	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(workers, len(keys)) {
		wg.Go(func() {
			for n := next.Add(1); n <= int64(len(order)); n = next.Add(1) {
				check(order[n-1])
			}
		})
	}
	wg.Wait()
}

// maxFullExplainOps is the largest number of operations for which a whole key is searched for the clearest conflict.
// For a longer key, only the operations in blockResult.relevantOps are searched.
const maxFullExplainOps = 50_000

// checkKeyByTimes checks one key, using only call and return times to order its operations. If the written values are
// unique, decideByBlocks gives the verdict. Otherwise the fast rules of a [conflictFinder] run first, and then the
// search. A violation that no rule explains is shrunk to a small counterexample.
func checkKeyByTimes(k *keyHistory, limit *checkBudget) keyResult {
	r := decideByBlocks(k, false)
	if r.verdict == OK {
		return keyResult{
			verdict: OK, withoutSearch: true, uniqueValues: true, prunedWrites: r.droppedUnknownWrites,
			boundedWrites: r.appliedUnknownWrites, numSegments: 1,
			longestSegmentOps: len(k.ops),
		}
	}
	sortOps(k.ops) // the steps below need the operations in call order
	if r.relevantOps != nil && len(k.ops) > maxFullExplainOps {
		kept, values, _, _ := pruneUnknownWrites(r.relevantOps)
		if c, ok := limit.explainByRules(k, kept, values, r.verdict == Illegal); ok {
			c.More += r.omittedContradictions
			c.Core = buildConflictCore(c.Ops, kept, k.failedOps, values, limit)
			return keyResult{
				verdict: Illegal, conflict: c, withoutSearch: true, numSegments: 1,
				longestSegmentOps: len(k.ops),
			}
		}
	}
	kept, values, pruned, bounded := pruneUnknownWrites(k.ops)
	a := keyResult{verdict: OK, prunedWrites: pruned, boundedWrites: bounded, withoutSearch: true}
	if c, ok := limit.explainByRules(k, kept, values, r.verdict == Illegal); ok {
		c.Core = buildConflictCore(c.Ops, kept, k.failedOps, values, limit)
		a.verdict = Illegal
		a.conflict = c
		return a
	}
	if r.verdict == Illegal {
		a.verdict = Illegal
		a.numSegments = 1
		a.longestSegmentOps = len(k.ops)
		var done bool
		a.conflict, done = shrinkCounterexample(k, segment{ops: r.fullCounterexample}, limit)
		if !done { // shrinking ran out of time, so report the counterexample from decideByBlocks as it is
			a.conflict = limit.unshrunkConflict(k, r)
		}
		a.conflict.Core = buildConflictCore(a.conflict.Ops, kept, k.failedOps, values, limit)
		return a
	}
	for _, p := range splitIntoSegments(kept, minSegmentOps) {
		a.numSegments++
		a.longestSegmentOps = max(a.longestSegmentOps, len(p.ops))
		d, searched := decideSegment(p, limit, limit.deadline)
		a.withoutSearch = a.withoutSearch && !searched
		switch d.verdict {
		case Illegal:
			a.verdict = Illegal
			a.conflict, _ = shrinkCounterexample(k, d.illegal, limit)
			a.conflict.Core = buildConflictCore(a.conflict.Ops, kept, k.failedOps, values, limit)
			return a
		case Unknown:
			a.verdict = Unknown
			a.undecidedReason = describeUndecided(d.why, p)
			if limit.exhausted() {
				return a
			}
		}
	}
	return a
}

// describeUndecided adds the size of a segment to the reason why it is undecided.
func describeUndecided(why string, p segment) string {
	return fmt.Sprintf("%s at %d operations, up to %d concurrent", why, len(p.ops), maxConcurrency(p.ops))
}

// maxConcurrency returns the largest number of operations that are in flight at the same time.
func maxConcurrency(ops []op) int {
	type event struct {
		t    int64
		open int
	}
	events := make([]event, 0, 2*len(ops))
	for i := range ops {
		events = append(events, event{ops[i].Call, 1}, event{ops[i].ret, -1})
	}
	slices.SortFunc(events, func(a, b event) int { return cmp.Or(cmp.Compare(a.t, b.t), cmp.Compare(b.open, a.open)) })
	open := 0
	peak := 0
	for _, e := range events {
		open += e.open
		peak = max(peak, open)
	}
	return peak
}

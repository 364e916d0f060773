// Package checker decides whether a recorded history is linearizable, and whether acknowledged writes survived.
//
// Linearizability is local (Herlihy and Wing 1990), so each key is checked alone. With unique values, a read identifies
// its write, and the block engine decides in O(n log n) (blocks.go). Otherwise, unknown outcomes are dropped or bounded
// where that is exact (prune.go), and long keys are split where no operation is in flight and the state is known
// (cut.go). What remains is to match reads to writes. For an append-only key the longest list gives the match
// (list.go); for others the block engine tests candidate matches (assign.go, choice.go), alternating with porcupine's
// search (porcupine.go) within a time and memory budget. explain.go describes conflicts.
//
// Tests cross-check both engines on random histories: a linearization found by blocks is replayed, and a contradiction
// is searched by porcupine. If the budget runs out, the verdict is Unknown with a reason, never a pass.
//
// Operations on several keys are not supported.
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

// A Verdict is the checker's answer.
type Verdict string

// Verdicts. Unknown is not OK: the search did not finish.
const (
	OK      Verdict = "ok"
	Illegal Verdict = "illegal"
	Unknown Verdict = "unknown"
)

// Options bound a check. Zero values mean the default beside each field.
type Options struct {
	Budget  time.Duration // wall time of the search; 2 min
	Memory  int64         // bytes that the search may add to the heap; half of the available memory, at most 2 GiB
	Workers int           // keys searched at once; GOMAXPROCS
	Keys    int           // violating keys to explain; 20
	Untimed bool          // times are line numbers, and are printed as such
	Names   Names         // names of operations in messages; like "client 3's put"
	Lock    bool          // keys are locks, free at the start: swaps acquire and release them
	Explain time.Duration // wall time for shrinking counterexamples of no known pattern; 5 s
}

// Names returns an operation's name in the terms of the tool that recorded it.
type Names interface{ Name(*Operation) string }

// Values is an optional extension of [Names] that prints values as that tool does. A value is either what was written,
// which may be a list element, or a key's whole content; nil is an absent key. An empty result selects the quoted text.
type Values interface {
	Value(v *string, whole bool) string
}

func (o Options) withDefaults() Options {
	o.Budget = cmp.Or(max(o.Budget, 0), 2*time.Minute)
	o.Memory = max(o.Memory, 0) // 0: asked for when it matters, see [roomHere]
	o.Workers = cmp.Or(max(o.Workers, 0), runtime.GOMAXPROCS(0))
	o.Keys = cmp.Or(max(o.Keys, 0), 20)
	o.Explain = cmp.Or(max(o.Explain, 0), 5*time.Second)
	return o
}

// A Result is the outcome of [Check].
type Result struct {
	Model   string // "kv"
	Verdict Verdict
	Engine  string // "blocks", or "porcupine" if it had to search some key
	Ops     int    // operations of all outcomes, without a synthetic initial write
	Keys    int
	CPU     time.Duration // the workers' busy time, summed
	Why     string        // reason for Unknown

	Illegal   int        // keys that are not linearizable; Conflicts explains the clearest
	Conflicts []Conflict // the clearest first, then in time order
	Found     int        // distinct conflicts counted on all bad keys

	// Counts show how much evidence the history holds. An OK without reads proves nothing.
	Counts Counts
}

// Counts classify the operations of a history.
type Counts struct {
	Reads   int // completed gets and cas, each of which constrains the order
	Writes  int // acknowledged writes
	Unknown int // operations without a known outcome
	Failed  int
	Pruned  int // writes with an unknown outcome that no read observed; dropped
	Bounded int // writes with an unknown outcome that a read observed; bounded by that read
	Pieces  int // pieces that were searched
	Longest int // operations in the largest piece
}

// A Conflict explains why one key is not linearizable.
type Conflict struct {
	Key   string
	Label string  // stale read, lost update, ...
	Ops   []int64 // the operations that contradict each other, in the order of their calls
	Text  string  // one or two sentences
	At    int64   // earliest time at which it was detectable, in ns since the run's start
	More  int     // further conflicts on the same key

	Overtaken *Overtaken // set if an operation missed an acknowledged write

	Arrows []string     // the ordering constraints that form the cycle
	Core   []history.Op // Ops and the writes that they read, in call order

	Steps []Step // in place of Key, Arrows and Core, if the check is not of linearizability

	Anomaly string       // formal name of an isolation anomaly, such as G2-item
	Cycle   []Dependency // one for each of Steps, if they form a cycle of transactions
}

// Overtaken has the ids of an operation that saw an old state, and of the write that had been acknowledged before its
// call.
type Overtaken struct{ Op, Write int64 }

// An InvalidError reports a malformed history, which gets no verdict.
type InvalidError struct {
	Index int // of the operation in the history, from 0
	Op    int64
	Why   string
}

func (e *InvalidError) Error() string {
	return fmt.Sprintf("history: operation %d (position %d): %s", e.Op, e.Index+1, e.Why)
}

// never is the return time of an operation whose outcome is unknown: it may
// take effect at any time after its call.
const never = math.MaxInt64

// An op is an operation as the engines see it.
type op struct {
	*history.Op
	ret int64 // [never], or a time by which it has certainly taken effect
}

func (o *op) completed() bool { return o.Outcome == history.OK }

// observes reports whether the client was told what it found.
func (o *op) observes() bool {
	return o.completed() && (o.Kind == history.Get || o.Kind == history.CAS && !o.Blind)
}

// writes reports whether o may change the state.
func (o *op) writes() bool {
	switch o.Kind {
	case history.Get:
		return false
	case history.CAS:
		return !o.completed() || o.Swapped
	}
	return true
}

// bare reports a delete that leaves the key absent rather than a tombstone.
func (o *op) bare() bool { return o.Kind == history.Delete && o.Value == nil }

// Validate checks what every engine relies on: operation numbers are unique,
// and a client has one operation at a time, the last of which may be unknown.
func Validate(ops []history.Op) error {
	r := newRules(ops)
	for i := range ops {
		if !r.keeps(i) {
			return violation(ops)
		}
	}
	return nil
}

// violation finds the rule that a history breaks, if any.
func violation(ops []history.Op) error {
	seen := make(map[int64]int, len(ops))
	order := make([]int, len(ops))
	for i := range ops {
		if j, dup := seen[ops[i].ID]; dup {
			return &InvalidError{i, ops[i].ID, fmt.Sprintf("duplicate id, first used at position %d", j+1)}
		}
		if ops[i].Return < ops[i].Call {
			return &InvalidError{i, ops[i].ID, "it returned before it was called"}
		}
		if foreign(&ops[i]) {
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
		return cmp.Or(cmp.Compare(x.Client, y.Client), cmp.Compare(x.Call, y.Call), cmp.Compare(x.Return, y.Return), cmp.Compare(last(x), last(y)), cmp.Compare(a, b))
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

// last is 1 for an operation without a known outcome, else 0: of several that took no time
// at the same instant, it is the client's last.
func last(o *history.Op) int {
	if o.Outcome == history.Unknown {
		return 1
	}
	return 0
}

// rules watch a history go by, and know that it keeps all rules if it has the
// operations of each client in their order, as recorders write them, and numbers
// that lie close together. Else anything may be wrong or nothing.
type rules struct {
	ops  []history.Op
	seen map[int64]*[page]uint64 // bits by operation's number
	at   int64                   // of recent
	near *[page]uint64           // most numbers are in the page of the one before
	last []before                // by client
	far  map[int]before          // likewise, from farClient on
	n    int                     // operations, at least so many

	touching touching
}

const (
	page      = 1 << 10 // words
	farClient = 1 << 20
)

// before is what counts of a client's last operation.
type before struct {
	ret  int64
	some bool // there is one
	open bool // its outcome is unknown
}

func newRules(ops []history.Op) *rules {
	return &rules{ops: ops, n: len(ops), seen: map[int64]*[page]uint64{}, far: map[int]before{}}
}

func (r *rules) keeps(i int) bool { return r.take(&r.ops[i]) }

// take takes the next operation in.
func (r *rules) take(o *history.Op) bool {
	if o.ID < 0 || o.Client < 0 || o.Return < o.Call || foreign(o) {
		return false
	}
	at := o.ID / (64 * page)
	word := o.ID / 64 % page
	bit := uint64(1) << (o.ID % 64)
	if r.near == nil || at != r.at {
		r.near = r.seen[at]
		if r.near == nil {
			if 4*page*len(r.seen) > 64*page+r.n {
				return false // more room for bits than for operations
			}
			r.near = new([page]uint64)
			r.seen[at] = r.near
		}
		r.at = at
	}
	if r.near[word]&bit != 0 {
		return false
	}
	r.near[word] |= bit
	var last before
	if now := (before{o.Return, true, o.Outcome == history.Unknown}); o.Client >= farClient {
		last = r.far[o.Client]
		r.far[o.Client] = now
	} else {
		if o.Client >= len(r.last) {
			r.last = append(r.last, make([]before, o.Client+1-len(r.last))...)
		}
		last = r.last[o.Client]
		r.last[o.Client] = now
	}
	if last.some {
		if last.open || o.Call < last.ret {
			return false
		}
		if o.Call == last.ret {
			r.touching.add(o.Client)
		}
	}
	return true
}

// foreign reports whether an operation belongs to another workload than key-value.
func foreign(o *history.Op) bool { return o.Data != "" && !o.Kind.KeyValue() }

// A keyed is the history of one key.
type keyed struct {
	key    string
	ops    []op // may have happened: ok and unknown; unknown gets left out
	failed []*history.Op

	writes  int  // of ops
	appends bool // some of them do
	blind   bool // a refused swap did not say what it found
}

// split divides a history by key. The order of the keys is that of their names,
// that of each key's operations the history's.
func split(ops []history.Op) []keyed {
	s := newSplitter(ops)
	for i := range ops {
		s.place(i)
	}
	return s.split()
}

// A splitter sees a history go by and then divides it. There may be millions of
// operations, and reading them again is what takes time: all that is asked of each
// is noted on the way.
type splitter struct {
	ops    []history.Op
	at     map[string]int32
	keys   []keyed
	all    []op    // that may have happened, of all keys
	places []int32 // the key of each
	sizes  []int   // how many each key has
	k      int32   // the key of the operation before
}

func newSplitter(ops []history.Op) *splitter {
	return &splitter{ops: ops, at: map[string]int32{}, all: make([]op, 0, len(ops)), places: make([]int32, 0, len(ops)), k: -1}
}

// place takes the next operation in.
func (s *splitter) place(i int) {
	o := &s.ops[i]
	if s.k < 0 || s.keys[s.k].key != o.Key {
		var ok bool
		if s.k, ok = s.at[o.Key]; !ok {
			s.k = int32(len(s.keys))
			s.at[o.Key] = s.k
			s.keys = append(s.keys, keyed{key: o.Key})
			s.sizes = append(s.sizes, 0)
		}
	}
	k := &s.keys[s.k]
	p := op{o, o.Return}
	switch {
	case o.Outcome == history.Fail:
		k.failed = append(k.failed, o)
		return
	case o.Outcome == history.OK:
	case o.Kind == history.Get:
		return
	default:
		p.ret = never
	}
	s.all = append(s.all, p)
	s.places = append(s.places, s.k)
	s.sizes[s.k]++
	if p.writes() {
		k.writes++
	}
	k.appends = k.appends || o.Kind == history.Append
	k.blind = k.blind || o.Blind
}

func (s *splitter) split() []keyed {
	keys := s.keys
	if len(keys) == 1 {
		keys[0].ops = s.all
		return keys
	}
	room := make([]op, len(s.all))
	for i, n := range s.sizes {
		keys[i].ops = room[:0:n]
		room = room[n:]
	}
	for i, k := range s.places {
		keys[k].ops = append(keys[k].ops, s.all[i])
	}
	slices.SortFunc(keys, func(a, b keyed) int { return strings.Compare(a.key, b.key) })
	return keys
}

func sortOps(ops []op) {
	slices.SortFunc(ops, func(a, b op) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.Return, b.Return), cmp.Compare(a.ID, b.ID))
	})
}

// Check decides whether ops, in any order, is linearizable as a map of strings.
//
// Its error is an [*InvalidError] for a history that breaks the rules, or ctx's
// error; there is no verdict then. Running out of the budget is no error but
// Unknown.
func Check(ctx context.Context, ops []history.Op, opt Options) (Result, error) {
	opt = opt.withDefaults()
	res := Result{Model: "kv", Engine: "blocks", Verdict: OK}
	keys, who, err := res.survey(ops)
	if err != nil {
		return Result{}, err
	}
	all := verdicts{res: res, most: opt.Keys}
	for i, a := range checkKeys(keys, who, newLimit(ctx, opt), opt.Workers) {
		all.add(keys[i].key, &a)
	}
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	return all.result(), nil
}

// verdicts sums up the answers for keys, in any order.
type verdicts struct {
	res       Result
	most      int // conflicts that are kept
	undecided int
	key, why  string // the first undecided key by name
}

func (v *verdicts) add(key string, a *answer) {
	res := &v.res
	res.Keys++
	res.CPU += a.busy
	if !a.blocks {
		res.Engine = "porcupine"
	}
	res.Counts.Pruned += a.pruned
	res.Counts.Bounded += a.bounded
	res.Counts.Pieces += a.pieces
	res.Counts.Longest = max(res.Counts.Longest, a.longest)
	switch a.verdict {
	case Illegal:
		res.Illegal++
		res.Found += 1 + a.conflict.More
		i, _ := slices.BinarySearchFunc(res.Conflicts, a.conflict, func(a, b Conflict) int {
			return cmp.Or(cmp.Compare(rank(a.Label), rank(b.Label)), cmp.Compare(a.At, b.At), cmp.Compare(a.Key, b.Key))
		})
		res.Conflicts = slices.Insert(res.Conflicts, i, a.conflict)
		res.Conflicts = res.Conflicts[:min(len(res.Conflicts), v.most)]
	case Unknown:
		v.undecided++
		if v.undecided == 1 || key < v.key {
			v.key = key
			v.why = a.why
		}
	}
}

func (v *verdicts) result() Result {
	res := v.res
	if v.undecided > 0 {
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("%d of %d keys undecided; key %s: %s", v.undecided, res.Keys, v.key, v.why)
	}
	if res.Illegal > 0 {
		res.Verdict = Illegal
	}
	return res
}

// survey validates, counts and divides a history. It is one pass over what may be
// gigabytes, and a second one that divides.
func (res *Result) survey(ops []history.Op) (keys []keyed, who touching, err error) {
	r := newRules(ops)
	s := newSplitter(ops)
	kept := true
	for i := range ops {
		kept = kept && r.keeps(i)
		s.place(i)
		res.count(&ops[i])
	}
	if !kept {
		if err := violation(ops); err != nil {
			return nil, who, err
		}
	}
	r.touching.all = !kept // nobody looked
	return s.split(), r.touching, nil
}

// count leaves out the state at the start, which a reader may tell as a write of a
// client below 0.
func (res *Result) count(h *history.Op) {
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
		if o.observes() {
			res.Counts.Reads++
		}
		if o.writes() {
			res.Counts.Writes++
		}
	}
}

// An answer is the result for one key.
type answer struct {
	verdict  Verdict
	why      string
	conflict Conflict
	blocks   bool // the block engine judged it
	unique   bool // it is linearizable, and each value that was found identifies its writes
	busy     time.Duration
	pruned   int
	bounded  int
	pieces   int
	longest  int
}

// checkKeys judges every key, small ones first, so that a budget that ends
// leaves as few keys undecided as possible.
func checkKeys(keys []keyed, who touching, limit *limit, workers int) []answer {
	order := make([]int, len(keys))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(len(keys[a].ops), len(keys[b].ops)) })
	answers := make([]answer, len(keys))
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(workers, len(keys)) {
		wg.Go(func() {
			for n := next.Add(1); n <= int64(len(order)); n = next.Add(1) {
				i := order[n-1]
				start := time.Now()
				answers[i] = checkKey(&keys[i], limit, who)
				answers[i].busy = time.Since(start)
			}
		})
	}
	wg.Wait()
	return answers
}

// tellWhole is how long a key may be to be looked at as a whole for the best
// conflict to tell. In a longer one only what blocks found is looked at.
const tellWhole = 50_000

// judgeKey judges one key: by its blocks where values are unique. Where they are not,
// first the rules that prove a conflict in little time, then the search. A
// conflict without a name yet gets a smallest counterexample.
func judgeKey(k *keyed, limit *limit) answer {
	r := decide(k, false)
	if r.verdict == OK {
		return answer{
			verdict: OK, blocks: true, unique: true, pruned: r.dropped, bounded: r.bounded, pieces: 1, longest: len(k.ops),
		}
	}
	sortOps(k.ops) // from here on the order counts
	if r.around != nil && len(k.ops) > tellWhole {
		kept, words, _, _ := prune(r.around)
		if c, ok := limit.explained(k, kept, words, r.verdict == Illegal); ok {
			c.More += r.more
			c.Core = coreOf(c.Ops, kept, k.failed, words, limit)
			return answer{verdict: Illegal, conflict: c, blocks: true, pieces: 1, longest: len(k.ops)}
		}
	}
	kept, words, pruned, bounded := prune(k.ops)
	a := answer{verdict: OK, pruned: pruned, bounded: bounded, blocks: true}
	if c, ok := limit.explained(k, kept, words, r.verdict == Illegal); ok {
		c.Core = coreOf(c.Ops, kept, k.failed, words, limit)
		a.verdict = Illegal
		a.conflict = c
		return a
	}
	if r.verdict == Illegal {
		a.verdict = Illegal
		a.pieces = 1
		a.longest = len(k.ops)
		var done bool
		a.conflict, done = shrink(k, piece{ops: r.whole}, limit)
		if !done { // blocks have a few that will do
			a.conflict = limit.contradiction(k, r)
		}
		a.conflict.Core = coreOf(a.conflict.Ops, kept, k.failed, words, limit)
		return a
	}
	for _, p := range cut(kept, minPiece) {
		a.pieces++
		a.longest = max(a.longest, len(p.ops))
		v, why, searched := settle(p, limit, limit.deadline)
		a.blocks = a.blocks && !searched
		switch v {
		case Illegal:
			a.verdict = Illegal
			a.conflict, _ = shrink(k, p, limit)
			a.conflict.Core = coreOf(a.conflict.Ops, kept, k.failed, words, limit)
			return a
		case Unknown:
			a.verdict = Unknown
			a.why = fmt.Sprintf("%s at %d operations, up to %d concurrent", why, len(p.ops), concurrency(p.ops))
			if limit.spent() {
				return a
			}
		}
	}
	return a
}

// concurrency is the largest number of operations open at one time.
func concurrency(ops []op) int {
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
	most := 0
	for _, e := range events {
		open += e.open
		most = max(most, open)
	}
	return most
}

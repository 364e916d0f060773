package checker

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"brownout/internal/history"
)

// A checkBudget holds the time and memory limits that all searches of a check share.
type checkBudget struct {
	messageFormatter
	ctx             context.Context
	engine          Engine
	steps           stepSize
	stop            stopPoint
	deadline        time.Time
	baseHeapBytes   uint64                 // the size of the heap objects at the start of the check, in bytes
	memoryLimit     func() memoryAllowance // returns the memory that the searches may add to baseHeapBytes
	explainTimeLeft *atomic.Int64          // the time that remains for explanations, in ns
}

func newCheckBudget(ctx context.Context, opt Options) *checkBudget {
	l := &checkBudget{
		messageFormatter: messageFormatter{timesAreLineNumbers: opt.Untimed, names: opt.Names, isLock: opt.Lock},
		ctx:              ctx,
		engine:           opt.Engine,
		steps:            cmp.Or(opt.steps, defaultStepSize),
		stop:             opt.stop,
		explainTimeLeft:  new(atomic.Int64),
		deadline:         time.Now().Add(opt.Budget),
		baseHeapBytes:    heapBytes(),
		memoryLimit:      sync.OnceValue(opt.memoryLimit),
	}
	l.explainTimeLeft.Store(int64(opt.Explain))
	return l
}

// withClock returns a budget that shares cb's limits, for a key whose times have been converted to the ticks of clock
// c.
func (cb *checkBudget) withClock(c *fineClock) *checkBudget {
	same := *cb
	same.clock = c
	return &same
}

// exhausted reports whether the context has ended or the deadline has passed.
func (cb *checkBudget) exhausted() bool { return cb.ctx.Err() != nil || time.Now().After(cb.deadline) }

// explainByRules looks for a conflict in a key with [findBestConflict]. It stops at the deadline, or when the time
// budget for explanations runs out. Its running time is deducted from that budget only if illegal is set or a conflict
// is found.
func (cb *checkBudget) explainByRules(k *keyHistory, ops []op, w *valueIndex, illegal bool) (Conflict, bool) {
	start := time.Now()
	left := time.Duration(cb.explainTimeLeft.Load())
	c, found := findBestConflict(k, ops, w, cb.messageFormatter, cb.stop,
		func() bool { return cb.exhausted() || time.Since(start) > left })
	if illegal || found {
		cb.explainTimeLeft.Add(-int64(time.Since(start)))
	}
	return c, found
}

// heapBytes returns the size of all heap objects, including garbage that is not yet collected. It is an upper bound on
// the live heap.
func heapBytes() uint64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// A modelOp is an operation as porcupine's model sees it. Its values are IDs from a [valueInterner], and 0 means
// absent.
type modelOp struct {
	kind                    history.Kind
	value, expect, found    int32
	swapped, outcomeUnknown bool
	rejectedWithoutResult   bool

	source *history.Op
	// waitBit is the bit of [modelState].done that must be set before this operation, and doneBit is the bit that this
	// operation sets. Each is 0 if there is none.
	waitBit, doneBit int32
}

// A modelState is a key's state as porcupine's model sees it.
type modelState struct {
	value int32
	depth int32  // the number of linearized operations
	done  string // a bit set of the linearized operations that other operations must follow
}

func (s modelState) isDone(bit int32) bool { return s.done[bit/8]>>(bit%8)&1 == 1 }

func (s modelState) withDone(bit int32) modelState {
	done := []byte(s.done)
	done[bit/8] |= 1 << (bit % 8)
	return modelState{s.value, s.depth, string(done)}
}

// A valueInterner assigns an ID to each distinct value, so that states can be compared as integers.
type valueInterner struct {
	ids           map[string]int32
	values        []string
	appendCache   map[[2]int32]int32
	appendedBytes uint64 // the total size of the values that appends have produced
}

func newValueInterner() *valueInterner {
	return &valueInterner{ids: map[string]int32{}, values: []string{""}, appendCache: map[[2]int32]int32{}}
}

func (i *valueInterner) id(s *string) int32 {
	if s == nil {
		return 0
	}
	id, ok := i.ids[*s]
	if !ok {
		id = int32(len(i.values))
		i.ids[*s] = id
		i.values = append(i.values, *s)
	}
	return id
}

// append returns the ID of the value that results from appending the value elem to the value state. An absent state
// counts as empty.
func (i *valueInterner) append(state, elem int32) int32 {
	id, ok := i.appendCache[[2]int32{state, elem}]
	if !ok {
		s := i.values[state] + i.values[elem]
		i.appendedBytes += uint64(len(s))
		id = i.id(&s)
		i.appendCache[[2]int32{state, elem}] = id
	}
	return id
}

// apply is the sequential model of a key, whose state is an optional string. It reports whether operation s is valid in
// state, and returns the next state.
func (i *valueInterner) apply(state int32, s *modelOp) (bool, int32) {
	switch s.kind {
	case history.Get:
		return state == s.found, state
	case history.Put, history.Delete:
		return true, s.value
	case history.Append:
		return true, i.append(state, s.value)
	}
	// For a cas, the state determines the effect, and the recorded result must agree with it.
	match := state == s.expect
	switch {
	case s.outcomeUnknown && match:
		return true, s.value
	case s.outcomeUnknown:
		return true, state
	case s.swapped:
		return match && s.found == state, s.value
	case s.rejectedWithoutResult:
		return !match, state
	}
	return !match && s.found == state, state
}

func (i *valueInterner) encodeOp(o *op) *modelOp {
	return &modelOp{
		kind: o.Kind, value: i.id(o.Value), expect: i.id(o.Expect), found: i.id(o.Result),
		swapped: o.Swapped, outcomeUnknown: !o.completed(), rejectedWithoutResult: o.Blind, source: o.Op,
	}
}

// A searchMonitor stops a search that exceeds its budget. It is called from the model's step function, because
// porcupine offers no other hook.
type searchMonitor struct {
	budget   *checkBudget
	deadline time.Time
	// maxWork, if not 0, limits [searchMonitor.work], and also limits the search's memory to [maxQuickSearchBytes].
	maxWork int64

	steps           uint64
	cacheLookups    uint64
	cacheEntries    uint64
	cacheEntryBytes uint64 // the estimated size of one cache entry, in bytes
	valueBytes      uint64 // the size of the states that appends have produced
	stopReason      string // "" until the search has to stop

	ranGC bool
}

// bytes estimates the memory that the search holds.
func (m *searchMonitor) bytes() uint64 { return m.cacheEntries*m.cacheEntryBytes + m.valueBytes }

// work estimates the CPU time of the search so far, in units of one refused step. A lookup in porcupine's cache hashes
// an entry, and a new entry is also allocated and later collected.
func (m *searchMonitor) work() int64 {
	return int64(m.steps + m.cacheLookups*(6+m.cacheEntryBytes/64) + m.cacheEntries*16 + m.bytes()/32)
}

// heapCheckThresholdBytes is the estimated size of porcupine's cache above which a search starts to check the real heap
// size.
const heapCheckThresholdBytes = 4 << 20

// exceedsMemoryLimit reports whether the searches exceed their memory limit. The first time that they appear to, it
// runs the garbage collector and measures again.
func (m *searchMonitor) exceedsMemoryLimit() bool {
	maxHeap := m.budget.baseHeapBytes + uint64(m.budget.memoryLimit().bytes)
	if heapBytes() <= maxHeap {
		return false
	}
	if !m.ranGC {
		m.ranGC = true
		runtime.GC()
	}
	return heapBytes() > maxHeap
}

func (m *searchMonitor) shouldStop() bool {
	if m.stopReason != "" {
		return true
	}
	m.steps++
	if m.steps&0x3ff != 0 {
		return false
	}
	switch {
	case m.budget.ctx.Err() != nil:
		m.stopReason = "interrupted"
	case time.Now().After(m.deadline):
		m.stopReason = "time budget exceeded"
	case m.maxWork != 0 && (m.work() > m.maxWork || m.bytes() > maxQuickSearchBytes):
		m.stopReason = "the budget of a quick search was exceeded"
	case m.bytes() > heapCheckThresholdBytes && m.exceedsMemoryLimit():
		m.stopReason = fmt.Sprintf("out of memory (%v)", m.budget.memoryLimit())
	}
	return m.stopReason != ""
}

// decideSegment decides whether a part of a key's history is linearizable. searched reports whether the result needed
// porcupine's search.
func decideSegment(p segment, l *checkBudget, until time.Time) (d decision, searched bool) {
	if v := decideAppendOnly(p); v != Unknown {
		return decision{verdict: v, illegal: p}, false
	}

	d = l.steps.decide(p, func(step segment) decision {
		found, byPorcupine := l.matchOrSearch(step, until)
		searched = searched || byPorcupine
		return found
	})
	return d, searched
}

// matchOrSearch decides a short segment. porcupine's search is fast with few clients and few values, and a
// [readWriteMatcher] is fast with many. So the two alternate, in time slices of increasing length.
func (cb *checkBudget) matchOrSearch(p segment, until time.Time) (d decision, searched bool) {
	matcher, applicable := newReadWriteMatcher(p)
	for slice := 50 * time.Millisecond; ; slice *= 4 {
		if applicable {
			end := earlierTime(time.Now().Add(slice), until)
			d.verdict, applicable = matcher.decide(func() bool { return cb.ctx.Err() != nil || time.Now().After(end) })
			if d.verdict != Unknown {
				return decision{verdict: d.verdict, order: matcher.order}, false
			}
		}

		end := until
		if applicable {
			end = earlierTime(time.Now().Add(slice), until)
		}
		d = cb.searchAsFallback(p, nil, end)
		if d.verdict != Unknown || !applicable || !time.Now().Before(until) || cb.ctx.Err() != nil {
			return d, true
		}
	}
}

func earlierTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// searchAsFallback lets porcupine decide a segment that the block engine cannot, unless that engine is to work alone.
func (cb *checkBudget) searchAsFallback(p segment, order clientOrder, until time.Time) decision {
	if cb.engine == Blocks {
		return decision{verdict: Unknown, why: "the block engine alone cannot match the reads to the writes"}
	}
	return newSearch(p, order, searchMonitor{budget: cb, deadline: until}).decide()
}

// A search is porcupine's search for a linearization of one segment.
//
// porcupine keeps a bit set of all operations for each state that it accepts, so its memory grows with the square of
// the segment's length. Once the monitor stops the search, the model refuses every step, and the search unwinds by
// itself.
type search struct {
	searchMonitor
	values  *valueInterner
	initial modelState
	ops     []porcupine.Operation // the Input of each is a *modelOp
	order   []int64               // the IDs of the operations on the path to the last state that the model accepted
}

// newSearch returns a search for a linearization that keeps the given order, which may be nil.
func newSearch(p segment, order clientOrder, limits searchMonitor) *search {
	s := &search{searchMonitor: limits, values: newValueInterner(), ops: make([]porcupine.Operation, len(p.ops))}
	for i := range p.ops {
		o := &p.ops[i]
		s.ops[i] = porcupine.Operation{Input: s.values.encodeOp(o), Call: o.Call, Return: o.ret}
	}

	var lastBit int32
	for i, predecessor := range order.predecessors(p.ops) {
		if predecessor < 0 {
			continue
		}
		earlier := s.ops[predecessor].Input.(*modelOp)
		if earlier.doneBit == 0 {
			lastBit++
			earlier.doneBit = lastBit
		}
		s.ops[i].Input.(*modelOp).waitBit = earlier.doneBit
	}

	const entryOverheadBytes = 160 // the map's slot, the bucket and the boxed state
	s.initial = modelState{value: s.values.id(p.initialState), done: string(make([]byte, lastBit/8+1))}
	s.cacheEntryBytes = uint64(len(p.ops)/8 + len(s.initial.done) + entryOverheadBytes)
	return s
}

func (s *search) decide() decision {
	switch {
	case s.budget.ctx.Err() != nil || time.Now().After(s.deadline):
		return decision{verdict: Unknown, why: "time budget exceeded"}
	case porcupine.CheckOperations(s.model(), s.ops):
		return decision{verdict: OK, order: s.order}
	case s.stopReason != "":
		return decision{verdict: Unknown, why: s.stopReason}
	}
	return decision{verdict: Illegal}
}

func (s *search) model() porcupine.Model {
	return porcupine.Model{
		Init:  func() any { return s.initial },
		Step:  s.step,
		Equal: s.isCachedState,
		Hash:  func(state any) uint64 { return uint64(state.(modelState).value) * 0x9e3779b97f4a7c15 },
	}
}

func (s *search) step(state, input, _ any) (bool, any) {
	now, o := state.(modelState), input.(*modelOp)
	awaitsPredecessor := o.waitBit != 0 && !now.isDone(o.waitBit)
	if s.shouldStop() || awaitsPredecessor {
		return false, state
	}

	ok, value := s.values.apply(now.value, o)
	if !ok {
		return false, state
	}
	s.cacheLookups++
	s.cacheEntries++
	s.valueBytes = s.values.appendedBytes

	s.order = append(s.order[:now.depth], o.source.ID) // porcupine searches depth first
	next := modelState{value, now.depth + 1, now.done}
	if o.doneBit != 0 {
		next = next.withDone(o.doneBit)
	}
	return true, next
}

// isCachedState compares the state of the last step with one in porcupine's cache. If they are equal, that step adds no
// entry to the cache.
func (s *search) isCachedState(a, b any) bool {
	isEqual := a.(modelState) == b.(modelState)
	if isEqual {
		s.cacheEntries--
	}
	return isEqual
}

package checker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"brownout/internal/escape"
	"brownout/internal/history"
)

// A checkBudget holds the time and memory limits that all searches of a check share.
type checkBudget struct {
	messageFormatter
	ctx             context.Context
	deadline        time.Time
	baseHeapBytes   uint64                 // the size of the heap objects at the start of the check, in bytes
	memoryLimit     func() memoryAllowance // returns the memory that the searches may add to baseHeapBytes
	explainTimeLeft *atomic.Int64          // the time that remains for explanations, in ns
}

func newCheckBudget(ctx context.Context, opt Options) *checkBudget {
	l := &checkBudget{
		messageFormatter: messageFormatter{
			timesAreLineNumbers: opt.Untimed, names: opt.Names,
			isLock: opt.Lock,
		}, ctx: ctx,
		explainTimeLeft: new(atomic.Int64), deadline: time.Now().Add(opt.Budget), baseHeapBytes: heapBytes(),
		memoryLimit: sync.OnceValue(opt.memoryLimit),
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
	c, found := findBestConflict(k, ops, w, cb.messageFormatter,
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
}

// A valueInterner assigns an ID to each distinct value, so that states can be compared as integers.
type valueInterner struct {
	ids         map[string]int32
	values      []string
	boxedIDs    []any // each ID as an interface value, allocated only once
	appendCache map[[2]int32]int32
}

func newValueInterner() *valueInterner {
	return &valueInterner{
		ids: map[string]int32{}, values: []string{""}, boxedIDs: []any{int32(0)},
		appendCache: map[[2]int32]int32{},
	}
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
		i.boxedIDs = append(i.boxedIDs, id)
	}
	return id
}

// append returns the ID of the value that results from appending the value elem to the value state. An absent state
// counts as empty.
func (i *valueInterner) append(state, elem int32) int32 {
	id, ok := i.appendCache[[2]int32{state, elem}]
	if !ok {
		s := i.values[state] + i.values[elem]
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
		swapped: o.Swapped, outcomeUnknown: !o.completed(), rejectedWithoutResult: o.Blind,
	}
}

// A searchMonitor stops a search that exceeds its budget. It is called from the model's step function, because
// porcupine offers no other hook.
type searchMonitor struct {
	budget          *checkBudget
	deadline        time.Time
	steps           uint64
	cacheEntries    uint64 // the number of accepted steps, an upper bound on porcupine's cache entries
	cacheEntryBytes uint64 // the estimated size of one cache entry, in bytes
	stopReason      string // "" until the search has to stop

	ranGC bool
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
	case m.cacheEntries*m.cacheEntryBytes > heapCheckThresholdBytes && m.exceedsMemoryLimit():
		m.stopReason = fmt.Sprintf("out of memory (%v)", m.budget.memoryLimit())
	}
	return m.stopReason != ""
}

// searchLinearization decides with porcupine whether a segment is linearizable. If the verdict is Unknown, it also
// returns the reason.
//
// porcupine keeps a bit set of all operations for each state that it accepts, so its memory grows with the square of
// the segment's length. Once the monitor stops the search, the model refuses every step, and the search unwinds by
// itself.
func searchLinearization(p segment, l *checkBudget) (Verdict, string) {
	return searchLinearizationUntil(p, l, l.deadline)
}

// decideSegment decides whether a part of a key's history is linearizable. searched reports whether the result comes
// from porcupine's search. That search is fast with few clients and few values, and a [readWriteMatcher] is fast with
// many. So the two alternate, in time slices of increasing length.
func decideSegment(p segment, l *checkBudget, until time.Time) (v Verdict, why string, searched bool) {
	v = decideAppendOnly(p)
	if v != Unknown {
		return v, "", false
	}
	a, applicable := newReadWriteMatcher(p)
	for slice := 50 * time.Millisecond; ; slice *= 4 {
		if applicable {
			end := earlierTime(time.Now().Add(slice), until)
			v, applicable = a.decide(func() bool { return l.ctx.Err() != nil || time.Now().After(end) })
			if v != Unknown {
				return v, "", false
			}
		}
		end := until
		if applicable {
			end = earlierTime(time.Now().Add(slice), until)
		}
		v, why = searchLinearizationUntil(p, l, end)
		if v != Unknown || !applicable || !time.Now().Before(until) || l.ctx.Err() != nil {
			return v, why, true
		}
	}
}

func earlierTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func searchLinearizationUntil(p segment, l *checkBudget, until time.Time) (Verdict, string) {
	t := newValueInterner()
	init := t.id(p.initialState)
	w := &searchMonitor{budget: l, deadline: until, cacheEntryBytes: uint64(len(p.ops)/8 + 96)}
	if l.ctx.Err() != nil || time.Now().After(until) {
		return Unknown, "time budget exceeded"
	}
	model := porcupine.Model{
		Init: func() any { return t.boxedIDs[init] },
		Step: func(state, input, _ any) (bool, any) {
			if w.shouldStop() {
				return false, state
			}
			ok, next := t.apply(state.(int32), input.(*modelOp))
			if ok {
				w.cacheEntries++
			}
			return ok, t.boxedIDs[next]
		},
		Equal: func(a, b any) bool { return a.(int32) == b.(int32) },
		Hash:  func(s any) uint64 { return uint64(s.(int32)) * 0x9e3779b97f4a7c15 },
	}
	ops := make([]porcupine.Operation, len(p.ops))
	for i := range p.ops {
		o := &p.ops[i]
		ops[i] = porcupine.Operation{ClientId: o.Client, Input: t.encodeOp(o), Call: o.Call, Return: o.ret}
	}
	res := porcupine.CheckOperationsTimeout(model, ops, 0)
	switch {
	case res == porcupine.Ok:
		return OK, ""
	case w.stopReason != "":
		return Unknown, w.stopReason
	}
	return Illegal, ""
}

// searchOrderedLinearization searches for a linearization in which operation before[i] precedes operation i, for each i
// with before[i] != -1.
func searchOrderedLinearization(p segment, before []int32, l *checkBudget, until time.Time) Verdict {
	type ordered struct {
		state int32
		done  string // a bit set of the linearized operations that other operations must follow
	}
	type input struct {
		*modelOp
		// waitBit is the bit in done that must be set before this operation, and doneBit is the bit that this operation
		// sets. Each is -1 if there is none.
		waitBit, doneBit int
	}
	ops := p.ops
	t := newValueInterner()
	init := t.id(p.initialState)
	bits := map[int32]int{}
	for _, i := range before {
		if _, known := bits[i]; i >= 0 && !known {
			bits[i] = len(bits)
		}
	}
	w := &searchMonitor{budget: l, deadline: until, cacheEntryBytes: uint64(len(ops)/8 + len(bits)/8 + 128)}
	model := porcupine.Model{
		Init: func() any { return ordered{init, string(make([]byte, len(bits)/8+1))} },
		Step: func(s, in, _ any) (bool, any) {
			now := s.(ordered)
			o := in.(input)
			if w.shouldStop() || (o.waitBit >= 0 && now.done[o.waitBit/8]>>(o.waitBit%8)&1 == 0) {
				return false, s
			}
			ok, next := t.apply(now.state, o.modelOp)
			if !ok {
				return false, s
			}
			w.cacheEntries++
			done := now.done
			if o.doneBit >= 0 {
				b := []byte(done)
				b[o.doneBit/8] |= 1 << (o.doneBit % 8)
				done = string(b)
			}
			return true, ordered{next, done}
		},
	}
	in := make([]porcupine.Operation, len(ops))
	for i := range ops {
		o := input{t.encodeOp(&ops[i]), -1, -1}
		if before[i] >= 0 {
			o.waitBit = bits[before[i]]
		}
		if doneBit, waited := bits[int32(i)]; waited {
			o.doneBit = doneBit
		}
		in[i] = porcupine.Operation{ClientId: ops[i].Client, Input: o, Call: ops[i].Call, Return: ops[i].ret}
	}
	switch {
	case porcupine.CheckOperationsTimeout(model, in, 0) == porcupine.Ok:
		return OK
	case w.stopReason != "":
		return Unknown
	}
	return Illegal
}

// A Mark is an event, such as a fault, to draw alongside the operations.
type Mark struct {
	Row        string // marks with the same Row are drawn on one line
	Start, End int64
	Text       string
}

// drawTimeout limits the search for the linearization that a visualization shows. That search can take exponential
// time.
const drawTimeout = 300 * time.Millisecond

// Visualize writes porcupine's HTML visualization of a few operations on one key. It shows the longest valid partial
// orders that a brief search finds, with one row for each client.
func Visualize(ops []history.Op, marks []Mark, to io.Writer) error {
	return Draw(ops, marks, Labels{
		Client:    func(client int) string { return fmt.Sprint("client ", client) },
		Operation: func(o *Operation) string { return operationLabel(&op{o, o.Return}) },
		State:     quoteValue,
	}, to)
}

// Labels supply the text of a visualization. They return plain text, never HTML.
type Labels struct {
	Client    func(client int) string
	Operation func(*Operation) string
	State     func(value *string) string
}

// Draw is [Visualize] with custom labels.
func Draw(ops []history.Op, marks []Mark, label Labels, to io.Writer) error {
	t := newValueInterner()
	end := int64(math.MinInt64)
	for i := range ops {
		end = max(end, ops[i].Return)
	}
	for _, m := range marks {
		end = max(end, m.Start)
	}
	model := porcupine.Model{
		Init: func() any { return int32(0) },
		Step: func(state, input, _ any) (bool, any) {
			ok, next := t.apply(state.(int32), input.(drawnOp).modelOp)
			return ok, next
		},
		Equal:             func(a, b any) bool { return a.(int32) == b.(int32) },
		DescribeOperation: func(input, _ any) string { return label.Operation(input.(drawnOp).op.Op) },
		// The HTML page inserts a state as HTML, and every other label as text, so only states are escaped.
		DescribeState: func(state any) string {
			if n := state.(int32); n > 0 {
				return escape.HTML(label.State(&t.values[n]))
			}
			return escape.HTML(label.State(nil))
		},
	}
	var events []porcupine.Operation
	var notes []porcupine.Annotation
	type row struct {
		n   int
		end int64
	}
	rows := map[int]row{}
	names := []string{}
	for i := range ops {
		o := &op{&ops[i], ops[i].Return}
		at, known := rows[o.Client]
		// Start a new row for a new client, or if porcupine would draw this operation on top of the client's previous
		// one.
		if !known || at.end >= o.Call {
			at.n = len(names)
			names = append(names, label.Client(o.Client))
		}
		at.end = o.Return
		rows[o.Client] = at
		// These operations are not part of the search, but may help the reader, so draw them as annotations.
		if o.Outcome == history.Fail || (o.Outcome == history.Unknown && o.Kind == history.Get) {
			notes = append(notes, porcupine.Annotation{
				ClientId: at.n, Start: o.Call, End: min(o.Return, end),
				Description: label.Operation(o.Op), BackgroundColor: "#dddddd",
			})
			continue
		}
		if o.Outcome == history.Unknown {
			o.ret = end + (end-ops[0].Call)/10 + 1
		}
		events = append(events, porcupine.Operation{
			ClientId: at.n, Input: drawnOp{t.encodeOp(o), o}, Call: o.Call,
			Return: o.ret,
		})
	}
	_, info := porcupine.CheckOperationsVerbose(model, events, drawTimeout)
	for _, m := range marks {
		notes = append(notes, porcupine.Annotation{
			Tag: m.Row, Start: m.Start, End: min(m.End, end),
			Description: m.Text, BackgroundColor: "#f3d9d9",
		})
	}
	info.AddAnnotations(notes)
	var page bytes.Buffer
	if err := porcupine.Visualize(model, info, &page); err != nil {
		return fmt.Errorf("draw: %w", err)
	}
	if _, err := to.Write(withRowNames(page.Bytes(), names)); err != nil {
		return fmt.Errorf("draw: %w", err)
	}
	return nil
}

// withRowNames patches porcupine's page to label its rows with names. porcupine itself only numbers them from 0.
func withRowNames(page []byte, names []string) []byte {
	list, err := json.Marshal(names) // Marshal escapes "<", so the list is safe inside a script element
	if err != nil {
		return page
	}
	for _, number := range []string{"i < realClients ? i.toString() :", "i < realClients ? i :"} {
		page = bytes.ReplaceAll(page, []byte(number), []byte("i < realClients ? clientNames[i] :"))
	}
	return bytes.Replace(page, []byte("<script>"),
		fmt.Appendf(nil, "<script>const clientNames = %s</script>\n<script>", list), 1)
}

// A drawnOp is the model's input in a visualization. It keeps the original operation for the label.
type drawnOp struct {
	*modelOp
	op *op
}

// operationLabel returns the default label of an operation in a visualization.
func operationLabel(o *op) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d: %s", o.ID, o.Kind)
	if o.Node != "" {
		fmt.Fprintf(&b, "@%s", o.Node)
	}
	if o.Kind == history.CAS {
		fmt.Fprintf(&b, " %s→%s", quoteValue(o.Expect), quoteValue(o.Value))
	} else if o.Value != nil {
		fmt.Fprintf(&b, " %s", quoteValue(o.Value))
	}
	switch {
	case o.Outcome == history.Unknown:
		b.WriteString(" (unknown)")
	case o.Outcome == history.Fail:
		b.WriteString(" (failed)")
	case o.Blind:
		b.WriteString(" refused")
	case o.observesState():
		fmt.Fprintf(&b, " found %s", quoteValue(o.Result))
	}
	return b.String()
}

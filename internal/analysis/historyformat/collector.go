package historyformat

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"brownout/checker"
	"brownout/checker/invariant"
	"brownout/checker/txn"
	"brownout/internal/history"
)

// These models are Jepsen workloads that have a dedicated check instead of a linearizability check.
const (
	ListAppend Model = "list-append"
	Bank       Model = "bank"
	Set        Model = "set"
	Counter    Model = "counter"
)

// setOrCounter is the provisional model of a history with :add operations, until a read shows whether it is a set or a
// counter.
const setOrCounter Model = "set or counter"

// hasDedicatedCheck reports whether m has a dedicated check instead of a linearizability check.
func (m Model) hasDedicatedCheck() bool {
	return slices.Contains([]Model{ListAppend, Bank, Set, Counter, setOrCounter}, m)
}

// A DedicatedCheck is the check for a history whose model is not checked for linearizability, such as bank or
// list-append. Ops and Keys are the numbers of operations and keys in the history, and Findings runs the check.
type DedicatedCheck struct {
	Ops, Keys int
	Findings  func(context.Context) ([]checker.Finding, error)
}

// detectDedicatedCheckModel returns the model that the first events of a history indicate, if that model has a
// dedicated check. Otherwise it returns "".
func detectDedicatedCheckModel(first []rawEvent) (m Model) {
	readsMaps := false
	onlyReads := true
	for _, r := range first {
		d := r.fields
		if d == nil || d.process == nemesisProcess {
			continue
		}
		f := keywordName(d.function)
		steps := txnStepFunctions(d.value)
		switch {
		case slices.Contains(steps, "append"):
			return ListAppend
		case slices.Contains(steps, "w"), slices.Contains(steps, "write"):
			return ""
		case steps != nil && shapeOf(d.value).depth > 2: // a step of the transaction read a list
			m = ListAppend
		case f == "transfer":
			return Bank
		case f == "add":
			m = cmp.Or(m, setOrCounter)
		case workloadByFunction[f] == "counter":
			return Counter
		}
		_, isMap := d.value.(ednMap)
		readsMaps = readsMaps || isMap
		onlyReads = onlyReads && isRead(d)
	}
	if readsMaps && onlyReads {
		return Bank
	}
	return m
}

// A clientEvent is the invocation or the completion of a client's operation.
type clientEvent struct {
	line          int
	time          int64 // the event's :time in ns; -1 if it has none
	process       int64
	typ, function string
	value         any        // the event's :value; nil for a transaction
	steps         []txn.Step // the steps of a transaction
}

func (e *clientEvent) errorf(format string, args ...any) error {
	return &history.LineError{Line: e.line, Err: fmt.Errorf(format, args...)}
}

// A collectedOp is an invocation together with its outcome.
type collectedOp struct {
	invariant.Op
	clientEvent
	result any // the :value of the completion, if that is :ok
	// resultLine is the line number of the completion, if that is :ok.
	resultLine int
}

// An opCollector pairs invocations with completions, for a model that has a dedicated check instead of a
// linearizability check.
type opCollector struct {
	*historyBuilder // provides the history and the events' timestamps
	opt             Options
	pending         map[int64]*collectedOp // operations in flight, by process
	lastID          int64

	completionsOnly bool // whether the history has no invocations, as in Elle's examples
	singleProcess   bool // whether events name no process, so that a completion belongs to the only open invocation
	// listChecker receives the transactions if the model is list-append, and is nil otherwise.
	listChecker *listAppendChecker
	ops         []*collectedOp // the finished operations, for every model except list-append
}

func newOpCollector(b *historyBuilder, opt Options, first []rawEvent) *opCollector {
	c := &opCollector{historyBuilder: b, opt: opt, pending: map[int64]*collectedOp{}}
	if b.h.Model == ListAppend {
		c.completionsOnly = !slices.ContainsFunc(first, func(r rawEvent) bool {
			d := r.fields
			return d != nil && d.typ == keyword(":invoke") && d.process != nemesisProcess
		})
		c.singleProcess = !slices.ContainsFunc(first, func(r rawEvent) bool {
			return r.fields != nil && r.fields.process != nil
		})
		c.listChecker = newListAppendChecker(opt.Isolation, c.completionsOnly)
	}
	return c
}

// parseEvent returns the client event in r, or nil if r is an event of the nemesis.
func (c *opCollector) parseEvent(r rawEvent) (*clientEvent, error) {
	d := r.fields
	if c.listChecker != nil && d != nil && d.function == nil {
		d.set("f", keyword(":txn"))
	}
	if c.singleProcess && d != nil && d.process == nil {
		d.set("process", int64(0))
	}
	e := event{line: r.line}
	isClient, err := e.parseHeader(r)
	if !isClient {
		return nil, err
	}
	h := &clientEvent{line: r.line, time: -1, process: d.process.(int64), typ: e.typ, function: e.function[1:]}
	if e.time != nil {
		h.time = *e.time
	}
	switch {
	case c.listChecker == nil && d.key != nil:
		h.value = []any{d.key, d.value}
	case c.listChecker == nil:
		h.value = d.value
	case d.steps != nil:
		h.steps = d.steps
	case h.typ == "invoke" || h.typ == "ok" || c.completionsOnly:
		err = c.listChecker.readSteps(h, d.value)
	}
	return h, err
}

// addRawEvent opens an operation if r is an invocation, and finishes the operation if r is a completion.
func (c *opCollector) addRawEvent(r rawEvent) error {
	h, err := c.parseEvent(r)
	if h == nil || err != nil {
		return err
	}
	e := event{line: h.line}
	if h.time >= 0 {
		e.time = &h.time
	}
	now, err := c.eventTime(&e)
	if err != nil {
		return err
	}
	op := c.pending[h.process]
	switch {
	case h.typ == "invoke" && op != nil:
		return h.errorf("process %d invokes a :%s while its operation of line %d is in flight", h.process,
			h.function, op.line)
	case h.typ == "invoke":
		c.pending[h.process] = c.newOp(h, now)
		return nil
	case op == nil && c.completionsOnly:
		op = c.newOp(h, now)
	case op == nil:
		return h.errorf("process %d completes a :%s that it did not invoke", h.process, h.function)
	case op.function != h.function:
		return h.errorf("process %d completes a :%s, but its operation of line %d is a :%s", h.process, h.function,
			op.line, op.function)
	}
	delete(c.pending, h.process)
	op.Return = now
	switch h.typ {
	case "fail":
		op.Outcome = history.Fail
	case "ok":
		if !slices.EqualFunc(op.steps, h.steps, isSameStepRequest) {
			return h.errorf("process %d completes other steps than it invoked on line %d", h.process, op.line)
		}
		op.Outcome = history.OK
		op.steps = h.steps
		op.result = h.value
		op.resultLine = h.line
	}
	c.storeOp(op)
	return nil
}

// newOp returns the operation that h invokes. Its ID is its line number, or the next free number if the line has
// several operations.
func (c *opCollector) newOp(h *clientEvent, now int64) *collectedOp {
	c.lastID = max(int64(h.line), c.lastID+1)
	return &collectedOp{
		Op:          invariant.Op{ID: c.lastID, Call: now, Return: now, Outcome: history.Unknown},
		clientEvent: *h,
	}
}

// storeOp passes op to the list-append checker, or saves it for the invariant check.
func (c *opCollector) storeOp(op *collectedOp) {
	if c.listChecker == nil {
		c.ops = append(c.ops, op)
		return
	}
	c.h.Lines = append(c.h.Lines, op.line)
	c.listChecker.AddTransaction(&txn.Transaction{
		ID: op.ID, Call: op.Call, Return: op.Return, Outcome: op.Outcome, Steps: op.steps,
	})
}

// finish stores the operations that never completed and sets [History.DedicatedCheck].
func (c *opCollector) finish() error {
	for _, process := range slices.Sorted(maps.Keys(c.pending)) {
		c.storeOp(c.pending[process])
	}
	if c.opt.InitialValue != nil && *c.opt.InitialValue != "nil" && c.h.Model != Bank {
		return fmt.Errorf("--init: model %s starts empty", c.h.Model)
	}
	if c.listChecker != nil {
		c.h.DedicatedCheck = NewTransactionCheck(c.listChecker.Checker)
		return nil
	}
	finding, err := c.checkInvariant()
	c.h.DedicatedCheck = &DedicatedCheck{Ops: len(c.ops), Findings: func(context.Context) ([]checker.Finding, error) {
		return []checker.Finding{finding}, nil
	}}
	return err
}

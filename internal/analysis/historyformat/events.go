package historyformat

import (
	"fmt"
	"math"
	"strconv"

	"brownout/internal/history"
)

// An event is the invocation or the completion of an operation.
type event struct {
	line    int
	time    *int64
	process string
	// "invoke", "ok", "fail", "info", or "mismatch" for a compare-and-swap that found an unexpected value
	typ            string
	function       string // the event's :f, as written in the file
	op             history.Op
	unconstrained  bool  // whether the completion reveals nothing about the state, so that the operation is dropped
	version        int64 // the version that was written or read; 0 if the event has none
	omitsValue     bool  // whether the completion does not repeat the value of the invocation
	ignoredNilRead bool  // whether the event is a read of nil, in a history that ignores such reads
}

// A historyBuilder pairs invocations with completions, and lists the resulting operations.
type historyBuilder struct {
	h               *History
	ops             opList
	lastID          int64                // the ID of the last of ops
	openOps         map[string]*listedOp // by process: its operation in flight
	clientNumbers   map[string]int       // by process: its client number, if that differs from the process number
	renumberedCount int                  // how many clients have been given a temporary negative number
	maxClient       int                  // the highest client number so far
	// dropped records, by operation index, whether the operation is left out of the history.
	dropped       []bool
	opVersions    []int64 // by operation index: the version of the operation's value, or 0 if it has none
	lastTime      int64   // the time of the latest event
	lastLine      int     // the line of the latest event
	sawFirstEvent bool    // set once the first event has determined h.Untimed
}

func newHistoryBuilder(h *History) *historyBuilder {
	return &historyBuilder{
		h:             h,
		ops:           opList{late: map[int]*listedOp{}},
		lastID:        -1,
		openOps:       map[string]*listedOp{},
		clientNumbers: map[string]int{},
		lastTime:      -1,
	}
}

// addInitialState records the state before the first event as a write by the special client -1.
func (b *historyBuilder) addInitialState(init *string) error {
	var v string
	switch {
	case init != nil && *init == "nil" && b.h.Model != Mutex:
		return nil
	case init != nil && (b.h.Model == KV || b.h.Model == AppendList || b.h.Model == Mutex):
		return fmt.Errorf("--init: model %s starts %s", b.h.Model,
			map[Model]string{KV: "absent", AppendList: "empty", Mutex: "free"}[b.h.Model])
	case init != nil:
		v = *init
	case b.h.Model == Mutex:
		v = mutexFree
	default:
		return nil
	}
	b.addOp(&listedOp{Op: initialWrite(v)}, 0)
	return nil
}

func (b *historyBuilder) addOp(op *listedOp, line int) {
	b.lastID = max(int64(line), b.lastID+1) // keep IDs unique if several operations share a line
	op.ID = b.lastID
	op.Due = op.Call

	b.ops.keepAll = b.h.hasVersions // for applyVersions
	b.ops.add(op)
	b.h.Lines = append(b.h.Lines, line)
	b.dropped = append(b.dropped, false)
	if b.h.hasVersions {
		b.opVersions = append(b.opVersions, 0)
	}
}

// addEvent opens an operation if e is an invocation, and finishes the operation if e is a completion.
func (b *historyBuilder) addEvent(e *event) error {
	t, err := b.eventTime(e)
	if err != nil {
		return err
	}
	op, open := b.openOps[e.process]
	if e.typ == "invoke" {
		if open {
			return e.errorf("process %s invokes a %s while its operation of line %d is in flight",
				e.process, e.function, b.h.Lines[op.index])
		}
		e.op.Client = b.clientNumber(e.process)
		e.op.Outcome = history.Unknown
		e.op.Call = t
		e.op.Return = t
		op = &listedOp{Op: e.op, function: e.function}
		b.openOps[e.process] = op
		b.addOp(op, e.line)
		return nil
	}
	if !open {
		return e.errorf("process %s completes a %s that it did not invoke", e.process, e.function)
	}
	i := op.index
	if op.function != e.function {
		return e.errorf("process %s completes a %s, but its operation of line %d is a %s", e.process, e.function,
			b.h.Lines[i], op.function)
	}
	delete(b.openOps, e.process)
	op.function = ""
	op.Return = t
	switch e.typ {
	case "ok", "mismatch":
		if e.omitsValue {
			e.op = op.Op
		}
		if err := e.checkMatchesInvocation(&op.Op, b.h.Lines[i]); err != nil {
			return err
		}
		op.Outcome = history.OK
		op.Result = e.op.Result
		op.Swapped = op.Kind == history.CAS
		if op.Swapped {
			op.Result = op.Expect
		}
		if e.typ == "mismatch" {
			op.Swapped = false
			op.Blind = true
			op.Result = nil
		}
		b.dropped[i] = e.unconstrained
		if b.h.hasVersions {
			b.opVersions[i] = e.version
		}
		if e.ignoredNilRead {
			b.h.DroppedNilReads++
		}
	case "fail":
		op.Outcome = history.Fail
	default: // the outcome is unknown, so the process's later operations need a new client number
		b.renumberedCount++
		b.clientNumbers[e.process] = -1 - b.renumberedCount
	}
	return nil
}

// checkMatchesInvocation returns an error if the completion e does not match op, which was invoked on the given line.
func (e *event) checkMatchesInvocation(op *history.Op, line int) error {
	if op.Kind != e.op.Kind || op.Key != e.op.Key {
		return e.errorf("process %s completes a %s of %q, but its operation of line %d is a %s of %q", e.process,
			e.op.Kind, e.op.Key, line, op.Kind, op.Key)
	}
	for _, v := range []struct{ asked, done *string }{{op.Value, e.op.Value}, {op.Expect, e.op.Expect}} {
		if (op.Kind != history.Get && (v.asked == nil) != (v.done == nil)) ||
			(v.asked != nil && v.done != nil && *v.asked != *v.done) {
			return e.errorf("process %s completes a %s of %s, but line %d invoked it with %s", e.process, op.Kind,
				stringOrNil(v.done), line, stringOrNil(v.asked))
		}
	}
	return nil
}

func stringOrNil(s *string) string {
	if s == nil {
		return "nil"
	}
	return *s
}

// eventTime returns the time of an event: its :time, or its line number if the history has no times.
//
// The order in the file is the order of the events, whatever their times are. Clocks may be coarse, may always read 0,
// or may be read before an event gets its place in the history, as Jepsen did until 2020. Each event is therefore
// placed at least 1 ns after the previous one.
func (b *historyBuilder) eventTime(e *event) (int64, error) {
	if !b.sawFirstEvent {
		b.sawFirstEvent = true
		b.h.Untimed = e.time == nil
		b.lastLine = e.line
	}
	if b.h.Untimed != (e.time == nil) {
		return 0, e.errorf("only some operations have a :time (line %d)", b.lastLine)
	}
	recorded := int64(e.line)
	if !b.h.Untimed {
		recorded = *e.time
	}
	b.lastTime = max(recorded, b.lastTime+1)
	b.lastLine = e.line
	return b.lastTime, nil
}

// clientNumber returns the client number of a process. This is normally the process number, so that explanations match
// the file. A process that continued after an operation with an unknown outcome gets a temporary number below -1, which
// keptOps replaces with a number that no process has.
func (b *historyBuilder) clientNumber(proc string) int {
	if n, ok := b.clientNumbers[proc]; ok {
		return n
	}
	n, err := strconv.Atoi(proc)
	if err != nil || n < 0 || n > math.MaxInt32 {
		b.renumberedCount++
		n = -1 - b.renumberedCount
		b.clientNumbers[proc] = n
		return n
	}
	b.maxClient = max(b.maxClient, n)
	return n
}

// keptOps yields the operations that constrain the state, with their final client numbers.
func (b *historyBuilder) keptOps(yield func(*history.Op) bool) {
	for o, i := range b.ops.all {
		if o.Client < -1 {
			o.Client = b.maxClient - o.Client - 1
		}
		if !b.dropped[i] && !yield(o) {
			return
		}
	}
}

// finish completes the history, and passes its operations to take. initialValue is [Options.InitialValue].
func (b *historyBuilder) finish(initialValue *string, take func(*history.Op)) {
	if b.h.hasVersions {
		b.applyVersions()
	}

	lines := b.h.Lines[:0]
	for i, line := range b.h.Lines {
		if !b.dropped[i] {
			lines = append(lines, line)
		}
	}
	b.h.DroppedOps += len(b.h.Lines) - len(lines)
	b.h.Lines = lines

	b.h.chooseInitialValue(initialValue, b.keptOps, take)
	for o := range b.keptOps {
		take(o)
	}
}

func (e *event) errorf(format string, args ...any) error {
	return &history.LineError{Line: e.line, Err: fmt.Errorf(format, args...)}
}

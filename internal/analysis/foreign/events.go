package foreign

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
	proc    string
	typ     string // invoke, ok, fail, info
	f       string // the function, as written
	op      history.Op
	free    bool  // an end that tells nothing of what was found: it constrains nothing
	version int64 // of what was written or found, if it says so
	silent  bool  // an end that does not repeat what was asked
	none    bool  // because it found nil, which tells nothing in this history
}

// A builder joins events to operations.
type builder struct {
	h       *History
	open    map[string]int    // by process, the index of its operation
	f       map[string]string // and its function
	client  map[string]int    // of processes whose number is not their client's
	renamed int               // clients so far that have no number of their own yet
	most    int               // the highest client's number
	drop    []bool
	version []int64 // of each operation's value, 0 for none
	last    int64   // time of the latest event
	lastAt  int     // its line
	decided bool    // whether events have times
}

func newBuilder(h *History) *builder {
	return &builder{h: h, open: map[string]int{}, f: map[string]string{}, client: map[string]int{}, last: -1}
}

// begin notes the state before the first event, as a write of a client of its own.
func (b *builder) begin(init *string) error {
	var v string
	switch {
	case init != nil && *init == "nil" && b.h.Model != Mutex:
		return nil
	case init != nil && (b.h.Model == KV || b.h.Model == AppendList || b.h.Model == Mutex):
		return fmt.Errorf("--init: model %s starts %s", b.h.Model, map[Model]string{KV: "absent", AppendList: "empty", Mutex: "free"}[b.h.Model])
	case init != nil:
		v = *init
	case b.h.startsAsZero():
		v = "0"
	case b.h.Model == Mutex:
		v = free
	default:
		return nil
	}
	b.add(history.Op{
		Client: -1, Kind: history.Put, Value: &v, Outcome: history.OK, Call: -2, Return: -1,
		Error: "the initial state",
	}, 0)
	return nil
}

func (b *builder) add(op history.Op, line int) {
	op.ID = int64(line)
	if n := len(b.h.Ops); n > 0 { // several on one line
		op.ID = max(op.ID, b.h.Ops[n-1].ID+1)
	}
	op.Due = op.Call
	b.h.Ops = append(b.h.Ops, op)
	b.h.Lines = append(b.h.Lines, line)
	b.drop = append(b.drop, false)
	if b.h.versions {
		b.version = append(b.version, 0)
	}
}

// take takes the next event.
func (b *builder) take(e *event) error {
	t, err := b.at(e)
	if err != nil {
		return err
	}
	i, open := b.open[e.proc]
	if e.typ == "invoke" {
		if open {
			return e.errorf("process %s invokes a %s while its operation of line %d is in flight", e.proc, e.f,
				b.h.Lines[i])
		}
		e.op.Client = b.clientOf(e.proc)
		e.op.Outcome = history.Unknown
		e.op.Call = t
		e.op.Return = t
		b.open[e.proc] = len(b.h.Ops)
		b.f[e.proc] = e.f
		b.add(e.op, e.line)
		return nil
	}
	if !open {
		return e.errorf("process %s completes a %s that it did not invoke", e.proc, e.f)
	}
	op := &b.h.Ops[i]
	if b.f[e.proc] != e.f {
		return e.errorf("process %s completes a %s, but its operation of line %d is a %s", e.proc, e.f, b.h.Lines[i],
			b.f[e.proc])
	}
	delete(b.open, e.proc)
	op.Return = t
	switch e.typ {
	case "ok", "mismatch":
		if e.silent {
			e.op = *op
		}
		if err := e.same(op, b.h.Lines[i]); err != nil {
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
		b.drop[i] = e.free
		if b.h.versions {
			b.version[i] = e.version
		}
		if e.none {
			b.h.NilReads++
		}
	case "fail":
		op.Outcome = history.Fail
	default: // unknown: if the process goes on, it does so as another client
		b.renamed++
		b.client[e.proc] = -1 - b.renamed
	}
	return nil
}

// same says whether an end answers what was asked.
func (e *event) same(op *history.Op, line int) error {
	if op.Kind != e.op.Kind || op.Key != e.op.Key {
		return e.errorf("process %s completes a %s of %q, but its operation of line %d is a %s of %q", e.proc,
			e.op.Kind, e.op.Key, line, op.Kind, op.Key)
	}
	for _, v := range []struct{ asked, done *string }{{op.Value, e.op.Value}, {op.Expect, e.op.Expect}} {
		if op.Kind != history.Get && (v.asked == nil) != (v.done == nil) || v.asked != nil && v.done != nil && *v.asked != *v.done {
			return e.errorf("process %s completes a %s of %s, but line %d invoked it with %s", e.proc, op.Kind,
				text(v.done), line, text(v.asked))
		}
	}
	return nil
}

func text(s *string) string {
	if s == nil {
		return "nil"
	}
	return *s
}

// at returns an event's time: what it says, or the number of its line. The order of the file is
// the order of the events, whatever their times: clocks may be coarse, always say 0, or be read
// before an event gets its place in the history, as Jepsen did until 2020. So each event is at
// least 1 ns after the one before.
func (b *builder) at(e *event) (int64, error) {
	if !b.decided {
		b.decided = true
		b.h.Untimed = e.time == nil
		b.lastAt = e.line
	}
	if b.h.Untimed != (e.time == nil) {
		return 0, e.errorf("only some operations have a :time (line %d)", b.lastAt)
	}
	said := int64(e.line)
	if !b.h.Untimed {
		said = *e.time
	}
	b.last = max(said, b.last+1)
	b.lastAt = e.line
	return b.last, nil
}

// clientOf returns a process's client: they have the same number, so that explanations speak
// of what is in the file. A process that went on after an operation of unknown outcome has a
// number below -1, which finish replaces by one that no process has.
func (b *builder) clientOf(proc string) int {
	if n, ok := b.client[proc]; ok {
		return n
	}
	n, err := strconv.Atoi(proc)
	if err != nil || n < 0 || n > math.MaxInt32 {
		b.renamed++
		n = -1 - b.renamed
		b.client[proc] = n
		return n
	}
	b.most = max(b.most, n)
	return n
}

// finish leaves out what constrains nothing.
func (b *builder) finish() {
	if b.h.versions {
		b.useVersions()
	}
	n := 0
	for i := range b.h.Ops {
		if b.drop[i] {
			b.h.Dropped++
			continue
		}
		b.h.Ops[n] = b.h.Ops[i]
		b.h.Lines[n] = b.h.Lines[i]
		if c := &b.h.Ops[n].Client; *c < -1 {
			*c = b.most - *c - 1
		}
		n++
	}
	b.h.Ops = b.h.Ops[:n]
	b.h.Lines = b.h.Lines[:n]
}

func (e *event) errorf(format string, args ...any) error {
	return &history.LineError{Line: e.line, Err: fmt.Errorf(format, args...)}
}

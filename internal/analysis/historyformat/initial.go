package historyformat

import (
	"iter"
	"slices"

	"brownout/internal/history"
)

// Jepsen's formats do not record a register's initial value. Most tests start with nil or with 0.

// initialWrite returns the state before the first event, as a write by the special client -1.
func initialWrite(value string) history.Op {
	return history.Op{
		Client: -1, Kind: history.Put, Value: &value, Outcome: history.OK, Due: -2, Call: -2, Return: -1,
		Error: "the initial state",
	}
}

// chooseInitialValue sets the initial value of a register with the operations ops. given is the user's choice, which
// ops already has. If it chooses a value itself, it passes the write of that value to take.
func (h *History) chooseInitialValue(given *string, ops iter.Seq[*history.Op], take func(*history.Op)) {
	if h.Model != CASRegister {
		return
	}

	h.FirstUnwrittenValue = firstUnwrittenValue(ops)
	switch {
	case given != nil:
		h.InitialValue = *given
	case h.hasVersions || h.startsAsNil(ops):
		h.InitialValue = "nil"
	default:
		h.InitialValue = "0"
		h.Lines = slices.Insert(h.Lines, 0, 0)
		take(new(initialWrite("0")))
	}
}

// startsAsNil reports whether an operation suggests an empty register, before any has found a 0 that no client wrote.
// Without such an operation, starting as 0 allows all that starting as nil does.
func (h *History) startsAsNil(ops iter.Seq[*history.Op]) bool {
	if h.FirstUnwrittenValue != "" {
		return h.FirstUnwrittenValue != "0"
	}

	for o := range ops {
		maySwapNil := o.Kind == history.CAS && o.Outcome == history.Unknown && o.Expect == nil
		foundNoZero := o.Blind && stringOrNil(o.Expect) == "0"
		if maySwapNil || foundNoZero || (hasFoundValue(o) && o.Result == nil) {
			return true
		}
	}
	return false
}

// firstUnwrittenValue returns [History.FirstUnwrittenValue] for operations in call order.
func firstUnwrittenValue(ops iter.Seq[*history.Op]) string {
	written := map[string]bool{}
	var unexplained []history.Op // the operations that found a value of which no write has been called yet
	for o := range ops {
		if len(unexplained) > 0 && unexplained[0].Return < o.Call {
			break
		}

		if hasFoundValue(o) && !written[stringOrNil(o.Result)] {
			unexplained = append(unexplained, *o)
		}
		if tookNoEffect := o.Kind == history.Get || o.Outcome == history.Fail || o.Blind; o.Client < 0 || tookNoEffect {
			continue
		}
		written[stringOrNil(o.Value)] = true
		unexplained = slices.DeleteFunc(unexplained, func(read history.Op) bool {
			return o.Call <= read.Return && stringOrNil(read.Result) == stringOrNil(o.Value)
		})
	}

	if len(unexplained) == 0 {
		return ""
	}
	return stringOrNil(unexplained[0].Result)
}

func hasFoundValue(o *history.Op) bool {
	return o.Outcome == history.OK && (o.Kind == history.Get || o.Swapped)
}

// StartingAs returns the operations of a register with another initial value. It overwrites ops.
func StartingAs(value string, ops []history.Op) []history.Op {
	ops = slices.DeleteFunc(ops, func(o history.Op) bool { return o.Client < 0 })
	if value == "nil" {
		return ops
	}
	return slices.Insert(ops, 0, initialWrite(value))
}

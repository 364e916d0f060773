package historyformat

import (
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

// chooseInitialValue sets the initial value of a register. given is the user's choice, which h.Ops already has.
func (h *History) chooseInitialValue(given *string) {
	if h.Model != CASRegister {
		return
	}

	switch {
	case given != nil:
		h.InitialValue = *given
	case h.hasVersions || h.startsAsNil():
		h.InitialValue = "nil"
	default:
		h.InitialValue = "0"
		h.Ops = slices.Insert(h.Ops, 0, initialWrite("0"))
		h.Lines = slices.Insert(h.Lines, 0, 0)
	}
}

// startsAsNil reports whether an operation suggests an empty register, before any has found a 0 that no client wrote.
// Without such an operation, starting as 0 allows all that starting as nil does.
func (h *History) startsAsNil() bool {
	if value, found := h.FirstUnwrittenValue(); found {
		return value != "0"
	}
	return slices.ContainsFunc(h.Ops, func(o history.Op) bool {
		maySwapNil := o.Kind == history.CAS && o.Outcome == history.Unknown && o.Expect == nil
		foundNoZero := o.Blind && stringOrNil(o.Expect) == "0"
		return maySwapNil || foundNoZero || (hasFoundValue(o) && o.Result == nil)
	})
}

// FirstUnwrittenValue returns the first value that an operation found in a register before any client had sent a write
// of it. Only the initial value can explain that.
func (h *History) FirstUnwrittenValue() (value string, found bool) {
	firstWritten := map[string]int64{}
	for _, o := range slices.Backward(h.Ops) {
		tookNoEffect := o.Kind == history.Get || o.Outcome == history.Fail || o.Blind
		if o.Client >= 0 && !tookNoEffect {
			firstWritten[stringOrNil(o.Value)] = o.Call
		}
	}

	for _, o := range h.Ops {
		at, written := firstWritten[stringOrNil(o.Result)]
		if hasFoundValue(o) && (!written || at > o.Return) {
			return stringOrNil(o.Result), true
		}
	}
	return "", false
}

func hasFoundValue(o history.Op) bool {
	return o.Outcome == history.OK && (o.Kind == history.Get || o.Swapped)
}

// OpsStartingAs returns the operations of a register with another initial value.
func (h *History) OpsStartingAs(value string) []history.Op {
	ops := slices.DeleteFunc(slices.Clone(h.Ops), func(o history.Op) bool { return o.Client < 0 })
	if value == "nil" {
		return ops
	}
	return slices.Insert(ops, 0, initialWrite(value))
}

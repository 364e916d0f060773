package historyformat

import (
	"fmt"
	"strings"

	"brownout/internal/history"
)

// Terminology formats clients, operations and values in the terms of a history's format and model. The zero value uses
// brownout's terms.
type Terminology struct {
	Format Format
	Model  Model
}

// jepsenFunctions maps each kind of register or list operation to Jepsen's name for it.
var jepsenFunctions = map[history.Kind]string{
	history.Get: "read", history.Put: "write", history.Delete: "write",
	history.CAS: "cas", history.Append: "append",
}

// usesBrownoutNames reports whether operations have brownout's names and values are plain strings.
func (w Terminology) usesBrownoutNames() bool {
	return w.Format != EDN && w.Format != JepsenJSON && w.Format != JepsenLog
}

// Client returns a client's name; a negative number stands for the initial state.
func (w Terminology) Client(n int) string {
	switch {
	case n < 0:
		return "initial state"
	case w.usesBrownoutNames() && w.Format != KVLog:
		return fmt.Sprint("client ", n)
	}
	return fmt.Sprint("process ", n)
}

// Kind returns an operation's name.
func (w Terminology) Kind(o *history.Op) string {
	switch {
	case w.usesBrownoutNames():
		return string(o.Kind)
	case w.Model == Mutex && o.Expect != nil && *o.Expect == mutexFree:
		return "acquire"
	case w.Model == Mutex:
		return "release"
	}
	return jepsenFunctions[o.Kind]
}

// Value formats a written value or, if whole is true, the entire content of a key. It returns "" if brownout's default
// formatting applies.
func (w Terminology) Value(v *string, whole bool) string {
	switch {
	case w.usesBrownoutNames():
		return ""
	case w.Model == AppendList && whole && v == nil:
		return "[]"
	case v == nil:
		return "nil"
	case w.Model == AppendList && whole:
		return "[" + strings.TrimSuffix(*v, " ") + "]"
	case w.Model == AppendList:
		return strings.TrimSuffix(*v, " ")
	}
	return *v
}

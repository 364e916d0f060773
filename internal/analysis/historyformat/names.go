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
func (t Terminology) usesBrownoutNames() bool {
	return t.Format != EDN && t.Format != JepsenJSON && t.Format != JepsenLog
}

// Client returns a client's name; a negative number stands for the initial state.
func (t Terminology) Client(n int) string {
	switch {
	case n < 0:
		return "initial state"
	case t.usesBrownoutNames() && t.Format != KVLog:
		return fmt.Sprint("client ", n)
	}
	return fmt.Sprint("process ", n)
}

// Kind returns an operation's name.
func (t Terminology) Kind(o *history.Op) string {
	switch {
	case t.usesBrownoutNames():
		return string(o.Kind)
	case t.Model == Mutex && o.Expect != nil && *o.Expect == mutexFree:
		return "acquire"
	case t.Model == Mutex:
		return "release"
	}
	return jepsenFunctions[o.Kind]
}

// Value formats a written value or, if whole is true, the entire content of a key. It returns "" if brownout's default
// formatting applies.
func (t Terminology) Value(v *string, whole bool) string {
	switch {
	case t.usesBrownoutNames():
		return ""
	case t.Model == AppendList && whole && v == nil:
		return "[]"
	case v == nil:
		return "nil"
	case t.Model == AppendList && whole:
		return "[" + strings.TrimSuffix(*v, " ") + "]"
	case t.Model == AppendList:
		return strings.TrimSuffix(*v, " ")
	}
	return *v
}

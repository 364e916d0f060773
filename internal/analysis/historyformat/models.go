package historyformat

import (
	"slices"
	"strings"

	"brownout/internal/history"
)

// These are the two values of the register that models a mutex.
const (
	mutexFree = "free"
	mutexHeld = "held"
)

// parseForModel fills in e.op from the function f and the value v, according to the history's model.
func (e *event) parseForModel(h *History, f string, v any) error {
	switch h.Model {
	case Mutex:
		return e.parseMutexOp(f, v)
	case AppendList:
		return e.parseAppendListOp(f, v)
	}
	if h.Format == KVLog {
		return e.parseKVLogOp(f, v)
	}
	return e.parseRegisterOp(h, f, v)
}

func (e *event) parseMutexOp(f string, v any) error {
	if _, many := v.([]any); many {
		return e.errorf(":value %s: model mutex supports only one lock", formatEDN(v))
	}
	from, to := mutexFree, mutexHeld
	switch f {
	case ":acquire", ":lock":
	case ":release", ":unlock":
		from, to = mutexHeld, mutexFree
	default:
		return e.errorf(":f %s: model mutex needs :acquire or :release", f)
	}
	e.op.Kind = history.CAS
	e.op.Expect = &from
	e.op.Value = &to
	return nil
}

// parseRegisterOp parses an operation of model cas-register or kv.
func (e *event) parseRegisterOp(h *History, f string, v any) error {
	if h.modelGuessed && holdsList(f, v) {
		if h.Model == KV {
			return e.errorf(":value %s: the value is a list; use --model kv to treat it as one value", formatEDN(v))
		}
		return e.errorf(":value %s is ambiguous (a register's value, a key and value, or a list's elements): "+
			"choose --model cas-register, kv or append-list", formatEDN(v))
	}
	switch f {
	case ":read", ":r", ":get":
		e.op.Kind = history.Get
		e.setReadResult(h, v)
	case ":write", ":w", ":put":
		e.op.Kind = history.Put
		e.op.Value = formatValue(v)
		if v == nil {
			e.op.Kind = history.Delete
		}
	case ":cas":
		pair, ok := v.([]any)
		if !ok || len(pair) != 2 || pair[1] == nil {
			return e.errorf(":value %s: want [from to]", formatEDN(v))
		}
		e.op.Kind = history.CAS
		e.op.Expect = formatValue(pair[0])
		e.op.Value = formatValue(pair[1])
	case ":append":
		if _, text := v.(ednString); !text || h.Model != KV {
			return e.errorf(":f :append of %s: model kv concatenates strings; use model append-list for lists",
				formatEDN(v))
		}
		e.op.Kind = history.Append
		e.op.Value = formatValue(v)
	default:
		return e.unknownFunctionError(f, ":read, :write or :cas")
	}
	return nil
}

// unknownFunctionError returns the error for a function that the model does not have.
func (e *event) unknownFunctionError(f, want string) error {
	return e.errorf(":f %s: want %s; brownout does not model the workload of this history", f, want)
}

// holdsList reports whether the value of a register operation is a list. Such a value is ambiguous, because each model
// interprets it differently.
func holdsList(f string, v any) bool {
	if pair, ok := v.([]any); ok && f == ":cas" {
		return slices.ContainsFunc(pair, isList)
	}
	return isList(v)
}

// setReadResult records the result of a completed read. If the history ignores reads of nil, it marks such a read to be
// dropped.
func (e *event) setReadResult(h *History, v any) {
	if e.typ == "ok" {
		e.op.Result = formatValue(v)
		e.ignoredNilRead = v == nil && h.ignoreNilReads
		e.unconstrained = e.ignoredNilRead
	}
}

// parseAppendListOp parses an operation of model append-list. A list is encoded as the string of its elements, each
// followed by a space.
func (e *event) parseAppendListOp(f string, v any) error {
	switch f {
	case ":append":
		e.op.Kind = history.Append
		if _, nested := v.([]any); nested || v == nil {
			return e.errorf(":value %s: want one element", formatEDN(v))
		}
		s := formatEDN(v) + " "
		e.op.Value = &s
	case ":read", ":r":
		e.op.Kind = history.Get
		if e.typ != "ok" || v == nil { // a read of nil means that the list does not exist yet
			return nil
		}
		elems, ok := v.([]any)
		if !ok {
			return e.errorf(":value %s: want a list, or nil", formatEDN(v))
		}
		var b strings.Builder
		for _, x := range elems {
			b.WriteString(formatEDN(x) + " ")
		}
		if s := b.String(); s != "" {
			e.op.Result = &s
		}
	default:
		return e.unknownFunctionError(f, ":append or :read")
	}
	return nil
}

// parseKVLogOp parses an operation of porcupine's key-value logs, in which an absent key reads as "".
func (e *event) parseKVLogOp(f string, v any) error {
	s, isText := v.(ednString)
	if v != nil && !isText {
		return e.errorf(":value %s: want a string, or nil", formatEDN(v))
	}
	switch f {
	case ":get":
		e.op.Kind = history.Get
		if e.typ == "ok" && s != "" {
			e.op.Result = (*string)(&s)
		}
		return nil
	case ":put":
		e.op.Kind = history.Put
		if s == "" {
			e.op.Kind = history.Delete
		}
	case ":append":
		e.op.Kind = history.Append
	default:
		return e.errorf(":f %s: model kv needs :get, :put or :append", f)
	}
	if !isText {
		return e.errorf(":value %s: want a string", formatEDN(v))
	}
	if s != "" {
		e.op.Value = (*string)(&s)
	} else if e.op.Kind == history.Append {
		// Appending "" changes nothing, so treat it as a read with an unknown result.
		e.op.Kind = history.Get
		e.unconstrained = true
	}
	return nil
}

// formatValue formats a register's value as EDN. It returns nil if v is nil.
func formatValue(v any) *string {
	if v == nil {
		return nil
	}
	s := formatEDN(v)
	return &s
}

// formatKey formats a key. A string loses its quotes, unless keys may have mixed types and the unquoted string would
// look like a value of another type.
func formatKey(v any, mixed bool) string {
	s, ok := v.(ednString)
	if !ok || (mixed && (s == "" || strings.ContainsAny(string(s[:1]), ":[({#\"+-0123456789") || s == "nil" ||
		s == "true" || s == "false")) {
		return formatEDN(v)
	}
	return string(s)
}

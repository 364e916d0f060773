package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unique"

	"brownout/internal/history"
)

// Encode returns a request or reply of this package as a payload.
func Encode(v any) history.Data {
	b, _ := json.Marshal(v) // strings, numbers and booleans always encode
	return history.Data(b)
}

// A raw is a compact JSON value; "" is a missing one. Checkers read payloads through it, because encoding/json would
// take most of their time.
type raw string

// items yields the elements of an array, or the names and values of an object in turn.
func (r raw) items() iter.Seq[raw] {
	return func(yield func(raw) bool) {
		if len(r) <= 2 || r[0] != '{' && r[0] != '[' {
			return
		}
		for i, start, depth := 1, 1, 0; i < len(r); i++ {
			switch r[i] {
			case '"':
				for i++; i < len(r) && r[i] != '"'; i++ {
					if r[i] == '\\' {
						i++
					}
				}
			case '{', '[':
				depth++
			case '}', ']':
				if depth--; depth < 0 {
					yield(r[start:i])
					return
				}
			case ',', ':':
				if depth > 0 {
					continue
				}
				if !yield(r[start:i]) {
					return
				}
				start = i + 1
			}
		}
	}
}

// field returns a field of an object.
func (r raw) field(name string) raw {
	isName, found := true, false
	for item := range r.items() {
		if found {
			return item
		}
		found, isName = isName && r[0] == '{' && item.text() == name, !isName
	}
	return ""
}

// text returns a string without its quotes; escapes stay.
func (r raw) text() string { return strings.TrimSuffix(strings.TrimPrefix(string(r), `"`), `"`) }

// number returns an integer, which may be quoted, or else the value otherwise.
func (r raw) number(otherwise int64) int64 {
	if r == "" {
		return otherwise
	}
	if n, err := strconv.ParseInt(r.text(), 10, 64); err == nil {
		return n
	}
	return otherwise
}

// An opRef is what a checker keeps of an operation.
type opRef struct {
	id, sent, returned int64
	node               unique.Handle[string]
}

func refOf(op *history.Op) opRef { return opRef{op.ID, op.Call, op.Return, unique.Make(op.Node)} }

// step returns the operation's part in an anomaly.
func (c opRef) step(at int64, format string, a ...any) Step {
	return Step{Op: c.id, At: at, Text: cmp.Or(c.node.Value(), "the store") + ": " + fmt.Sprintf(format, a...)}
}

// badReply describes a reply that does not follow the client protocol.
func badReply(op *history.Op, want string) string {
	return fmt.Sprintf("the reply to %s (op %d) needs %s in its data, but has %.100s", op.Kind, op.ID, want,
		cmp.Or(raw(op.Data).field("reply"), "no data"))
}

// lastError returns the suffix that explains why nothing was observed.
func lastError(text string) string {
	if text == "" {
		return ""
	}
	line, _, _ := strings.Cut(text, "\n")
	return fmt.Sprintf("; the last one failed with: %.200s", line)
}

// entry returns the state of a key, which it creates on first use.
func entry[T any](all map[string]*T, key string) *T {
	if all[key] == nil {
		all[strings.Clone(key)] = new(T)
	}
	return all[key]
}

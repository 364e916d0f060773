// Package payload defines the requests and replies of the watch, lease, stream, txn, queue and http workloads. Clients
// write them, and checkers read them.
package payload

import (
	"encoding/json"
	"iter"
	"strconv"
	"strings"

	"brownout/internal/history"
)

// Encode returns a request or reply of this package as a payload.
func Encode(v any) history.Data {
	b, _ := json.Marshal(v) // strings, numbers and booleans always encode
	return history.Data(b)
}

// A Raw is a compact JSON value, or "" for a missing value. Checkers read payloads through Raw because encoding/json
// would dominate their run time.
type Raw string

// Items yields the elements of an array. For an object, it yields each field's name and then its value.
func (r Raw) Items() iter.Seq[Raw] {
	return func(yield func(Raw) bool) {
		if len(r) <= 2 || (r[0] != '{' && r[0] != '[') {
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
				depth--
				if depth < 0 {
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

// Field returns a field of an object.
func (r Raw) Field(name string) Raw {
	isName := true
	found := false
	for item := range r.Items() {
		if found {
			return item
		}
		found = isName && r[0] == '{' && item.Text() == name
		isName = !isName
	}
	return ""
}

// Text returns a JSON string without its quotes. Escapes are not decoded.
func (r Raw) Text() string { return strings.TrimSuffix(strings.TrimPrefix(string(r), `"`), `"`) }

// Number parses r as an integer, which may be quoted. It returns fallback if r is not an integer.
func (r Raw) Number(fallback int64) int64 {
	if r == "" {
		return fallback
	}
	if n, err := strconv.ParseInt(r.Text(), 10, 64); err == nil {
		return n
	}
	return fallback
}

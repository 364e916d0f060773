package httpload

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/target/jsonfield"
)

// Limits of the fields of a reply that the history records.
const (
	maxFieldBytes  = 1024
	maxExtraFields = 32 // fields that no read-back names
)

// valueAt returns the value at a path, or nil if there is none.
func valueAt(doc jsonfield.Document, path string) any {
	value, _ := doc.Lookup(path)
	return value
}

// scalarText returns the text of a string, a number or a boolean. ok is false for any other value.
func scalarText(v any) (text string, ok bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case json.Number:
		return v.String(), true
	case bool:
		return strconv.FormatBool(v), true
	}
	return "", false
}

// equalsText reports whether a JSON value is the expected text. Numbers may differ in the zeros that end their
// fractions, as 9.50 and 9.5 do.
func equalsText(v any, want string) bool {
	got, ok := scalarText(v)
	if _, isNumber := v.(json.Number); isNumber {
		return trimFraction(got) == trimFraction(want)
	}
	return ok && got == want
}

func trimFraction(number string) string {
	if !strings.Contains(number, ".") || strings.ContainsAny(number, "eE") {
		return number
	}
	return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
}

// countOf returns the count that a JSON value states: a whole number, the same as a string, or the length of an array.
// A missing value counts as 0.
func countOf(v any) (count int64, ok bool) {
	switch v := v.(type) {
	case nil:
		return 0, true
	case []any:
		return int64(len(v)), true
	}
	text, _ := scalarText(v)
	count, err := strconv.ParseInt(trimFraction(text), 10, 64)
	return count, err == nil && count >= 0
}

// replyFields returns the fields of a reply that the history records: those at the given paths and, if all is set, the
// other top-level fields that hold no secret. It omits empty fields, because a path with an empty id names another
// resource.
func replyFields(body []byte, paths []string, all bool) map[string]string {
	doc, err := jsonfield.Parse(body)
	if err != nil {
		return nil
	}
	fields := map[string]string{}
	add := func(name string, v any) {
		if text, _ := scalarText(v); text != "" && len(text) <= maxFieldBytes {
			fields[name] = text
		}
	}
	if object, _ := valueAt(doc, ".").(map[string]any); all {
		for _, name := range slices.Sorted(maps.Keys(object)) {
			text, _ := scalarText(object[name])
			fits := len(fields) < maxExtraFields && max(len(name), len(text)) <= maxFieldBytes
			if fits && !secret.IsSecretName(name) && !secret.IsSecretReplyField(name, text) {
				add(name, object[name])
			}
		}
	}
	for _, path := range paths {
		add(path, valueAt(doc, path))
	}
	return fields
}

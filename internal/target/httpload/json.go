package httpload

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/escape/secret"
)

// Limits of the fields of a reply that the history records.
const (
	maxFieldBytes  = 1024
	maxExtraFields = 32 // fields that no read-back names
)

// decodeJSON decodes a body that is exactly one JSON value. Numbers keep their text.
func decodeJSON(body []byte) (doc any, ok bool) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if d.Decode(&doc) != nil {
		return nil, false
	}
	_, err := d.Token()
	return doc, errors.Is(err, io.EOF)
}

// lookUp returns the value at a path such as order.id or items.0.id, or nil if there is none. The path "." is the whole
// document. The spellings $.order.id and items[0].id work too.
func lookUp(doc any, path string) any {
	isSeparator := func(r rune) bool { return r == '.' || r == '[' || r == ']' }
	if path == "$" || strings.HasPrefix(path, "$.") || strings.HasPrefix(path, "$[") {
		path = path[1:]
	}
	for _, name := range strings.FieldsFunc(path, isSeparator) {
		switch v := doc.(type) {
		case map[string]any:
			doc = v[name]
		case []any:
			i, err := strconv.Atoi(name)
			if err != nil || i < 0 || i >= len(v) {
				return nil
			}
			doc = v[i]
		default:
			return nil
		}
	}
	return doc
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
	doc, ok := decodeJSON(body)
	if !ok {
		return nil
	}
	fields := map[string]string{}
	add := func(name string, v any) {
		if text, _ := scalarText(v); text != "" && len(text) <= maxFieldBytes {
			fields[name] = text
		}
	}
	if object, _ := doc.(map[string]any); all {
		for _, name := range slices.Sorted(maps.Keys(object)) {
			text, _ := scalarText(object[name])
			isSecret := secret.IsSecretName(name) || secret.Mask(text) != text
			if len(fields) < maxExtraFields && len(name) <= maxFieldBytes && !isSecret {
				add(name, object[name])
			}
		}
	}
	for _, path := range paths {
		add(path, lookUp(doc, path))
	}
	return fields
}

// Package jsonfield finds a field of a JSON reply by its dotted path, such as items.0.id. A number selects an element
// of an array, and the path "." selects the whole reply.
package jsonfield

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
)

// A Document is a parsed JSON reply. The zero value has no fields.
type Document struct{ root any }

// Parse parses one JSON value. Numbers keep all their digits.
func Parse(text []byte) (Document, error) {
	var d Document
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&d.root); err != nil {
		return Document{}, err
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return Document{}, errors.New("text follows the JSON value")
	}
	return d, nil
}

// Lookup returns the value at a path: a string, a json.Number, a bool, a []any or a map[string]any. ok is false if the
// field is missing or null.
func (d Document) Lookup(path string) (value any, ok bool) {
	value = d.root
	if path == "." {
		return value, value != nil
	}
	for name := range strings.SplitSeq(strings.TrimPrefix(path, "."), ".") {
		switch parent := value.(type) {
		case map[string]any:
			value = parent[name]
		case []any:
			i, err := strconv.Atoi(name)
			if err != nil || i < 0 || i >= len(parent) {
				return nil, false
			}
			value = parent[i]
		default:
			return nil, false
		}
	}
	return value, value != nil
}

// Text returns the value at a path as text: a string without its quotes, and any other value as JSON. ok is false if
// the field is missing or null.
func (d Document) Text(path string) (text string, ok bool) {
	value, ok := d.Lookup(path)
	if text, isString := value.(string); isString || !ok {
		return text, ok
	}
	encoded, _ := json.Marshal(value) // A parsed value cannot fail to encode.
	return string(encoded), true
}

// IsEmpty reports whether the field at a path is missing, null, false, 0 or an empty array.
func (d Document) IsEmpty(path string) bool {
	switch value, _ := d.Lookup(path); value := value.(type) {
	case nil:
		return true
	case bool:
		return !value
	case json.Number:
		return value == "0"
	case []any:
		return len(value) == 0
	}
	return false
}

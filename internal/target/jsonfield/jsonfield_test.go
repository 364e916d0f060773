package jsonfield

import (
	"encoding/json"
	"testing"
)

func TestFieldsAreFoundByTheirPath(t *testing.T) {
	for _, c := range []struct {
		doc, path, text string
		found, empty    bool
	}{
		{`{"a":{"b":"x"}}`, "a.b", "x", true, false},
		{`{"a":{"b":"x"}}`, ".a.b", "x", true, false},
		{`[{"n":9007199254740993}]`, "0.n", "9007199254740993", true, false},
		{`{"0":""}`, "0", "", true, false},
		{"true\n", ".", "true", true, false},
		{`false`, ".", "false", true, true},
		{`{"n":0}`, "n", "0", true, true},
		{`{"a":[]}`, "a", "[]", true, true},
		{`{"a":null}`, "a", "", false, true},
		{`{"a":[1]}`, "a.1", "", false, true},
		{`{"a":[1]}`, "a.-1", "", false, true},
		{`{"a":"x"}`, "a.b", "", false, true},
	} {
		doc, err := Parse([]byte(c.doc))
		text, found := doc.Text(c.path)
		if empty := doc.IsEmpty(c.path); err != nil || text != c.text || found != c.found || empty != c.empty {
			t.Errorf("%s of %s: %q, found %v, empty %v, error %v; want %+v", c.path, c.doc, text, found, empty, err, c)
		}
	}
}

func FuzzParseAcceptsExactlyValidJSON(f *testing.F) {
	for _, doc := range []string{`{"a":[1,{"b":null}]}`, `{} {}`, `1]`, ``, `<html>`} {
		f.Add(doc, "a.1.b")
	}
	f.Fuzz(func(t *testing.T, text, path string) {
		doc, err := Parse([]byte(text))
		if valid := json.Valid([]byte(text)); valid != (err == nil) {
			t.Fatalf("Parse(%q): %v, but json.Valid is %v", text, err, valid)
		}
		if _, found := doc.Text(path); !found && !doc.IsEmpty(path) {
			t.Errorf("%q of %q is missing, but not empty", path, text)
		}
	})
}

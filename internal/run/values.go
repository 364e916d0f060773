package run

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"strconv"
)

// A Value is one number of a [Sample].
type Value struct {
	T            int64
	Node, Source string
	Name         string
	V            float64
	Group        string
}

// EachValue calls take for every value in telemetry.jsonl, in file order. It is several times as fast as [Samples], and
// rejects the same lines.
func EachValue(fsys fs.FS, take func(Value)) error {
	f, err := fsys.Open(TelemetryFile)
	if err != nil {
		return err
	}
	defer f.Close()
	sc := bufio.NewScanner(f)
	sc.Buffer(make([]byte, 64<<10), maxLine)
	names := interned{}
	var values []Value
	for n := 1; sc.Scan(); n++ {
		var ok bool
		if values, ok = names.sample(sc.Bytes(), values[:0]); !ok { // not as we write it
			var s Sample
			if err := decodeLine(sc.Bytes(), &s); err != nil {
				return fmt.Errorf("%s:%d: %w", TelemetryFile, n, err)
			}
			values = values[:0]
			for name, v := range s.Values {
				values = append(values, Value{s.T, s.Node, s.Source, name, v, s.Group})
			}
		}
		for _, v := range values {
			take(v)
		}
	}
	if err := sc.Err(); err != nil {
		return fmt.Errorf("%s: %w", TelemetryFile, err)
	}
	return nil
}

// interned holds names that were read before, so that each is allocated once.
type interned map[string]string

func (w interned) of(b []byte) string {
	s, ok := w[string(b)]
	if !ok {
		s = string(b)
		w[s] = s
	}
	return s
}

// sample reads a line as [encoding/json] writes a sample; ok is false for any other form,
// which may still be right.
func (w interned) sample(line []byte, out []Value) (values []Value, ok bool) {
	c := cursor{b: line, ok: true}
	c.skip(`{"t_ns":`)
	t := c.until(',')
	c.skip(`"node":"`)
	node := c.until('"')
	c.skip(`,"source":"`)
	source := c.until('"')
	var group []byte
	if rest, ok := bytes.CutPrefix(c.b, []byte(`,"group":"`)); ok {
		c.b = rest
		group = c.until('"')
	}
	c.skip(`,"values":{`)
	at, err := strconv.ParseInt(string(t), 10, 64)
	if !c.ok || err != nil {
		return out, false
	}
	v := Value{T: at, Node: w.of(node), Source: w.of(source), Group: w.of(group)}
	for !c.end() {
		c.skip(`"`)
		v.Name = w.of(c.until('"'))
		c.skip(`:`)
		number := c.number()
		if v.V, err = strconv.ParseFloat(string(number), 64); err != nil || !c.ok || !json.Valid(number) { // which knows fewer forms
			return out, false
		}
		out = append(out, v)
	}
	return out, c.ok
}

// A cursor goes through a line; ok turns false where that is not as expected.
type cursor struct {
	b  []byte
	ok bool
}

func (c *cursor) skip(text string) {
	if c.ok = c.ok && bytes.HasPrefix(c.b, []byte(text)); c.ok {
		c.b = c.b[len(text):]
	}
}

// until returns what stands before the next end, which it skips; nothing with an escape.
func (c *cursor) until(end byte) []byte {
	i := bytes.IndexByte(c.b, end)
	if c.ok = c.ok && i >= 0 && bytes.IndexByte(c.b[:i], '\\') < 0; !c.ok {
		return nil
	}
	part := c.b[:i]
	c.b = c.b[i+1:]
	return part
}

// number returns what stands before the next comma or brace, and skips a comma.
func (c *cursor) number() []byte {
	i := bytes.IndexAny(c.b, ",}")
	if c.ok = c.ok && i >= 0; !c.ok {
		return nil
	}
	part := c.b[:i]
	if c.b = c.b[i:]; c.b[0] == ',' {
		c.b = c.b[1:]
	}
	return part
}

// end reports whether the line's end is reached, and is false for anything else after values.
func (c *cursor) end() bool {
	if !c.ok {
		return true
	}
	if len(c.b) > 0 && c.b[0] == '}' {
		c.ok = string(c.b) == "}}"
		return true
	}
	return false
}

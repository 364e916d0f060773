package run

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
)

// A Series identifies one metric of one node in telemetry.jsonl.
type Series struct{ Node, Source, Group, Name string }

// A Sink receives the values of a [Series] in file order.
type Sink func(t int64, v float64)

// ReadSeries streams telemetry.jsonl in constant memory. It calls subscribe once for each series, when the series
// first appears; a nil result skips the series. It rejects the same lines as [Samples], at a fraction of the cost.
func ReadSeries(fsys fs.FS, subscribe func(Series) Sink) error {
	f, err := fsys.Open(TelemetryFile)
	if err != nil {
		return err
	}
	defer f.Close()
	sc := bufio.NewScanner(f)
	sc.Buffer(make([]byte, 256<<10), maxLine)
	r := seriesReader{subscribe: subscribe, layouts: map[string]*layout{}}
	for n := 1; sc.Scan(); n++ {
		if r.fast(sc.Bytes()) {
			continue
		}
		if err := r.slow(sc.Bytes()); err != nil {
			return fmt.Errorf("%s:%d: %w", TelemetryFile, n, err)
		}
	}
	if err := sc.Err(); err != nil {
		return fmt.Errorf("%s: %w", TelemetryFile, err)
	}
	return nil
}

// A Value is one number of a [Sample].
type Value struct {
	T            int64
	Node, Source string
	Name         string
	V            float64
	Group        string
}

// EachValue calls take for every value in telemetry.jsonl, in file order.
func EachValue(fsys fs.FS, take func(Value)) error {
	return ReadSeries(fsys, func(s Series) Sink {
		return func(t int64, v float64) { take(Value{t, s.Node, s.Source, s.Name, v, s.Group}) }
	})
}

// A seriesReader decodes a line with encoding/json only if it has a new name or another spelling than brownout's.
type seriesReader struct {
	subscribe func(Series) Sink
	layouts   map[string]*layout // by the text between a line's time and its values
	line      []*field
}

// A layout holds the names that a source's lines have had.
type layout struct {
	fields map[string]*field // by key
	start  field             // precedes the first field of a line
}

// A field is one name of a source.
type field struct {
	name, key string // key is as in the file: `"name":`
	sink      Sink
	next      *field // the field that followed it last time
	value     float64
}

// split cuts a line in brownout's own spelling into its time, its source and its values.
func split(line []byte) (t int64, source, values []byte, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(`{"t_ns":`))
	t, n := integer(rest)
	end := bytes.IndexByte(rest, '{')
	if !ok || n == 0 || end < n || rest[n] != ',' {
		return 0, nil, nil, false
	}
	return t, rest[n:end], rest[end+1:], true
}

// fast delivers a line of known names in ascending order, and reports whether it did.
func (r *seriesReader) fast(line []byte) bool {
	t, source, b, ok := split(line)
	l := r.layouts[string(source)]
	if !ok || l == nil {
		return false
	}
	r.line = r.line[:0]
	for last := &l.start; ; {
		f := last.next
		n := 0
		if f == nil || len(b) < len(f.key) || string(b[:len(f.key)]) != f.key {
			end := min(bytes.Index(b, []byte(`":`))+2, len(b))
			f = l.fields[string(b[:end])]
			if f == nil || f.name <= last.name {
				return false
			}
			last.next = f
		}
		b = b[len(f.key):]
		f.value, n = number(b)
		if n == 0 {
			return false
		}
		r.line = append(r.line, f)
		last = f
		b = b[n:]
		if b[0] != ',' {
			break
		}
		b = b[1:]
	}
	if string(b) != "}}" {
		return false
	}
	for _, f := range r.line {
		if f.sink != nil {
			f.sink(t, f.value)
		}
	}
	return true
}

// slow delivers any valid line, and learns its names.
func (r *seriesReader) slow(line []byte) error {
	var s Sample
	if err := decodeLine(line, &s); err != nil {
		return err
	}
	source := `,"node":` + quoted(s.Node) + `,"source":` + quoted(s.Source)
	if s.Group != "" {
		source += `,"group":` + quoted(s.Group)
	}
	source += `,"values":`
	if r.layouts[source] == nil {
		r.layouts[source] = &layout{fields: map[string]*field{}}
	}
	fields := r.layouts[source].fields
	for _, name := range slices.Sorted(maps.Keys(s.Values)) {
		key := quoted(name) + ":"
		if fields[key] == nil {
			fields[key] = &field{name: name, key: key, sink: r.subscribe(Series{s.Node, s.Source, s.Group, name})}
		}
		if sink := fields[key].sink; sink != nil {
			sink(s.T, s.Values[name])
		}
	}
	return nil
}

func quoted(s string) string {
	b, _ := json.Marshal(s) // a string always encodes
	return string(b)
}

// integer parses a JSON integer of at most 18 digits at the start of b, and returns its length; 0 if there is none.
func integer(b []byte) (v int64, n int) {
	first := 0
	if len(b) > 0 && b[0] == '-' {
		first = 1
	}
	for n = first; n < len(b) && b[n]-'0' <= 9; n++ {
		v = v*10 + int64(b[n]-'0')
	}
	if digits := n - first; digits == 0 || digits > 18 || b[first] == '0' && n > 1 {
		return 0, 0
	}
	if first == 1 {
		v = -v
	}
	return v, n
}

// number parses the JSON number before the next comma or brace, and returns its length; 0 if there is none.
func number(b []byte) (float64, int) {
	if v, n := integer(b); n > 0 && n < len(b) && (b[n] == ',' || b[n] == '}') {
		return float64(v), n
	}
	n := bytes.IndexAny(b, ",}")
	if n < 0 || !json.Valid(b[:n]) {
		return 0, 0
	}
	v, err := strconv.ParseFloat(string(b[:n]), 64)
	if err != nil {
		return 0, 0
	}
	return v, n
}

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
	r := seriesReader{subscribe: subscribe, sinks: map[Series]Sink{}, layouts: map[string]*layout{}}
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

// A seriesReader decodes a line with encoding/json only if its names differ from those of the source's recent lines.
type seriesReader struct {
	subscribe func(Series) Sink
	sinks     map[Series]Sink
	layouts   map[string]*layout // by the text between a line's time and its values
	values    []float64
}

// A layout is the sequence of names in a source's lines.
type layout struct {
	keys  []string // as in the file: `"name":`, after the first with a leading comma
	sinks []Sink
	older *layout
}

// maxLayouts bounds the layouts that are kept for one source.
const maxLayouts = 8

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

// fast delivers a line that has a known layout, and reports whether it did.
func (r *seriesReader) fast(line []byte) bool {
	t, source, values, ok := split(line)
	if !ok {
		return false
	}
	for l := r.layouts[string(source)]; l != nil; l = l.older {
		if !r.parse(l, values) {
			continue
		}
		for i, sink := range l.sinks {
			if sink != nil {
				sink(t, r.values[i])
			}
		}
		return true
	}
	return false
}

// parse reads the rest of a line into r.values, and reports whether it has the layout.
func (r *seriesReader) parse(l *layout, b []byte) bool {
	r.values = r.values[:0]
	for _, key := range l.keys {
		if len(b) < len(key) || string(b[:len(key)]) != key {
			return false
		}
		b = b[len(key):]
		v, n := number(b)
		if n == 0 {
			return false
		}
		r.values, b = append(r.values, v), b[n:]
	}
	return string(b) == "}}"
}

// slow delivers any valid line, and remembers its layout.
func (r *seriesReader) slow(line []byte) error {
	var s Sample
	if err := decodeLine(line, &s); err != nil {
		return err
	}
	l := &layout{}
	for i, name := range slices.Sorted(maps.Keys(s.Values)) {
		id := Series{s.Node, s.Source, s.Group, name}
		sink, known := r.sinks[id]
		if !known {
			sink = r.subscribe(id)
			r.sinks[id] = sink
		}
		if sink != nil {
			sink(s.T, s.Values[name])
		}
		quoted, _ := json.Marshal(name) // a string always encodes
		l.keys, l.sinks = append(l.keys, ","[:min(i, 1)]+string(quoted)+":"), append(l.sinks, sink)
	}
	t, source, values, ok := split(line)
	if !ok || t != s.T || bytes.Contains(bytes.ToLower(source), []byte("t_n")) || !r.parse(l, values) {
		return nil // another spelling
	}
	l.older, r.layouts[string(source)] = r.layouts[string(source)], l
	for range maxLayouts - 1 {
		if l = l.older; l == nil {
			return nil
		}
	}
	l.older = nil
	return nil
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

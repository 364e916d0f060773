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
	sc.Buffer(make([]byte, 256<<10), maxLineBytes)
	r := seriesReader{subscribe: subscribe, layouts: map[string]*sourceLayout{}}
	for n := 1; sc.Scan(); n++ {
		if r.tryFastPath(sc.Bytes()) {
			continue
		}
		if err := r.decodeSlowPath(sc.Bytes()); err != nil {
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
	// T is the sample's time, in ns.
	T            int64
	Node, Source string
	Name         string
	// V is the metric's value.
	V     float64
	Group string
}

// EachValue calls visit for every value in telemetry.jsonl, in file order.
func EachValue(fsys fs.FS, visit func(Value)) error {
	return ReadSeries(fsys, func(s Series) Sink {
		return func(t int64, v float64) { visit(Value{t, s.Node, s.Source, s.Name, v, s.Group}) }
	})
}

// A seriesReader decodes the lines of telemetry.jsonl. It falls back to encoding/json only for a line that has a new
// metric name, or is not formatted exactly as brownout writes it.
type seriesReader struct {
	subscribe func(Series) Sink
	layouts   map[string]*sourceLayout // keyed by the raw text between a line's time and its values
	// lineFields holds the fields of the line that tryFastPath is parsing. It is reused for each line.
	lineFields []*seriesField
}

// A sourceLayout holds the metric names seen so far in the lines of one node and source, and their order.
type sourceLayout struct {
	fields   map[string]*seriesField // keyed by seriesField.key
	sentinel seriesField             // sentinel that precedes the first field of a line
}

// A seriesField is one metric of a [sourceLayout], with the sink that receives its values.
type seriesField struct {
	name, key string // key is the name as written in the file: `"name":`
	sink      Sink
	next      *seriesField // the field that followed this field in the previous line; tried first
	value     float64
}

// splitSampleLine splits a line into its time, the raw text that identifies its source, and its values. ok is false if
// the line does not start as brownout formats it.
func splitSampleLine(line []byte) (t int64, source, values []byte, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(`{"t_ns":`))
	t, n := parseInteger(rest)
	end := bytes.IndexByte(rest, '{')
	if !ok || n == 0 || end < n || rest[n] != ',' {
		return 0, nil, nil, false
	}
	return t, rest[n:end], rest[end+1:], true
}

// tryFastPath parses a line without encoding/json and passes its values to their sinks. It returns false, and delivers
// nothing, unless the line is in brownout's format and all its names are known and in ascending order.
func (r *seriesReader) tryFastPath(line []byte) bool {
	t, source, b, ok := splitSampleLine(line)
	l := r.layouts[string(source)]
	if !ok || l == nil {
		return false
	}
	r.lineFields = r.lineFields[:0]
	for last := &l.sentinel; ; {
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
		f.value, n = parseNumber(b)
		if n == 0 {
			return false
		}
		r.lineFields = append(r.lineFields, f)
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
	for _, f := range r.lineFields {
		if f.sink != nil {
			f.sink(t, f.value)
		}
	}
	return true
}

// decodeSlowPath decodes any valid line with encoding/json and passes its values to their sinks. It records new names
// for tryFastPath.
func (r *seriesReader) decodeSlowPath(line []byte) error {
	var s Sample
	if err := decodeLine(TelemetryFile, line, &s); err != nil {
		return err
	}
	source := `,"node":` + jsonQuote(s.Node) + `,"source":` + jsonQuote(s.Source)
	if s.Group != "" {
		source += `,"group":` + jsonQuote(s.Group)
	}
	source += `,"values":`
	if r.layouts[source] == nil {
		r.layouts[source] = &sourceLayout{fields: map[string]*seriesField{}}
	}
	fields := r.layouts[source].fields
	for _, name := range slices.Sorted(maps.Keys(s.Values)) {
		key := jsonQuote(name) + ":"
		if fields[key] == nil {
			fields[key] = &seriesField{name: name, key: key, sink: r.subscribe(Series{s.Node, s.Source, s.Group, name})}
		}
		if sink := fields[key].sink; sink != nil {
			sink(s.T, s.Values[name])
		}
	}
	return nil
}

func jsonQuote(s string) string {
	b, _ := json.Marshal(s) // encoding a string cannot fail
	return string(b)
}

// parseInteger parses a JSON integer of at most 18 digits at the start of b. It returns the value and its length in
// bytes, which is 0 if there is no such integer.
func parseInteger(b []byte) (v int64, n int) {
	first := 0
	if len(b) > 0 && b[0] == '-' {
		first = 1
	}
	for n = first; n < len(b) && b[n]-'0' <= 9; n++ {
		v = v*10 + int64(b[n]-'0')
	}
	if digits := n - first; digits == 0 || digits > 18 || (b[first] == '0' && n > 1) {
		return 0, 0
	}
	if first == 1 {
		v = -v
	}
	return v, n
}

// parseNumber parses the JSON number before the next comma or closing brace. It returns the value and its length in
// bytes, which is 0 if there is no such number.
func parseNumber(b []byte) (float64, int) {
	if v, n := parseInteger(b); n > 0 && n < len(b) && (b[n] == ',' || b[n] == '}') {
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

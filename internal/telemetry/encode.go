package telemetry

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"brownout/internal/run"
)

// A jsonSampleEncoder encodes samples exactly as [json.Marshal] does, at a fraction of its cost. The zero value is
// ready for use.
type jsonSampleEncoder struct {
	sortedNames map[[2]string][]string // sorted metric names of the previous sample, by node and source
	values      []float64
}

// sortedMetrics returns the metric names of s in order, and their values. It reuses the previous sample's order if the
// names are the same, as they usually are.
func (e *jsonSampleEncoder) sortedMetrics(s run.Sample) ([]string, []float64) {
	key := [2]string{s.Node, s.Source}
	names := e.sortedNames[key]
	for {
		e.values = e.values[:0]
		for _, name := range names {
			if x, ok := s.Values[name]; ok {
				e.values = append(e.values, x)
			}
		}
		if len(e.values) == len(names) && len(names) == len(s.Values) {
			return names, e.values
		}
		names = slices.AppendSeq(names[:0], maps.Keys(s.Values))
		slices.Sort(names)
		if e.sortedNames == nil {
			e.sortedNames = map[[2]string][]string{}
		}
		e.sortedNames[key] = names
	}
}

// appendSample appends the JSON encoding of s to b. The values of s must be finite.
func (e *jsonSampleEncoder) appendSample(b []byte, s run.Sample) []byte {
	b = append(b, `{"t_ns":`...)
	b = strconv.AppendInt(b, s.T, 10)
	b = append(b, `,"node":`...)
	b = appendString(b, s.Node)
	b = append(b, `,"source":`...)
	b = appendString(b, s.Source)
	if s.Group != "" {
		b = appendString(append(b, `,"group":`...), s.Group)
	}
	b = append(b, `,"values":{`...)
	names, values := e.sortedMetrics(s)
	for i, name := range names {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(appendString(b, name), ':')
		b = appendNumber(b, values[i])
	}
	return append(b, "}}"...)
}

func appendNumber(b []byte, x float64) []byte {
	const maxExactInt = 1 << 53 // a float64 can represent every integer below this
	if n := int64(x); x > -maxExactInt && x < maxExactInt && float64(n) == x && (n != 0 || 1/x > 0) {
		return strconv.AppendInt(b, n, 10)
	}
	text, err := json.Marshal(x)
	if err != nil {
		return append(b, "null"...)
	}
	return append(b, text...)
}

// appendString appends s as a JSON string. It uses [json.Marshal] only if s needs escapes.
func appendString(b []byte, s string) []byte {
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			text, _ := json.Marshal(s)
			return append(b, text...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

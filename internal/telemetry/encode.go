package telemetry

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"brownout/internal/run"
)

// appendSample writes a sample as [json.Marshal] does, at less than half of its cost: a node
// has dozens a second. Values are finite.
func appendSample(b []byte, s run.Sample) []byte {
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
	for i, name := range slices.Sorted(maps.Keys(s.Values)) {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(appendString(b, name), ':')
		b = appendNumber(b, s.Values[name])
	}
	return append(b, "}}"...)
}

func appendNumber(b []byte, x float64) []byte {
	const whole = 1 << 53 // below it, every whole number is a float64
	if n := int64(x); x > -whole && x < whole && float64(n) == x && (n != 0 || 1/x > 0) {
		return strconv.AppendInt(b, n, 10)
	}
	text, err := json.Marshal(x)
	if err != nil {
		return append(b, "null"...)
	}
	return append(b, text...)
}

// appendString leaves all but plain names to [json.Marshal].
func appendString(b []byte, s string) []byte {
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			text, _ := json.Marshal(s)
			return append(b, text...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

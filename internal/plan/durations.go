package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// MaxTraceEntries is the maximum number of entries in a delay or rate trace. A trace must fit into one message to the
// injector.
const MaxTraceEntries = 10_000

// ParseDurations parses a list of durations, such as "5ms, 20ms, 1ms".
func ParseDurations(list string) ([]time.Duration, error) {
	if strings.TrimSpace(list) == "" {
		return nil, errors.New("the trace is empty; write durations, as in 5ms, 20ms")
	}
	var out []time.Duration
	for word := range strings.SplitSeq(list, ",") {
		d, err := time.ParseDuration(strings.TrimSpace(word))
		switch {
		case err != nil:
			return nil, fmt.Errorf("delay %d: %q is not a duration, as in 5ms", len(out)+1, strings.TrimSpace(word))
		case d < 0:
			return nil, fmt.Errorf("delay %d: %s is negative", len(out)+1, d)
		case len(out) == MaxTraceEntries:
			return nil, fmt.Errorf("more than %d delays", MaxTraceEntries)
		}
		out = append(out, d)
	}
	return out, nil
}

// traceOptionParams are the parameters that describe how to read a delay trace, which is a parameter of type
// [Durations]. All except trace_name are consumed when the scenario is read, and do not appear in the plan.
var traceOptionParams = []Param{
	{
		Name: "unit", Type: Word, OnlyWith: []string{"trace"}, Words: []string{"ns", "us", "ms", "s"},
		Doc: "unit of the bare numbers in a trace",
	},
	{
		Name: "column", Type: Text, OnlyWith: []string{"trace"},
		Doc: "column of the trace file that has the delays: its name, its number from 1, or all",
	},
	{
		Name: "decimal", Type: Word, OnlyWith: []string{"trace"}, Words: []string{"point", "comma"},
		Doc: "decimal separator of the trace file, if it is ambiguous",
	},
	{
		Name: "trace_name", Type: Text, OnlyWith: []string{"trace"},
		Doc: "name of the trace in output; default: the file name and what was read from it",
	},
}

// rateOptionParams replace the first entries of traceOptionParams for a parameter of type [Rates].
var rateOptionParams = []Param{
	{
		Name: "unit", Type: Word, OnlyWith: []string{"trace"}, Doc: "unit of the bare rates in a trace",
		Words: []string{"bit/s", "kbit/s", "Mbit/s", "Gbit/s", "Byte/s", "kByte/s", "MByte/s"},
	},
	{Name: "column", Type: Text, OnlyWith: []string{"trace"}, Doc: "name or number of the column that has the rates"},
}

// IsTrace reports whether a parameter of this type is a recorded trace, which a scenario can load from a file by
// writing @FILE.
func (t Type) IsTrace() bool { return t == Durations || t == Rates }

// withTraceOptions adds the trace option parameters to each fault kind that can replay a recorded trace.
func withTraceOptions(kinds []Kind) []Kind {
	for i, k := range kinds {
		if slices.ContainsFunc(k.Params, func(p Param) bool { return p.Type == Durations }) {
			kinds[i].Params = slices.Concat(k.Params, traceOptionParams)
		}
		if slices.ContainsFunc(k.Params, func(p Param) bool { return p.Type == Rates }) {
			kinds[i].Params = slices.Concat(k.Params, rateOptionParams, traceOptionParams[len(rateOptionParams):])
		}
	}
	return kinds
}

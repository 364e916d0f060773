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
		Doc: "the unit of the numbers in `trace` that are written without one",
	},
	{
		Name: "column", Type: Text, OnlyWith: []string{"trace"},
		Doc: "the column of the `trace` file that holds the delays. Give its name, its number (the first is " +
			"1), or `all`",
	},
	{
		Name: "decimal", Type: Word, OnlyWith: []string{"trace"}, Words: []string{"point", "comma"},
		Doc: "the decimal separator in the `trace` file. It is needed only if the file can be read both ways",
	},
	{
		Name: "trace_name", Type: Text, OnlyWith: []string{"trace"},
		Doc: "the name under which results show the `trace`. By default, they show the file's name and what " +
			"was read from it",
	},
}

// rateOptionParams replace the first entries of traceOptionParams for a parameter of type [Rates].
var rateOptionParams = []Param{
	{
		Name: "unit", Type: Word, OnlyWith: []string{"trace"},
		Doc:   "the unit of the rates in `trace` that are written without one",
		Words: []string{"bit/s", "kbit/s", "Mbit/s", "Gbit/s", "Byte/s", "kByte/s", "MByte/s"},
	},
	{
		Name: "column", Type: Text, OnlyWith: []string{"trace"},
		Doc: "the name or number of the column of the `trace` file that holds the rates. For `iperf3 --bidir`, " +
			"it is the direction, `TX` or `RX`",
	},
}

// IsTrace reports whether a parameter of this type is a recorded trace, which a scenario can load from a file by
// writing @FILE.
func (t Type) IsTrace() bool { return t == Durations || t == Rates }

var traceIntervalParam = Param{
	Name: "interval", OnlyWith: []string{"trace"}, Type: Duration, Min: "1ms", Max: "24h",
	Doc: "replays `trace` by time: each delay applies for this long. It replaces the times in the file, which " +
		"are the default",
}

// withTraceOptions adds the trace option parameters to each fault kind that can replay a recorded trace.
func withTraceOptions(kinds []Kind) []Kind {
	for i, k := range kinds {
		if slices.ContainsFunc(k.Params, func(p Param) bool { return p.Type == Durations }) {
			kinds[i].Params = slices.Concat(k.Params, []Param{traceIntervalParam}, traceOptionParams)
		}
		if slices.ContainsFunc(k.Params, func(p Param) bool { return p.Type == Rates }) {
			kinds[i].Params = slices.Concat(k.Params, rateOptionParams, traceOptionParams[len(rateOptionParams):])
		}
	}
	return kinds
}

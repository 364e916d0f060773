package plan

import (
	"errors"
	"slices"
	"strings"
	"time"
)

// ToolKind is the [Load.Kind] of a load tool.
const ToolKind = "command"

// A Tool is a user-supplied load tool, which runs in place of the built-in load generator.
type Tool struct {
	Command []string          `json:"command"` // the command line, which may hold placeholders
	Env     map[string]string `json:"env,omitempty"`
	Output  Output            `json:"output,omitzero"`

	// TimeLimit is set only if the tool steers the run; see [Load.IsSteered].
	TimeLimit time.Duration `json:"time_limit_ns,omitempty"`
}

// IsSteered reports whether the load tool steers the run: it runs once, and requests the faults and actions. The plan
// begins with one phase that lasts for the time limit, and the run stores it again with what happened.
func (l Load) IsSteered() bool { return l.Tool != nil && l.Tool.TimeLimit > 0 }

// ErrSteered is the error of a command that needs to know or to choose the timeline.
var ErrSteered = errors.New("timeline.steered: this command needs a fixed timeline, but the load tool steers this " +
	"scenario; run it once with brownout run, and use the timeline.yaml of that run")

// Output describes how to parse the measurements in a load tool's output. The zero value accepts JSON lines with the
// standard keys.
type Output struct {
	Format string            `json:"format,omitempty"` // [OutputJSON], [OutputIgnored], a key of [OutputPresets] or ""
	Regex  string            `json:"regex,omitempty"`  // regular expression whose named groups are the measurements
	Keys   map[string]string `json:"json,omitempty"`   // for each measurement, its path in a JSON line
	Where  map[string]string `json:"where,omitempty"`  // only JSON lines with these values at these paths are used
}

// Values of [Output.Format].
const (
	OutputJSON    = "json"   // the tool is expected to print JSON lines
	OutputIgnored = "ignore" // the output is not parsed; only the clients' network link is measured
)

// Expected reports whether the scenario declares that the tool prints measurements.
func (o Output) Expected() bool {
	return (o.Format != "" && o.Format != OutputIgnored) || o.Regex != "" || len(o.Keys) > 0
}

// An OutputPreset describes the output of a well-known tool.
type OutputPreset struct {
	Output
	Needs string // the command-line option that makes the tool print this output
}

// OutputPresets describes the output of well-known load tools, by the name that [Output.Format] uses.
var OutputPresets = map[string]OutputPreset{
	"pgbench": {Needs: "-P 1", Output: Output{
		Regex: `progress: (?P<elapsed_s>[\d.]+) s, (?P<rate>[\d.]+) tps, lat (?P<latency_ms>\S+) ms stddev [^,]+` +
			`(?:, (?P<errors>\d+) failed)?(?:.*, (?P<skipped>\d+) skipped)?`,
	}},
	// sysbench reports latency only as a percentile, so latency is not captured.
	"sysbench": {Needs: "--report-interval=1", Output: Output{
		Regex: `\[ *(?P<elapsed_s>[\d.]+)s \] thds: \d+ [te]ps: (?P<rate>[\d.]+)(?:.* err/s:? (?P<error_rate>[\d.]+))?`,
	}},
	"k6": {Needs: "--out json=-", Output: Output{
		Where: map[string]string{"type": "Point", "metric": "http_req_duration"},
		Keys: map[string]string{
			"latency_ms": "data.value", "end": "data.time", "status": "data.tags.status",
			"ok": "data.tags.expected_response", "error": "data.tags.error",
		},
	}},
}

// Resolved returns the preset that o.Format names, or o itself if Format is not the name of a preset.
func (o Output) Resolved() Output {
	if preset, ok := OutputPresets[o.Format]; ok {
		return preset.Output
	}
	return o
}

// Summaries reports whether each line of the output summarizes an interval, as opposed to describing one request.
func (o Output) Summaries() bool {
	o = o.Resolved()
	return slices.ContainsFunc([]string{"rate", "count"}, func(name string) bool {
		return o.Keys[name] != "" || strings.Contains(o.Regex, "<"+name+">")
	})
}

// A Check is a command that runs after recovery. A non-zero exit code fails the run.
type Check struct {
	Name    string            `json:"name"`
	Command []string          `json:"command"`
	Env     map[string]string `json:"env,omitempty"`
	On      string            `json:"on,omitempty"` // node selector; "" runs the command in the clients' namespace
	Timeout time.Duration     `json:"timeout_ns"`
}

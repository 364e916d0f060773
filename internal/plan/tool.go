package plan

import "time"

// ToolKind is the [Load.Kind] of a load tool.
const ToolKind = "command"

// A Tool is a load tool of the user's, which runs in place of the built-in load generator.
type Tool struct {
	Command []string          `json:"command"` // with placeholders
	Env     map[string]string `json:"env,omitempty"`
	Output  Output            `json:"output,omitzero"`
}

// Output describes the measurements in a tool's output. The zero value accepts JSON lines with the standard keys.
type Output struct {
	Format string            `json:"format,omitempty"` // [OutputJSON], [OutputIgnored], a tool's name or ""
	Regex  string            `json:"regex,omitempty"`  // its named groups are the measurements
	Keys   map[string]string `json:"json,omitempty"`   // path in a JSON line, by measurement
	Where  map[string]string `json:"where,omitempty"`  // value that a JSON line must have, by path
}

// Values of [Output.Format].
const (
	OutputJSON    = "json"   // the tool is expected to print JSON lines
	OutputIgnored = "ignore" // only the clients' link is measured
)

// Expected reports whether the scenario says that the tool prints measurements.
func (o Output) Expected() bool {
	return o.Format != "" && o.Format != OutputIgnored || o.Regex != "" || len(o.Keys) > 0
}

// A Check is a command that runs after recovery. A non-zero exit code fails the run.
type Check struct {
	Name    string            `json:"name"`
	Command []string          `json:"command"`
	Env     map[string]string `json:"env,omitempty"`
	On      string            `json:"on,omitempty"` // selector; "" for the clients' namespace
	Timeout time.Duration     `json:"timeout_ns"`
}

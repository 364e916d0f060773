package profile

import (
	"time"

	"brownout/internal/campaign/sweep"
)

// Names of the files in a profile's directory that identify it.
const (
	StateFile  = "profile.json"
	SourceFile = "profile.yaml"
)

// Schema is the format version of a profile's directory and of its [Results].
const Schema = "brownout.profile/1"

// DirFormat describes a profile's directory to the engine of package sweep.
var DirFormat = sweep.DirFormat{Command: "profile", Schema: Schema, StateFile: StateFile, SourceFile: SourceFile}

// The roles of the node that gets a fault.
const (
	Leader   = "leader"
	Follower = "follower"
	AnyNode  = "node" // the only role of a store that has no single leader, or only one node
)

// A CellID names one fault on one role.
type CellID struct {
	Fault string `json:"fault"` // the Name of one of [Faults]
	Role  string `json:"role"`
}

// FileName returns the name of the cell's scenario and figures, without an extension.
func (id CellID) FileName() string { return id.Role + "-" + id.Fault }

// ScenariosDir is the directory of the cells' scenarios, in a profile's directory.
const ScenariosDir = "scenarios"

// ScenarioFile returns the path of the cell's scenario, relative to the profile's directory.
func (id CellID) ScenarioFile() string { return ScenariosDir + "/" + id.FileName() + ".yaml" }

// Settings holds what is needed to turn a profile's stored trials into results, without its scenario.
type Settings struct {
	Limit string `json:"limit"` // the condition that clients must meet during a fault
	// Metric is the readable name of the limit's metric, and MetricUnit is the unit of its values.
	Metric     string `json:"metric"`
	MetricUnit string `json:"metric_unit"`
	// LoadPercent is the offered load as a percentage of the capacity, unless the user has set FixedRate, in requests
	// per second. Both are 0 if a load tool sets its own pace.
	LoadPercent float64       `json:"load_percent"`
	FixedRate   float64       `json:"fixed_rate_per_s,omitempty"`
	MaxClients  int           `json:"max_clients"` // the largest number of requests in flight; 0 for a load tool
	Timeout     time.Duration `json:"timeout_ns"`  // a request that takes longer does not count as goodput
	Hold        time.Duration `json:"hold_ns"`     // the length of each trial
}

// storedSettings is the part of a profile's state file that package sweep does not interpret.
type storedSettings struct {
	Settings
	Cells []CellID `json:"cells"` // the cells of all shards
	// Unsupported maps the name of each fault that cannot be injected to the reason.
	Unsupported map[string]string `json:"unsupported,omitempty"`
}

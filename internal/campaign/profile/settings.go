package profile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Names of the files in a profile's directory that identify it.
const (
	StateFile  = "profile.json"
	SourceFile = "profile.yaml"
)

// Schema is the format version of a profile's directory and of its [Results].
const Schema = "brownout.profile/1"

// DirFormat describes a profile's directory to the engine of package sweep.
var DirFormat = sweep.DirFormat{
	Command:    "profile",
	Schema:     Schema,
	StateFile:  StateFile,
	SourceFile: SourceFile,
	Reports: []string{
		"profile.html", "methods.md", "figures", ScenariosDir, "points.csv", "points.parquet",
		ThresholdsTable + ".csv", ThresholdsTable + ".parquet", TrialsTable + ".csv", TrialsTable + ".parquet",
	},
}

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
	// MaxRate limits the rate that follows from LoadPercent. It is set only for the default load, which a [LoadCheck]
	// may lower further.
	MaxRate float64 `json:"max_rate_per_s,omitempty"`
	// Disk is the kind of disk that the nodes have in every run, as in target.disk.
	Disk string `json:"disk,omitempty"`
	// Endpoints is where the clients send requests, as in workload.endpoints.
	Endpoints string `json:"endpoints,omitempty"`
	// Stores has the failure detectors, and the settings that differ from the stores' own defaults.
	Stores []run.StoreSettings `json:"stores,omitempty"`
	// Method is the version of the method of measurement. Trials of different methods must not be mixed.
	Method int `json:"method"`
}

// CurrentMethod is the [Settings.Method] of new profiles. Method 0 took the throughput of 16 clients as the capacity,
// and had a small pool of clients. Method 1 recorded no downtime, and excluded some trials by their outcome. Up to
// method 2, trials shared a cluster. Up to method 3, their requests arrived as a Poisson process.
const CurrentMethod = 4

// methodWithValues is the first method whose trials store the values of the figure.
const methodWithValues = 2

// HasFreshClusters reports whether each trial had a cluster of its own.
func (s Settings) HasFreshClusters() bool { return s.Method > methodWithValues }

// rateFor returns the load that the trials offer to a store with the given capacity.
func (s Settings) rateFor(capacity float64) float64 {
	if s.LoadPercent == 0 {
		return cmp.Or(s.FixedRate, capacity) // A load tool has only its own pace.
	}
	rate := max(quantity.RoundToDigits(capacity*s.LoadPercent/100, 2), 1)
	return min(rate, cmp.Or(s.MaxRate, rate))
}

// Detector returns the failure detector of the store that serves the clients. It is zero if that is unknown.
func (s Settings) Detector() run.FailureDetector {
	if len(s.Stores) == 0 {
		return run.FailureDetector{}
	}
	return s.Stores[0].Detector
}

// MinHold returns the shortest hold in which the failure detector can show a failover, or 0 if that is unknown. The
// longest delay, two thirds of the hold, must clearly exceed the detector's timeout, and a failover itself takes time.
func (s Settings) MinHold() time.Duration {
	detector := s.Detector()
	if detector.Timeout == 0 {
		return 0
	}
	return max(2*detector.Timeout, detector.MaxTimeout+time.Second)
}

// Open creates or resumes a profile's directory and locks it. It refuses the directory of another profile or method.
func Open(dir string, want sweep.State, source []byte) (*sweep.Store, error) {
	var stored Settings
	have, err := DirFormat.ReadState(dir)
	if err == nil && json.Unmarshal(have.Settings, &stored) == nil && stored.Method != CurrentMethod {
		return nil, fmt.Errorf("%s cannot be continued, because brownout %s measured it with another method; "+
			"choose another directory with --out, or remove this one", dir, have.Version)
	}
	return DirFormat.Open(dir, want, source)
}

// storedSettings is the part of a profile's state file that package sweep does not interpret.
type storedSettings struct {
	Settings
	Cells []CellID `json:"cells"` // the cells of all shards
	// Unsupported maps the name of each fault that cannot be injected to the reason.
	Unsupported map[string]string `json:"unsupported,omitempty"`
}

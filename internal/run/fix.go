package run

// Fix describes one mitigation that a run applied during a fault: the request, whether it took effect, and how much
// performance it restored.
type Fix struct {
	ID        string         `json:"id"`
	Kind      string         `json:"kind"`
	At        int64          `json:"at_ns"`   // start time; the planned time if the fix never started
	Done      int64          `json:"done_ns"` // time when the fix was completed; 0 if it never was
	Nodes     []string       `json:"nodes"`
	Fault     string         `json:"fault,omitempty"` // id of the fault that the fix changed
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	// TookHold records whether the fix was verified to have taken effect.
	TookHold Bit    `json:"took_hold"`
	Why      string `json:"why,omitempty"`

	// Before is the client performance in the baseline. Before, Slow and Fixed are each nil if the run has no such
	// period.
	Before *Pace `json:"before,omitempty"`
	// Slow is the client performance under the fault, before the fix.
	Slow *Pace `json:"slow,omitempty"`
	// Fixed is the client performance from the fix until the next fix, or until the end of the last fault.
	Fixed *Pace `json:"fixed,omitempty"`

	// Regained is the fraction of the degradation that the fix undid, measured in the metric that Lost names. It is 1
	// if the fix undid the whole degradation, and negative if the fix made the metric worse. Regained and Lost are
	// absent if the degradation was too small to measure.
	Regained *float64 `json:"regained,omitempty"`
	Lost     string   `json:"lost,omitempty"` // the name of the metric that the fault degraded: p50, p99 or throughput
}

// Pace is the latency and throughput that clients saw in one period.
type Pace struct {
	P50        int64   `json:"p50_ns"`
	P99        int64   `json:"p99_ns"`
	Throughput float64 `json:"throughput_per_s"`
	N          int64   `json:"n"`
	// AtLeastFrom, if not 0, is the latency from which a percentile is only a lower bound.
	AtLeastFrom int64 `json:"at_least_from_ns,omitempty"`
	// IsTooShort is set if the period is too short for a rate. Throughput is then 0.
	IsTooShort bool `json:"too_short,omitempty"`
}

package run

// Fix describes one mitigation: the request, whether it took effect, and how much performance it restored.
type Fix struct {
	ID        string         `json:"id"`
	Kind      string         `json:"kind"`
	At        int64          `json:"at_ns"`   // start time; the planned one if it never started
	Done      int64          `json:"done_ns"` // time when it was applied; 0 if never
	Nodes     []string       `json:"nodes"`
	Fault     string         `json:"fault,omitempty"` // id of the fault that it changed
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	TookHold  Bit            `json:"took_hold"`
	Why       string         `json:"why,omitempty"`

	// Before is the baseline, Slow the faulty period before the fix, and Fixed the period up to the next fix or the end
	// of the last fault. Each is nil if the run has no such period.
	Before *Pace `json:"before,omitempty"`
	Slow   *Pace `json:"slow,omitempty"`
	Fixed  *Pace `json:"fixed,omitempty"`

	// Regained is the restored fraction of the degradation in the metric that Lost names: 1 is all, below 0 is worse.
	// Both are absent if the degradation was too small.
	Regained *float64 `json:"regained,omitempty"`
	Lost     string   `json:"lost,omitempty"` // p50, p99 or throughput
}

// Pace is the latency and throughput that clients saw.
type Pace struct {
	P50        int64   `json:"p50_ns"`
	P99        int64   `json:"p99_ns"`
	Throughput float64 `json:"throughput_per_s"`
	N          int64   `json:"n"`
}

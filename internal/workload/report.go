package workload

import (
	"sync"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/run"
)

// A Report holds a load's operation counts and the generator's own scheduling delay.
type Report = run.LoadData

// Limits on recording the generator's own stalls.
const (
	minStallOpenLoop = 10 * time.Millisecond // shorter delays are normal for timers and garbage collection
	// minStallClosedLoop is higher, because a closed loop does not run with a higher scheduling priority than the
	// nodes.
	minStallClosedLoop = 100 * time.Millisecond
	maxStalls          = 5000                  // beyond this number, the last recorded stall is extended
	stallCheckInterval = 10 * time.Millisecond // how often the generator checks for a stall
)

// A Progress holds the load's metrics of the last second, for live views.
type Progress struct {
	OKPerS float64       `json:"ok_per_s"`
	P50    time.Duration `json:"p50_ns"` // median latency
	P99    time.Duration `json:"p99_ns"`
	// AtLeastFrom, if not 0, is the latency from which a percentile is only a lower bound.
	AtLeastFrom time.Duration `json:"at_least_from_ns,omitempty"`
	InFlight    int64         `json:"in_flight"`
	Queued      int64         `json:"queued"` // operations waiting for a free client

	// Totals since the start of the load.

	OK      int64 `json:"ok"`
	Failed  int64 `json:"failed"`  // operations that certainly had no effect
	Unknown int64 `json:"unknown"` // operations that timed out or have no known outcome for another reason
	Checked int64 `json:"checked"` // operations that the online checker has processed

	// Parts of the load generator's CPU time, estimated from a sample of the operations.

	HistoryCPU time.Duration `json:"history_cpu_ns"` // time spent encoding and writing the recorded operations
	CheckerCPU time.Duration `json:"checker_cpu_ns"` // time spent in the online checker
}

// LoadUpdate is an update from a running load. Exactly one field is set.
type LoadUpdate struct {
	Progress  *Progress    `json:"progress,omitempty"`
	Violation *Violation   `json:"violation,omitempty"` // the first violation, which ends the load
	Keys      *KeyProgress `json:"keys,omitempty"`
}

// A LatencyMeter counts successful operations and records latencies, for live progress reports. It keeps the data of
// the current and the previous half second.
type LatencyMeter struct {
	mu      sync.Mutex
	current opstats.Distribution
	last    opstats.Distribution
}

// Add counts an operation.
func (m *LatencyMeter) Add(latency opstats.Latency) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current.Add(latency)
}

// RotateWindow ends the current half-second window and returns the metrics of the last two windows.
func (m *LatencyMeter) RotateWindow() Progress {
	m.mu.Lock()
	var both opstats.Distribution
	both.Merge(&m.last)
	both.Merge(&m.current)
	m.last = m.current
	m.current = opstats.Distribution{}
	m.mu.Unlock()

	q := both.Quantiles()
	return Progress{
		OKPerS: float64(both.Count(opstats.Answered)),
		P50:    time.Duration(q.P50), P99: time.Duration(q.P99), AtLeastFrom: time.Duration(q.AtLeastFrom),
	}
}

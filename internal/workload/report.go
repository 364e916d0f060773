package workload

import (
	"sync"
	"time"

	"brownout/internal/run"
	"brownout/internal/stats"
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
	OKPerS   float64       `json:"ok_per_s"`
	P50      time.Duration `json:"p50_ns"` // median latency
	P99      time.Duration `json:"p99_ns"`
	InFlight int64         `json:"in_flight"`
	Queued   int64         `json:"queued"` // operations waiting for a free client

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
	current latencyWindow
	last    latencyWindow
}

// A latencyWindow holds the number of successful operations and the latencies of one half second.
type latencyWindow struct {
	ok   int64
	hist stats.Hist
}

// Add counts an operation with its latency in ns.
func (m *LatencyMeter) Add(ok bool, latency int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ok {
		m.current.ok++
	}
	m.current.hist.Record(latency)
}

// RotateWindow ends the current half-second window and returns the metrics of the last two windows.
func (m *LatencyMeter) RotateWindow() Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all stats.Hist
	all.Merge(&m.last.hist)
	all.Merge(&m.current.hist)
	p := Progress{
		OKPerS: float64(m.last.ok + m.current.ok),
		P50:    time.Duration(all.Quantile(0.5)), P99: time.Duration(all.Quantile(0.99)),
	}
	m.last = m.current
	m.current = latencyWindow{}
	return p
}

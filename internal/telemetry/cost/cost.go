// Package cost measures how much of the supervisor's CPU time is spent on observing the nodes and the host. The totals
// are process-wide, because the CPU clock is.
package cost

import (
	"sync"
	"time"

	"brownout/internal/sys/cputime"
)

// The CPU time spent on each kind of observation: sampling metrics, sampling stacks, and the probes that detect stalls
// of nodes and of the disk.
var (
	Telemetry cputime.Accumulator
	Stacks    cputime.Accumulator
	Probes    cputime.Accumulator
)

// UnchargedCPU returns the process's CPU time that has not been charged to [Telemetry], [Stacks] or [Probes].
func UnchargedCPU() time.Duration {
	return cputime.Process() - Telemetry.Total() - Stacks.Total() - Probes.Total()
}

// maxBurstDuration is the longest time for which concurrent queries are measured as one burst. Without this limit, all
// other work of the process would be charged to a query that waits for a frozen node.
const maxBurstDuration = 25 * time.Millisecond

// currentBurst is the state of the queries that started together and whose CPU time is measured together.
var currentBurst struct {
	sync.Mutex
	start            time.Time
	pending          int           // number of queries in this burst that have not returned
	unchargedAtStart time.Duration // value of [UnchargedCPU] when the burst began
}

// MeasureQuery calls f, which queries a node and waits for its response, and charges the CPU time to [Telemetry]. A
// query runs on several goroutines, so no thread's CPU clock covers it. All periodic queries start on the same tick, so
// they are measured together, as one burst, with the process's CPU clock.
func MeasureQuery(f func()) {
	currentBurst.Lock()
	if time.Since(currentBurst.start) > maxBurstDuration {
		currentBurst.start = time.Now()
		currentBurst.unchargedAtStart = UnchargedCPU()
		currentBurst.pending = 0
	}
	began := currentBurst.start
	currentBurst.pending++
	currentBurst.Unlock()
	f()
	currentBurst.Lock()
	defer currentBurst.Unlock()
	if time.Since(began) > maxBurstDuration {
		return
	}
	currentBurst.pending--
	// Add the CPU time only after the last query of the burst, because reading the process's CPU clock iterates over
	// all threads.
	if currentBurst.pending == 0 {
		// after this, [UnchargedCPU] returns currentBurst.unchargedAtStart again
		Telemetry.Add(max(UnchargedCPU()-currentBurst.unchargedAtStart, 0))
	}
}

// Package cost attributes the supervisor's CPU time to its observers. The accounts are process-wide, as the CPU clock
// is.
package cost

import (
	"sync"
	"time"

	"brownout/internal/sys/cputime"
)

// CPU time accounts, one for each kind of observer.
var (
	Telemetry cputime.Account
	Stacks    cputime.Account
	Probes    cputime.Account
)

// Rest returns the process's CPU time that is in no account.
func Rest() time.Duration {
	return cputime.Process() - Telemetry.Total() - Stacks.Total() - Probes.Total()
}

// maxBurstDuration bounds a burst of queries. Without it, all other work of the process would be charged to a query
// that waits for a frozen node.
const maxBurstDuration = 25 * time.Millisecond

var burst struct {
	sync.Mutex
	began       time.Time
	open        int           // queries of this burst that have not returned
	restAtStart time.Duration // value of [Rest] when the burst began
}

// Query calls f, which waits for a node, and charges [Telemetry]. A query runs on several goroutines, so no thread's
// clock covers it. All periodic queries start on the same tick, and the process's clock measures them as one burst.
func Query(f func()) {
	burst.Lock()
	if time.Since(burst.began) > maxBurstDuration {
		burst.began = time.Now()
		burst.restAtStart = Rest()
		burst.open = 0
	}
	began := burst.began
	burst.open++
	burst.Unlock()
	f()
	burst.Lock()
	defer burst.Unlock()
	if time.Since(began) > maxBurstDuration {
		return
	}
	burst.open--
	if burst.open == 0 { // charge only once per burst, because reading the process clock visits every thread
		Telemetry.Add(max(Rest()-burst.restAtStart, 0)) // this brings Rest back to burst.restAtStart
	}
}

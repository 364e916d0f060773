package workload

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"brownout/internal/sys/cputime"
)

// A procScaler keeps GOMAXPROCS as low as the load allows. With more than one processor, each wake-up starts a second
// thread that spins in search of work.
type procScaler struct {
	// loopOps and goroutineOps count the open-loop operations that the event loop and the worker goroutines,
	// respectively, have performed since the last call of adjustProcs.
	loopOps, goroutineOps atomic.Int64
	multiProc             atomic.Bool // GOMAXPROCS is above 1, so all operations run on worker goroutines
	isBusy                atomic.Bool // the process used more than busyCPUShare of the CPUs in the last interval

	availableCPUs, procs int
	underusedIntervals   int // consecutive intervals in which fewer processors would have sufficed
}

// globalScaler is a package variable because GOMAXPROCS applies to the whole process.
var globalScaler procScaler

const (
	scaleInterval      = 50 * time.Millisecond
	scaleDownIntervals = 20 // underused intervals in a row after which GOMAXPROCS is halved

	// While an open loop uses fewer than lightLoadCPUs CPUs, the scaler samples the CPU use only every
	// lightLoadInterval. Otherwise the sampling would add a tenth to the load's CPU use.
	lightLoadInterval = 250 * time.Millisecond
	lightLoadCPUs     = 0.05

	// busyCPUShare is the share of all CPUs above which the generator competes with the nodes for them.
	busyCPUShare = 0.3
)

// run adjusts GOMAXPROCS until ctx ends.
func (s *procScaler) run(ctx context.Context) {
	s.availableCPUs = runtime.GOMAXPROCS(1)
	s.procs = 1
	at := time.Now()
	used := cputime.Process()
	for interval := scaleInterval; sleepUntil(ctx, at.Add(interval)) == nil; {
		now := time.Now()
		total := cputime.Process()
		before := s.procs
		cpus := float64(total-used) / float64(now.Sub(at))
		interval = scaleInterval
		if s.procs == 1 && cpus < lightLoadCPUs && s.loopOps.Load()+s.goroutineOps.Load() > 0 {
			interval = lightLoadInterval
		}
		s.isBusy.Store(cpus > busyCPUShare*float64(s.availableCPUs))
		s.adjustProcs(cpus)
		if s.procs != before {
			runtime.GOMAXPROCS(s.procs)
			s.multiProc.Store(s.procs > 1)
		}
		at = now
		used = total
	}
}

// adjustProcs updates s.procs from the number of CPUs that the process used in the last interval.
func (s *procScaler) adjustProcs(used float64) {
	maxProcs := s.availableCPUs
	limit := 0.9
	switch loopOps, goroutineOps := s.loopOps.Swap(0), s.goroutineOps.Swap(0); {
	case loopOps+goroutineOps == 0: // a closed loop has no schedule to keep, and must leave CPUs to the nodes
		maxProcs = max(s.availableCPUs/2, s.procs)
	case goroutineOps > loopOps:
		// Add processors at a lower utilization, because the goroutine that dispatches operations must otherwise wait
		// behind every runnable worker.
		limit = 0.6
	}
	s.underusedIntervals++
	switch procs := float64(s.procs); {
	case used > limit*procs:
		s.procs = min(2*s.procs, maxProcs)
		s.underusedIntervals = 0
	case used > 0.25*procs+0.2:
		s.underusedIntervals = 0
	case s.underusedIntervals >= scaleDownIntervals:
		s.procs = max(1, s.procs/2)
		s.underusedIntervals = 0
	}
}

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
type scaler struct {
	// loopOps and goroutineOps count the open-loop operations since the last step that the event loop and the worker
	// goroutines performed.
	looped, assigned atomic.Int64
	many             atomic.Bool // GOMAXPROCS is above 1; goroutines then perform all operations

	cpus, procs int
	slack       int // consecutive intervals in which fewer processors would have sufficed
}

// globalScaler is a package variable because GOMAXPROCS applies to the whole process.
var processors scaler

const (
	scaleEvery = 50 * time.Millisecond
	scaleDown  = 20 // underused intervals in a row after which GOMAXPROCS is halved

	// An open loop that uses less than lightLoadCPUs is checked only every lightLoadInterval. Otherwise the checks
	// would be a tenth of its cost.
	lightEvery = 250 * time.Millisecond
	lightCPU   = 0.05
)

// run adjusts GOMAXPROCS until ctx ends.
func (s *scaler) run(ctx context.Context) {
	s.cpus = runtime.GOMAXPROCS(1)
	s.procs = 1
	at := time.Now()
	used := cputime.Process()
	for every := scaleEvery; sleepUntil(ctx, at.Add(every)) == nil; {
		now := time.Now()
		total := cputime.Process()
		before := s.procs
		cpus := float64(total-used) / float64(now.Sub(at))
		every = scaleEvery
		if s.procs == 1 && cpus < lightCPU && s.looped.Load()+s.assigned.Load() > 0 {
			every = lightEvery
		}
		s.step(cpus)
		if s.procs != before {
			runtime.GOMAXPROCS(s.procs)
			s.many.Store(s.procs > 1)
		}
		at = now
		used = total
	}
}

// step updates s.procs from the number of CPUs that the process used in the last interval.
func (s *scaler) step(used float64) {
	most := s.cpus
	limit := 0.9
	switch looped, assigned := s.looped.Swap(0), s.assigned.Swap(0); {
	case looped+assigned == 0: // a closed loop has no schedule to keep, and must leave CPUs to the nodes
		most = max(s.cpus/2, s.procs)
	case assigned > looped: // scale up earlier, because the pacer waits behind every runnable goroutine
		limit = 0.6
	}
	s.slack++
	switch procs := float64(s.procs); {
	case used > limit*procs:
		s.procs = min(2*s.procs, most)
		s.slack = 0
	case used > 0.25*procs+0.2:
		s.slack = 0
	case s.slack >= scaleDown:
		s.procs = max(1, s.procs/2)
		s.slack = 0
	}
}

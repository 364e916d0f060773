package workload

import (
	"context"
	"runtime"
	"time"

	"brownout/internal/sys/cputime"
)

// scaleProcs keeps GOMAXPROCS as low as the load allows, until ctx ends. With more than one processor, each wake-up
// starts a second thread that spins in search of work. Half of the CPUs are left to the other processes.
func scaleProcs(ctx context.Context) {
	const every = 100 * time.Millisecond
	most, procs := max(1, runtime.GOMAXPROCS(1)/2), 1
	at, used := time.Now(), cputime.Process()
	for most > 1 && sleepUntil(ctx, at.Add(every)) == nil {
		now, total := time.Now(), cputime.Process()
		if want := min(procsFor(float64(total-used)/float64(now.Sub(at)), procs), most); want != procs {
			procs = want
			runtime.GOMAXPROCS(procs)
			manyProcs.Store(procs > 1)
		}
		at, used = now, total
	}
}

// procsFor returns the processors for a process that has procs and keeps cpus of them busy.
func procsFor(cpus float64, procs int) int {
	switch busy := cpus / float64(procs); {
	case busy > 0.7:
		return 2 * procs
	case busy < 0.2:
		return max(1, procs/2)
	}
	return procs
}

package campaigns

import (
	"runtime"

	"golang.org/x/sys/unix"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
	"brownout/internal/testbed"
)

// newHostUsageSampler returns a function that measures the usage of the CPUs that brownout may run on, since the
// function's previous call. That function reports a memory shortage once half of the initially available memory is in
// use.
func newHostUsageSampler() func() search.HostUsage {
	before, _ := proc.ReadHost() // if /proc is unreadable, runs cannot start anyway
	atStart, _ := proc.ReadMemInfo()
	return func() search.HostUsage {
		now, _ := proc.ReadHost()
		memory, _ := proc.ReadMemInfo()
		cpus := proc.AllowedCPUs()
		spent := now.Since(before, cpus)
		before = now
		free := float64(len(cpus)) * float64(spent.Idle+spent.IOWait) / float64(max(spent.Total(), 1))
		busy := float64(len(cpus)) - free
		free = min(free, float64(runtime.GOMAXPROCS(0))-busy) // GOMAXPROCS reflects a container's CPU quota
		return search.HostUsage{Idle: max(free, 0), Busy: busy, IsLowOnMemory: memory.Available < atStart.Available/2}
	}
}

func maxClusters(p *plan.Plan) int { return testbed.MaxClusters(p) }

// isDiskFull reports whether the file system of dir is so full that a store may have run out of space. kvserver and
// etcd allocate their logs 64 MiB at a time.
func isDiskFull(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Bavail*uint64(st.Bsize) < 64<<20
}

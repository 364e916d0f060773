package main

import (
	"context"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
	"brownout/internal/testbed"
)

// newFaultSupportCheck returns a function that reports whether this host can inject a kind of fault. Each kind is
// probed on first use.
func newFaultSupportCheck(ctx context.Context) (func(kind string) bool, error) {
	hasNodes := cluster.Probe(ctx) == nil
	probing := context.WithoutCancel(ctx) // an interrupt must not be mistaken for a missing feature
	supported := map[string]func() bool{}
	for _, k := range plan.Kinds {
		provider := ""
		if k.Name == "clock.skew" { // the default mechanism for clock skew works only with kvserver
			provider = "vdso"
		}
		supported[k.Name] = sync.OnceValue(func() bool { return faults.Supported(probing, k.Name, provider) })
	}
	return func(kind string) bool { return hasNodes && supported[kind] != nil && supported[kind]() }, context.Cause(ctx)
}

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

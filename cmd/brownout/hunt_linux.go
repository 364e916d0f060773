package main

import (
	"context"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/campaign/hunt"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
	"brownout/internal/testbed"
)

// hostFaults returns which kinds of faults this host can inject. Each kind is probed at its first use.
func hostFaults(ctx context.Context) (func(kind string) bool, error) {
	hasNodes := cluster.Probe(ctx) == nil
	probing := context.WithoutCancel(ctx) // an interrupt must not read as a missing feature
	can := map[string]func() bool{}
	for _, k := range plan.Kinds {
		provider := ""
		if k.Name == "clock.skew" { // its first provider works only with kvserver
			provider = "vdso"
		}
		can[k.Name] = sync.OnceValue(func() bool { return faults.Supported(probing, k.Name, provider) })
	}
	return func(kind string) bool { return hasNodes && can[kind] != nil && can[kind]() }, context.Cause(ctx)
}

// hostUsage returns a function that reads the usage of the CPUs that brownout may run on. Memory is short once half of
// what was available at the start is in use.
func hostUsage() func() hunt.HostUsage {
	before, _ := proc.ReadHost() // without /proc, no run starts either
	atStart, _ := proc.ReadMemInfo()
	return func() hunt.HostUsage {
		now, _ := proc.ReadHost()
		memory, _ := proc.ReadMemInfo()
		cpus := proc.AllowedCPUs()
		spent := now.Since(before, cpus)
		before = now
		free := float64(len(cpus)) * float64(spent.Idle+spent.IOWait) / float64(max(spent.Total(), 1))
		busy := float64(len(cpus)) - free
		free = min(free, float64(runtime.GOMAXPROCS(0))-busy) // which follows a container's CPU quota
		return hunt.HostUsage{Idle: max(free, 0), Busy: busy, MemoryShort: memory.Available < atStart.Available/2}
	}
}

func maxClusters(p *plan.Plan) int { return testbed.MaxClusters(p) }

// diskFull reports whether a store below dir may have found no room: kvserver and etcd ask for
// 64 MiB of log at once.
func diskFull(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Bavail*uint64(st.Bsize) < 64<<20
}

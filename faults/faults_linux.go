package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/disk"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/fix"
	"brownout/faults/internal/nemesis"
	"brownout/faults/internal/net"
	"brownout/faults/internal/tenant"
	"brownout/faults/internal/trigger"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/sys/helpers"
)

type (
	// A Bed is the environment in which a [Nemesis] injects faults: the cluster, and the run's clock, seed and event
	// sink. It is an alias, so go doc does not list its fields. Only the first is required:
	//
	//	Cluster *cluster.Cluster  the running cluster
	//	Emit    func(Event)       receives each event, from one goroutine at a time
	//	Seed    uint64            seeds the random choice of nodes
	//	Exe     string            the program that serves the helpers with [RunHelper]; this one by default
	Bed = fault.Bed

	// A Place is an endpoint of a network path that [ProbePath] measures.
	Place = net.Place
	// Places maps names to the endpoints that [ProbePath] can measure between.
	Places = net.Places
	// A Path holds the latency, loss and goodput measured from one endpoint to another.
	Path = net.Path
	// PathOptions configure [ProbePath].
	PathOptions = net.PathOptions
)

// NewNemesis returns a nemesis for a running cluster and applies the baseline network profile. It verifies the nodes'
// resource limits and the configured link delays, and emits the verdicts. Faults that are started with [Nemesis.Add]
// end when ctx ends, but the caller must still call [Nemesis.Close].
func NewNemesis(ctx context.Context, bed Bed) (*Nemesis, error) {
	if bed.Clock == (clock.Clock{}) {
		bed.Clock = clock.StartNow()
	}
	if bed.Emit == nil {
		bed.Emit = func(Event) {}
	}
	bed.Emit = serializeCalls(bed.Emit)
	b := fault.NewBench(bed, mechanismTable).WithFixes(fix.All)
	b.Played = true
	if err := net.BenchOf(b).ApplyNetworkSettings(ctx); err != nil {
		return nil, fmt.Errorf("apply the baseline network profile: %w", err)
	}
	watch, err := verifyResources(ctx, b)
	if err != nil {
		return nil, err
	}
	env := struct {
		*fault.Bench
		*trigger.Triggers
		disk.ReachChecker
	}{b, trigger.New(b), disk.ReachChecker{Bench: b}}
	n := nemesis.New(ctx, env, bed.Clock, bed.Seed, bed.Emit, cpu.BenchOf(b).RecordUsage, watch)
	n.WatchInterval = bed.Cluster.SampleInterval(fault.WatchInterval)
	bed.Cluster.SetRestartHooks(cluster.RestartHooks{Faulted: n.Faulted, Restarted: b.RunStartHooks})
	return n, nil
}

// ProbePath measures the links between two endpoints, in both directions.
func ProbePath(ctx context.Context, places Places, a, b string, opt PathOptions) ([]Path, error) {
	return net.ProbePath(ctx, places, a, b, opt)
}

// Needs returns the disk setup that the nodes must start with to support these faults; see [cluster.Config].
func Needs(fs []plan.Fault) cluster.Disk {
	return disksFor(fs, !errors.Is(faultfs.CheckSupport(), errors.ErrUnsupported))
}

func disksFor(fs []plan.Fault, hasSlowFS bool) cluster.Disk {
	d := fault.DisksFor(mechanismTable, fs, hasSlowFS)
	d.Keep = disk.JournalSettingsFor(fs)
	if slices.ContainsFunc(fs, func(f plan.Fault) bool { return f.When.OnFile() }) {
		d = d.Watched()
	}
	return d
}

// NeedsOnPlain is like [Needs] for nodes whose data is directly on the host's file system.
func NeedsOnPlain(fs []plan.Fault) cluster.Disk {
	d := disksFor(fs, false)
	if d.Disk == cluster.DiskAny {
		d.Disk = cluster.DiskPlain
	}
	return d
}

// DiskCost measures and describes the latency overhead of disk fault injection on this host. It returns "" if the nodes
// use plain disks.
func DiskCost(ctx context.Context, c *cluster.Cluster) (string, error) {
	return disk.MeasureOverhead(ctx, c)
}

// RunHelper is like [cluster.RunHelper], and also runs the helper processes of faults and their probes. A program that
// uses this package must begin its main function with that call.
func RunHelper(argv []string) (code int, isHelper bool) {
	switch helpers.Name(argv) {
	case "_spin":
		return cpu.SpinMain(argv[2:]), true
	case "_tenant":
		return tenant.LoadProcessMain(argv[2:]), true
	case "_fileprobe":
		return disk.FileProbeMain(argv[2:]), true
	case "_flood":
		return net.FloodMain(argv[2:]), true
	}
	return cluster.RunHelper(argv)
}

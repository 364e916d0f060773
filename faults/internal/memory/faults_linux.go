// Package memory implements memory faults (limit, pressure, OOM kill, stall) and their meters.
package memory

import (
	"context"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/server"
	"brownout/faults/internal/tenant"
)

// A Bench holds the state of memory faults on one cluster.
type Bench struct {
	*fault.Bench
	requests fault.RequestLedger[string, memoryRequest]
}

// BenchOf returns the state of the memory faults on the cluster of b, and creates that state on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.requests.Apply = fault.ApplyPerNode(base, b.applyMemoryRequests)
	return b
}

// Mechanisms is the table of memory faults.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "memory.limit", Meter: newLimitMeter,
		Providers: fault.CgroupProviders(newLimitProbe("memory.limit"), (*Bench).injectLimit,
			fault.CheckByParsing(limitRequestOf)),
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond, Doses: sizeParamSets("limit", 64, 96, 128, 192, 256),
			Busy: StartPageCacheLoad, Print: printLimitRow,
		},
	},
	{
		Kind: "memory.pressure", Meter: newPressureMeter,
		Providers: fault.CgroupProviders(newLimitProbe("memory.pressure"), (*Bench).injectPressure,
			fault.CheckByParsing(headroomRequestOf)),
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Doses: sizeParamSets("limit", 8, 16, 32, 64, 96),
			Print: printLimitRow,
		},
	},
	{
		Kind: "memory.oom", Meter: newOOMMeter,
		Providers: fault.CgroupProviders(newLimitProbe("memory.oom"), (*Bench).injectOOM, nil),
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond,
			Doses: fault.DurationParamSets("restart", 300, 400, 500, 750,
				1000), Print: fault.PrintDowntime,
		},
	},
	{
		Kind: "memory.stall", Meter: newStallMeter,
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("cgroup1", newStallProvider(1)),
			fault.NewProviderSpec("cgroup2", newStallProvider(2)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Doses: fault.DurationParamSets("length", 50, 100, 200, 300,
				500), Busy: StartAllocationLoad,
			Other: map[string]fault.Calibration[Bench]{ // cgroup v2 supports only some lengths; see checkStallLength
				"cgroup2": {
					Hold: 3 * memoryHighSleepTime,
					Doses: []fault.Dose{
						{"length_ns": int64(memoryHighSleepTime)},
						{"length_ns": int64(2 * memoryHighSleepTime)},
					}, Busy: StartAllocationLoad,
				},
			},
		},
	},
})

// sizeParamSets returns one set of fault parameters for each size in MiB. In each set, the parameter called name has
// that size.
func sizeParamSets(name string, mib ...int64) (out []fault.Dose) {
	for _, m := range mib {
		out = append(out, fault.Dose{name + "_bytes": m << 20, "rate_bytes_per_s": int64(64 << 20)})
	}
	return out
}

// The functions below create demand for memory during calibration, because memory faults affect only a node that needs
// more memory.

// StartPageCacheLoad creates demand for page cache: it reads a large file in a node's cgroup until stop is called.
func StartPageCacheLoad(ctx context.Context, b *Bench, n *cluster.Node) (stop func()) {
	const size = 256 << 20
	f, err := tenant.NewScratchFile(b.Bench, n, size)
	if err != nil {
		return func() {} // without this load, the meter reports that the limit was never reached
	}
	t, err := b.startInNode(n, tenant.Load{FileLoopBytes: size, FileLoopBytesPerSec: size}, f)
	if err != nil || t.Begin() != nil {
		f.Close()
		return func() {}
	}
	stopWatching := context.AfterFunc(ctx, t.End)
	return func() {
		stopWatching()
		// Wait for the exit before closing the file. The last close frees the file on the disk, which would keep the
		// exiting process in the node's cgroup for as long as the disk takes.
		t.End()
		f.Close()
	}
}

// StartAllocationLoad makes a node allocate memory continuously until stop is called: a low GOMEMLIMIT makes its
// runtime release memory and fault it in again.
func StartAllocationLoad(ctx context.Context, b *Bench, n *cluster.Node) (stop func()) {
	d := fault.Dose{
		"heap_bytes": int64(4 << 20), "gogc": int64(50), "alloc_bytes_per_s": int64(64 << 20),
		"limit_bytes": int64(1 << 20),
	}
	storm, err := server.BenchOf(b.Bench).Storms.Inject(ctx, []string{n.Name()}, d, server.GCStormRequestOf)
	if err != nil {
		return func() {} // the node then allocates nothing, and the meter reports that
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ApplyTimeout)
		defer cancel()
		_ = storm.Heal(ctx) // on an error, the GC storm ends when the cluster stops
	}
}

var printLimitRow = fault.NewRowPrinter("limit_bytes", "bytes", fault.UnitFormatter("MiB", 1<<20))

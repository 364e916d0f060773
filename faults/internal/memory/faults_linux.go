// Package memory implements memory faults (limit, pressure, OOM kill, stall) and their meters.
package memory

import (
	"time"

	"brownout/faults/internal/fault"
)

// A Bench holds the state of memory faults on one cluster.
type Bench struct {
	*fault.Bench
	memory fault.Ledger[string, memoryRequest]
}

func At(b *fault.Bench) *Bench { return fault.Keep(b, newBench) }

func newBench(at *fault.Bench) *Bench {
	b := &Bench{Bench: at}
	b.memory.Apply = fault.PerNode(at, b.setMemory)
	return b
}

// Faults is the table of memory faults.
var Faults = fault.Everywhere(At, []fault.Mechanism[Bench]{
	{
		Kind: "memory.limit", Meter: meterLimit,
		Sources: fault.ViaCgroup(probeLimit("memory.limit"), (*Bench).injectLimit, fault.Valid(limitOf)),
		Trial: fault.Trial[Bench]{
			Hold: 1500 * time.Millisecond, Doses: sizes("limit", 64, 96, 128, 192, 256),
			Busy: KeepHungry, Print: printLimit,
		},
	},
	{
		Kind: "memory.pressure", Meter: meterPressure,
		Sources: fault.ViaCgroup(probeLimit("memory.pressure"), (*Bench).injectPressure, fault.Valid(roomOf)),
		Trial:   fault.Trial[Bench]{Hold: 2 * time.Second, Doses: sizes("limit", 8, 16, 32, 64, 96), Print: printLimit},
	},
	{
		Kind: "memory.oom", Lacks: fault.LacksPing, Meter: meterOOM,
		Sources: fault.ViaCgroup(probeLimit("memory.oom"), (*Bench).injectOOM, nil),
		Trial: fault.Trial[Bench]{Hold: 1500 * time.Millisecond, Doses: fault.Times("restart", 300, 400, 500, 750,
			1000), Print: fault.PrintDowntime},
	},
	{
		Kind: "memory.stall", Lacks: fault.LacksPing, Meter: meterStall,
		Sources: []fault.Source[Bench]{
			fault.By("cgroup1", newStall(1)),
			fault.By("cgroup2", newStall(2)),
		},
		Trial: fault.Trial[Bench]{
			Hold: 2 * time.Second, Doses: fault.Times("length", 50, 100, 200, 300, 500), Busy: KeepGrowing,
			Other: map[string]fault.Trial[Bench]{ // see canStall
				"cgroup2": {Hold: 3 * highSleep, Doses: []fault.Dose{{"length_ns": int64(highSleep)}, {"length_ns": int64(2 * highSleep)}}, Busy: KeepGrowing},
			},
		},
	},
})

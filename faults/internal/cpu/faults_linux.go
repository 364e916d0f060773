// Package cpu implements CPU faults (quota, contention, steal, pinning) and their meters.
package cpu

import (
	"time"

	"brownout/faults/internal/fault"
)

// A Bench holds the state of CPU faults on one cluster.
type Bench struct {
	*fault.Bench
	quotas  fault.Ledger[string, quota]
	pins    fault.Ledger[string, pin]
	weights fault.Ledger[string, bool] // of the whole run, under no name
	weight  int                        // the run's own, while it has another
	demand  demand
}

func At(b *fault.Bench) *Bench { return fault.Keep(b, newBench) }

func newBench(at *fault.Bench) *Bench {
	b := &Bench{Bench: at}
	b.quotas.Apply = fault.PerNode(at, b.setQuota)
	b.pins.Apply = fault.PerNode(at, b.setPin)
	b.weights.Apply = b.setWeight
	return b
}

// Faults is the table of CPU faults.
var Faults = fault.Everywhere(At, []fault.Mechanism[Bench]{
	{
		Kind: "cpu.quota", Meter: meterQuota,
		Sources: append(fault.ViaCgroup((*Bench).probeQuota, (*Bench).injectQuota, nil),
			fault.By("freezer2", newQuotaByFreezer("freezer2"))),
		Trial: fault.Trial[Bench]{
			Hold: 3 * time.Second, Doses: fault.Percents(5, 10, 20, 50, 80),
			Busy: keepBusy, Print: fault.PrintPercent,
		},
	},
	{
		Kind: "cpu.contend", Meter: meterContend,
		Sources: []fault.Source[Bench]{
			fault.By("cgroup2", newContend(2)),
			fault.By("cgroup1", newContend(1)),
		},
		Trial: fault.Trial[Bench]{
			Hold: 2 * time.Second, Print: printTaken,
			Doses: []fault.Dose{contention(4, 128), contention(4, 512), contention(4, 1024), contention(4, 4096), contention(1, 16384)},
		},
	},
	{
		Kind: "cpu.steal", Meter: meterSteal,
		Sources: []fault.Source[Bench]{
			fault.By("cgroup2", newSteal(2)),
			fault.By("cgroup1", newSteal(1)),
		},
		Trial: fault.Trial[Bench]{Hold: 2 * time.Second, Doses: fault.Percents(10, 30, 50, 70, 90), Print: printTaken},
	},
	{
		Kind: "cpu.pin", Meter: meterPin,
		Sources: []fault.Source[Bench]{
			fault.By("cgroup2", newPin("cgroup2")),
			fault.By("cgroup1", newPin("cgroup1")),
			fault.By("affinity", newPin("affinity")),
		},
		Trial: fault.Trial[Bench]{Hold: time.Second, Doses: pins(), Print: printPin},
	},
})

// Package cpu implements CPU faults (quota, contention, steal, pinning) and their meters.
//
// The meters read the kernel's settings and counters, and take no CPU time from a node. Only where there is no load,
// as in a calibration, they add a busy loop to the node, so that the counters show the fault's full intensity.
//
// A quota goes from quota_linux.go to the node's cgroup, through cpu_linux.go of package sys/cgroup.
package cpu

import (
	"strconv"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
)

// A Bench holds the state of CPU faults on one cluster.
type Bench struct {
	*fault.Bench
	quotas fault.RequestLedger[string, quota]
	pins   fault.RequestLedger[string, cpuPin]
	// the requests to raise the CPU weight of the run's cgroup, all under the key ""
	runWeights fault.RequestLedger[string, bool]
	// the original CPU weight of the run's cgroup while it is raised; otherwise 0
	originalWeight int
	usageHistory   usageHistory
	burners        burnerRegistry
}

// BenchOf returns the state of the CPU faults on the cluster of b, and creates that state on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.quotas.Apply = fault.ApplyPerNode(base, b.applyQuota)
	b.pins.Apply = fault.ApplyPerNode(base, b.applyPin)
	b.OnStart(b.pins.Again) // unlike a cpuset, an affinity ends with its process
	b.runWeights.Apply = b.applyRunWeight
	return b
}

// Mechanisms is the table of CPU faults.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "cpu.quota", Meter: newQuotaMeter,
		Providers: append(fault.CgroupProviders((*Bench).probeQuota, (*Bench).injectQuota, nil),
			fault.NewProviderSpec("freezer2", newFreezerQuotaProvider("freezer2"))),
		Calibration: fault.Calibration[Bench]{
			Hold: 3 * time.Second, Doses: fault.PercentParamSets(5, 10, 20, 50, 80),
			Print: fault.PrintPercent,
		},
	},
	{
		Kind: "cpu.contend", Meter: newWeightedContendMeter,
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("cgroup2", newContendProvider(2)),
			fault.NewProviderSpec("cgroup1", newContendProvider(1)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Print: printCPULossRow,
			Doses: []fault.Dose{
				contendParams(4, 128), contendParams(4, 512), contendParams(4, 1024), contendParams(4, 4096),
				contendParams(1, 16384),
			},
		},
	},
	{
		Kind: "cpu.steal", Meter: newStealMeter,
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("cgroup2", newStealProvider(2)),
			fault.NewProviderSpec("cgroup1", newStealProvider(1)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Doses: fault.PercentParamSets(10, 30, 50, 70, 90),
			Print: printCPULossRow,
		},
	},
	{
		Kind: "cpu.pin", Meter: newPinMeter,
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("cgroup2", newPinProvider("cgroup2")),
			fault.NewProviderSpec("cgroup1", newPinProvider("cgroup1")),
			fault.NewProviderSpec("affinity", newPinProvider("affinity")),
		},
		Calibration: fault.Calibration[Bench]{Hold: time.Second, Doses: singleCPUParamSets(), Print: printPinRow},
	},
})

func contendParams(burners, weight int64) fault.Dose {
	return fault.Dose{"burners": burners, "weight": weight}
}

// singleCPUParamSets returns cpu.pin parameters that each select one usable CPU, for at most five CPUs.
func singleCPUParamSets() (out []fault.Dose) {
	for _, c := range tenant.UsableCPUs() {
		if len(out) < 5 {
			out = append(out, fault.Dose{"cpus": strconv.Itoa(c)})
		}
	}
	return out
}

func printCPULossRow(r *fault.Row, _, v fault.Dose) {
	r.Compare(v.Float("asked_percent"), v.Float("percent"), fault.UnitFormatter("%", 1))
}

func printPinRow(r *fault.Row, d, v fault.Dose) {
	r.Requested = "on " + d.String("cpus")
	r.MeasuredP50 = "on " + v.String("cpus")
}

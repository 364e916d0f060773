// Package disk implements storage faults (through slowfs, seccomp, block devices or cgroups) and their meters.
//
// A delay goes from disk_linux.go to the node's pid 1. That applies it in slowfs (Node.SetDisk, package faultfs), or to
// the system calls that seccomp intercepts (Node.SetTrap). power_linux.go cuts the power.
package disk

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/sys/cgroup"
)

// A Bench holds the state of storage faults on one cluster.
type Bench struct {
	*fault.Bench
	slowfsRules   fault.RequestLedger[string, faultfs.Rules]
	seccompRules  fault.RequestLedger[string, faultfs.Rules]
	blockFaults   fault.RequestLedger[string, cluster.BlockFault]
	ioLimits      fault.RequestLedger[string, cgroup.IOLimit]
	writers       writerRegistry // the load processes of disk.contend
	powerLosses   sync.Map       // maps each node to the [faultfs.Loss] that describes its latest power loss
	damageRecords sync.Map       // maps each node to its latest [damageRecord], until the meter has read it
	// maps each node with a dedicated file system to an *atomic.Int64 that counts the canaries created on it
	canaryCounts sync.Map
}

// BenchOf returns the state of the storage faults on the cluster of b, and creates that state on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.slowfsRules.Apply = fault.ApplyPerNode(base, b.applySlowfsRules)
	b.seccompRules.Apply = fault.ApplyPerNode(base, b.applySeccompRules)
	b.blockFaults.Apply = fault.ApplyPerNode(base, b.applyBlockFaults)
	b.ioLimits.Apply = fault.ApplyPerNode(base, b.applyIOLimits)
	return b
}

// These are the disk setups that the providers require.
var (
	needsSlowFS     = fault.DiskNeed{Disk: cluster.DiskSlowFS}
	needsSeccomp    = fault.DiskNeed{Disk: cluster.DiskPlain, Seccomp: true}
	needsLoopDevice = fault.DiskNeed{Disk: cluster.DiskPlain, LoopDevice: true}
)

// Mechanisms is the table of storage faults.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "disk.delay", Meter: ruleMeter("disk.delay", newDiskDelayMeter),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("fuse", newSlowfsProvider("disk.delay")).WithDisk(needsSlowFS),
			fault.NewProviderSpec("seccomp", newSeccompProvider("disk.delay")).WithDisk(needsSeccomp),
			fault.NewProviderSpec("dm-delay",
				newDeviceMapperProvider("dm-delay", blockDelayOf)).WithDisk(fault.DiskNeed{
				Disk:  cluster.DiskSlowFS,
				Block: blockFileSystems["dm-delay"],
			}),
		},
		Calibration: fault.Calibration[Bench]{
			Hold:  1500 * time.Millisecond,
			Doses: fault.DurationParamSets("add", 1, 2, 5, 20, 100),
		},
	},
	{
		Kind: "disk.hang", Meter: ruleMeter("disk.hang", newHangMeter),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("fuse", newSlowfsProvider("disk.hang")).WithDisk(needsSlowFS),
			fault.NewProviderSpec("seccomp", newSeccompProvider("disk.hang")).WithDisk(needsSeccomp),
		},
		Calibration: fault.Calibration[Bench]{
			Hold:  time.Second,
			Doses: []fault.Dose{{"op": "fsync"}, {"op": "write"}, {"op": "read"}, {"op": "open"}, {"op": "all"}},
			Print: printHangRow,
		},
	},
	{
		Kind: "disk.rate", Data: true, Meter: ruleMeter("disk.rate", newDiskRateMeter),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("fuse", newSlowfsProvider("disk.rate")).WithDisk(needsSlowFS),
			fault.NewProviderSpec("io.max", newThrottleProvider("disk.rate", "io.max")).WithDisk(needsLoopDevice),
			fault.NewProviderSpec("blkio.throttle",
				newThrottleProvider("disk.rate", "blkio.throttle")).WithDisk(needsLoopDevice),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second,
			Doses: integerParamSets("limit_bytes_per_s", 256<<10, 1<<20, 4<<20, 16<<20,
				64<<20), Print: printDiskRateRow,
		},
	},
	{
		Kind: "disk.iops", Data: true, Meter: ruleMeter("disk.iops", newIOPSMeter),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("fuse", newSlowfsProvider("disk.iops")).WithDisk(needsSlowFS),
			fault.NewProviderSpec("io.max", newThrottleProvider("disk.iops", "io.max")).WithDisk(needsLoopDevice),
			fault.NewProviderSpec("blkio.throttle",
				newThrottleProvider("disk.iops", "blkio.throttle")).WithDisk(needsLoopDevice),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Doses: integerParamSets("limit", 20, 50, 100, 500, 2000),
			Print: printIOPSRow,
		},
	},
	{
		Kind: "disk.error", Meter: ruleMeter("disk.error", newDiskErrorMeter),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("fuse", newSlowfsProvider("disk.error")).WithDisk(needsSlowFS),
			fault.NewProviderSpec("seccomp", newSeccompProvider("disk.error")).WithDisk(needsSeccomp),
			fault.NewProviderSpec("dm-flakey",
				newDeviceMapperProvider("dm-flakey", blockErrorOf)).WithDisk(fault.DiskNeed{
				Disk:  cluster.DiskSlowFS,
				Block: blockFileSystems["dm-flakey"],
			}),
		},
		Calibration: fault.Calibration[Bench]{Hold: 2 * time.Second, Doses: diskErrorParamSets(5, 10, 25, 50,
			100), Share: operationSampling, Print: fault.PrintPercent},
	},
	{
		Kind: "disk.full", Data: true, Meter: ruleMeter("disk.full", newDiskFullMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.NewProviderSpec("fuse", newSlowfsProvider("disk.full")).WithDisk(needsSlowFS)},
		Calibration: fault.Calibration[Bench]{
			Hold:  time.Second,
			Doses: integerParamSets("free_bytes", 0, 4<<10, 8<<10, 16<<10, 32<<10), Print: printDiskFullRow,
		},
	},
	{
		Kind: "disk.torn", Data: true, Meter: withMountCheck(newPowerMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.NewProviderSpec("fuse", newPowerLossProvider(true)).WithDisk(needsSlowFS)},
		Calibration: fault.Calibration[Bench]{
			Hold: time.Second, Doses: tornWriteParamSets(0, 25, 50, 75, 99),
			Print: printTornWriteRow,
		},
	},
	{
		Kind: "disk.corrupt", Data: true,
		Meter:     ruleMeter("disk.corrupt", newBitFlipMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.NewProviderSpec("fuse", newSlowfsProvider("disk.corrupt")).WithDisk(needsSlowFS)},
		Calibration: fault.Calibration[Bench]{Hold: 2 * time.Second, Doses: fault.PercentParamSets(5, 10, 25, 50,
			100), Share: operationSampling, Print: fault.PrintPercent},
	},
	{
		Kind: plan.DiskDamage, Meter: newDamageMeter,
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("files", nil, (*Bench).injectDamage, nil)},
		Calibration: fault.Calibration[Bench]{
			Hold: 500 * time.Millisecond, Doses: bitFlipParamSets(1, 2, 4, 8, 16),
			Print: fault.NewRowPrinter("bits", "bits_n", fault.UnitFormatter(" bits", 1)),
		},
	},
	{
		Kind: "power.loss", Data: true, Meter: newPowerMeter,
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("fuse", newPowerLossProvider(false)).WithDisk(needsSlowFS),
			fault.NewProviderSpec("ext4", newExt4ShutdownProvider).WithDisk(needsLoopDevice),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: time.Second, Doses: slices.Repeat(fault.DurationParamSets("restart", 200), 5),
			Print: printPowerLossRow,
		},
	},
	{
		Kind: "disk.contend", Meter: withMountCheck(newDiskContendMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("tenant", (*Bench).probeContend, (*Bench).injectContend, nil)},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Doses: integerParamSets("rate", 10, 25, 50, 100, 200),
			Print: printDiskContendRow,
		},
	},
})

// integerParamSets returns one set of fault parameters for each value in ns. Each set gives that value to the parameter
// called name, and applies to all operations.
func integerParamSets(name string, ns ...int64) (out []fault.Dose) {
	for _, n := range ns {
		out = append(out, fault.Dose{name: n, "op": "all"})
	}
	return out
}

func diskErrorParamSets(ps ...float64) []fault.Dose {
	out := fault.PercentParamSets(ps...)
	for _, d := range out {
		d["op"] = "fsync"
		d["errno"] = "EIO"
	}
	return out
}

func tornWriteParamSets(ps ...float64) (out []fault.Dose) {
	for _, p := range ps {
		out = append(out, fault.Dose{"prefix": p, "restart_ns": int64(200 * time.Millisecond)})
	}
	return out
}

// bitFlipParamSets returns fault parameters that flip each number of bits in [calibrationFile], because calibration
// must leave the node's own data intact.
func bitFlipParamSets(bits ...int64) (out []fault.Dose) {
	for _, n := range bits {
		out = append(out, fault.Dose{"how": "flip", "file": calibrationFile, "bits": n})
	}
	return out
}

func printHangRow(r *fault.Row, d, v fault.Dose) {
	r.Requested = d.String("op") + ": blocked"
	r.MeasuredP50 = fmt.Sprintf("%.0f returned, blocked for %s",
		v.Float("returned"), fault.FormatDuration(v.Duration("on")))
	r.ErrorPct = 100 * v.Float("returned")
}

func printDiskFullRow(r *fault.Row, d, v fault.Dose) {
	r.Requested = fmt.Sprintf("ENOSPC after %.0f bytes",
		d.Float("free_bytes"))
	r.MeasuredP50 = fmt.Sprintf("%.4g%% ENOSPC afterwards", v.Float("percent"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("percent"), 100)
}

func printPowerLossRow(r *fault.Row, _, v fault.Dose) {
	r.Requested = "only fsynced data survives"
	r.MeasuredP50 = fmt.Sprintf("%.0f B fsynced lost, %.0f B unsynced kept",
		v.Float("synced_lost_bytes"), v.Float("unsynced_kept_bytes"))
	r.ErrorPct = 100 * (v.Float("synced_lost_bytes") + v.Float("unsynced_kept_bytes"))
}

func printTornWriteRow(r *fault.Row, d, v fault.Dose) {
	r.Requested = fmt.Sprintf("%.4g%% of a write", d.Float("prefix"))
	r.MeasuredP50 = fmt.Sprintf("%.4g%%, in sectors", v.Float("percent"))
	r.ErrorPct = v.Float("percent") - v.Float("asked_percent")
}

const idleProbesPerSecond = 1500.0 // the number of probes per second that an idle host with two CPUs reliably completes

// operationSampling is the [fault.Calibration.Share] of faults that affect a percentage of the disk operations.
func operationSampling(d fault.Dose) (probability, errorFactor, perSecond float64) {
	return d.Float("percent") / 100, 1, idleProbesPerSecond
}

var printDiskRateRow = fault.NewRowPrinter("limit_bytes_per_s", "bytes_per_s", quantity.BytesPerSecond)

var printIOPSRow = fault.NewRowPrinter("limit", "ops_per_s", fault.UnitFormatter(" ops/s", 1))

var printDiskContendRow = fault.NewRowPrinter("rate", "per_s", fault.UnitFormatter("/s", 1))

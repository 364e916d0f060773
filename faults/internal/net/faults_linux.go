// Package net implements network faults on packets and on TCP connections, and the meters that verify that these faults
// take effect.
//
// Latency and bandwidth limits go from link_linux.go to the switch of package cluster/network. That applies them with
// the link emulator (package wire, the default) or with netem (package sys/qdisc). One classifier at the switch selects
// the packets of all link faults.
package net

import (
	"fmt"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// A Bench holds the state of network faults on one cluster.
type Bench struct {
	*fault.Bench
	linkFaults       fault.RequestLedger[fault.Link, wire.Impairment]
	netemFaults      fault.RequestLedger[fault.Link, wire.Impairment]
	flowFaults       fault.RequestLedger[portFlow, bool]
	baselineRemovals fault.RequestLedger[fault.Link, bool]
	baselineRemoved  sync.Map // maps a link to whether [Bench.RemoveBaselineImpairment] has removed its baseline delay and limit

	connDrops connDropCounts
}

// BenchOf returns the state of the network faults that is stored in b, and creates it on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.linkFaults.Apply = b.applyImpairments
	b.netemFaults.Apply = b.applyWithNetem
	b.flowFaults.Apply = b.applyFlowDrop
	b.baselineRemovals.Apply = b.setBaselineRemoved
	return b
}

// Mechanisms lists the kinds of network faults, each with its providers, its meter and its calibration settings.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "net.reset", Meter: withConnFilter(newResetMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("sock_diag", (*Bench).probeReset, (*Bench).injectReset, nil)},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Doses: fault.DurationParamSets("every", 50, 100, 200, 500),
			Links: calibrationLinks, Print: printResets,
		},
	},
	{
		Kind: "net.halfopen", Meter: withConnFilter(newHalfOpenMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("ebpf", (*Bench).probeSwitch, (*Bench).injectHalfOpen, nil)},
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond, Doses: halfOpenCalibrationParams, Links: calibrationLinks,
			Print: printHalfOpen,
		},
	},
	{
		Kind: "net.flood", Meter: newFloodMeter,
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("flows", nil, (*Bench).injectFlood, nil)},
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond, Doses: floodCalibrationParams, Links: calibrationLinks,
			Print: printFlood,
		},
	},
	{
		Kind: "net.delay", Meter: packetMeter(effectDelayed, delayImpairment),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("wire", emulatorProviderFor(delayImpairment)),
			fault.NewProviderSpec("netem", netemProviderFor(delayImpairment)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond, Doses: delayCalibrationParams, Links: calibrationLinks,
			Print: printDelay,
		},
	},
	{
		Kind: "net.loss", Meter: packetMeter(effectLost, lossImpairment),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("wire", emulatorProviderFor(lossImpairment)),
			fault.NewProviderSpec("netem", netemProviderFor(lossImpairment)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 3200 * time.Millisecond, Doses: lossCalibrationParams, Links: calibrationLinks,
			Share: lossSampling, Print: printPacketEffect,
		},
	},
	{
		Kind: "net.duplicate", Meter: packetMeter(effectDuplicated, duplicateImpairment),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("wire", emulatorProviderFor(duplicateImpairment)),
			fault.NewProviderSpec("netem", netemProviderFor(duplicateImpairment)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 3200 * time.Millisecond, Doses: fault.PercentParamSets(1, 2, 5, 10, 50),
			Links: calibrationLinks, Share: packetSampling, Print: printPacketEffect,
		},
	},
	{
		Kind: "net.reorder", Meter: packetMeter(effectReordered, reorderImpairment),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("wire", emulatorProviderFor(reorderImpairment)),
			fault.NewProviderSpec("netem", netemProviderFor(reorderImpairment)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 3200 * time.Millisecond, Doses: reorderCalibrationParams(5, 10, 25, 50, 75),
			Links: calibrationLinks, Share: packetSampling, Print: printPacketEffect,
		},
	},
	{
		Kind: "net.corrupt", Meter: packetMeter(effectCorrupted, corruptImpairment),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("wire", emulatorProviderFor(corruptImpairment)),
			fault.NewProviderSpec("netem", netemProviderFor(corruptImpairment)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 3200 * time.Millisecond, Doses: fault.PercentParamSets(1, 2, 5, 10, 50),
			Links: calibrationLinks, Share: packetSampling, Print: printPacketEffect,
		},
	},
	{
		Kind: "net.rate", Meter: packetMeter(effectLimited, rateImpairment),
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("wire", newRateProvider),
			fault.NewProviderSpec("netem", netemProviderFor(rateImpairment)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Doses: rateCalibrationParams(1e6, 10e6, 100e6, 500e6, 1e9),
			Links: calibrationLinks, Print: printRate,
		},
	},
	{
		Kind: "net.mtu", Meter: packetMeter(effectDropped, dropImpairment),
		Providers: []fault.ProviderSpec[Bench]{fault.NewProviderSpec("ebpf", newPartitionProvider)},
		Calibration: fault.Calibration[Bench]{
			Hold: time.Second, Doses: mtuCalibrationParams, Links: calibrationLinks,
			Print: printMTU,
		},
	},
	{
		Kind: "net.partition", Meter: packetMeter(effectDropped, dropImpairment),
		Providers: []fault.ProviderSpec[Bench]{fault.NewProviderSpec("ebpf", newPartitionProvider)},
		Calibration: fault.Calibration[Bench]{
			Hold: time.Second, Doses: partitionCalibrationParams, Links: calibrationLinks,
			Print: printPartition,
		},
	},
})

// The parameter sets with which network faults are calibrated.
var (
	delayCalibrationParams = append(fault.DurationParamSets("add", 1, 5, 10, 50, 100),
		fault.Dose{"add_ns": int64(20 * time.Millisecond), "jitter_ns": int64(5 * time.Millisecond), "dist": "uniform"},
		fault.Dose{"add_ns": int64(20 * time.Millisecond), "jitter_ns": int64(5 * time.Millisecond), "dist": "normal"},
		fault.Dose{"add_ns": int64(20 * time.Millisecond), "jitter_ns": int64(5 * time.Millisecond), "dist": "pareto"})
	lossCalibrationParams = []fault.Dose{
		{"percent": 1.0},
		{"percent": 5.0},
		{"percent": 10.0},
		{"percent": 30.0},
		{"percent": 5.0, "burst": int64(4)},
		{"to_bad": 5.0, "to_good": 50.0},
		{"every": int64(10)},
		{"first": int64(500)},
	}
	partitionCalibrationParams = []fault.Dose{
		{"shape": "one way"},
		{"shape": "pair"},
		{"shape": "node"},
		{"shape": "all"},
	}
	halfOpenCalibrationParams = []fault.Dose{
		{"new": "pass"},
		{"new": "pass", "one_way": true},
		{"new": "drop"},
		{"new": "drop", "one_way": true},
	}
	floodCalibrationParams = []fault.Dose{
		floodParams(10e6, 20), floodParams(50e6, 20), floodParams(100e6, 20), floodParams(50e6, 0),
		floodParams(50e6, 100),
	}
)

func floodParams(bits int64, udp float64) fault.Dose {
	return fault.Dose{"limit_bits_per_s": bits, "flows": int64(4), "udp": udp}
}

func reorderCalibrationParams(percents ...float64) (out []fault.Dose) {
	for _, p := range percents {
		out = append(out, fault.Dose{"percent": p, "add_ns": int64(5 * time.Millisecond)})
	}
	return out
}

func rateCalibrationParams(bits ...int64) (out []fault.Dose) {
	for _, b := range bits {
		// The queue must hold a train of probe packets that is long enough to be timed.
		out = append(out, fault.Dose{"limit_bits_per_s": b, "queue_bytes": max(int64(256<<10), b/8/100)})
	}
	return out
}

// calibrationLinks returns the links on which a network fault is calibrated. That is a single link, unless d specifies
// the shape of a partition.
func calibrationLinks(names []string, d fault.Dose) []fault.Link {
	first, last := names[:1], names[len(names)-1:]
	switch d.String("shape") {
	case "pair":
		return fault.AppendLinks(fault.AppendLinks(nil, first, last), last, first)
	case "node":
		return fault.AppendLinks(fault.AppendLinks(nil, names, last), last, names)
	case "all":
		return fault.AppendLinks(nil, names, names)
	}
	return fault.AppendLinks(nil, first, last)
}

const achievableProbeFraction = 0.85 // fraction of the requested probe rate that a host with two CPUs reliably reaches

// packetSampling implements [fault.Calibration.Share] for faults that affect a percentage of the packets. It returns
// the affected fraction, the factor for its standard error, and the probe rate.
func packetSampling(d fault.Dose) (share, errorFactor, perSecond float64) {
	return d.Float("percent") / 100, 1, idleBurstProbeRate * achievableProbeFraction
}

// lossSampling is like packetSampling, for net.loss. It returns zeros if the loss is not random.
func lossSampling(d fault.Dose) (share, errorFactor, perSecond float64) {
	imp, err := lossImpairment(d)
	if d.Has("every") || d.Has("first") || err != nil {
		return 0, 0, 0
	}
	return lossRate(imp), burstErrorFactor(imp), idleBurstProbeRate * achievableProbeFraction
}

func printDelay(r *fault.Row, d, v fault.Dose) {
	own, _ := delayImpairment(d) // d was injected, so it is valid
	want := delayDistribution(own)(0.5)
	r.Requested = fault.FormatDuration(d.Duration("add"))
	if d.Duration("jitter") > 0 {
		r.Requested += " ± " + fault.FormatDuration(d.Duration("jitter")) + " " + d.String("dist")
	}
	r.MeasuredP50 = fault.FormatDuration(v.Duration("p50"))
	r.MeasuredP99 = fault.FormatDuration(v.Duration("p99"))
	if sd := v.Duration("sd"); sd > 0 {
		r.Sigma = fault.FormatDuration(sd)
	}
	r.ErrorPct = fault.RelativeErrorPct(v.Float("p50_ns"), float64(want))
	r.ErrorNS = int64(v.Duration("p50") - want)
}

func printRate(r *fault.Row, d, v fault.Dose) {
	r.Compare(d.Float("limit_bits_per_s"), v.Float("bits_per_s"), fault.FormatBitRate)
	if sd := v.Float("sd_bits_per_s"); sd > 0 {
		r.Sigma = fault.FormatBitRate(sd)
	}
}

func printPacketEffect(r *fault.Row, d, v fault.Dose) {
	if d.Float("first") > 0 {
		r.Requested = fmt.Sprintf("first %.0f packets", d.Float("first"))
		r.MeasuredP50 = fmt.Sprintf("%.0f probes lost", v.Float("hits"))
		return // leave the row's measurement error unset, because some of the dropped packets were other probes
	}
	percent := func(name string) string { return fmt.Sprintf("%.4g%%", v.Float(name)) }
	r.Requested, r.MeasuredP50, r.Sigma = percent("expected_percent"), percent("percent"), percent("sigma_percent")
	switch {
	case d.Float("burst") > 0:
		r.Requested += fmt.Sprintf(" in bursts of %.0f", d.Float("burst"))
	case d.Float("to_bad") > 0:
		r.Requested += fmt.Sprintf(" (p %.3g%%, r %.3g%%)", d.Float("to_bad"), d.Float("to_good"))
	case d.Float("every") > 0:
		r.Requested += fmt.Sprintf(" (every %.0fth)", d.Float("every"))
	}
	r.ErrorPct = fault.RelativeErrorPct(v.Float("percent"), v.Float("expected_percent"))
}

func printPartition(r *fault.Row, d, v fault.Dose) {
	r.Requested = fmt.Sprintf("100%% lost, %s (%.0f links)", d.String("shape"), v.Float("links"))
	r.MeasuredP50 = fmt.Sprintf("%.4g%% lost, %.0f of %.0f others passed", v.Float("lost_percent"), v.Float("passed"),
		v.Float("passed_n"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("lost_percent"), 100)
}

func printResets(r *fault.Row, d, v fault.Dose) {
	r.Requested = "every " + fault.FormatDuration(d.Duration("every"))
	r.MeasuredP50 = fmt.Sprintf("every %s, %.0f resets", fault.FormatDuration(v.Duration("every")), v.Float("resets"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("every_ns"), d.Float("every_ns"))
}

func printHalfOpen(r *fault.Row, d, v fault.Dose) {
	r.Requested = "blackholed, new connections " + d.String("new")
	if d.Bool("one_way") {
		r.Requested += ", one way"
	}
	r.MeasuredP50 = fmt.Sprintf("%.0f of %.0f blackholed, %.0f of %.0f new", v.Float("silent"), v.Float("n"),
		v.Float("connects"), v.Float("connects_n"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("silent"), v.Float("n"))
}

func printFlood(r *fault.Row, d, v fault.Dose) {
	r.Requested = fmt.Sprintf("%s, %.0f%% UDP", fault.FormatBitRate(d.Float("limit_bits_per_s")), d.Float("udp"))
	r.MeasuredP50 = fault.FormatBitRate(v.Float("bits_per_s"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("bits_per_s"), v.Float("asked_bits_per_s"))
}

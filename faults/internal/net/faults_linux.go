// Package net implements network faults, on packets and on TCP connections, and their meters.
package net

import (
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// A Bench holds the state of network faults on one cluster.
type Bench struct {
	*fault.Bench
	links  fault.Ledger[fault.Link, wire.Impairment]
	netems fault.Ledger[fault.Link, wire.Impairment]
	flows  fault.Ledger[portFlow, bool]
}

func At(b *fault.Bench) *Bench { return fault.Keep(b, newBench) }

func newBench(at *fault.Bench) *Bench {
	b := &Bench{Bench: at}
	b.links.Apply = b.impair
	b.netems.Apply = b.emulate
	b.flows.Apply = b.setFlow
	return b
}

// Faults is the table of network faults.
var Faults = fault.Everywhere(At, []fault.Mechanism[Bench]{
	{
		Kind: "net.reset", Meter: meterReset,
		Sources: []fault.Source[Bench]{fault.Via("sock_diag", (*Bench).probeReset, (*Bench).injectReset, nil)},
		Trial:   fault.Trial[Bench]{Hold: 2 * time.Second, Doses: fault.Times("every", 50, 100, 200, 500), Links: trialLinks, Print: printResets},
	},
	{
		Kind: "net.halfopen", Meter: meterHalfOpen,
		Sources: []fault.Source[Bench]{fault.Via("ebpf", (*Bench).probeSwitch, (*Bench).injectHalfOpen, nil)},
		Trial:   fault.Trial[Bench]{Hold: 1500 * time.Millisecond, Doses: halfOpenDoses, Links: trialLinks, Print: printHalfOpen},
	},
	{
		Kind: "net.flood", Meter: meterFlood,
		Sources: []fault.Source[Bench]{fault.Via("flows", nil, (*Bench).injectFlood, nil)},
		Trial:   fault.Trial[Bench]{Hold: 1500 * time.Millisecond, Doses: floodDoses, Links: trialLinks, Print: printFlood},
	},
	{
		Kind: "net.delay", Meter: meterDelay,
		Sources: []fault.Source[Bench]{
			fault.By("wire", newWire(delayOf)),
			fault.By("netem", newNetem(delayOf)),
		},
		Trial: fault.Trial[Bench]{Hold: 1500 * time.Millisecond, Doses: delayDoses, Links: trialLinks, Print: printDelay},
	},
	{
		Kind: "net.loss", Meter: MeterLoss,
		Sources: []fault.Source[Bench]{
			fault.By("wire", newWire(lossOf)),
			fault.By("netem", newNetem(lossOf)),
		},
		Trial: fault.Trial[Bench]{Hold: 3200 * time.Millisecond, Doses: lossDoses, Links: trialLinks, Share: shareOfLoss, Print: printShare},
	},
	{
		Kind: "net.duplicate", Meter: MeterDuplicate,
		Sources: []fault.Source[Bench]{
			fault.By("wire", newWire(duplicateOf)),
			fault.By("netem", newNetem(duplicateOf)),
		},
		Trial: fault.Trial[Bench]{Hold: 3200 * time.Millisecond, Doses: fault.Percents(1, 2, 5, 10, 50), Links: trialLinks, Share: shareOfPackets, Print: printShare},
	},
	{
		Kind: "net.reorder", Meter: MeterReorder,
		Sources: []fault.Source[Bench]{
			fault.By("wire", newWire(reorderOf)),
			fault.By("netem", newNetem(reorderOf)),
		},
		Trial: fault.Trial[Bench]{Hold: 3200 * time.Millisecond, Doses: reorders(5, 10, 25, 50, 75), Links: trialLinks, Share: shareOfPackets, Print: printShare},
	},
	{
		Kind: "net.corrupt", Meter: MeterCorrupt,
		Sources: []fault.Source[Bench]{
			fault.By("wire", newWire(corruptOf)),
			fault.By("netem", newNetem(corruptOf)),
		},
		Trial: fault.Trial[Bench]{Hold: 3200 * time.Millisecond, Doses: fault.Percents(1, 2, 5, 10, 50), Links: trialLinks, Share: shareOfPackets, Print: printShare},
	},
	{
		Kind: "net.rate", Meter: meterRate,
		Sources: []fault.Source[Bench]{
			fault.By("wire", newWire(rateOf)),
			fault.By("netem", newNetem(rateOf)),
		},
		Trial: fault.Trial[Bench]{Hold: 2 * time.Second, Doses: rates(1e6, 10e6, 100e6, 500e6, 1e9), Links: trialLinks, Print: printRate},
	},
	{
		Kind: "net.partition", Meter: meterPartition,
		Sources: []fault.Source[Bench]{fault.By("ebpf", newPartition)},
		Trial:   fault.Trial[Bench]{Hold: time.Second, Doses: partitionDoses, Links: trialLinks, Print: printPartition},
	},
})

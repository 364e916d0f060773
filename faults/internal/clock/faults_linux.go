// Package clock implements the clock faults that work for any target: clock.offset, and the provider "vdso" of
// clock.skew.
package clock

import (
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/sys/wallclock"
)

// A Bench holds the state of clock faults on one cluster.
type Bench struct {
	*fault.Bench
	offsets fault.Ledger[string, time.Duration]
	// Walls holds the active clock.skew faults that change the wall clocks of nodes through the vDSO.
	Walls  fault.Ledger[string, wallclock.Skew]
	drifts sync.Map // maps each *cluster.Node to the part of its wallclock.Skew that is caused by drift rates
}

// At returns the state of the clock faults on the cluster of b, and creates that state on first use.
func At(b *fault.Bench) *Bench { return fault.Keep(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.offsets.Apply = fault.PerNode(base, b.restartWithOffset)
	b.Walls.Apply = fault.PerNode(base, b.applyWallClockSkew)
	return b
}

// Faults is the table of clock faults.
var Faults = fault.Everywhere(At, []fault.Mechanism[Bench]{
	{
		Kind: "clock.offset", Meter: newOffsetMeter,
		Sources: []fault.Source[Bench]{
			fault.Via("timens", (*Bench).probeTimeNamespaces, (*Bench).injectOffset, fault.Valid(parseOffset)),
		},
		Trial: fault.Trial[Bench]{
			Hold:  500 * time.Millisecond,
			Doses: fault.Times("add", 10, 1000, 60_000, 3_600_000, 86_400_000), Print: printOffsetRow,
		},
	},
})

func printOffsetRow(r *fault.Row, d, v fault.Dose) {
	r.Compare(float64(Signed(d)), v.Float("off_ns"), fault.Nanos)
}

// Package clock implements the clock faults that work for any target: clock.offset, and the provider "vdso" of
// clock.skew.
package clock

import (
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/sys/tracer"
)

// A Bench holds the state of clock faults on one cluster.
type Bench struct {
	*fault.Bench
	offsets fault.RequestLedger[string, time.Duration]
	// Walls holds the active clock.skew faults that change the wall clocks of nodes through the vDSO.
	Walls  fault.RequestLedger[string, tracer.Skew]
	drifts sync.Map // maps each *cluster.Node to the part of its tracer.Skew that is caused by drift rates
}

// BenchOf returns the state of the clock faults on the cluster of b, and creates that state on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.offsets.Apply = fault.ApplyPerNode(base, b.restartWithOffset)
	b.Walls.Apply = fault.ApplyPerNode(base, b.applyWallClockSkew)
	return b
}

// Mechanisms is the table of clock faults.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "clock.offset", Meter: newOffsetMeter,
		Providers: []fault.ProviderSpec[Bench]{
			fault.ProviderFromFuncs("timens", (*Bench).probeTimeNamespaces, (*Bench).injectOffset,
				fault.CheckByParsing(parseOffset)),
		},
		Calibration: fault.Calibration[Bench]{
			Hold:  500 * time.Millisecond,
			Doses: fault.DurationParamSets("add", 10, 1000, 60_000, 3_600_000, 86_400_000), Print: printOffsetRow,
		},
	},
})

func printOffsetRow(r *fault.Row, d, v fault.Dose) {
	r.Compare(float64(RequestedOffset(d)), v.Float("off_ns"), fault.FormatNanos)
}

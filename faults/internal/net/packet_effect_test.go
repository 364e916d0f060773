package net

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"brownout/faults/internal/fault"
)

func TestOnlyProbesThatArriveCanBeDuplicated(t *testing.T) {
	probes := []probeRecord{{}, {arrivedWall: 1, copies: 1}, {arrivedWall: 1, copies: 2}}
	for effect, want := range map[packetEffect]proportion{effectLost: {1, 3}, effectDuplicated: {1, 2}} {
		if got := effect.count(probes); got != want {
			t.Errorf("%s: %+v, want %+v", effect, got, want)
		}
	}
}

// The fraction of probes that countReordered counts must match the prediction of visibleReorderRate.
func TestCountedFractionOfReorderedPacketsMatchesTheTheoreticalRate(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, p := range []float64{0.05, 0.25, 0.8} {
		var all []probeRecord
		for b := range 3000 {
			at := time.Duration(b+1) * 20 * ms
			for i := range burstLen {
				d := probeRecord{sentWall: at, arrivedWall: at + 5*ms + time.Duration(i)}
				if rng.Float64() < p {
					d.arrivedWall = at + time.Duration(i)
				}
				all = append(all, d)
			}
		}
		s := countReordered(all)
		want := visibleReorderRate(p)
		if math.Abs(s.fraction()-want) > 4*fault.ProportionStdErr(want, s.N) {
			t.Errorf("of %v: %v overtake, want %v", p, s.fraction(), want)
		}
	}
}

package net

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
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

// TestPacketLossFaultIsDistinguishedFromBackgroundLoss computes how often random loss gets the wrong verdict. It also
// checks that a sample that is too small is recognized.
func TestPacketLossFaultIsDistinguishedFromBackgroundLoss(t *testing.T) {
	for _, tt := range []struct {
		name            string
		own, other      float64
		n               int
		distinguishable bool
	}{
		{"no other loss", 0.05, 0, 500, true},
		{"equal loss from another fault", 0.05, 0.05, 4000, true},
		{"much higher loss from another fault", 0.01, 0.3, 4000, false},
		{"much higher loss from another fault, with many probes", 0.01, 0.3, 200_000, true},
	} {
		link := quietLink(wire.Impairment{Loss: tt.own}, wire.Impairment{Loss: tt.other})
		e := link.expectedRates(effectLost, tt.n)
		if e.distinguishable() != tt.distinguishable {
			t.Errorf("%s: distinguishable = %v, want %v (%+v)", tt.name, e.distinguishable(), tt.distinguishable, e)
		}
		if !tt.distinguishable {
			continue
		}

		wrong := 0.0
		for lost := range tt.n + 1 {
			if e.indicatesFault(float64(lost) / float64(tt.n)) {
				wrong += binomialProbability(lost, tt.n, e.withoutFault)
			} else {
				wrong += binomialProbability(lost, tt.n, e.withFault)
			}
		}
		if !(wrong < 0.1) {
			t.Errorf("%s: the verdict is wrong with probability %v", tt.name, wrong)
		}
	}
}

// binomialProbability returns the probability that exactly k of n packets are lost at the loss rate p.
func binomialProbability(k, n int, p float64) float64 {
	logFactorial := func(n int) float64 {
		x, _ := math.Lgamma(float64(n + 1))
		return x
	}
	logWays := logFactorial(n) - logFactorial(k) - logFactorial(n-k)
	return math.Exp(logWays + float64(k)*math.Log(p) + float64(n-k)*math.Log1p(-p))
}

// TestPacketLossVerdictCombinesSamplesFromAllLinks uses links that each have too few probes for a
// conclusion, but enough probes together.
func TestPacketLossVerdictCombinesSamplesFromAllLinks(t *testing.T) {
	link := quietLink(wire.Impairment{Loss: 0.01}, wire.Impairment{})
	const n = 400
	var sum expectedRates
	for i := range 6 {
		e := link.expectedRates(effectLost, n)
		if bad, few := e.evaluate(proportion{0, n}, effectLost); bad != "" || few == "" {
			t.Errorf("one link: %q, %q; want too few", bad, few)
		}
		sum = sum.merge(i*n, e, n)
	}
	if bad, few := sum.evaluate(proportion{0, 6 * n}, effectLost); bad == "" || few != "" {
		t.Errorf("all links: %q, %q; want that nothing is lost", bad, few)
	}
	if bad, few := sum.evaluate(proportion{20, 6 * n}, effectLost); bad+few != "" {
		t.Errorf("all links, of which some lose: %q, %q", bad, few)
	}
	if one := link.expectedRates(effectLost, 6*n); math.Abs(sum.stdErrWith-one.stdErrWith) > 1e-9 {
		t.Errorf("the error of six links is %v, of one with as many probes %v", sum.stdErrWith, one.stdErrWith)
	}
}

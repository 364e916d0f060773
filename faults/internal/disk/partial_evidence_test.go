package disk

import (
	"testing"
	"time"

	"brownout/internal/run"
)

// halfSlow returns the samples of a fault that should make half of the operations take 100 ms, and slowed hits of n.
func halfSlow(baseline float64, hits, n int) partialSamples {
	return partialSamples{
		Want: 0.5, SlowThreshold: 100 * ms, BaselineSlowFraction: baseline, Measured: sec,
		Probes: []probeSamples{probe(succeeded(hits, 100*ms), succeeded(n-hits, 99*ms))},
	}
}

func TestPartialDelaySlowsTheRequestedFraction(t *testing.T) {
	running := func(hits int, measured, inFlight time.Duration) partialSamples {
		s := halfSlow(0, hits, 10)
		s.Measured = measured
		s.Probes[0].InFlight = inFlight
		return s
	}
	checkFault(t, judgePartial, nil, []row[partialSamples]{
		{
			"as requested", halfSlow(0, 128, 256),
			yes("took 100ms or longer (requested 50%)").with(values{"n": 256, "hits": 128, "percent": 50.0}),
		},
		{"no effect", halfSlow(0, 0, 10), no("none of 10")},
		{"too few to expect a hit", halfSlow(0, 0, 9), tooShort("only 9").needing(2 * sec)},
		{"fewest hits", halfSlow(0, 100, 256), yes("")},
		{"too few hits", halfSlow(0, 99, 256), no("tolerance")},
		{"most hits", halfSlow(0, 156, 256), yes("")},
		{"too many hits", halfSlow(0, 157, 256), no("tolerance")},

		{"a slow baseline adds hits", halfSlow(0.25, 160, 256), yes("62.5%")},
		{"too slow a baseline", halfSlow(0.26, 160, 256), tooShort("26% of the operations were that slow")},

		{"a blocked operation is a hit", running(4, sec, 100*ms), yes("").with(values{"n": 11, "hits": 5})},
		{"a running operation may become the first hit", running(0, 199*ms, ms), tooShort("only 10")},
		{"enough time for a hit", running(0, 200*ms, ms), no("none of 10")},
		{"nothing is running", running(0, 199*ms, 0), no("none of 10")},
		{"early hits", running(5, 199*ms, ms), yes("50% of 10")},
	})
}

func TestPartialDelayReportsTheLockWaitThatItCaused(t *testing.T) {
	s := halfSlow(0, 128, 256)
	s.Delay.Add = 100 * ms
	s.Queue = lockQueue{Samples: 20, Sightings: 10, Delayed: 10, Queued: 70, Longest: 7}

	checkFault(t, judgePartial, nil, []row[partialSamples]{{
		"seven threads wait behind each delayed write", s,
		yes("each caused 700ms of lock wait").with(values{run.LockWaitKey: int64(700 * ms)}),
	}})
}

func TestPartialDelayIsHealedAtHalfOfItsFraction(t *testing.T) {
	after := func(hits, minOps int) partialHealSamples {
		s := halfSlow(0.125, hits, 80)
		return partialHealSamples{partialSamples: s, Health: health(minOps, s.Probes...)}
	}
	checkRows(t, judgePartialHeal, []row[partialHealSamples]{
		{"the baseline and half of the fraction", after(30, 1), yes("all 80")},
		{"one more", after(31, 1), no("31 of 80 operations still took 100ms")},
		{"too few operations", after(31, 81), unknown(run.CauseProbeStarved, "completed 80")},
	})
}

func TestSlowBaselineDoesNotVerifyAPartialDelay(t *testing.T) {
	slow := func(n int) partialSamples {
		return partialSamples{
			Want: 0.1, SlowThreshold: 10 * ms, BaselineSlowFraction: 0.04, Measured: sec,
			Probes: []probeSamples{probe(succeeded(n, 10*ms), succeeded(100-n, ms))},
		}
	}
	checkFault(t, judgePartial, nil, []row[partialSamples]{
		{"nearer to the baseline", slow(8), tooShort("distinguish from the baseline").needing(3 * sec)},
		{"nearer to the request", slow(9), yes("")},
	})
}

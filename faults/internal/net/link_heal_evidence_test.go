package net

import (
	"testing"
	"time"

	"brownout/internal/wire"
)

func TestLinkIsHealedWhenProbesArriveAsAtTheBaseline(t *testing.T) {
	after := func(healed time.Duration, periods ...periodArrivals) linkHealSamples {
		return linkHealSamples{Links: []healedLink{{quietControl(), periods}}, Tolerance: delayHealTolerance(healed)}
	}
	delayed := func(delay time.Duration) periodArrivals {
		return periodArrivals{arrivals: arrivals{100, repeat(100, delay)}}
	}
	arriving := func(arrived, sent int) periodArrivals {
		return periodArrivals{arrivals: arrivals{sent, make([]time.Duration, arrived)}}
	}
	under := func(other wire.Impairment, p periodArrivals) periodArrivals { return periodArrivals{other, p.arrivals} }
	jitter := wire.Impairment{Delay: 10 * ms, Jitter: ms}
	loss := wire.Impairment{Loss: 0.5}
	partitioned := under(wire.Impairment{Partition: true}, arriving(0, 500))
	addHostJitter := func(s *linkHealSamples) { s.Links[0].BaselineDelays = jitteryBaseline(ms) }
	interrupt := func(s *linkHealSamples) { s.Interrupted = true }

	checkHealRows(t, judgeLinkHeal, []row[linkHealSamples]{
		{"the delay outlasts the heal", after(20*ms, delayed(20*ms)), no("latency is still 20ms above baseline")},
		{"longest", after(20*ms, delayed(5*ms)), yes("+5ms").with(map[string]any{"p50_ns": int64(5e6), "n": 100})},
		{"too long", after(20*ms, delayed(5*ms+1)), no("tolerance 5ms")},
		{"longest after a short delay", after(ms, delayed(300*us)), yes("")},
		{"too long after a short delay", after(ms, delayed(300*us+1)), no("tolerance 300µs")},
		{"longest after any delay", after(time.Second, delayed(10*ms)), yes("")},
		{"too long after any delay", after(time.Second, delayed(10*ms+1)), no("tolerance 10ms")},
		{"longest with host jitter", changed(after(20*ms, delayed(6*ms)), addHostJitter), yes("")},
		{"too long with host jitter", changed(after(20*ms, delayed(6*ms+1)), addHostJitter), no("tolerance 6ms")},
		{"longest with a jitter fault", after(20*ms, under(jitter, delayed(15297*us))), yes("")},
		{"too long with a jitter fault", after(20*ms, under(jitter, delayed(15298*us))), no("tolerance 5.3ms")},

		{"the loss outlasts the heal", after(ms, arriving(0, 100)), no("0 of 100 probes arrived")},
		{"fewest arrivals", after(ms, arriving(51, 100)), yes("")},
		{"too few arrivals", after(ms, arriving(50, 100)), no("50 of 100")},
		{"fewest arrivals with a loss fault", after(ms, under(loss, arriving(26, 100))), yes("")},
		{"too few arrivals with a loss fault", after(ms, under(loss, arriving(25, 100))), no("25 of 100")},
		{"partitioned for a while", after(ms, partitioned, delayed(0)), yes("n=100")},
		{"partitioned throughout", after(ms, partitioned), masked("other faults partition it")},

		{"fewest probes", after(ms, arriving(2, 2)), yes("")},
		{"too few probes", after(ms, arriving(1, 1)), masked("only 1 were usable")},
		{"stalled probe", after(ms, arriving(0, 0)), masked("only 0 were usable")},
		{"out of time", changed(after(ms), interrupt), no("0 of 0 probes arrived")},
	})
}

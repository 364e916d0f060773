package net

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/wire"
)

func noHostNoise(float64) time.Duration { return 0 }

// emulatedDelays returns the delays that the link emulator applies to n packets, in virtual time.
func emulatedDelays(t *testing.T, imp wire.Impairment, n int) []time.Duration {
	t.Helper()
	e := wire.New(7, 1<<30)
	e.Set(0, 1, imp, 0)
	var out []time.Duration
	now := time.Duration(0)
	for range n {
		now += time.Second // far enough apart that packets are not reordered
		f := e.Alloc(100)
		clear(f)
		e.Push(0, 1, f, now)
		if due, ok := e.Next(); ok {
			out = append(out, due-now)
			if f, ok := e.Pop(due); ok {
				e.Free(f.Data)
			}
		}
	}
	return out
}

// TestOverlongDelayListIsRejectedAtParseTime checks that a list of delays that is too long for the link
// emulator is already rejected when the scenario is parsed.
func TestOverlongDelayListIsRejectedAtParseTime(t *testing.T) {
	for n := 1000; ; n += 1000 {
		trace := "59s" + strings.Repeat(", 59s", n-1)
		if _, err := plan.ParseDurations(trace); err != nil {
			if n == 1000 {
				t.Error(err)
			}
			return
		}
		if _, err := delayImpairment(fault.Dose{"trace": trace}); err != nil {
			t.Fatalf("a plan takes a trace of %d delays, the wire: %v", n, err)
		}
	}
}

// TestEmulatedDelaysFitTheRequestedDistributionAndNoOther checks that the link emulator's delays fit the distribution
// that a meter expects, and no other distribution.
func TestEmulatedDelaysFitTheRequestedDistributionAndNoOther(t *testing.T) {
	const add = 20 * ms
	for _, dist := range []wire.Dist{wire.Uniform, wire.Normal, wire.Pareto} {
		// The larger jitter makes the normal distribution clip at zero.
		for _, jitter := range []time.Duration{4 * ms, 15 * ms} {
			t.Run(fmt.Sprint(dist, " ", jitter), func(t *testing.T) {
				got := emulatedDelays(t, wire.Impairment{Delay: add, Jitter: jitter, Dist: dist}, 2000)
				params := func(add, jitter time.Duration, dist wire.Dist) fault.Distribution {
					return delayDistribution(wire.Impairment{Delay: add, Jitter: jitter, Dist: dist})
				}
				if why, ok := fitsDistribution(params(add, jitter, dist), got, 0, false, delayRelTolerance,
					delayAbsTolerance, noHostNoise); !ok {
					t.Error(why)
				}
				for name, wrong := range map[string]fault.Distribution{
					"no jitter":        params(add, 0, dist),
					"half the jitter":  params(add, jitter/2, dist),
					"twice the jitter": params(add, 2*jitter, dist),
					"more delay":       params(add+5*ms, jitter, dist),
				} {
					if _, ok := fitsDistribution(wrong, got, 0, false, delayRelTolerance, delayAbsTolerance,
						noHostNoise); ok {
						t.Errorf("%s is taken for it", name)
					}
				}
			})
		}
	}
	// A host that is sometimes busy makes some packets slower, but none faster.
	blurred := emulatedDelays(t, wire.Impairment{Delay: add}, 400)
	for i := range blurred {
		blurred[i] += time.Duration(i%3/2) * 3 * ms
	}
	busy := func(q float64) time.Duration {
		if q > 0.66 {
			return 3 * ms
		}
		return 0
	}
	for _, tt := range []struct {
		asked time.Duration
		host  fault.Distribution
		want  bool
	}{{add, busy, true}, {add, noHostNoise, false}, {add - 3*ms, busy, false}, {add + 3*ms, busy, false}} {
		if why, ok := fitsDistribution(delayDistribution(wire.Impairment{Delay: tt.asked}), blurred, 0, false,
			delayRelTolerance, delayAbsTolerance,
			tt.host); ok != tt.want {
			t.Errorf("%v of a busy host, %v asked: %v, want %v; %s", add, tt.asked, ok, tt.want, why)
		}
	}
	uniform := emulatedDelays(t, wire.Impairment{Delay: add, Jitter: 15 * ms}, 2000)
	normal := delayDistribution(wire.Impairment{Delay: add, Jitter: 8700 * us, Dist: wire.Normal})
	if _, ok := fitsDistribution(normal, uniform, 0, false, delayRelTolerance, delayAbsTolerance, noHostNoise); ok {
		t.Error("a uniform distribution is taken for a normal one of the same deviation")
	}
}

// TestPredictedDelaysOfCombinedFaultsMatchTheLinkEmulator covers combinations of traces, jitter and reordering, which
// have no closed formula. The expected distribution must match what the link emulator produces.
func TestPredictedDelaysOfCombinedFaultsMatchTheLinkEmulator(t *testing.T) {
	trace := wire.EncodeTrace([]time.Duration{5 * ms, 5 * ms, 30 * ms})
	for name, imp := range map[string]wire.Impairment{
		"jitter on a link with a long delay": wire.Compose(
			wire.Impairment{Delay: 10 * ms, Jitter: 6 * ms, Dist: wire.Normal},
			wire.Impairment{Delay: 33 * ms, Jitter: ms / 2, Ordered: true}),
		"a trace": {Trace: trace},
		"a trace and a delay": wire.Compose(wire.Impairment{Trace: trace},
			wire.Impairment{Delay: 20 * ms}),
		"a trace and a jitter": wire.Compose(wire.Impairment{Trace: trace},
			wire.Impairment{Delay: 20 * ms, Jitter: 4 * ms}),
		"reordering": {Delay: 20 * ms, Reorder: 0.3},
		"reordering on a link with a long delay": wire.Compose(wire.Impairment{Delay: 20 * ms, Reorder: 0.3},
			wire.Impairment{Delay: 33 * ms, Jitter: ms}),
	} {
		got := emulatedDelays(t, imp, 3000)
		if why, ok := fitsDistribution(delayDistribution(imp), got, 0, false, delayRelTolerance, delayAbsTolerance,
			noHostNoise); !ok {
			t.Errorf("%s: %s", name, why)
		}
		off := imp
		off.Delay += 3 * ms
		if _, ok := fitsDistribution(delayDistribution(off), got, 0, false, 0.01, delayAbsTolerance, noHostNoise); ok {
			t.Errorf("%s: 3 ms more are taken for it", name)
		}
	}
}

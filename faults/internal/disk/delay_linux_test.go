package disk

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// A delay of several seconds leaves time for only a few operations. Either those verify the delay, or the meter reports
// how much time it needs.
func TestLongDiskDelayIsVerifiedFromFewSamples(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	type op struct{ startOffset, latency time.Duration } // startOffset is relative to the start of the measurement
	for _, tt := range []struct {
		name     string
		add      time.Duration
		ops      []op
		inFlight time.Duration
		want     string
	}{
		{"one delayed operation", 3 * s, []op{{10 * ms, 3 * s}}, s, "yes"},
		{"operation that began just before the measurement", 3 * s, []op{{-20 * ms, 3 * s}}, s, "yes"},
		{"operation that began before the injection", 3 * s, []op{{-50 * ms, 60 * ms}, {60 * ms, 3 * s}}, 0, "yes"},
		{"no operation has completed yet", 6 * s, nil, 4 * s, "unsure"},
		{"two operations with half the delay", 3 * s, []op{{0, 1500 * ms}, {2 * s, 1500 * ms}}, 0, "unsure"},
		{"three operations with half the delay", 2 * s, []op{{0, s}, {s, s}, {2 * s, s}}, 0, "no"},
		{"operation that hangs", s, nil, 4 * s, "no"},
		{"one short delay may be noise", 20 * ms, []op{{0, 20 * ms}}, 0, "unsure"},
	} {
		from := time.Now()
		m := &delayMeter{
			delay: faultfs.Delay{Add: tt.add}, delayP10: tt.add, probers: diskProbers{{node: "n1"}},
			baselineP50: []time.Duration{0}, baselineP10: []time.Duration{0}, baselineSpread: []time.Duration{0},
		}
		m.windows.Extend(from, from.Add(s), maxMeasurementGap) // the two ranges simulate two calls of Measure
		m.windows.Extend(from.Add(s+ms), from.Add(4*s), maxMeasurementGap)
		var seen []probeResult
		for _, o := range tt.ops {
			seen = append(seen, probeResult{from: from.Add(o.startOffset), to: from.Add(o.startOffset + o.latency)})
		}
		var found fault.Findings
		m.judgeLatencies(&found, 0, m.latenciesDuringFault(0, seen), tt.inFlight)
		r, a, err := found.Answer(nil, "")
		got := map[bool]string{true: "yes", false: "no"}[a.Yes]
		if err != nil {
			got = "unsure"
			if needs := (run.Fault{Measured: r.Values}).NeedsFor(); needs <= minDelaySamples*tt.add {
				t.Errorf("%s: needs %s, which is too short again", tt.name, needs)
			}
		}
		if got != tt.want {
			t.Errorf("%s: %s (%s, %v), want %s", tt.name, got, a.Why, err, tt.want)
		}
	}
}

func TestDiskIsNotHealedWhileItsDelayPersists(t *testing.T) {
	const add = 10 * time.Millisecond
	for _, floor := range []time.Duration{add / 100, add, 5 * add} {
		if limit := maxHealedLatency(floor, add); limit <= floor || limit >= floor+add {
			t.Errorf("with a baseline of %s, %s counts as healed", floor, limit)
		}
	}
}

func TestVerifyingADiskFailureRateNeedsEnoughOperations(t *testing.T) {
	m := &failureRateMeter{wantFraction: 0.4, interval: failureProbeInterval}
	from := time.Now()
	m.windows.Add(from, from.Add(800*time.Millisecond))
	if !m.mayBeHalfRate(19, 70) || m.mayBeHalfRate(27, 70) {
		t.Error("of 70 operations, 19 hits are nearer to 20 % and 27 to 40 %")
	}
	if m.wantFraction = 0.01; m.samplesForOneHit() < 500 {
		t.Errorf("%d good operations do not show that a share of 1 %% is healed", m.samplesForOneHit())
	}
}

// A fault that ends early in a long trace of delays is compared only with the part of the trace that it replayed.
func TestDiskDelayTraceIsVerifiedEvenIfCutShort(t *testing.T) {
	const ms = time.Millisecond
	times := func(d time.Duration, n int) []time.Duration { return slices.Repeat([]time.Duration{d}, n) }
	m := &delayMeter{
		delay: faultfs.Delay{Trace: slices.Concat(times(4*ms, 500), times(80*ms, 9500))}, delayP10: 80 * ms,
		probers: diskProbers{{node: "n1"}}, baselineP50: times(0, 1), baselineP10: times(0,
			1), baselineSpread: times(0, 1),
	}
	for took, want := range map[time.Duration]bool{4 * ms: true, 80 * ms: true, 2 * ms: false, 0: false} {
		var found fault.Findings
		if m.forReplayedPrefix(0, times(took, 100)).judgeLatencies(&found, 0, times(took, 100),
			0); found.IsEmpty() != want {
			t.Errorf("100 operations of %s: %+v", took, found)
		}
	}
}

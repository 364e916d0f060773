package memory

import (
	"testing"
	"time"

	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
)

func TestPressureIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name                string
		requested, headroom int64
		hitsIn10s           uint64
		want                evidencetest.Want
	}{
		{"no effect", 100 * mib, 100 * mib, 0, no("too few limit hits")},
		{"5 hits a second", 100 * mib, 100 * mib, 50, yes},
		{"under 5 hits a second", 100 * mib, 100 * mib, 49, no("too few limit hits")},
		{"no headroom was seen", 100 * mib, 0, 99, no("outside the tolerance")},
		{"15% above", 100 * mib, 115 * mib, 99, yes},
		{"over 15% above", 100 * mib, 115*mib + 1, 99, no("tolerance of 15.0 MiB")},
		{"15% below", 100 * mib, 85 * mib, 99, yes},
		{"over 15% below", 100 * mib, 85*mib - 1, 99, no("tolerance of 15.0 MiB")},
		{"2 MiB above", 8 * mib, 10 * mib, 99, yes},
		{"over 2 MiB above", 8 * mib, 10*mib + 1, 99, no("tolerance of 2.0 MiB")},
		{"2 MiB below", 8 * mib, 6 * mib, 99, yes},
		{"over 2 MiB below", 8 * mib, 6*mib - 1, 99, no("tolerance of 2.0 MiB")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := pressureSample{Elapsed: 10 * time.Second, Hits: tt.hitsIn10s, PeakHeadroom: tt.headroom, Polls: 1}
			reading, answer, err := judgePressure([]pressureSample{node}, limitOf(tt.requested))
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestHeadroomIsTheUsualPeakAtTheLimit(t *testing.T) {
	// A stretch is a number of polls with the same reclaimable memory.
	type stretch struct {
		polls   int
		bytes   int64
		hasHits bool
	}
	for _, tt := range []struct {
		name      string
		stretches []stretch
		want      int64
	}{
		{"one adjustment is far off", []stretch{{10, 16 * mib, true}, {100, 8 * mib, true}}, 8 * mib},
		{"most adjustments are far off", []stretch{{100, 16 * mib, true}, {10, 8 * mib, true}}, 16 * mib},
		{"the cache fills slowly", []stretch{{1000, mib, false}, {20, 8 * mib, true}}, 8 * mib},
		{"the limit is never hit", []stretch{{100, 3 * mib, false}}, 3 * mib},
	} {
		var tracker headroomTracker
		var hits uint64
		for _, s := range tt.stretches {
			for range s.polls {
				if s.hasHits {
					hits++
				}
				tracker.add(s.bytes, hits)
			}
		}
		if got := tracker.usualPeak(); got != tt.want {
			t.Errorf("%s: got %d bytes, want %d", tt.name, got, tt.want)
		}
	}
}

func TestPressureWithoutPollsIsInconclusive(t *testing.T) {
	want := evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseTooShort, Why: "never read"}

	reading, answer, err := judgePressure([]pressureSample{{Elapsed: 40 * ms}}, limitOf(8*mib))
	want.Check(t, reading, answer, err)
}

func TestPressureReadingHasRates(t *testing.T) {
	node := pressureSample{
		Node: "n1", Elapsed: 2 * time.Second, Hits: 60, StallTime: 250 * ms,
		PeakHeadroom: 9 * mib, Polls: 300, OOMKills: 1,
	}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "n1: headroom 9.0 MiB (requested 8.0 MiB); n=300, 30 limit hits/s, stalled on memory 12.5%",
		Values: map[string]any{
			"hits_per_s": 30.0, "stalled_percent": 12.5, "bytes": int64(9 * mib), "n": 300, "oom_kills": int64(1),
		},
	}

	reading, answer, err := judgePressure([]pressureSample{node}, limitOf(8*mib))
	want.Check(t, reading, answer, err)
}

func TestPressureIsHealedIfItsLimitIsGone(t *testing.T) {
	for _, tt := range []struct {
		name string
		node pressureHealSample
		want evidencetest.Want
	}{
		{"gone", pressureHealSample{Limit: -1}, yes},
		{"still set", pressureHealSample{Limit: mib}, no("still has a limit of 1048576 bytes")},
		{"another fault's limit", pressureHealSample{Limit: mib, HasOtherFaults: true}, yes},
		{"still reached", pressureHealSample{Limit: -1, Hits: 1, Elapsed: 100 * ms}, no("1 times in 100ms")},
		{"5% below its own limit", pressureHealSample{Limit: 95 * mib, OwnLimit: 100 * mib, Hits: 9}, yes},
		{"over 5% below its own limit", pressureHealSample{Limit: 95*mib - 1, OwnLimit: 100 * mib}, no("still has")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.want.Values = map[string]any{"hits": int64(tt.node.Hits)}
			reading, answer, err := judgePressureHeal([]pressureHealSample{tt.node})
			tt.want.Check(t, reading, answer, err)
		})
	}
}

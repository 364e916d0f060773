package process

import (
	"math"
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/stats"
)

// The meter must not count more gaps as pauses than were scheduled.
func TestHostNoiseIsNotCountedAsExtraPauses(t *testing.T) {
	const s = time.Millisecond
	gaps := []time.Duration{30 * s, 103 * s, 55 * s, 101 * s, 104 * s}
	for _, tt := range []struct {
		name            string
		every, observed time.Duration
		want            []time.Duration
	}{
		{"a single pause was requested", 0, time.Second, []time.Duration{102 * s}},
		{"at most three pauses fit in a second at 400 ms intervals", 400 * s, time.Second, []time.Duration{102 * s, 101 * s, 99 * s}},
		{"gaps under half the requested length are noise", 10 * s, time.Second, []time.Duration{102 * s, 101 * s, 99 * s, 53 * s}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := &pauseMeter{length: 100 * s, interval: quantity.Spread{Mean: tt.every}}
			if got := m.pausesAmong(gaps, 2*s, tt.observed); !slices.Equal(got, tt.want) {
				t.Errorf("pauses = %v, want %v", got, tt.want)
			}
		})
	}
}

// Some pauses are too short, although the median length is right.
func TestPausesShorterThanRequestedAreDetected(t *testing.T) {
	const s = time.Millisecond
	whole, two := []time.Duration{300 * s, 300 * s, 300 * s}, []time.Duration{301 * s, 302 * s, 300 * s, 170 * s, 170 * s}
	for _, tt := range []struct {
		name     string
		seen     []time.Duration
		reported []time.Duration // the pauses that the runtime reports
		ok       bool
	}{
		{"all pauses have full length", []time.Duration{301 * s, 302 * s, 300 * s, 310 * s, 299 * s}, nil, true},
		{"one short gap is tolerated as noise", []time.Duration{301 * s, 302 * s, 300 * s, 310 * s, 160 * s}, nil, true},
		{"two of five pauses are short", two, nil, false},
		{"two short gaps that the runtime does not report", two, whole, true},
		{"two short pauses that the runtime reports", two, []time.Duration{300 * s, 300 * s, 300 * s, 168 * s, 168 * s}, false},
		{"two short gaps while reported full pauses were not observed", two, append(whole, whole...), false},
	} {
		m := &pauseMeter{length: 300 * s, interval: quantity.Spread{Mean: time.Second}, realGC: tt.reported != nil}
		if why := m.checkPauses(tt.seen, tt.reported, nil, 0, s); (why == "") != tt.ok {
			t.Errorf("%s: %q", tt.name, why)
		}
	}
}

func TestParetoPauseLengthsHaveTheRequestedMedian(t *testing.T) {
	b := BenchOf(fault.NewBench(fault.Bed{Seed: 7}, nil))
	const median = 40 * time.Millisecond
	d := fault.Dose{"length_ns": int64(median), "dist": "pareto"}
	draw, again := b.PauseLengthGenerator([]string{"n1"}), b.PauseLengthGenerator([]string{"n1"})
	var all []time.Duration
	for range 20_000 {
		x := draw(d)
		if y := again(d); x != y {
			t.Fatalf("drawn %v, then %v", x, y)
		}
		all = append(all, x)
	}
	if got := stats.Quantile(all, 0.5); !fault.WithinTolerance(got, median, 0.03, 0) {
		t.Errorf("median %v, want %v", got, median)
	}
	if got := stats.Quantile(all, 1); got > fault.ParetoMaxFactor*median*102/100 || got < 10*median {
		t.Errorf("longest %v, want up to %v", got, fault.ParetoMaxFactor*median)
	}
	if got, want := stats.Quantile(all,
		0.95), time.Duration(float64(median)*math.Pow(0.1, -1/fault.ParetoShape)); !fault.WithinTolerance(got,
		want, 0.06, 0) {
		t.Errorf("p95 %v, want %v", got, want)
	}
	d["dist"] = "constant"
	if got := draw(d); got != median {
		t.Errorf("constant: %v", got)
	}
}

// A crash loop may have one crash fewer than scheduled, because that crash may be in progress. A long crash loop may
// miss a tenth of its crashes.
func TestCrashLoopCheckToleratesAFewMissedCrashes(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		since, every time.Duration
		want         int
	}{
		{100 * ms, time.Second, 1},
		{1100 * ms, time.Second, 1},
		{4400 * ms, time.Second, 4}, // 4 of the 5 scheduled crashes; a loop that stalled for 3s has only 3
		{1500 * ms, 250 * ms, 6},
		{20 * time.Second, time.Second, 19},
		{30 * time.Second, time.Second, 28},
	} {
		got := minCrashes(1 + int(tt.since/tt.every))
		if got != tt.want {
			t.Errorf("%v after the first, one each %v: at least %d, want %d", tt.since, tt.every, got, tt.want)
		}
		// A correct crash loop may start its schedule up to one interval late, because it first waits for the last node
		// to restart. It must still have enough crashes.
		for up := time.Duration(0); up < tt.every; up += tt.every / 10 {
			if crashCount := 1 + int(max(tt.since-up, 0)/tt.every); crashCount < got {
				t.Errorf("%v after the first, one each %v: %d are too few", tt.since, tt.every, crashCount)
			}
		}
	}
}

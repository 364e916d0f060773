package workload

import (
	"math"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/stats"
)

// loadMetrics returns the p50 and the p90 of the timed requests, and their number.
func loadMetrics(ops []history.Op) [3]float64 {
	var latencies []float64
	for _, op := range ops {
		if op.Phase == "" && !op.Kind.IsRead() {
			latencies = append(latencies, float64(op.Return-op.Due))
		}
	}
	return [3]float64{stats.Quantile(latencies, 0.5), stats.Quantile(latencies, 0.9), float64(len(latencies))}
}

// The store has no group commit, and its reads wait for its writes. The test runs in virtual time.
func TestCanariesChangeNoMetricByMoreThanTwoPercent(t *testing.T) {
	const ms = time.Millisecond

	for _, tt := range []struct {
		name                string
		clients             int     // of a closed loop
		rate                float64 // of an open loop
		syncTime, linkDelay time.Duration
		minCanaries         int
	}{
		{"1 client, slow disk", 1, 0, 50 * ms, 0, 5},
		{"1 client, slow link", 1, 0, 0, 50 * ms, 5},
		{"16 clients, slow disk", 16, 0, 10 * ms, 0, 20},
		{"10/s, slow disk", 0, 10, 150 * ms, 0, 2},
		{"10/s, slow link", 0, 10, ms, 50 * ms, 60},
		{"300/s, slow disk", 0, 300, 4 * ms, 0, 60},
		{"300/s, slow link", 0, 300, 0, 50 * ms, 150},
	} {
		measure := func(hasCanaries bool) singleStoreResult {
			return runOnSingleStore(t, func(test *singleStoreTest) {
				test.store.syncTime = tt.syncTime
				test.store.linkDelay = tt.linkDelay
				test.spec.End = 40 * time.Second
				test.spec.Rate = tt.rate
				test.spec.Load.NoCanaries = !hasCanaries
				if tt.clients > 0 {
					test.spec.Load.Closed = true
					test.spec.Load.Clients = tt.clients
				}
			})
		}

		got := measure(true)
		with, without := loadMetrics(got.ops), loadMetrics(measure(false).ops)
		for i, name := range []string{"p50", "p90", "throughput"} {
			if ratio := with[i] / without[i]; math.Abs(ratio-1) > 0.02 {
				t.Errorf("%s: the canaries change the %s by a factor of %.3f", tt.name, name, ratio)
			}
		}
		if got.extra.Writes < tt.minCanaries {
			t.Errorf("%s: %d canary writes, want at least %d", tt.name, got.extra.Writes, tt.minCanaries)
		}
	}
}

func TestCanariesTakeNoGapsOfAStarvedNode(t *testing.T) {
	for isStarved, want := range map[bool]bool{true: true, false: false} {
		got := runOnSingleStore(t, func(test *singleStoreTest) { test.notice.Starved = isStarved })

		timed := len(got.ops) - got.extra.Writes
		if isWithinShare := got.extra.Writes <= timed/100; isWithinShare != want {
			t.Errorf("starved: %t; %d canary writes beside %d other requests", isStarved, got.extra.Writes, timed)
		}
	}
}

package server

import (
	"math/rand/v2"
	"testing"
	"time"

	"brownout/kvserver"
)

// convoy returns a fault in which two tasks together hold the lock for the given time, every 200 ms.
func convoy(length time.Duration) convoyEvaluator {
	return convoyEvaluator{kvserver.LockConvoy{HoldNS: int64(length / 2), PeriodNS: int64(200 * ms), Contenders: 1}}
}

// blocking describes 11 periods with the given blocked writes, and an apply lock wait above the baseline's 1 µs.
func blocking(writes int, each, waitPerPeriod time.Duration) func(*lockSample) {
	return func(l *lockSample) {
		l.Duration = 2 * time.Second
		l.Writes = append(repeat(90, 2*ms), repeat(writes, 2*ms+each)...)
		l.Locks.ApplyWait = metric(11, us+waitPerPeriod)
	}
}

func TestLockConvoyMustShowInBothLatencyAndLockMetrics(t *testing.T) {
	// The estimate adds the time before a convoy's first write: 6 ms for a convoy of 100 ms, 1.5 ms for one of 6 ms.
	long, short := convoy(100*ms), convoy(6*ms)
	wrongLength, lowWait := no("tolerance"), no("per period (requested")
	checkFault(t, judgeLock, nil, []row[lockSamples]{
		{
			"as requested", lockFault(long, blocking(10, 95*ms, 90*ms)),
			yes("writes blocked for 101ms (requested 100ms); p50 estimated from 10 writes in 11 periods").with(values{
				"asked_ns": int64(100 * ms), "p50_ns": int64(101 * ms), "max_ns": int64(95 * ms), "n": 10,
				"wait_ns": int64(90 * ms), "read_max_ns": int64(ms),
			}),
		},
		{"only in the lock metrics", lockFault(long, blocking(0, 0, 90*ms)), no("only 0 writes were blocked")},
		{"only in the latency", lockFault(long, blocking(10, 95*ms, 0)), lowWait},
		{"in half of the periods", lockFault(long, blocking(5, 95*ms, 90*ms)), yes("")},
		{"in fewer periods", lockFault(long, blocking(4, 95*ms, 90*ms)), no("only 4 writes")},
		{"writes often miss a short convoy", lockFault(short, blocking(3, 5*ms, 5*ms)), yes("")},
		{"they miss it too often", lockFault(short, blocking(2, 5*ms, 5*ms)), no("only 2 writes")},

		{"35% short", lockFault(long, blocking(10, 59*ms, 90*ms)), yes("")},
		{"over 35% short", lockFault(long, blocking(10, 59*ms-1, 90*ms)), wrongLength},
		{"40% long", lockFault(long, blocking(10, 134*ms, 90*ms)), yes("")},
		{"over 40% long", lockFault(long, blocking(10, 134*ms+1, 90*ms)), wrongLength},
		{"half of a short convoy", lockFault(short, blocking(10, 3*ms, 5*ms)), yes("")},
		{"under half of it", lockFault(short, blocking(10, 3*ms-1, 5*ms)), no("only 0 writes")},
		{"20 ms long", lockFault(short, blocking(10, 24500*us, 5*ms)), yes("")},
		{"over 20 ms long", lockFault(short, blocking(10, 24500*us+1, 5*ms)), no("tolerance -4ms +20ms")},

		{"half of the wait", lockFault(convoy(10*ms), blocking(10, 8*ms, 5*ms)), yes("")},
		{"under half of the wait", lockFault(convoy(10*ms), blocking(10, 8*ms, 5*ms-1)), lowWait},
		{"a third of a short wait", lockFault(convoy(9900*us), blocking(10, 8*ms, 3300*us)), yes("")},
		{"under a third", lockFault(convoy(9900*us), blocking(10, 8*ms, 3300*us-1)), lowWait},

		{"one shard", lockFault(long, shards(1), blocking(10, 95*ms, 49*ms)), lowWait},
		{"an eighth of a shard's wait", lockFault(long, shards(4), blocking(10, 19*ms, 3125*us)), yes("25ms")},
		{"under an eighth", lockFault(long, shards(4), blocking(10, 19*ms, 3125*us-1)), lowWait},
		{"blocked in one shard after another", lockFault(long, shards(4), blocking(10, 76500*us, 20*ms)), yes("")},
		{"longer than all shards take", lockFault(long, shards(4), blocking(10, 76500*us+1, 20*ms)), wrongLength},
	})
}

// TestLockConvoyDurationIsEstimatedFromWriteLatencies checks that the estimate is right although probe writes
// arrive at any moment of a convoy.
func TestLockConvoyDurationIsEstimatedFromWriteLatencies(t *testing.T) {
	const rounds = 1000
	for _, want := range []time.Duration{5 * ms, 10 * ms, 80 * ms} {
		usual, now, rng := ms/2, time.Duration(0), rand.New(rand.NewPCG(1, 2))
		var took []time.Duration
		j := convoyEvaluator{kvserver.LockConvoy{HoldNS: int64(want), PeriodNS: int64(150 * ms)}}
		for r := range rounds {
			now = time.Duration(r)*150*ms + time.Duration(rng.Int64N(int64(20*ms)))
			begin := time.Duration(r)*150*ms + 40*ms
			end := begin + want
			for now < end+20*ms {
				d := usual // the typical latency is all spent before the write reaches the lock
				if at := now + d; at >= begin && at < end {
					d += end - at
				}
				took = append(took, d)
				now += d + j.probeInterval()
			}
		}
		values := map[string]any{}
		_, bad := j.evaluate(lockSample{Writes: []time.Duration{usual}},
			lockSample{
				Writes: took, Duration: (rounds - 1) * 150 * ms,
				Locks: kvserver.Locks{ApplyWait: kvserver.Latency{Count: rounds, SumNS: rounds * int64(want)}},
			}, values)
		if got := time.Duration(values["p50_ns"].(int64)); (got-want).Abs() > 100*time.Microsecond+want/100 ||
			bad != "" {
			t.Errorf("convoy of %s: %s measured (%s)", want, got, bad)
		}
	}
}

func TestLockConvoyIsHealedOnceTheLockWaitIsLow(t *testing.T) {
	checkRows(t, judgeLockHeal, []row[lockSamples]{
		{"convoys continue", lockFault(convoy(80*ms), blocking(9, 75*ms, 75*ms)), no("9 writes were still blocked")},
		{"an eighth", lockFault(convoy(80*ms), blocking(0, 0, 9999*us)), yes("")},
		{"over an eighth", lockFault(convoy(80*ms), blocking(0, 0, 9999*us+1)), no("wait 10ms per period")},
		{"200 µs", lockFault(convoy(ms), blocking(0, 0, 199*us)), yes("")},
		{"over 200 µs", lockFault(convoy(ms), blocking(0, 0, 199*us+1)), no("wait 200µs per period")},
	})
}

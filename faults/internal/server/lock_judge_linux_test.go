package server

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"brownout/kvserver"
)

// TestLockFaultIsVerifiedOnlyIfLatencyAndLockMetricsBothMatch checks that both the client's latency and the target's
// lock metrics must match the request.
func TestLockFaultIsVerifiedOnlyIfLatencyAndLockMetricsBothMatch(t *testing.T) {
	const ms = time.Millisecond
	repeat := func(n int, d time.Duration) (out []time.Duration) {
		for range n {
			out = append(out, d)
		}
		return out
	}
	metric := func(n int64, each time.Duration) kvserver.Latency {
		return kvserver.Latency{Count: n, SumNS: n * int64(each)}
	}
	hold := func(share float64) lockEvaluator {
		return holdEvaluator{kvserver.LockHold{AddNS: int64(10 * ms), Which: "apply", Share: share}}
	}
	convoy := convoyEvaluator{kvserver.LockConvoy{HoldNS: int64(10 * ms), PeriodNS: int64(100 * ms), Contenders: 2}}
	baseline := lockSample{writes: repeat(50, 2*ms), locks: kvserver.Locks{ApplyHold: metric(50, ms/10)}}
	for _, tt := range []struct {
		name    string
		judge   lockEvaluator
		current lockSample
		want    string // part of the expected deviation; "" if the fault must be verified
	}{
		{
			"as asked", hold(100),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)}},
			"",
		},
		{
			"behind another's turn", hold(100),
			lockSample{writes: repeat(50, 22*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)}},
			"",
		},
		{"the account only", hold(100), lockSample{
			writes: repeat(50, 2*ms),
			locks:  kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, "expected 7.5ms to 70ms"},
		{
			"clients only", hold(100),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(80, ms/10)}},
			"mean hold time",
		},
		{"half of it", hold(100), lockSample{
			writes: repeat(50, 7*ms),
			locks:  kvserver.Locks{ApplyHold: metric(80, 5*ms)},
		}, "expected 7.5ms to 70ms"},
		{"another slowness beside it", hold(100), lockSample{
			writes: repeat(50, 120*ms),
			locks:  kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, "expected 7.5ms to 70ms"},
		{"a queue before it", hold(100), lockSample{
			duration: 850 * ms, writes: repeat(50, 120*ms),
			locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, ""},
		{"a queue before one that is held for too long", hold(100), lockSample{
			duration: 2 * time.Second,
			writes:   repeat(50, 220*ms), locks: kvserver.Locks{ApplyHold: metric(80, 25*ms)},
		}, "mean hold time"},
		{"another slowness beside it, the lock mostly free", hold(100), lockSample{
			duration: 4 * time.Second,
			writes:   repeat(50, 120*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, "expected 7.5ms to 70ms"},
		{"nothing came through", hold(100), lockSample{}, "no request"},
		{"a fifth", hold(20), lockSample{
			writes: append(repeat(40, 2*ms), repeat(10, 12*ms)...),
			locks:  kvserver.Locks{ApplyHold: metric(50, 2*ms)},
		}, ""},
		{
			"all instead of a fifth", hold(20),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(50, 10*ms)}},
			"mean hold time",
		},

		{"a convoy", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 28*ms)...),
			locks: kvserver.Locks{ApplyWait: metric(100, 3*ms)},
		}, ""},
		{"its account only", convoy, lockSample{
			duration: time.Second, writes: repeat(100, 2*ms),
			locks: kvserver.Locks{ApplyWait: metric(100, 3*ms)},
		}, "only 0 writes were blocked"},
		{
			"its clients only", convoy,
			lockSample{duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 28*ms)...)},
			"apply lock wait",
		},
		{"too seldom", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(3, 28*ms)...),
			locks: kvserver.Locks{ApplyWait: metric(100, 3*ms)},
		}, "only 3 writes were blocked"},
		{"too long", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 90*ms)...),
			locks: kvserver.Locks{ApplyWait: metric(100, 9*ms)},
		}, "tolerance"},
		{"from one lock to the next", convoy, lockSample{duration: time.Second, writes: append(repeat(90, 2*ms),
			repeat(10, 35*ms)...), locks: kvserver.Locks{Shards: 4, ApplyWait: metric(15, ms)}}, ""},
		{"longer than through all locks", convoy, lockSample{duration: time.Second, writes: append(repeat(90, 2*ms),
			repeat(10, 47*ms)...), locks: kvserver.Locks{Shards: 4, ApplyWait: metric(15, ms)}}, "tolerance"},
		{"no lock waited for", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 9*ms)...),
			locks: kvserver.Locks{Shards: 4, ApplyWait: metric(5, ms)},
		}, "apply lock wait"},
		{"shared among locks", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 9*ms)...),
			locks: kvserver.Locks{Shards: 4, ApplyWait: metric(100, ms)},
		}, ""},
	} {
		why, bad := tt.judge.evaluate(baseline, tt.current, map[string]any{})
		if (bad == "") != (tt.want == "") || !strings.Contains(bad, tt.want) {
			t.Errorf("%s: %q (%s), want %q", tt.name, bad, why, tt.want)
		}
	}
	for _, tt := range []struct {
		name    string
		judge   lockEvaluator
		current lockSample
		want    bool
	}{
		{"no more hold", hold(100), baseline, true},
		{
			"hold time is still", hold(100),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)}},
			false,
		},
		{"still slow", hold(100), lockSample{writes: repeat(50, 12*ms), locks: baseline.locks}, false},
		{"no more convoy", convoy, baseline, true},
		{"still a convoy", convoy, lockSample{
			duration: 300 * ms, writes: append(repeat(20, 2*ms), repeat(3, 28*ms)...),
			locks: kvserver.Locks{ApplyWait: metric(30, 3*ms)},
		}, false},
	} {
		if bad := tt.judge.checkHealed(baseline, tt.current); (bad == "") != tt.want {
			t.Errorf("%s: %q", tt.name, bad)
		}
	}
}

// TestLockMetricsDeltaHandlesCountersResetByRestart checks the metrics of a restarted node, whose counters begin at 0.
func TestLockMetricsDeltaHandlesCountersResetByRestart(t *testing.T) {
	was := kvserver.Locks{ApplyHold: kvserver.Latency{Count: 100, SumNS: 1000}, ReadWait: kvserver.Latency{Count: 5, SumNS: 50}}
	now := kvserver.Locks{ApplyHold: kvserver.Latency{Count: 7, SumNS: 70}, ReadWait: kvserver.Latency{Count: 8, SumNS: 110}}
	got := lockMetricsSince(now, was)
	if meanLatency(got.ApplyHold) != 10 || meanLatency(got.ReadWait) != 20 || meanLatency(got.ApplyWait) != 0 {
		t.Errorf("%+v", got)
	}
}

// TestLockConvoyLengthIsEstimatedFromWritesThatArriveMidway checks that the estimate is right although probe writes
// arrive at any moment of a convoy.
func TestLockConvoyLengthIsEstimatedFromWritesThatArriveMidway(t *testing.T) {
	const ms, rounds = time.Millisecond, 1000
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
		_, bad := j.evaluate(lockSample{writes: []time.Duration{usual}},
			lockSample{
				writes: took, duration: (rounds - 1) * 150 * ms,
				locks: kvserver.Locks{ApplyWait: kvserver.Latency{Count: rounds, SumNS: rounds * int64(want)}},
			}, values)
		if got := time.Duration(values["p50_ns"].(int64)); (got-want).Abs() > 100*time.Microsecond+want/100 ||
			bad != "" {
			t.Errorf("convoy of %s: %s measured (%s)", want, got, bad)
		}
	}
}

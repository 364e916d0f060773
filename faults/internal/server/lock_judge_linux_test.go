package server

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"brownout/kvserver"
)

// TestLockFaultMustShowInBothLatencyAndLockMetrics checks that both the client's latency and the target's
// lock metrics must match the request.
func TestLockFaultMustShowInBothLatencyAndLockMetrics(t *testing.T) {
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
			"latency and hold time as requested", hold(100),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)}},
			"",
		},
		{
			"a request also waits for another holder", hold(100),
			lockSample{writes: repeat(50, 22*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)}},
			"",
		},
		{"only the lock metrics show the hold", hold(100), lockSample{
			writes: repeat(50, 2*ms),
			locks:  kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, "expected 7.5ms to 70ms"},
		{
			"only the client latency shows the hold", hold(100),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(80, ms/10)}},
			"mean hold time",
		},
		{"half of the requested hold time", hold(100), lockSample{
			writes: repeat(50, 7*ms),
			locks:  kvserver.Locks{ApplyHold: metric(80, 5*ms)},
		}, "mean hold time"},
		{"latency is too high for the hold time", hold(100), lockSample{
			writes: repeat(50, 120*ms),
			locks:  kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, "expected 7.5ms to 70ms"},
		{"requests queue for a saturated lock", hold(100), lockSample{
			duration: 850 * ms, writes: repeat(50, 120*ms),
			locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, ""},
		{"a saturated lock is held for too long", hold(100), lockSample{
			duration: 2 * time.Second,
			writes:   repeat(50, 220*ms), locks: kvserver.Locks{ApplyHold: metric(80, 25*ms)},
		}, "mean hold time"},
		{"latency is too high while the lock is mostly free", hold(100), lockSample{
			duration: 4 * time.Second,
			writes:   repeat(50, 120*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)},
		}, "expected 7.5ms to 70ms"},
		{"no request completed", hold(100), lockSample{}, "no request"},
		{"a fifth of the requests is delayed", hold(20), lockSample{
			writes: append(repeat(40, 2*ms), repeat(10, 12*ms)...),
			locks:  kvserver.Locks{ApplyHold: metric(50, 2*ms)},
		}, ""},
		{
			"all requests are delayed instead of a fifth", hold(20),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(50, 10*ms)}},
			"mean hold time",
		},

		{"convoy as requested", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 28*ms)...),
			locks: kvserver.Locks{ApplyWait: metric(100, 3*ms)},
		}, ""},
		{"only the lock metrics show the convoy", convoy, lockSample{
			duration: time.Second, writes: repeat(100, 2*ms),
			locks: kvserver.Locks{ApplyWait: metric(100, 3*ms)},
		}, "only 0 writes were blocked"},
		{
			"only the client latency shows the convoy", convoy,
			lockSample{duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 28*ms)...)},
			"apply lock wait",
		},
		{"convoys are too rare", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(3, 28*ms)...),
			locks: kvserver.Locks{ApplyWait: metric(100, 3*ms)},
		}, "only 3 writes were blocked"},
		{"convoys are too long", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 90*ms)...),
			locks: kvserver.Locks{ApplyWait: metric(100, 9*ms)},
		}, "tolerance"},
		{"a write is blocked in one shard after another", convoy, lockSample{duration: time.Second, writes: append(repeat(90, 2*ms),
			repeat(10, 35*ms)...), locks: kvserver.Locks{Shards: 4, ApplyWait: metric(15, ms)}}, ""},
		{"a write is blocked for longer than all shards take", convoy, lockSample{duration: time.Second, writes: append(repeat(90, 2*ms),
			repeat(10, 47*ms)...), locks: kvserver.Locks{Shards: 4, ApplyWait: metric(15, ms)}}, "tolerance"},
		{"the metrics show too little lock wait", convoy, lockSample{
			duration: time.Second, writes: append(repeat(90, 2*ms), repeat(10, 9*ms)...),
			locks: kvserver.Locks{Shards: 4, ApplyWait: metric(5, ms)},
		}, "apply lock wait"},
		{"the convoy is spread over several shards", convoy, lockSample{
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
		{"hold is healed", hold(100), baseline, true},
		{
			"hold time is still raised", hold(100),
			lockSample{writes: repeat(50, 12*ms), locks: kvserver.Locks{ApplyHold: metric(80, 10*ms)}},
			false,
		},
		{"latency is still raised", hold(100), lockSample{writes: repeat(50, 12*ms), locks: baseline.locks}, false},
		{"convoy is healed", convoy, baseline, true},
		{"convoys continue", convoy, lockSample{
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

// TestLockConvoyDurationIsEstimatedFromWriteLatencies checks that the estimate is right although probe writes
// arrive at any moment of a convoy.
func TestLockConvoyDurationIsEstimatedFromWriteLatencies(t *testing.T) {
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

// A third of the requests is slow even without the fault, as on a busy host.
func TestLockHoldOnSomeRequestsIsVerifiedDespiteSlowRequestsInTheBaseline(t *testing.T) {
	const ms = time.Millisecond
	baseline := lockSample{writes: []time.Duration{ms, ms, ms, ms, 6 * ms, 6 * ms}}
	current := lockSample{
		writes: []time.Duration{ms, ms, ms, ms, 6 * ms, 6 * ms, 11 * ms, 11 * ms, 11 * ms, 11 * ms, 16 * ms, 16 * ms},
		locks:  kvserver.Locks{ApplyHold: kvserver.Latency{Count: 12, SumNS: int64(60 * ms)}},
	}
	hold := holdEvaluator{kvserver.LockHold{AddNS: int64(10 * ms), Which: "apply", Share: 50}}
	if why, bad := hold.evaluate(baseline, current, map[string]any{}); bad != "" {
		t.Errorf("not verified: %s: %s", bad, why)
	}
}

package server

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
	"brownout/kvserver"
)

func hold(add time.Duration) holdEvaluator {
	return holdEvaluator{kvserver.LockHold{AddNS: int64(add), Which: "apply", Share: 100}}
}

// Other variants of holding a lock for 10 ms.
var (
	holdReads  = holdEvaluator{kvserver.LockHold{AddNS: int64(10 * ms), Which: "read", Share: 100}}
	holdBoth   = holdEvaluator{kvserver.LockHold{AddNS: int64(10 * ms), Which: "both", Share: 100}}
	holdAFifth = holdEvaluator{kvserver.LockHold{AddNS: int64(10 * ms), Which: "apply", Share: 20}}
)

func slowWrites(addedHold, addedLatency time.Duration) func(*lockSample) {
	return func(l *lockSample) {
		l.Locks.ApplyHold = metric(80, 100*us+addedHold)
		l.Writes = repeat(5, 2*ms+addedLatency)
	}
}

func slowReads(addedHold, addedLatency time.Duration) func(*lockSample) {
	return func(l *lockSample) {
		l.Locks.ReadHold = metric(80, 50*us+addedHold)
		l.Reads = repeat(5, ms+addedLatency)
	}
}

func held(requested, addedHold, addedLatency time.Duration) lockSamples {
	return lockFault(hold(requested), slowWrites(addedHold, addedLatency))
}

func TestLockHoldMustShowInBothLatencyAndLockMetrics(t *testing.T) {
	wrongHold, wrongLatency := no("writes: mean hold time"), no("writes: latency")
	oneSlowWrite := func(l *lockSample) { l.Writes[0] += 10 * ms }
	checkFault(t, judgeLock, nil, []row[lockSamples]{
		{
			"a request also waits for another holder", held(10*ms, 10*ms, 20*ms),
			yes("n1: write latency +20ms (p50, n=5), mean lock hold time +10ms (requested +10ms, n=80)").
				with(values{"p50_ns": int64(20 * ms), "hold_ns": int64(10 * ms), "n": 5, "turns": int64(80)}),
		},
		{"no effect", held(10*ms, 0, 0), wrongHold},
		{"only in the lock metrics", held(10*ms, 10*ms, 0), no("expected 7.5ms to 70ms")},
		{"only in the latency", held(10*ms, 0, 10*ms), wrongHold},
		{"no request completed", lockFault(hold(10*ms), completed(0, 0)), no("no request")},

		{"hold 10% short", held(10*ms, 9*ms, 10*ms), yes("")},
		{"hold over 10% short", held(10*ms, 9*ms-1, 10*ms), wrongHold},
		{"hold 25% long", held(10*ms, 12500*us, 10*ms), yes("")},
		{"hold over 25% long", held(10*ms, 12500*us+1, 10*ms), wrongHold},
		{"hold 60 µs short", held(400*us, 340*us, ms), yes("")},
		{"hold over 60 µs short", held(400*us, 340*us-1, ms), wrongHold},
		{"no effect of a short hold", held(60*us, 0, 0), wrongHold},
		{"half of a short hold", held(60*us, 30*us, 0), yes("")},
		{"under half of a short hold", held(60*us, 30*us-1, 0), wrongHold},
		{"hold 1 ms long", held(400*us, 1400*us, ms), yes("")},
		{"hold over 1 ms long", held(400*us, 1400*us+1, ms), wrongHold},

		{"latency 25% low", held(10*ms, 10*ms, 7500*us), yes("")},
		{"latency over 25% low", held(10*ms, 10*ms, 7500*us-1), wrongLatency},
		{"latency 150 µs low", held(400*us, 400*us, 250*us), yes("")},
		{"latency over 150 µs low", held(400*us, 400*us, 250*us-1), wrongLatency},
		{"latency of four holds and 30 ms", held(10*ms, 10*ms, 70*ms), yes("")},
		{"even more latency", held(10*ms, 10*ms, 70*ms+1), wrongLatency},

		{"a fifth of the requests", lockFault(holdAFifth, slowWrites(2*ms, 0), oneSlowWrite), yes("p90")},
		{"all instead of a fifth", lockFault(holdAFifth, slowWrites(10*ms, 10*ms)), wrongHold},
		{"reads", lockFault(holdReads, slowReads(10*ms, 10*ms)), yes("n1: read latency +10ms")},
		{"both", lockFault(holdBoth, slowReads(10*ms, 10*ms), slowWrites(10*ms, 10*ms)), yes("")},
		{"writes instead of both", lockFault(holdBoth, slowWrites(10*ms, 10*ms)), no("reads: mean hold time")},
	})
}

func TestSaturatedLockHasNoLatencyLimit(t *testing.T) {
	queue := slowWrites(9900*us, 120*ms) // the lock is held for 800 ms in total
	checkFault(t, judgeLock, nil, []row[lockSamples]{
		{"held over 80% of the time", lockFault(hold(10*ms), queue, lasting(999*ms)), yes("saturated: it is held 80%")},
		{"held 80% of the time", lockFault(hold(10*ms), queue, lasting(1000*ms)), no("expected 7.5ms to 70ms")},
		{"spread over two shards", lockFault(hold(10*ms), queue, lasting(999*ms), shards(2)), no("expected 7.5ms")},
		{"held for too long", lockFault(hold(5*ms), queue, lasting(999*ms)), no("mean hold time")},
		{"no time has passed", lockFault(hold(10*ms), queue, lasting(0)), unknown(run.CauseTooShort, "expected")},
	})

	_, answer, _ := judgeLock(lockFault(hold(10*ms), slowWrites(10*ms, 40*ms), lasting(900*ms)), nil)
	if !answer.Yes || strings.Contains(answer.Why, "saturated") {
		t.Errorf("a busy lock with a short queue: %+v", answer)
	}
}

// A third of the requests is slow even without the fault, as on a busy host.
func TestLockHoldOnSomeRequestsIsVerifiedDespiteSlowRequestsInTheBaseline(t *testing.T) {
	baseline := lockSample{Writes: []time.Duration{ms, ms, ms, ms, 6 * ms, 6 * ms}}
	current := lockSample{
		Writes: []time.Duration{ms, ms, ms, ms, 6 * ms, 6 * ms, 11 * ms, 11 * ms, 11 * ms, 11 * ms, 16 * ms, 16 * ms},
		Locks:  kvserver.Locks{ApplyHold: kvserver.Latency{Count: 12, SumNS: int64(60 * ms)}},
	}
	hold := holdEvaluator{kvserver.LockHold{AddNS: int64(10 * ms), Which: "apply", Share: 50}}
	if why, bad := hold.evaluate(baseline, current, map[string]any{}); bad != "" {
		t.Errorf("not verified: %s: %s", bad, why)
	}
}

func TestLockHoldIsHealedOnceHoldTimeAndLatencyAreBack(t *testing.T) {
	stillHeld, stillSlow := no("n1: lock hold time is still"), no("n1: request latency is still")
	checkRows(t, judgeLockHeal, []row[lockSamples]{
		{"half of both", held(20*ms, 10*ms, 10*ms), yes("")},
		{"over half of the hold", held(20*ms, 10*ms+1, 0), stillHeld},
		{"over half of the latency", held(20*ms, 0, 10*ms+1), stillSlow},
		{"both floors", held(100*us, 100*us, 5*ms), yes("")},
		{"over 100 µs of hold", held(100*us, 100*us+1, 0), stillHeld},
		{"over 5 ms of latency", held(100*us, 0, 5*ms+1), stillSlow},
		{"over half of a fifth", lockFault(holdAFifth, slowWrites(ms+1, 0)), stillHeld},
		{"the read lock is still held", lockFault(holdReads, slowReads(10*ms, 0)), stillHeld},
		{"reads are still slow", lockFault(holdBoth, slowReads(0, 10*ms)), stillSlow},
		{"reads were not its target", lockFault(hold(10*ms), slowReads(10*ms, 10*ms)), yes("")},
	})
}

package server

import (
	"testing"
	"time"

	"brownout/internal/run"
	"brownout/kvserver"
)

func metric(n int64, each time.Duration) kvserver.Latency {
	return kvserver.Latency{Count: n, SumNS: n * int64(each)}
}

// lockFault returns ten seconds of samples in which a node behaves as at its baseline, except for the changes.
func lockFault(e lockEvaluator, changes ...func(*lockSample)) lockSamples {
	baseline := lockSample{
		Reads: repeat(5, ms), Writes: repeat(5, 2*ms), Duration: 10 * time.Second,
		Locks: kvserver.Locks{ApplyHold: metric(80, 100*us), ReadHold: metric(80, 50*us), ApplyWait: metric(80, us)},
	}
	current := baseline
	for _, change := range changes {
		change(&current)
	}
	return lockSamples{e, []lockNode{{"n1", baseline, current}}}
}

func lasting(d time.Duration) func(*lockSample) { return func(l *lockSample) { l.Duration = d } }
func shards(n int) func(*lockSample)            { return func(l *lockSample) { l.Locks.Shards = n } }

func completed(writes, reads int) func(*lockSample) {
	return func(l *lockSample) {
		l.Writes = l.Writes[:writes]
		l.Reads = l.Reads[:reads]
	}
}

func TestShortMeasurementIsNoEvidenceAgainstALockFault(t *testing.T) {
	tooShort := unknown(run.CauseTooShort, " in only ").with(values{"needs_for_ns": int64(2 * time.Second)})
	checkFault(t, judgeLock, nil, []row[lockSamples]{
		{"eight hold times", lockFault(hold(10*ms), lasting(80*ms)), no("n1: writes: mean hold time")},
		{"under eight hold times", lockFault(hold(10*ms), lasting(80*ms-1)), tooShort},
		{"four periods", lockFault(convoy(30*ms), lasting(800*ms)), no("n1: only 0 writes")},
		{"under four periods", lockFault(convoy(30*ms), lasting(800*ms-1)), tooShort},
		{"short but as requested", lockFault(hold(10*ms), slowWrites(10*ms, 10*ms), lasting(50*ms)), yes("")},
	})
}

func TestLockHealNeedsFiveReadsAndWrites(t *testing.T) {
	starved := unknown(run.CauseProbeStarved, "fewer than 5")
	checkRows(t, judgeLockHeal, []row[lockSamples]{
		{
			"five of each", lockFault(hold(ms)),
			yes("mean lock hold time 100µs").
				with(values{"write_p50_ns": int64(2 * ms), "hold_ns": int64(100 * us), "wait_ns": int64(us), "n": 5}),
		},
		{"four writes", lockFault(hold(ms), completed(4, 5)), starved},
		{"four reads", lockFault(hold(ms), completed(5, 4)), starved},
		{"no write", lockFault(hold(ms), completed(0, 5)), no("n1: no write or no read")},
		{"no read", lockFault(hold(ms), completed(5, 0)), no("n1: no write or no read")},
		{"one slow write", lockFault(hold(ms), slowWrites(0, time.Second), completed(1, 5)), no("latency is still")},
	})
}

// The counters of a restarted node begin at 0.
func TestLockMetricsDeltaHandlesCountersResetByRestart(t *testing.T) {
	locks := func(l kvserver.Latency) kvserver.Locks {
		return kvserver.Locks{ApplyWait: l, ApplyHold: l, ReadWait: l, ReadHold: l}
	}
	for _, tt := range []struct{ now, want int64 }{{8, 3}, {5, 0}, {4, 4}} {
		if got := lockMetricsSince(locks(metric(tt.now, ms)), locks(metric(5, ms))); got != locks(metric(tt.want, ms)) {
			t.Errorf("from 5 to %d: %+v, want %d of each", tt.now, got, tt.want)
		}
	}
}

package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

func lockQueueValues(maxWait int64, share, busy float64) map[string]any {
	return map[string]any{
		run.LockWaitKey: ms, run.MaxLockWaitKey: maxWait, run.LockWaitShareKey: share, run.LockBusyKey: busy,
	}
}

func TestLockWaitExcusesOnlyTheFailuresThatItExplains(t *testing.T) {
	queue := lockQueueValues
	const limit = "p50 in recovery < 5ms" // the puts take 10 ms
	for _, tt := range []struct {
		name, expect string
		measured     map[string]any
		closed       bool
		want         run.Reason
	}{
		{"no queue", limit, nil, false, run.ExpectationMissed},
		{"one long wait", limit, queue(6*ms, 10, 10), false, run.DelayExceeded},
		{"many short waits", limit, queue(ms, 55, 10), false, run.DelayExceeded},
		{"too little of either", limit, queue(4*ms, 45, 79), false, run.ExpectationMissed},
		{"the backlog of an open loop", limit, queue(4*ms, 45, 80), false, run.DelayExceeded},
		{"a closed loop has none", limit, queue(4*ms, 45, 100), true, run.ExpectationMissed},
		{"another period", "p50 in baseline < 500us", queue(9*ms, 90, 100), false, run.ExpectationMissed},
		{"met despite the queue", "p50 in recovery < 11ms", queue(9*ms, 90, 100), false, run.AllChecksPassed},
	} {
		j := newPassingJudgement(t, withParsedExpectation(t, tt.expect),
			withRecordedEvent(run.Event{T: 4 * s, Type: run.FaultFired, Fault: "f1"}),
			withHealedFault("disk.delay", run.EffectVerified, tt.measured))
		j.res.Faults[0].Start = 4 * s
		j.res.Faults[0].End = 8 * s
		j.rec.Plan.Load.Closed = tt.closed

		j.decideVerdict()
		if j.res.Reason != tt.want {
			t.Errorf("%s: %s (%s), want %s", tt.name, j.res.Reason, j.res.Why, tt.want)
		}
	}
}

func TestLockWaitExcusesLostRequestsOnlyIfTheyTimedOutInItsQueue(t *testing.T) {
	const noErrors, throughput = "errors in recovery = 0", "throughput in recovery > 80/s"
	timedOut := func(due int64) history.Op { return judgetest.OnTimeOp(history.Put, history.Unknown, due, due+s) }
	rejected := func(due int64) history.Op { return judgetest.OnTimeOp(history.Put, history.Fail, due, due+s) }

	for _, tt := range []struct {
		name, expect string
		lost         func(due int64) history.Op
		measured     map[string]any
		want         run.Reason
	}{
		{"timeouts, mostly in the queue", noErrors, timedOut, lockQueueValues(ms, 51, 10), run.DelayExceeded},
		{"timeouts, half in the queue", noErrors, timedOut, lockQueueValues(ms, 50, 10), ""},
		{"errors of the store", noErrors, rejected, lockQueueValues(ms, 90, 100), ""},
		{"throughput at a saturated lock", throughput, timedOut, lockQueueValues(ms, 10, 80), run.DelayExceeded},
		{"throughput at a lock with idle time", throughput, timedOut, lockQueueValues(ms, 10, 79), ""},
	} {
		ops := slices.Concat(judgetest.OkPutsEvery10ms(0, 5*s, ms), judgetest.OkPutsEvery10ms(6500*ms, 8*s, ms))
		for due := 5 * s; due < 6500*ms; due += 10 * ms {
			ops = append(ops, tt.lost(due))
		}
		j := newSmallJudgement(judgetest.NewSmallRecord(t, ops...))
		withRecordedEvent(run.Event{T: 4 * s, Type: run.FaultFired, Fault: "f1"})(j)
		withHealedFault("disk.delay", run.EffectVerified, tt.measured)(j)
		j.res.Faults[0].Start = 4 * s
		j.res.Faults[0].End = 8 * s

		judgetest.AssertEqual(t, tt.name, j.findInterference(parsedExpectationOf(t, tt.expect), run.Fail).Reason,
			tt.want)
	}
}

package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// The limit must be met once the time lost to the starvation has been subtracted.
func TestCPUStarvationExplainsAMissedExpectationOnlyIfItWouldOtherwiseBeMet(t *testing.T) {
	const open, closed = false, true
	baseline := judgetest.OkPutsEvery10ms(0, 4*s, ms)
	slow := judgetest.OkPutsEvery10ms(4*s, 8*s, 10*ms)
	queued := judgetest.OkPutsEvery10ms(4*s, 8*s, ms)
	for i := range queued {
		queued[i].Return += int64(i) * 5 * ms
	}
	stuck := judgetest.OkPutsEvery10ms(4*s, 8*s, 20*s)
	lateTimeouts := judgetest.PutsWithTimeouts(6*s, 30, 2)
	inBaseline, inRecovery, briefly := run.Span{Start: 0, End: 4 * s}, run.Span{Start: 4 * s, End: 8 * s}, run.Span{Start: 4 * s, End: 5500 * ms}
	for _, tt := range []struct {
		name, expect string
		closedLoop   bool
		recovery     []history.Op
		starved      run.Span
		want         bool
	}{
		{"an open loop loses all of the time", "p50 in recovery < 1ms", open, slow, inRecovery, true},
		{"starved in another period", "p50 in recovery < 5x baseline", open, slow, inBaseline, false},
		{"a lower limit and a starved reference", "p50 in recovery > 15x baseline", open, slow, run.Span{Start: 0, End: 2 * s}, true},
		{"a lower limit without a reference", "p50 in recovery > 15ms", open, slow, inRecovery, false},
		{"latencies far beyond the starvation", "p50 in recovery < 1s", open, stuck, inRecovery, false},
		{"timeouts after the starvation", "errors in recovery = 0", open, lateTimeouts, briefly, false},
		{"a closed loop is twice as slow", "p50 in recovery < 6ms", closed, slow, inRecovery, true},
		{"a closed loop is no more than twice as slow", "p50 in recovery < 4ms", closed, slow, inRecovery, false},
		{"a closed loop with a starved reference", "p50 in recovery > 15x baseline", closed, slow, inBaseline, true},
		{"the due operations would meet the rate", "throughput in recovery > 90/s", open, queued, inRecovery, true},
		{"the due operations would miss the rate", "throughput in recovery > 200/s", open, queued, inRecovery, false},
		{"a closed loop has no schedule", "throughput in recovery > 90/s", closed, stuck, inRecovery, false},
	} {
		rec := judgetest.NewSmallRecord(t, slices.Concat(baseline, tt.recovery)...)
		rec.Plan.Load.Closed = tt.closedLoop
		judgetest.AddHostPhase(rec,
			judgetest.CPUIntervalWithUse(tt.starved.Start, tt.starved.End, judgetest.SaturatedByTestbed))
		j := newSmallJudgement(rec)
		p := parsedExpectationOf(t, tt.expect)
		if e := j.evaluate(p); e.Verdict != run.Fail {
			t.Errorf("%s: %s as measured (%s), want a failure", tt.name, e.Verdict, e.Why)
		}
		got := j.findInterference(p, run.Fail).Why != ""
		judgetest.AssertEqual(t, tt.name, got, tt.want)
		got = j.findInterference(p, run.Pass).Why != ""
		judgetest.AssertEqual(t, tt.name+": a pass is excused", got, false)
	}
}

// The busier of the host's CPUs and the testbed's CPUs decide.
func TestLowerRateIsAdvisedInsteadOfMoreClientsIfCPUsAreBusy(t *testing.T) {
	const more = "use more clients (workload.load.clients) or a lower rate"
	for _, tt := range []struct {
		name          string
		host, testbed float64 // idle fractions
		want          string
	}{
		{"idle time at the limit", 0.35, 0.35, more},
		{"the host is busier", 0.25, 0.5, "use a lower rate, as the CPUs were 75 % busy"},
		{"the testbed's CPUs are busier", 0.5, 0.25, "use a lower rate, as the testbed's CPUs were 75 % busy"},
		{"both are equally busy", 0.25, 0.25, "use a lower rate, as the testbed's CPUs were 75 % busy"},
	} {
		part := judgetest.CPUIntervalWithUse(0, 1, run.CPUUse{Idle: tt.host})
		part.ConfinedCPUUse = &run.CPUUse{Idle: tt.testbed}
		rec := judgetest.AddHostPhase(judgetest.NewSmallRecord(t), part,
			judgetest.CPUIntervalWithUse(1, 2, judgetest.SaturatedByTestbed))
		judgetest.AssertEqual(t, tt.name, clientWaitAdvice(rec, []run.Span{{Start: 0, End: 1}}), tt.want)
		judgetest.AssertEqual(t, tt.name+", in an unmeasured period",
			clientWaitAdvice(rec, []run.Span{{Start: 5, End: 6}}),
			more)
	}
}

func TestMoreClientsHelpOnlyIfOperationsWaitedAndCPUsWereIdle(t *testing.T) {
	for _, tt := range []struct {
		name   string
		wait   int64
		change func(*record.Record)
		want   bool
	}{
		{"no operation waited", 0, func(*record.Record) {}, false},
		{"an operation waited", s, func(*record.Record) {}, true},
		{"the pool was never full", s, func(rec *record.Record) { rec.Testbed.Load.Pool = &run.PoolData{} }, false},
		{"busy CPUs", s, func(rec *record.Record) {
			judgetest.AddHostPhase(rec, judgetest.CPUIntervalWithUse(0, s, judgetest.SaturatedByTestbed))
		}, false},
		{"an unsent operation", 0, func(rec *record.Record) { rec.History.AnyUnsent = true }, true},
		{"a dropped operation", 0, func(rec *record.Record) { rec.Dropped.Add(&history.Op{}) }, true},
	} {
		rec := judgetest.NewSmallRecord(t,
			history.Op{Kind: history.Put, Outcome: history.OK, Call: tt.wait, Return: tt.wait + ms})
		rec.Plan.Load.Clients = 1
		rec.Testbed.Load = &run.LoadData{MinStallNS: ms}
		tt.change(rec)
		judgetest.AssertEqual(t, tt.name, moreClientsWouldHelp(rec), tt.want)
	}
}

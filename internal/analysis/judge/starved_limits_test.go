package judge

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// saturatedByTestbed is the CPU use of a starved testbed, under which a closed-loop load loses half of its time.
var saturatedByTestbed = run.CPUUse{Testbed: 0.375, Stolen: 0.125}

func cpuIntervalWithUse(from, to int64, use run.CPUUse) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: from, End: to}, Use: &use}
}

// addHostPhase adds the host's measurements of one phase to rec, and returns rec.
func addHostPhase(rec *record, parts ...run.HostCPUInterval) *record {
	rec.testbed.hostPhases = append(rec.testbed.hostPhases, hostPhaseData{HostData: run.HostData{CPUIntervals: parts}})
	return rec
}

// putsWithTimeouts returns n puts, one every 10 ms from the given time on. timeouts is how many of the first puts timed
// out.
func putsWithTimeouts(from, n int64, timeouts int) []history.Op {
	ops := okPutsEvery10ms(from, from+n*10*ms, ms)
	for i := range timeouts {
		ops[i].Outcome = history.Unknown
		ops[i].Error = "timeout"
	}
	return ops
}

func TestCPUStarvedIntervalsExplainAnOutageOnlyIfMostWritesTimedOut(t *testing.T) {
	read := okPutAt(3*s, ms)
	read.Kind = history.Get
	for _, tt := range []struct {
		name   string
		ops    []history.Op
		period run.Span // The testbed is starved from 2 s to 4 s.
		want   int64
	}{
		{"most writes time out", putsWithTimeouts(3*s, 3, 2), run.Span{Start: 0, End: 8 * s}, 2 * s},
		{"half of the writes time out", putsWithTimeouts(3*s, 4, 2), run.Span{Start: 0, End: 8 * s}, 0},
		{"reads do not count", append(putsWithTimeouts(3*s, 3, 2), read), run.Span{Start: 0, End: 8 * s}, 2 * s},
		{"earlier writes do not count", append(putsWithTimeouts(3*s, 3, 2), okPutAt(s, 2*s)), run.Span{Start: 0, End: 8 * s}, 2 * s},
		{"the period starts during the starvation", putsWithTimeouts(3*s, 3, 2), run.Span{Start: 3 * s, End: 8 * s}, s},
	} {
		rec := addHostPhase(newSmallRecord(t, tt.ops...), cpuIntervalWithUse(2*s, 4*s, saturatedByTestbed))
		assertEqual(t, tt.name, rec.newModel(rec.lossesThatBlockWrites(tt.period)).LostTime(tt.period), tt.want)
	}
}

func TestBaselineIsCPUStarvedOnlyIfOverATenthOfItsOperationsTimedOut(t *testing.T) {
	find := func(timeouts int, phase string) string {
		rec := newSmallRecord(t, putsWithTimeouts(3*s, 10, timeouts)...)
		addHostPhase(rec, cpuIntervalWithUse(2*s, 4*s, run.CPUUse{Testbed: 0.5, Stolen: 0.25}))
		_, why := rec.findStarvationInBaseline([]run.Phase{{Name: phase, End: 4 * s}})
		return why
	}
	assertEqual(t, "two timeouts", find(2, "baseline"),
		"the CPUs were saturated, 50 % by brownout itself, for 2s at 2s, and 20 % of the baseline's operations timed out")
	assertEqual(t, "one timeout", find(1, "baseline"), "")
	assertEqual(t, "no baseline", find(2, "warmup"), "")
}

func TestCPUStarvationExplainsAnUnverifiedFaultOnlyIfCloseInTime(t *testing.T) {
	for _, tt := range []struct {
		name  string
		fault run.Fault
		want  bool
	}{
		{"an unverified fault just after the timeouts", run.Fault{Start: 3500 * ms, End: 5 * s}, true},
		{"an unverified fault much later", run.Fault{Start: 6 * s, End: 7 * s}, false},
		{"a verified fault", run.Fault{Start: 3500 * ms, End: 5 * s, Bit: run.EffectVerified}, false},
		{"a fault that was never active", run.Fault{Start: 3 * s, End: 3 * s}, false},
	} {
		rec := newSmallRecord(t, putsWithTimeouts(3*s, 2, 2)...)
		addHostPhase(rec, cpuIntervalWithUse(2*s, 4*s, saturatedByTestbed))
		_, got := rec.findStarvationAtUnverifiedFault([]run.Fault{tt.fault})
		assertEqual(t, tt.name, got != "", tt.want)
	}
}

// The limit must be met once the time lost to the starvation has been subtracted.
func TestCPUStarvationExplainsAMissedExpectationOnlyIfItWouldOtherwiseBeMet(t *testing.T) {
	const open, closed = false, true
	baseline := okPutsEvery10ms(0, 4*s, ms)
	slow := okPutsEvery10ms(4*s, 8*s, 10*ms)
	queued := okPutsEvery10ms(4*s, 8*s, ms)
	for i := range queued {
		queued[i].Return += int64(i) * 5 * ms
	}
	stuck := okPutsEvery10ms(4*s, 8*s, 20*s)
	lateTimeouts := putsWithTimeouts(6*s, 30, 2)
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
		rec := newSmallRecord(t, slices.Concat(baseline, tt.recovery)...)
		rec.plan.Load.Closed = tt.closedLoop
		addHostPhase(rec, cpuIntervalWithUse(tt.starved.Start, tt.starved.End, saturatedByTestbed))
		j := newSmallJudgement(rec)
		p := parsedExpectationOf(t, tt.expect)
		if e, _ := j.evaluate(p); e.Verdict != run.Fail {
			t.Errorf("%s: %s as measured (%s), want a failure", tt.name, e.Verdict, e.Why)
		}
		got := j.findInterference(p, run.Fail).why != ""
		assertEqual(t, tt.name, got, tt.want)
		got = j.findInterference(p, run.Pass).why != ""
		assertEqual(t, tt.name+": a pass is excused", got, false)
	}
}

// The busier of the host's CPUs and the testbed's CPUs decide.
func TestLowerRateIsAdvisedInsteadOfMoreClientsIfCPUsAreBusy(t *testing.T) {
	const more = "use more clients or a lower rate"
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
		part := cpuIntervalWithUse(0, 1, run.CPUUse{Idle: tt.host})
		part.ConfinedCPUUse = &run.CPUUse{Idle: tt.testbed}
		rec := addHostPhase(newSmallRecord(t), part, cpuIntervalWithUse(1, 2, saturatedByTestbed))
		assertEqual(t, tt.name, rec.clientWaitAdvice([]run.Span{{Start: 0, End: 1}}), tt.want)
		assertEqual(t, tt.name+", in an unmeasured period", rec.clientWaitAdvice([]run.Span{{Start: 5, End: 6}}),
			more)
	}
}

func TestMoreClientsHelpOnlyIfOperationsWaitedAndCPUsWereIdle(t *testing.T) {
	for _, tt := range []struct {
		name   string
		wait   int64
		change func(*record)
		want   bool
	}{
		{"no operation waited", 0, func(*record) {}, false},
		{"an operation waited", s, func(*record) {}, true},
		{"the pool was never full", s, func(rec *record) { rec.testbed.load.Pool = &run.PoolData{} }, false},
		{"busy CPUs", s, func(rec *record) { addHostPhase(rec, cpuIntervalWithUse(0, s, saturatedByTestbed)) }, false},
		{"an unsent operation", 0, func(rec *record) { rec.history.anyUnsent = true }, true},
		{"a dropped operation", 0, func(rec *record) { rec.dropped.Add(&history.Op{}) }, true},
	} {
		rec := newSmallRecord(t,
			history.Op{Kind: history.Put, Outcome: history.OK, Call: tt.wait, Return: tt.wait + ms})
		rec.plan.Load.Clients = 1
		rec.testbed.load = &run.LoadData{MinStallNS: ms}
		tt.change(rec)
		assertEqual(t, tt.name, rec.moreClientsWouldHelp(), tt.want)
	}
}

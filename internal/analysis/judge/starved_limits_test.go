package judge

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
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

// The CPUs must be saturated, mostly by the testbed and not by other programs.
func TestTestbedIsCPUStarvedIfMainlyItsOwnWorkSaturatesTheCPUs(t *testing.T) {
	for _, tt := range []struct {
		name                         string
		idle, testbed, otherPrograms float64
		want                         bool
	}{
		{"just beyond both limits", 0.19, 0.31, 0, true},
		{"idle time at its limit", 0.20, 0.31, 0, false},
		{"the testbed's share at its limit", 0.19, 0.30, 0, false},
		{"other programs use as much", 0, 0.4, 0.4, true},
		{"other programs use more", 0, 0.4, 0.41, false},
	} {
		u := cpuUsage{CPUUse: run.CPUUse{Idle: tt.idle, Testbed: tt.testbed}, otherPrograms: tt.otherPrograms}
		assertEqual(t, tt.name, u.isStarved(), tt.want)
	}
}

func TestTimeLostToCPUStarvationIsCappedIfTestbedIsPinnedToSomeCPUs(t *testing.T) {
	all := run.CPUUse{Testbed: 0.75, Stolen: 0.25}
	assertEqual(t, "not confined", cpuUsage{CPUUse: all}.lostShare(), 1)
	assertEqual(t, "confined", cpuUsage{CPUUse: all, confined: true}.lostShare(), 0.9)
}

// CPU steal is ignored while a CPU fault is active.
func TestCPUUsageCoversOnlyTheCPUsThatTheTestbedMayUse(t *testing.T) {
	own := run.CPUUse{Testbed: 1}
	confined := cpuIntervalWithUse(s, 2*s, saturatedByTestbed)
	confined.ConfinedCPUUse = &own
	confined.ForeignCPU = 0.25
	rec := newSmallRecord(t)
	rec.plan.Faults = []plan.Fault{{ID: "f1", Kind: "cpu.contend"}}
	rec.events = []run.Event{{T: 5 * s, Type: run.FaultFired, Fault: "f1"}}
	got := rec.cpuUsages(hostPhaseData{HostData: run.HostData{CPUIntervals: []run.HostCPUInterval{
		{}, cpuIntervalWithUse(0, s, saturatedByTestbed), confined, cpuIntervalWithUse(5*s, 6*s, saturatedByTestbed),
	}}})
	assertEqual(t, "usages", got, []cpuUsage{
		{Span: run.Span{Start: 0, End: s}, CPUUse: saturatedByTestbed, host: saturatedByTestbed},
		{Span: run.Span{Start: s, End: 2 * s}, CPUUse: own, confined: true, host: saturatedByTestbed, otherPrograms: 0.25},
		{Span: run.Span{Start: 5 * s, End: 6 * s}, CPUUse: run.CPUUse{Testbed: 0.375}, host: saturatedByTestbed},
	})
}

func TestMeanCPUUsageIsWeightedByTime(t *testing.T) {
	got := meanCPUUsage([]cpuUsage{
		{
			run.Span{Start: 1, End: 2},
			run.CPUUse{Testbed: 0.5, Stolen: 0.25, Idle: 0.125},
			true,
			run.CPUUse{Testbed: 0.25, Idle: 0.5},
			1,
		},
		{Span: run.Span{Start: 2, End: 5}},
	})
	assertEqual(t, "a busy quarter", got, cpuUsage{
		run.Span{Start: 1, End: 5},
		run.CPUUse{Testbed: 0.125, Stolen: 0.0625, Idle: 0.03125},
		true,
		run.CPUUse{Testbed: 0.0625, Idle: 0.125},
		0.25,
	})
	assertEqual(t, "no intervals", meanCPUUsage(nil), cpuUsage{})
}

func TestHostCountsAsLightlyLoadedIfAllWorkFitsOnOneCPU(t *testing.T) {
	for _, tt := range []struct {
		name string
		cpus int
		idle float64
		want bool
	}{
		{"half of one CPU", 4, 0.875, true},
		{"one whole CPU", 4, 0.75, false},
		{"idle time at the limit", 1, 0.2, false},
		{"an unknown number of CPUs", 0, 0.875, false},
	} {
		rec := addHostPhase(newSmallRecord(t),
			cpuIntervalWithUse(0, s, run.CPUUse{Idle: tt.idle}), cpuIntervalWithUse(s, 2*s, saturatedByTestbed))
		rec.manifest.Host.CPUs = tt.cpus
		assertEqual(t, tt.name, rec.fitsOnOneCPU([]run.Span{{Start: 0, End: s}}), tt.want)
	}
}

// It is enough that the phase was starved of CPU time on average.
func TestAllIntervalsOfAPhaseCountAsCPUStarvedIfItsAverageIs(t *testing.T) {
	full := run.CPUUse{Testbed: 1}
	idle := run.CPUUse{Idle: 1}
	almostFull := run.CPUUse{Idle: 0.25}
	rec := newSmallRecord(t)
	addHostPhase(rec, cpuIntervalWithUse(2*s, 3*s, full), cpuIntervalWithUse(3*s, 4*s, almostFull))
	addHostPhase(rec, cpuIntervalWithUse(0, s, full), cpuIntervalWithUse(s, 2*s, idle))
	assertEqual(t, "intervals", rec.findStarvedIntervals(), []cpuUsage{
		{Span: run.Span{Start: 0, End: s}, CPUUse: full, host: full},
		{Span: run.Span{Start: 2 * s, End: 3 * s}, CPUUse: full, host: full},
		{Span: run.Span{Start: 3 * s, End: 4 * s}, CPUUse: run.CPUUse{Testbed: 0.5, Idle: 0.125}, host: almostFull},
	})
}

// The overlap must be at least half of the starved interval, or half of the period.
func TestCPUStarvationAffectsAPeriodOnlyIfTheyOverlapByHalf(t *testing.T) {
	rec := addHostPhase(newSmallRecord(t), cpuIntervalWithUse(2*s, 4*s, saturatedByTestbed))
	for period, want := range map[run.Span]int{
		{Start: 3 * s, End: 9 * s}:         1,
		{Start: 3*s + 1, End: 9 * s}:       0,
		{Start: 3900 * ms, End: 4100 * ms}: 1,
		{Start: 3900 * ms, End: 4101 * ms}: 0,
	} {
		assertEqual(t, spanText(period), len(rec.starvedIntervalsIn([]run.Span{period})), want)
	}
}

// More than half of the operation's time must lie within the starvation.
func TestCPUStarvationExplainsOnlyFailedOperationsThatMostlyOverlapIt(t *testing.T) {
	for _, tt := range []struct {
		name         string
		outcome      history.Outcome
		call, finish int64 // The testbed is starved until 2 s, and the timeout is 1 s.
		message      string
		want         bool
	}{
		{"a success after a redirect", history.OK, 0, s, "not leader", false},
		{"unsent during the starvation", history.Fail, 2*s - 1, 2*s - 1, "busy", true},
		{"unsent after the starvation", history.Fail, 2 * s, 2 * s, "busy", false},
		{"no reply for half of the timeout", history.Unknown, 0, 500 * ms, "reset", true},
		{"no reply for less", history.Unknown, 0, 500*ms - 1, "reset", false},
		{"just over half in the starvation", history.Unknown, s, 3*s - 1, "timeout", true},
		{"exactly half in the starvation", history.Unknown, s, 3 * s, "timeout", false},
	} {
		o := okPutAt(tt.call, tt.finish-tt.call)
		o.Outcome = tt.outcome
		o.Error = tt.message
		assertEqual(t, tt.name, newSmallRecord(t).failedByStarvation(&o, []run.Span{{Start: 0, End: 2 * s}}),
			tt.want)
	}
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
		assertEqual(t, tt.name, rec.timeWritesWereStarved(tt.period), tt.want)
	}
}

func TestBaselineIsCPUStarvedOnlyIfOverATenthOfItsOperationsTimedOut(t *testing.T) {
	find := func(timeouts int, phase string) (noiseMeasurement, bool) {
		rec := newSmallRecord(t, putsWithTimeouts(3*s, 10, timeouts)...)
		addHostPhase(rec, cpuIntervalWithUse(2*s, 4*s, run.CPUUse{Testbed: 0.5, Stolen: 0.25}))
		return rec.findStarvationInBaseline([]run.Phase{{Name: phase, End: 4 * s}})
	}
	got, ok := find(2, "baseline")
	assertEqual(t, "two timeouts", ok, true)
	assertEqual(t, "measurement", got, noiseMeasurement{
		run.NoiseCause{
			Metric: testbedCPUMetric, Period: "from 2s to 4s", Start: 2 * s, End: 4 * s, Share: 0.75,
			Limit: 0.3,
		},
		"the CPUs were saturated for 2s from 2s to 4s: brownout itself used 50 % of their time " +
			"and CPU steal was 25 % (limit 30 % together), and 20 % of the baseline's operations timed out",
	})
	_, ok = find(1, "baseline")
	assertEqual(t, "one timeout", ok, false)
	got, _ = find(2, "warmup")
	assertEqual(t, "no baseline", got, noiseMeasurement{})
	got, _ = newSmallRecord(t).findStarvationInBaseline([]run.Phase{{Name: "baseline", End: 4 * s}})
	assertEqual(t, "no starvation", got, noiseMeasurement{})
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
		assertEqual(t, tt.name, got, tt.want)
	}
}

// The limit must be met once the time lost to the starvation has been subtracted.
func TestCPUStarvationExplainsAMissedExpectationOnlyIfItWouldOtherwiseBeMet(t *testing.T) {
	const open, closed = false, true
	baseline := okPutsEvery10ms(0, 4*s, ms)
	slow := okPutsEvery10ms(4*s, 8*s, 10*ms)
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
		{"the backlog of an open loop drains", "p50 in recovery < 1ms", open, slow, briefly, true},
		{"starved in another period", "p50 in recovery < 5x baseline", open, slow, inBaseline, false},
		{"a lower limit and a starved reference", "p50 in recovery > 15x baseline", open, slow, run.Span{Start: 0, End: 2 * s}, true},
		{"a lower limit without a reference", "p50 in recovery > 15ms", open, slow, inRecovery, false},
		{"latencies far beyond the starvation", "p50 in recovery < 1s", open, stuck, inRecovery, false},
		{"timeouts while the backlog drains", "errors in recovery = 0", open, lateTimeouts, briefly, true},
		{"a closed loop has no backlog", "errors in recovery = 0", closed, lateTimeouts, briefly, false},
		{"a closed loop is twice as slow", "p50 in recovery < 6ms", closed, slow, inRecovery, true},
		{"a closed loop is no more than twice as slow", "p50 in recovery < 4ms", closed, slow, inRecovery, false},
		{"a closed loop with a starved reference", "p50 in recovery > 15x baseline", closed, slow, inBaseline, true},
		{"the due operations would meet the rate", "throughput in recovery > 90/s", open, stuck, inRecovery, true},
		{"the due operations would miss the rate", "throughput in recovery > 200/s", open, stuck, inRecovery, false},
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
		_, got := j.starvationExcuse(p, run.Fail)
		assertEqual(t, tt.name, got, tt.want)
		_, got = j.starvationExcuse(p, run.Pass)
		assertEqual(t, tt.name+": a pass is excused", got, false)
	}
}

// An operation that the store refused keeps its outcome.
func TestCorrectingForCPUStarvationCountsTimeoutsButNotRefusalsAsSuccesses(t *testing.T) {
	op := func(due int64, outcome history.Outcome, message string) history.Op {
		return history.Op{Kind: history.Put, Outcome: outcome, Error: message, Due: due, Call: due + 1, Return: due + 9}
	}
	served := func(o history.Op) history.Op {
		o.Outcome = history.OK
		o.Call = o.Due
		o.Return = o.Due
		return o
	}
	ok := op(10, history.OK, "")
	timeout := op(20, history.Unknown, "timeout")
	refused := op(30, history.Fail, "read only")
	later := op(100, history.OK, "")
	dropped := history.Op{Outcome: history.Fail, Due: 40, Call: 40, Return: 40}
	rec := newSmallRecord(t, ok, timeout, refused, later)
	rec.dropped.Add(&dropped)
	rec.assumeSuccessSpans = []run.Span{{Start: 0, End: 100}}
	var got []history.Op
	for o := range rec.opsDuring(0, 200) {
		got = append(got, *o)
	}
	assertEqual(t, "operations", got, []history.Op{served(ok), served(timeout), refused, later, served(dropped)})
	checkStopsAfterFirst(t, rec.opsDuring(0, 200))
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

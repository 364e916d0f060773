package judge

import (
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestTimingCorrectionSeparatesStallsSlowdownsAndCPUThrottling(t *testing.T) {
	const election = int64(hangThreshold)
	slowdown := disturbance{Span: run.Span{Start: 40 * s, End: 41 * s}, source: sourceHostCPU, lostCPUShare: 0.5}
	throttle := disturbance{Span: run.Span{Start: 50 * s, End: 51 * s}, source: sourceQuota, lostCPUShare: 0.25}
	got := newCorrection([]disturbance{
		{Span: run.Span{Start: 10 * s, End: 11 * s}, source: sourceLoadGenerator},
		{Span: run.Span{Start: 20 * s, End: 21 * s}, source: sourceNodes, electionTime: s},
		{Span: run.Span{Start: 30 * s, End: 31 * s}, source: sourceHostDisk},
		slowdown,
		throttle,
	}, true)
	assertEqual(t, "correction", got, &correction{
		closedLoop: true,
		// The backlog of a stall takes as long to drain as the stall and its election.
		stalls:           []run.Span{{Start: 10 * s, End: 12 * s}, {Start: 20 * s, End: 24 * s}, {Start: 30 * s, End: 32 * s}},
		slowdowns:        []disturbance{slowdown},
		throttledPeriods: []disturbance{throttle},
		afterNodeStalls:  []run.Span{{Start: 20 * s, End: 21*s + election}},
		afterOtherDisturbances: []run.Span{
			{Start: 30 * s, End: 31*s + election},
			{Start: 40 * s, End: 41*s + election},
			{Start: 50 * s, End: 51*s + election},
		},
	})
	assertEqual(t, "a slowdown leaves no backlog", slowdown.backlogEnd(), slowdown.End)
}

func TestOperationLosesAllOfAStallButOnlyPartOfASlowdown(t *testing.T) {
	quarters := []disturbance{{Span: run.Span{Start: 100, End: 200}, lostCPUShare: 0.25}, {Span: run.Span{Start: 300, End: 400}, lostCPUShare: 0.25}}
	stalls := []run.Span{{Start: 100, End: 200}, {Start: 300, End: 400}}
	for _, tt := range []struct {
		name             string
		c                correction
		start, end, want int64
	}{
		{"parts of two stalls", correction{stalls: stalls}, 180, 340, 60},
		{"between two stalls", correction{stalls: stalls}, 210, 290, 0},
		{"parts of two slowdowns", correction{slowdowns: quarters}, 180, 340, 15},
		// An operation may have suffered all 25 ns of each period, as far as it overlaps the period.
		{"parts of two throttled periods", correction{throttledPeriods: quarters}, 180, 340, 20 + 25},
		{"before any throttling", correction{throttledPeriods: quarters}, 0, 50, 0},
		{"only the second throttled period", correction{throttledPeriods: quarters}, 250, 500, 25},
		{"a stall during a slowdown", correction{stalls: stalls, slowdowns: quarters}, 100, 200, 100},
	} {
		assertEqual(t, tt.name, tt.c.lostTime(tt.start, tt.end), tt.want)
	}
}

func TestStallTimeIsSubtractedFromLatency(t *testing.T) {
	o := ackedPut(100, 150, 300)
	times := func(c *correction) []int64 { return []int64{c.callTime(&o), c.returnTime(&o)} }
	assertEqual(t, "no correction", times(nil), []int64{150, 300})
	assertEqual(t, "a stall", times(&correction{stalls: []run.Span{{Start: 120, End: 200}}}), []int64{120, 220})
}

func TestCorrectingForAStallCountsFailuresDuringItAsSuccesses(t *testing.T) {
	stall := []run.Span{{Start: 100, End: 200}}
	always := func(*history.Op) bool { return true }
	never := func(*history.Op) bool { return false }
	for _, tt := range []struct {
		name      string
		c         *correction
		call, ret int64
		want      history.Outcome
	}{
		{"no correction", nil, 150, 160, history.Fail},
		{"during a stall", &correction{stalls: stall}, 150, 160, history.OK},
		{"an instant failure during a stall", &correction{stalls: stall}, 150, 150, history.OK},
		{"after a stall", &correction{stalls: stall}, 200, 210, history.Fail},
		{"a custom rule excuses it", &correction{excusesFailure: always}, 200, 210, history.OK},
		{"a custom rule does not", &correction{stalls: stall, excusesFailure: never}, 150, 160, history.Fail},
	} {
		o := opSentWhenDue(history.Put, history.Fail, tt.call, tt.ret)
		assertEqual(t, tt.name, tt.c.outcome(&o), tt.want)
	}
}

// The host is not blamed if a fault explains the change.
func TestLeaderChangeMayBeBlamedOnASlowHost(t *testing.T) {
	c := &correction{afterNodeStalls: []run.Span{{Start: 10, End: 20}}, afterOtherDisturbances: []run.Span{{Start: 30, End: 40}}}
	for _, tt := range []struct {
		name          string
		c             *correction
		at            int64
		byFault, want bool
	}{
		{"no correction", nil, 10, false, false},
		{"after a node stall", c, 10, true, true},
		{"undisturbed", c, 20, false, false},
		{"on a slow host", c, 30, false, true},
		{"on a slow host after a fault", c, 30, true, false},
	} {
		assertEqual(t, tt.name, tt.c.explainsLeaderChange(tt.at, func() bool { return tt.byFault }), tt.want)
	}
}

// An open loop keeps scheduling operations during a stall, so all of its time counts.
func TestClosedLoopRateExcludesStallTime(t *testing.T) {
	spans := []run.Span{{Start: 0, End: 100}, {Start: 200, End: 300}}
	stall := []run.Span{{Start: 90, End: 220}}
	assertEqual(t, "no correction", (*correction)(nil).measurableTime(spans), 200)
	assertEqual(t, "an open loop", (&correction{stalls: stall}).measurableTime(spans), 200)
	assertEqual(t, "a closed loop", (&correction{stalls: stall, closedLoop: true}).measurableTime(spans), 170)
}

// slowPutAt returns an edit that makes the put that is due at the given time take 100 ms.
func slowPutAt(due int64) func(*history.Op) {
	return func(o *history.Op) {
		if o.Due == due {
			o.Return = due + 100*ms
		}
	}
}

// If several sources of disturbances could change the verdict, the first in the order of [disturbanceSource] is
// reported.
func TestUnplannedStallIsBlamedOnlyIfItCouldChangeTheVerdict(t *testing.T) {
	stall := func(source disturbanceSource, why string, start, length int64) disturbance {
		return disturbance{Span: run.Span{Start: start, End: start + length}, source: source, why: why}
	}
	disk := stall(sourceHostDisk, "disk", 12*s, 100*ms)
	const limit = "max in recovery < 50ms"
	for _, tt := range []struct {
		name, text string
		all        []disturbance
		want       string
	}{
		{"a stall covers the slow put", limit, []disturbance{disk}, "disk"},
		{"a stall misses the slow put", limit, []disturbance{stall(sourceHostDisk, "disk", 15*s, s)}, ""},
		{"another stall in the baseline", limit, []disturbance{stall(sourceHostDisk, "early", s, s), disk}, "disk"},
		{"a stall of an earlier source", limit, []disturbance{stall(sourceNodes, "nodes", 12*s, 50*ms), disk}, "nodes"},
		{"a harmless stall of an earlier source", limit, []disturbance{disk, stall(sourceNodes, "n", 15*s, s)}, "disk"},
		{
			// Including the time to drain their backlogs, the stalls explain 30 ms and 40 ms of the put's 100 ms.
			"two sources matter only together", limit,
			[]disturbance{stall(sourceNodes, "nodes", 12*s, 15*ms), stall(sourceHostDisk, "disk", 12050*ms, 20*ms)},
			"disk (and 1 shorter disturbances, 35ms in total)",
		},
		{"the expectation is malformed", "max in recovery <", []disturbance{disk}, ""},
	} {
		j, p := newTwoPhaseJudgement(t, tt.text, slowPutAt(12*s))
		j.rec.index().disturbances = func() []disturbance { return tt.all }
		assertEqual(t, tt.name, j.findDecisiveDisturbance(p, run.Fail).why, tt.want)
	}
}

// If a disturbance makes an expectation inconclusive, the result marks the host as noisy or the load as starved.
func TestInconclusiveExpectationNamesTheStallOrHostNoiseThatCausedIt(t *testing.T) {
	type outcome struct {
		Verdict    run.Verdict
		Reason     run.Reason
		HostMetric string // the measurement that marks the host as noisy
		Load       string
	}
	host := func(part run.HostCPUInterval) func(*record) {
		part.Span = run.Span{Start: 10 * s, End: 20 * s}
		return func(rec *record) {
			rec.manifest.Host.CPUs = 2
			rec.testbed.hostPhases = []hostPhaseData{{"recovery", run.HostData{CPUIntervals: []run.HostCPUInterval{part}}}}
		}
	}
	stall := run.Span{Start: 12 * s, End: 12100 * ms}
	stallGenerator := func(rec *record) { rec.testbed.load.Stalls = []run.Span{stall} }
	stallDisk := func(rec *record) {
		rec.testbed.hostPhases = []hostPhaseData{{"recovery", run.HostData{DiskStalls: []run.Span{stall}}}}
	}
	stopNode := func(rec *record) {
		rec.testbed.nodeStalls = []nodeStall{{"n1", run.StallData{Span: stall, Kind: run.NodeStopped}}}
	}
	saturated := &run.CPUUse{Testbed: 0.9}
	idle := &run.CPUUse{Idle: 0.75}
	busy := host(run.HostCPUInterval{ForeignCPU: 0.2})
	throttled := host(run.HostCPUInterval{Throttled: 0.2, Use: saturated})
	missed := outcome{Verdict: run.Fail}
	met := outcome{Verdict: run.Pass}
	busyHost := outcome{run.Inconclusive, run.HostBusy, otherProgramsCPUMetric, ""}
	lateGenerator := outcome{run.Inconclusive, run.TestbedLate, "", loadStarved}
	const limit = "max in recovery < 50ms"
	for _, tt := range []struct {
		name, text string
		edits      []func(*record)
		want       outcome
	}{
		{"no disturbance", limit, nil, missed},
		{"a generator stall", limit, []func(*record){stallGenerator}, lateGenerator},
		{"a generator stall on a busy host", limit, []func(*record){stallGenerator, busy}, lateGenerator},
		{"a stopped node", limit, []func(*record){stopNode}, outcome{run.Inconclusive, run.NodesWereStalled, "", ""}},
		{
			"a disk stall", limit,
			[]func(*record){stallDisk},
			outcome{run.Inconclusive, run.HostBusy, diskStalledMetric, ""},
		},
		{
			"saturated CPUs", limit,
			[]func(*record){host(run.HostCPUInterval{Use: saturated})},
			outcome{run.Inconclusive, run.TestbedLate, testbedCPUMetric, loadStarved},
		},
		{
			"a quota takes precedence over saturated CPUs", limit,
			[]func(*record){throttled},
			outcome{run.Inconclusive, run.HostBusy, run.BrownoutCPUQuota, ""},
		},
		{"a limit is met despite a quota", "max in recovery < 1s", []func(*record){throttled}, met},
		{"a quota cannot make a store too fast", "max in recovery > 1s", []func(*record){throttled}, missed},
		{"a busy host", limit, []func(*record){busy}, busyHost},
		{"a limit is met despite a busy host", "max in recovery < 1s", []func(*record){busy}, met},
		{"a busy host cannot make a store too fast", "max in recovery > 1s", []func(*record){busy}, missed},
		{"errors on a busy host", "errors in recovery = 0", []func(*record){busy}, busyHost},
		{
			"latency while all work fits on one CPU", limit,
			[]func(*record){host(run.HostCPUInterval{ForeignCPU: 0.2, Use: idle})},
			busyHost,
		},
		{
			"errors while all work fits on one CPU", "errors in recovery = 0",
			[]func(*record){host(run.HostCPUInterval{ForeignCPU: 0.2, Use: idle})},
			missed,
		},
	} {
		j, p := newTwoPhaseJudgement(t, tt.text, func(o *history.Op) {
			slowPutAt(12 * s)(o)
			if o.Due == 15*s {
				o.Outcome = history.Fail
			}
		})
		for _, edit := range tt.edits {
			edit(j.rec)
		}
		e, _ := j.evaluate(p)
		excused := j.markInconclusiveIfDisturbed(p, &e)
		got := outcome{Verdict: e.Verdict, Load: j.res.Load.Verdict}
		if excused {
			got.Reason = e.Reason
		}
		if cause := j.res.Host.Cause; cause != nil {
			got.HostMetric = cause.Metric
			assertEqual(t, tt.name+": expectation of the cause", cause.Expectation, tt.text)
		}
		assertEqual(t, tt.name, got, tt.want)
		if why := j.res.Load.Why; got.Load != "" && (why == "" || !strings.HasSuffix(e.Why, why)) {
			t.Errorf("%s: the load's reason %q is not that of the expectation, %q", tt.name, why, e.Why)
		}
	}
}

func TestStallTimeIsSubtractedFromRecoveryTime(t *testing.T) {
	j, p := newTwoPhaseJudgement(t, "time_to_recover(f1) < 1s", func(o *history.Op) {
		if o.Due >= 11*s && o.Due < 14*s {
			o.Outcome = history.Fail
		}
	})
	j.rec.plan.Faults = []plan.Fault{{ID: "f1", Kind: "net.loss"}}
	j.rec.events = []run.Event{
		{T: 10 * s, Type: run.FaultFired, Fault: "f1"},
		{T: 11 * s, Type: run.FaultMeasured, Fault: "f1", Bit: run.EffectVerified},
		{T: 11 * s, Type: run.FaultHealed, Fault: "f1"},
		{T: 11 * s, Type: run.FaultHealVerified, Fault: "f1", Healed: run.HealedYes},
	}
	j.res.Faults = j.rec.faultResults(j.res.Phases)
	assertEqual(t, "as measured", j.verdictWithCorrection(p, nil), run.Fail)
	assertEqual(t, "without a stall",
		j.verdictWithCorrection(p, &correction{stalls: []run.Span{{Start: 11 * s, End: 14 * s}}}), run.Pass)
}

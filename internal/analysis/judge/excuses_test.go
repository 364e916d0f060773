package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// slowPutAt returns an edit that makes the put that is due at the given time take 100 ms.
func slowPutAt(due int64) func(*history.Op) {
	return func(o *history.Op) {
		if o.Due == due {
			o.Return = due + 100*ms
		}
	}
}

// If several sources of disturbances could change the verdict, the first in the order of [interference.Source] is
// reported.
func TestUnplannedStallIsBlamedOnlyIfItCouldChangeTheVerdict(t *testing.T) {
	stall := func(source interference.Source, what string, start, length int64) interference.Loss {
		return interference.NewStall(source, run.Span{Start: start, End: start + length}, what)
	}
	disk := stall(interference.Disk, "disk", 12*s, 100*ms)
	const limit = "max in recovery < 50ms"
	for _, tt := range []struct {
		name, text string
		all        []interference.Loss
		want       string
	}{
		{"a stall covers the slow put", limit, []interference.Loss{disk}, "disk"},
		{"a stall misses the slow put", limit, []interference.Loss{stall(interference.Disk, "disk", 15*s, s)}, ""},
		{"another stall in the baseline", limit, []interference.Loss{stall(interference.Disk, "early", s, s), disk}, "disk"},
		{"a stall of an earlier source", limit, []interference.Loss{stall(interference.Nodes, "nodes", 12*s, 50*ms), disk}, "nodes"},
		{"a harmless stall of an earlier source", limit, []interference.Loss{disk, stall(interference.Nodes, "n", 15*s, s)}, "disk"},
		{
			// Including the time to drain their backlogs, the stalls explain 30 ms and 40 ms of the put's 100 ms.
			"two sources matter only together", limit,
			[]interference.Loss{stall(interference.Nodes, "nodes", 12*s, 15*ms), stall(interference.Disk, "disk", 12050*ms, 20*ms)},
			"disk",
		},
		{"the expectation is malformed", "max in recovery <", []interference.Loss{disk}, ""},
	} {
		j, p := newTwoPhaseJudgement(t, tt.text, slowPutAt(12*s))
		j.rec.Index().Interference = func() *interference.Model { return j.rec.NewModel(tt.all) }
		named, _, _ := strings.Cut(j.findInterference(p, run.Fail).Why, " ")
		judgetest.AssertEqual(t, tt.name, named, tt.want)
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
	host := func(part run.HostCPUInterval) func(*record.Record) {
		part.Span = run.Span{Start: 10 * s, End: 20 * s}
		return func(rec *record.Record) {
			rec.Manifest.Host.CPUs = 2
			rec.Testbed.HostPhases = []record.HostPhaseData{{
				Phase:    "recovery",
				HostData: run.HostData{CPUIntervals: []run.HostCPUInterval{part}},
			}}
		}
	}
	stall := run.Span{Start: 12 * s, End: 12100 * ms}
	stallGenerator := func(rec *record.Record) { rec.Testbed.Load.Stalls = []run.Span{stall} }
	stallDisk := func(rec *record.Record) {
		rec.Testbed.HostPhases = []record.HostPhaseData{{
			Phase:    "recovery",
			HostData: run.HostData{DiskStalls: []run.Span{stall}},
		}}
	}
	stopNode := func(rec *record.Record) {
		rec.Testbed.NodeStalls = []interference.NodeStall{judgetest.StallOf("n1",
			run.StallData{Span: stall, Kind: run.NodeStopped})}
	}
	saturated := &run.CPUUse{Testbed: 0.9}
	busy := host(run.HostCPUInterval{ForeignCPU: 0.2})
	throttled := host(run.HostCPUInterval{Throttled: 0.2, Use: saturated})
	missed := outcome{Verdict: run.Fail}
	met := outcome{Verdict: run.Pass}
	busyHost := outcome{run.Inconclusive, run.HostBusy, "foreign_cpu", ""}
	lateGenerator := outcome{run.Inconclusive, run.TestbedLate, "", loadStarved}
	const limit = "max in recovery < 50ms"
	for _, tt := range []struct {
		name, text string
		edits      []func(*record.Record)
		want       outcome
	}{
		{"no disturbance", limit, nil, missed},
		{"a generator stall", limit, []func(*record.Record){stallGenerator}, lateGenerator},
		{"a generator stall on a busy host", limit, []func(*record.Record){stallGenerator, busy}, lateGenerator},
		{
			"a stopped node", limit,
			[]func(*record.Record){stopNode},
			outcome{run.Inconclusive, run.NodesWereStalled, "", ""},
		},
		{
			"a disk stall", limit,
			[]func(*record.Record){stallDisk},
			outcome{run.Inconclusive, run.HostBusy, "disk_stalled", ""},
		},
		{
			"saturated CPUs", limit,
			[]func(*record.Record){host(run.HostCPUInterval{Use: saturated})},
			outcome{run.Inconclusive, run.TestbedLate, "testbed_cpu", loadStarved},
		},
		{
			"a quota takes precedence over saturated CPUs", limit,
			[]func(*record.Record){throttled},
			outcome{run.Inconclusive, run.HostBusy, run.BrownoutCPUQuota, ""},
		},
		{"a limit is met despite a quota", "max in recovery < 1s", []func(*record.Record){throttled}, met},
		{"a quota cannot make a store too fast", "max in recovery > 1s", []func(*record.Record){throttled}, missed},
		{"a close miss on a busy host", "max in recovery < 90ms", []func(*record.Record){busy}, busyHost},
		{"a clear miss on a busy host", "max in recovery < 30ms", []func(*record.Record){busy}, missed},
		{"a limit is met despite a busy host", "max in recovery < 1s", []func(*record.Record){busy}, met},
		{"a busy host cannot make a store too fast", "max in recovery > 1s", []func(*record.Record){busy}, missed},
		{"a busy host explains no refusal", "errors in recovery = 0", []func(*record.Record){busy}, missed},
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
		e := j.evaluate(p)
		excused := j.applyExcuses(p, &e)
		got := outcome{Verdict: e.Verdict, Load: j.res.Load.Verdict}
		if excused {
			got.Reason = e.Reason
		}
		if cause := j.res.Host.Cause; cause != nil {
			got.HostMetric = cause.Metric
			judgetest.AssertEqual(t, tt.name+": expectation of the cause", cause.Expectation, tt.text)
		}
		judgetest.AssertEqual(t, tt.name, got, tt.want)
		if why := j.res.Load.Why; got.Load != "" && (why == "" || !strings.Contains(e.Why, why)) {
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
	j.rec.Plan.Faults = []plan.Fault{{ID: "f1", Kind: "net.loss"}}
	j.rec.Events = []run.Event{
		{T: 10 * s, Type: run.FaultFired, Fault: "f1"},
		{T: 11 * s, Type: run.FaultMeasured, Fault: "f1", Bit: run.EffectVerified},
		{T: 11 * s, Type: run.FaultHealed, Fault: "f1"},
		{T: 11 * s, Type: run.FaultHealVerified, Fault: "f1", Healed: run.HealedYes},
	}
	j.res.Faults = faultResults(j.rec, j.res.Phases)
	judgetest.AssertEqual(t, "as measured", j.evaluateWith(p, func(*record.Record) {}).Verdict, run.Fail)
	corrected := j.evaluateWith(p, func(rec *record.Record) { rec.Correction = judgetest.WithoutStall(11*s, 14*s) })
	judgetest.AssertEqual(t, "without a stall", corrected.Verdict, run.Pass)
}

package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// starvationMessage describes the run of newStarvedRecord.
const (
	saturationMessage = "the CPUs were saturated, 75 % by brownout itself, for 4s at 0s"
	starvationMessage = saturationMessage + ", and 100 % of "
)

// newStarvedRecord returns a run of 4 s in which the testbed saturated the CPUs and the only operation timed out.
func newStarvedRecord() *record.Record {
	rec := judgetest.RecordEndingAt(4*s, judgetest.TimedOutPutsAt(s)...)
	rec.Testbed.HostPhases = judgetest.HostPhaseWithIntervals("baseline", judgetest.SaturatedCPUInterval(0, 4*s))
	return rec
}

func TestLoadGeneratorCountsAsStarvedIfItDelaysOrDropsTooManyOperations(t *testing.T) {
	late := func(p99 int64) run.LoadData { return run.LoadData{Lateness: run.Lateness{P99: p99, N: 1}} }
	withStallTimes := func(l run.LoadData) run.LoadData {
		l.MinStallNS = ms
		return l
	}
	p99 := func(ns int64) run.Ops { return run.Ops{Response: run.Quantiles{P99: ns}} }
	for _, tt := range []struct {
		name     string
		report   run.LoadData
		baseline map[string]run.Ops
		ops      int
		why      string // "" if the load is not starved
	}{
		{name: "no operations"},
		{name: "late by the limit", report: late(10 * ms)},
		{name: "later", report: late(11 * ms), why: "the load generator was late by 11ms at p99 (limit 10ms)"},
		{name: "later, with stall times", report: withStallTimes(late(11 * ms))},
		{
			name: "slow puts raise the limit", report: late(30 * ms),
			baseline: map[string]run.Ops{"put": p99(40 * ms), loadmetrics.AllKinds: p99(s)},
			why:      "the load generator was late by 30ms at p99 (limit 20ms)",
		},
		{
			name: "without puts, all kinds raise it", report: late(30 * ms),
			baseline: map[string]run.Ops{loadmetrics.AllKinds: p99(s)},
		},
		{name: "one in 1000 was dropped", report: run.LoadData{Dropped: 1}, ops: 999},
		{
			name: "more were dropped", report: run.LoadData{Dropped: 1}, ops: 998,
			why: "1 of 999 scheduled operations were never sent (limit 0.1 %)",
		},
		{name: "dropped, with stall times", report: withStallTimes(run.LoadData{Dropped: 1})},
	} {
		rec := judgetest.RecordEndingAt(4*s, slices.Repeat([]history.Op{judgetest.AckedPutOp(5*s, 6*s)}, tt.ops)...)
		rec.Testbed.Load = &tt.report
		want := run.Load{
			Verdict: loadOK, Why: tt.why, Dropped: tt.report.Dropped, Lateness: latenessQuantiles(tt.report.Lateness),
		}
		if tt.why != "" {
			want.Verdict = loadStarved
		}
		judgetest.AssertEqual(t, tt.name,
			assessLoad(rec, []run.Phase{{Name: "baseline", End: 4 * s, Ops: tt.baseline}}),
			want)
	}
}

func TestLoadResultIncludesRatesAndRetries(t *testing.T) {
	rec := judgetest.RecordEndingAt(4 * s)
	rec.Testbed.LoadStart = &run.LoadStartData{RatePerS: 50, MaxPerS: 100}
	rec.Testbed.Load = &run.LoadData{Pool: &run.PoolData{Retries: 7, RetriesDenied: 3}}
	judgetest.AssertEqual(t, "load", assessLoad(rec, nil),
		run.Load{Verdict: loadOK, OfferedPerS: 50, MaxPerS: 100, Retries: 7, RetriesDenied: 3})
}

func TestUnreportedLoadGeneratorLagIsEstimatedFromBaselineOperations(t *testing.T) {
	sentLate := func(due, lateness int64) history.Op {
		o := judgetest.AckedPutOp(due, 5*s)
		o.Call += lateness
		return o
	}
	rec := judgetest.RecordEndingAt(4*s, sentLate(0, s), sentLate(s, 2*ms), sentLate(3*s, s))
	judgetest.AssertEqual(t, "with a baseline", assessLoad(rec, []run.Phase{phaseBetween("baseline", s, 3*s)}),
		run.Load{
			Verdict:  loadOK,
			Lateness: run.Quantiles{P50: 2 * ms, P90: 2 * ms, P99: 2 * ms, P999: 2 * ms, Max: 2 * ms, N: 1},
		})
	judgetest.AssertEqual(t, "without a baseline", assessLoad(rec, nil), run.Load{Verdict: loadOK})
}

func TestLoadSummaryListsPhasesInWhichRequestsWaitedForAFreeClient(t *testing.T) {
	queued := judgetest.AckedPutOp(0, 4*s)
	queued.Call = 3 * s
	rec := judgetest.RecordEndingAt(4*s, queued)
	rec.Plan.Load.Clients = 1
	rec.Testbed.Load = &run.LoadData{MinStallNS: ms}
	phases := []run.Phase{phaseBetween("fault", 0, 4*s)}
	waited := []run.Waited{{Phase: "fault", DuePerS: 0.25, SentPerS: 0.25, Share: 0.75}}
	judgetest.AssertEqual(t, "load", assessLoad(rec, phases),
		run.Load{Verdict: loadWaitedForClients, Waited: waited, Why: explainClientLimit(rec, waited, phases)})
}

// The result marks the load as starved and the host as noisy.
func TestCPUSaturationInTheBaselineIsReported(t *testing.T) {
	const why = starvationMessage + "the baseline's operations timed out"
	phases := []run.Phase{phaseBetween("baseline", 0, 4*s)}
	judgetest.AssertEqual(t, "load", assessLoad(newStarvedRecord(), phases),
		run.Load{Verdict: loadStarved, Why: why, Lateness: run.Quantiles{N: 1}})
	judgetest.AssertEqual(t, "host", assessHost(newStarvedRecord(), phases), run.Noise{
		Noise: interference.Noisy, Why: saturationMessage, TestbedCPU: 0.75,
		Cause: &run.NoiseCause{Metric: "testbed_cpu", Period: "from 0s to 4s", End: 4 * s, Share: 0.75},
	})
}

func TestLinkEmulatorSchedulingPolicyIsReadFromOldFormatRuns(t *testing.T) {
	for _, tt := range []struct {
		name string
		data run.WireData
		want string
	}{
		{"an older run with real-time priority", run.WireData{FIFO: true}, "fifo"},
		{"an older run without it", run.WireData{}, ""},
		{"a recorded policy", run.WireData{FIFO: true, Scheduling: "nice"}, "nice"},
	} {
		rec := &record.Record{Testbed: record.TestbedEvents{LinkEmulator: &tt.data}}
		judgetest.AssertEqual(t, tt.name, linkEmulatorMetrics(rec), run.Wire{Scheduling: tt.want})
	}
}

func TestTimingsAreDistrustedIfTestbedWasLateOrHostNoisy(t *testing.T) {
	host := func(noise string) run.Result { return run.Result{Host: run.Noise{Noise: noise, Why: "details"}} }
	linksLate := func(ns int64) run.Result { return run.Result{Wire: run.Wire{LatenessP99: ns}} }
	starved := run.Result{Load: run.Load{Verdict: loadStarved, Why: "late"}}
	for _, tt := range []struct {
		name       string
		res        run.Result
		stallTimes bool
		want       findings.Finding
	}{
		{"a quiet host", host(interference.Quiet), false, findings.Finding{}},
		{"a starved load", starved, true, findings.Finding{Reason: run.TestbedLate, Why: "testbed starved: late"}},
		{
			"an unmeasured host", host(findings.Unknown), true,
			findings.Finding{Reason: run.HostNoiseUnmeasured, Why: "details"},
		},
		{
			"a noisy host", host(interference.Noisy), false,
			findings.Finding{Reason: run.HostBusy, Why: "host too noisy: details"},
		},
		{"a noisy host with stall times", host(interference.Noisy), true, findings.Finding{}},
		{"packets are late by the limit", linksLate(5 * ms), false, findings.Finding{}},
		{
			"packets are later", linksLate(6 * ms), false,
			findings.Finding{
				Reason: run.TestbedLate,
				Why:    "testbed starved: the link emulator delivered packets 6ms late at p99 (limit 5ms)",
			},
		},
	} {
		rec := judgetest.RecordEndingAt(4 * s)
		if tt.stallTimes {
			rec.Testbed.Load = &run.LoadData{MinStallNS: ms}
		}
		judgetest.AssertEqual(t, tt.name, findTimingProblem(rec, &tt.res), tt.want)
	}
}

func TestFaultWithoutVisibleEffectIsBlamedOnSaturatedTestbedCPUs(t *testing.T) {
	const why = starvationMessage + "the operations around f1 timed out"
	faults := []run.Fault{{ID: "f1", Start: s, End: 3 * s, Bit: run.EffectAbsent}}
	res := run.Result{Faults: faults, Load: run.Load{Verdict: loadOK}}
	judgetest.AssertEqual(t, "finding", findTimingProblem(newStarvedRecord(), &res),
		findings.Finding{Reason: run.TestbedLate, Why: "testbed starved: " + why})
	judgetest.AssertEqual(t, "host", res.Host.Noise, interference.Noisy)

	res = run.Result{Faults: faults, Load: run.Load{Verdict: loadStarved, Why: "late"}}
	judgetest.AssertEqual(t, "an earlier reason is kept", findTimingProblem(newStarvedRecord(), &res),
		findings.Finding{Reason: run.TestbedLate, Why: "testbed starved: late"})
}

package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/history"
	"brownout/internal/run"
)

// starvationMessage describes the run of newStarvedRecord.
const (
	saturationMessage = "the CPUs were saturated, 75 % by brownout itself, for 4s at 0s"
	starvationMessage = saturationMessage + ", and 100 % of "
)

// newStarvedRecord returns a run of 4 s in which the testbed saturated the CPUs and the only operation timed out.
func newStarvedRecord() *record {
	rec := recordEndingAt(4*s, timedOutPutsAt(s)...)
	rec.testbed.hostPhases = hostPhaseWithIntervals("baseline", saturatedCPUInterval(0, 4*s))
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
			baseline: map[string]run.Ops{"put": p99(40 * ms), allKinds: p99(s)},
			why:      "the load generator was late by 30ms at p99 (limit 20ms)",
		},
		{
			name: "without puts, all kinds raise it", report: late(30 * ms),
			baseline: map[string]run.Ops{allKinds: p99(s)},
		},
		{name: "one in 1000 was dropped", report: run.LoadData{Dropped: 1}, ops: 999},
		{
			name: "more were dropped", report: run.LoadData{Dropped: 1}, ops: 998,
			why: "1 of 999 scheduled operations were never sent (limit 0.1 %)",
		},
		{name: "dropped, with stall times", report: withStallTimes(run.LoadData{Dropped: 1})},
	} {
		rec := recordEndingAt(4*s, slices.Repeat([]history.Op{ackedPutOp(5*s, 6*s)}, tt.ops)...)
		rec.testbed.load = &tt.report
		want := run.Load{
			Verdict: loadOK, Why: tt.why, Dropped: tt.report.Dropped, Lateness: latenessQuantiles(tt.report.Lateness),
		}
		if tt.why != "" {
			want.Verdict = loadStarved
		}
		assertEqual(t, tt.name, rec.assessLoad([]run.Phase{{Name: "baseline", End: 4 * s, Ops: tt.baseline}}), want)
	}
}

func TestLoadResultIncludesRatesAndRetries(t *testing.T) {
	rec := recordEndingAt(4 * s)
	rec.testbed.loadStart = &run.LoadStartData{RatePerS: 50, MaxPerS: 100}
	rec.testbed.load = &run.LoadData{Pool: &run.PoolData{Retries: 7, RetriesDenied: 3}}
	assertEqual(t, "load", rec.assessLoad(nil),
		run.Load{Verdict: loadOK, OfferedPerS: 50, MaxPerS: 100, Retries: 7, RetriesDenied: 3})
}

func TestUnreportedLoadGeneratorLagIsEstimatedFromBaselineOperations(t *testing.T) {
	sentLate := func(due, lateness int64) history.Op {
		o := ackedPutOp(due, 5*s)
		o.Call += lateness
		return o
	}
	rec := recordEndingAt(4*s, sentLate(0, s), sentLate(s, 2*ms), sentLate(3*s, s))
	assertEqual(t, "with a baseline", rec.assessLoad([]run.Phase{phaseBetween("baseline", s, 3*s)}), run.Load{
		Verdict:  loadOK,
		Lateness: run.Quantiles{P50: 2 * ms, P90: 2 * ms, P99: 2 * ms, P999: 2 * ms, Max: 2 * ms, N: 1},
	})
	assertEqual(t, "without a baseline", rec.assessLoad(nil), run.Load{Verdict: loadOK})
}

func TestLoadSummaryListsPhasesInWhichRequestsWaitedForAFreeClient(t *testing.T) {
	queued := ackedPutOp(0, 4*s)
	queued.Call = 3 * s
	rec := recordEndingAt(4*s, queued)
	rec.plan.Load.Clients = 1
	rec.testbed.load = &run.LoadData{MinStallNS: ms}
	phases := []run.Phase{phaseBetween("fault", 0, 4*s)}
	waited := []run.Waited{{Phase: "fault", DuePerS: 0.25, SentPerS: 0.25, Share: 0.75}}
	assertEqual(t, "load", rec.assessLoad(phases),
		run.Load{Verdict: loadWaitedForClients, Waited: waited, Why: rec.explainClientLimit(waited, phases)})
}

// The result marks the load as starved and the host as noisy.
func TestCPUSaturationInTheBaselineIsReported(t *testing.T) {
	const why = starvationMessage + "the baseline's operations timed out"
	phases := []run.Phase{phaseBetween("baseline", 0, 4*s)}
	assertEqual(t, "load", newStarvedRecord().assessLoad(phases),
		run.Load{Verdict: loadStarved, Why: why, Lateness: run.Quantiles{N: 1}})
	assertEqual(t, "host", newStarvedRecord().assessHost(phases), run.Noise{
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
		rec := &record{testbed: testbedEvents{linkEmulator: &tt.data}}
		assertEqual(t, tt.name, rec.linkEmulatorMetrics(), run.Wire{Scheduling: tt.want})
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
		want       finding
	}{
		{"a quiet host", host(interference.Quiet), false, finding{}},
		{"a starved load", starved, true, finding{run.TestbedLate, "testbed starved: late"}},
		{"an unmeasured host", host(verdictUnknown), true, finding{run.HostNoiseUnmeasured, "details"}},
		{"a noisy host", host(interference.Noisy), false, finding{run.HostBusy, "host too noisy: details"}},
		{"a noisy host with stall times", host(interference.Noisy), true, finding{}},
		{"packets are late by the limit", linksLate(5 * ms), false, finding{}},
		{
			"packets are later", linksLate(6 * ms), false,
			finding{
				run.TestbedLate,
				"testbed starved: the link emulator delivered packets 6ms late at p99 (limit 5ms)",
			},
		},
	} {
		rec := recordEndingAt(4 * s)
		if tt.stallTimes {
			rec.testbed.load = &run.LoadData{MinStallNS: ms}
		}
		assertEqual(t, tt.name, rec.findTimingProblem(&tt.res), tt.want)
	}
}

func TestFaultWithoutVisibleEffectIsBlamedOnSaturatedTestbedCPUs(t *testing.T) {
	const why = starvationMessage + "the operations around f1 timed out"
	faults := []run.Fault{{ID: "f1", Start: s, End: 3 * s, Bit: run.EffectAbsent}}
	res := run.Result{Faults: faults, Load: run.Load{Verdict: loadOK}}
	assertEqual(t, "finding", newStarvedRecord().findTimingProblem(&res),
		finding{run.TestbedLate, "testbed starved: " + why})
	assertEqual(t, "host", res.Host.Noise, interference.Noisy)

	res = run.Result{Faults: faults, Load: run.Load{Verdict: loadStarved, Why: "late"}}
	assertEqual(t, "an earlier reason is kept", newStarvedRecord().findTimingProblem(&res),
		finding{run.TestbedLate, "testbed starved: late"})
}

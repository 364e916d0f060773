package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// addCPUUse records the given CPU use for [from, to), in intervals of half a second.
func (r *fakeRun) addCPUUse(phase string, from, to int64, use run.CPUUse) {
	var parts []run.HostCPUInterval
	for at := from; at < to; at += 500 * ms {
		parts = append(parts, run.HostCPUInterval{Span: run.Span{Start: at, End: at + 500*ms}, Use: &use})
	}
	r.addHostData(phase, run.HostData{CPUIntervals: parts})
}

// setOutcomes sets the outcome, latency and error of the operations that are due in [from, to). It then updates the
// reads so that they return only successful writes.
func (r *fakeRun) setOutcomes(from, to int64, outcome history.Outcome, latency int64, why string) {
	for i := range r.ops {
		o := &r.ops[i]
		if o.Due >= from && o.Due < to && o.Phase == "" {
			o.Outcome, o.Return, o.Error, o.Result, o.Client = outcome, o.Call+latency, why, nil, 1000+i
		}
	}
	state := map[string]*string{}
	for i := range r.ops {
		if o := &r.ops[i]; o.Outcome == history.OK && o.Kind == history.Get {
			o.Result = state[o.Key]
		} else if o.Outcome == history.OK {
			state[o.Key] = o.Value
		}
	}
}

func TestTestbedCPUStarvationIsNotBlamedOnStore(t *testing.T) {
	starved := run.CPUUse{Testbed: 0.6, Idle: 0.02}
	timeouts := func(from, to int64) func(*fakeRun) {
		return func(st *fakeRun) { st.setOutcomes(from, to, history.Unknown, 200*ms, "i/o timeout") }
	}
	refusals := func(st *fakeRun) { st.setOutcomes(1*s, 12*s, history.Fail, 190*ms, "MISCONF cannot write to disk") }
	closed := func(st *fakeRun) { st.plan.Load.Closed = true }
	const errors, latency = "errors in baseline < 1%", "p99(put) during disk.delay < 5x baseline"
	for _, tt := range []struct {
		name, expect string
		modify       func(*fakeRun)
		from, to     int64 // the period to which use applies
		use          run.CPUUse
		want         run.Reason
	}{
		{"timeouts on starved CPUs", errors, timeouts(1*s, 5*s), 1 * s, 5 * s, starved, run.TestbedLate},
		{"a few timeouts on starved CPUs", errors, timeouts(2*s, 2200*ms), 2 * s, 2500 * ms, starved, run.TestbedLate},
		{
			"testbed and steal count together", errors, timeouts(1*s, 5*s), 1 * s, 5 * s,
			run.CPUUse{Testbed: 0.2, Stolen: 0.14},
			run.TestbedLate,
		},
		{"timeouts with idle CPU time", errors, timeouts(1*s, 5*s), 1 * s, 5 * s, run.CPUUse{Testbed: 0.6, Idle: 0.3}, run.ExpectationMissed},
		{"the store itself saturates the CPUs", errors, timeouts(1*s, 5*s), 1 * s, 5 * s, run.CPUUse{Testbed: 0.15}, run.ExpectationMissed},
		{"starved at another time", errors, timeouts(1*s, 5*s), 8 * s, 12 * s, starved, run.ExpectationMissed},
		{"starvation does not explain refusals", errors, refusals, 1 * s, 5 * s, starved, run.ExpectationMissed},
		{"a pass against a starved baseline", latency, timeouts(1*s, 5*s), 1 * s, 5 * s, starved, run.TestbedLate},
		{"latency on starved CPUs", latency, func(*fakeRun) {}, 5 * s, 8 * s, starved, run.TestbedLate},
		{"a slow fault after a starved baseline", latency, func(*fakeRun) {}, 1 * s, 5 * s, starved, run.ExpectationMissed},
		{"a closed loop is corrected only by the lost CPU share", latency, closed, 1 * s, 12 * s, starved, run.ExpectationMissed},
		{"a closed loop meets a lower limit on starved CPUs", "p99(put) during disk.delay > 5x baseline", closed, 1 * s, 12 * s, starved, run.AllChecksPassed},
		{
			"a fault that is not verified on starved CPUs", errors,
			func(st *fakeRun) { st.event(run.FaultMeasured).Bit = run.EffectAbsent; timeouts(5*s, 8*s)(st) },
			5 * s, 8 * s, starved, run.TestbedLate,
		},
		{"throughput", "throughput in recovery > 40/s", timeouts(8*s, 12*s), 8 * s, 12 * s, starved, run.TestbedLate},
		{
			"no hang on starved CPUs", "linearizable",
			func(st *fakeRun) { st.removeFault(); timeouts(5*s, 12*s)(st) }, 5 * s, 12 * s, starved, run.TestbedLate,
		},
		{
			"refused writes on starved CPUs are a hang", "linearizable",
			func(st *fakeRun) { st.removeFault(); refusals(st) }, 1 * s, 12 * s, starved, run.Hang,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			st.plan.Load.Timeout = 200 * time.Millisecond
			st.plan.Expect = []plan.Expectation{{Text: tt.expect}}
			st.addCPUUse("baseline", tt.from, tt.to, tt.use)
			tt.modify(st)
			res := mustJudge(t, st.files(t))
			if res.Reason != tt.want {
				t.Fatalf("%s, %s: %s; want %s", res.Verdict, res.Reason, res.Why, tt.want)
			}
			blamed := res.Host.Noise == hostNoisy && res.Host.Cause.Metric == testbedCPUMetric &&
				res.Load.Verdict == loadStarved
			if tt.expect != "linearizable" && blamed != (tt.want == run.TestbedLate) {
				t.Errorf("host %+v, load %+v", res.Host, res.Load)
			}
		})
	}
}

func (r *fakeRun) removeFault() {
	r.plan.Faults = nil
	for _, t := range []run.EventType{run.FaultFired, run.FaultMeasured, run.FaultHealed, run.FaultHealVerified} {
		r.removeEvents(t)
	}
}

func TestBusyHostReportNamesPeriodAndCPUThreshold(t *testing.T) {
	const met, missed = "p99(put) during disk.delay < 20x baseline", "p99(put) during disk.delay < 5x baseline"
	for _, tt := range []struct {
		expect string
		share  float64
		period string
		limit  float64 // 0 if the host should count as quiet
		why    string
	}{
		{met, 0.10, "", 0, ""},
		{met, 0.24, "", 0, "24 % of the host's CPU time in fault (limit 30 % for a phase, 15 % for the period of a"},
		{
			missed, 0.22, "from 5.002s to 8.003s", 0.15,
			`(more than 15 %), which may have changed the result of "` + missed,
		},
		{met, 0.302, "fault", 0.30, "30.2 % of the host's CPU time in fault (limit 30 %)"},
	} {
		st := newHealthyRun()
		st.enableStallRecording()
		st.plan.Expect = []plan.Expectation{{Text: tt.expect}}
		part := run.HostCPUInterval{Span: run.Span{Start: 5 * s, End: 8 * s}, ForeignCPU: tt.share}
		st.addHostData("fault", run.HostData{ForeignCPU: &tt.share, CPUIntervals: []run.HostCPUInterval{part}})
		h := mustJudge(t, st.files(t)).Host
		if (h.Noise == hostNoisy) != (tt.limit > 0) || !strings.Contains(h.Why, tt.why) ||
			(h.Why == "") != (tt.why == "") {
			t.Errorf("%v: %s: %s; want %s", tt.share, h.Noise, h.Why, tt.why)
		}
		if c := h.Cause; (c != nil) != (tt.limit > 0) || (c != nil && (c.Period != tt.period || c.Limit != tt.limit)) {
			t.Errorf("%v: cause %+v, want %q and %v", tt.share, c, tt.period, tt.limit)
		}
	}
}

func TestMoreClientsAreAdvisedOnlyIfCPUsAreIdle(t *testing.T) {
	for idle, want := range map[float64]bool{0.6: true, 0.15: false} {
		st := newHealthyRun()
		st.enableStallRecording()
		st.plan.Expect = []plan.Expectation{{Text: "throughput during disk.delay > 80% of baseline"}}
		st.limitClients(4, 200*ms, 5*s, 8*s)
		st.addCPUUse("fault", 5*s, 12*s, run.CPUUse{Testbed: 0.2, Idle: idle})
		res := mustJudge(t, st.files(t))
		for _, why := range []string{res.Expectations[0].Why, res.Load.Why} {
			if !strings.Contains(why, "lower rate") || strings.Contains(why, "more clients") != want {
				t.Errorf("%.0f %% idle: %s", idle*100, why)
			}
		}
	}
}

func TestOnlyTimeoutsAndOverloadErrorsAreAttributedToCPUStarvation(t *testing.T) {
	rec := &record{plan: plan.Plan{Load: plan.Load{Timeout: time.Second}}}
	starved := []run.Span{{Start: 0, End: 2 * s}}
	for _, tt := range []struct {
		name string
		op   history.Op
		want bool
	}{
		{"a success", history.Op{Outcome: history.OK, Return: s}, false},
		{"a timeout", history.Op{Outcome: history.Unknown, Return: s}, true},
		{"a timeout mostly after the starvation", history.Op{Outcome: history.Unknown, Call: 1900 * ms, Return: 3 * s}, false},
		{"a connection reset at once", history.Op{Outcome: history.Unknown, Return: ms, Error: "reset"}, false},
		{"an election", history.Op{Outcome: history.Fail, Return: ms, Error: "No leader"}, true},
		{"a slow refusal", history.Op{Outcome: history.Fail, Return: s, Error: "space exceeded"}, false},
	} {
		tt.op.Kind = history.Put
		if got := rec.failedByStarvation(&tt.op, starved); got != tt.want {
			t.Errorf("%s: excused = %t, want %t", tt.name, got, tt.want)
		}
	}
}

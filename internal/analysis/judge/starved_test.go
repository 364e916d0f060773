package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/interference"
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
		{"a closed loop is corrected only by the lost CPU share", "p99(put) during disk.delay < 2x baseline", closed, 1 * s, 12 * s, starved, run.ExpectationMissed},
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
			blamed := res.Host.Noise == interference.Noisy && res.Host.Cause.Metric == "testbed_cpu" &&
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

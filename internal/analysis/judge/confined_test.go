package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestMissedExpectationIsInconclusiveIfTestbedCPUsAreSaturated(t *testing.T) {
	timeouts := func(st *fakeRun) { st.setOutcomes(1*s, 5*s, history.Unknown, 200*ms, "i/o timeout") }
	closed := func(st *fakeRun) { st.plan.Load.Closed = true }
	const errors, ratio = "errors in baseline < 1%", "p99(put) during disk.delay < 5x baseline"
	saturated := &run.CPUUse{Testbed: 1}
	largeHost := run.CPUUse{Testbed: 0.25, Idle: 0.7}
	for _, tt := range []struct {
		name, expect string
		modify       func(*fakeRun)
		all          run.CPUUse
		confined     *run.CPUUse
		want         run.Reason
	}{
		{"the testbed's CPUs are saturated", errors, timeouts, largeHost, saturated, run.TestbedLate},
		{"the testbed's CPUs were not measured", errors, timeouts, largeHost, nil, run.ExpectationMissed},
		{
			"the nodes' CPUs are saturated", errors, timeouts,
			run.CPUUse{Testbed: 0.1, Idle: 0.15},
			&run.CPUUse{Testbed: 0.4, Idle: 0.6}, run.ExpectationMissed,
		},
		{
			"the nodes' CPUs are saturated and the testbed has half of the host", errors, timeouts,
			run.CPUUse{Testbed: 0.35, Idle: 0.15},
			&run.CPUUse{Testbed: 0.7, Idle: 0.3}, run.ExpectationMissed,
		},
		{
			"the testbed uses up a quota", errors, timeouts,
			run.CPUUse{Testbed: 0.025, Idle: 0.97},
			&run.CPUUse{Testbed: 0.8}, run.TestbedLate,
		},
		{"a closed loop misses a ratio to a saturated baseline", ratio, closed, largeHost, saturated, run.ExpectationMissed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			st.plan.Load.Timeout = 200 * time.Millisecond
			st.plan.Expect = []plan.Expectation{{Text: tt.expect}}
			part := run.HostCPUInterval{Span: run.Span{Start: 1 * s, End: 5 * s}, Use: &tt.all, ConfinedCPUUse: tt.confined}
			st.addHostData("baseline", run.HostData{CPUIntervals: []run.HostCPUInterval{part}})
			tt.modify(st)
			res := mustJudge(t, st.files(t))
			if res.Reason != tt.want {
				t.Fatalf("%s, %s: %s; want %s", res.Verdict, res.Reason, res.Why, tt.want)
			}
			if tt.want == run.TestbedLate && !strings.Contains(res.Why, "the testbed's CPUs were saturated") {
				t.Errorf("the verdict does not name the testbed's CPUs: %s", res.Why)
			}
			if res.Host.TestbedCPU != tt.all.Testbed {
				t.Errorf("the testbed's share of the host is %v, want %v", res.Host.TestbedCPU, tt.all.Testbed)
			}
		})
	}
}

// A fault can make each request more expensive for the testbed, as the link emulator does.
func TestClosedLoopDoesNotFailForTheSpeedOfASaturatedTestbed(t *testing.T) {
	saturated, halfIdle := &run.CPUUse{Testbed: 1}, &run.CPUUse{Testbed: 0.5, Idle: 0.5}
	for _, tt := range []struct {
		name        string
		duringFault *run.CPUUse
		want        run.Reason
	}{
		{"the testbed is the bottleneck throughout", saturated, run.TestbedLate},
		{"the store is the bottleneck during the fault", halfIdle, run.ExpectationMissed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			st.plan.Load.Closed = true
			st.setExpectations("p99(put) during disk.delay < 5x baseline")
			addUse := func(phase string, start, end int64, confined *run.CPUUse) {
				st.addHostData(phase, run.HostData{CPUIntervals: []run.HostCPUInterval{{
					Span: run.Span{Start: start, End: end},
					Use:  &run.CPUUse{Testbed: 0.25, Idle: 0.7}, ConfinedCPUUse: confined,
				}}})
			}
			addUse("baseline", 1*s, 5*s, saturated)
			addUse("fault", 5*s, 9*s, tt.duringFault)

			if res := mustJudge(t, st.files(t)); res.Reason != tt.want {
				t.Errorf("%s, %s: %s; want %s", res.Verdict, res.Reason, res.Why, tt.want)
			}
		})
	}
}

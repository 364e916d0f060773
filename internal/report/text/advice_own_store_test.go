package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestAdviceForAStoreThatIsTooSlowForTheTimeline(t *testing.T) {
	const slowTimeline, lowerRate = "timeline=raft-slow-elections", "did not keep up before any fault"
	overloaded := &run.Recovery{Class: run.Overloaded}
	stall := run.Progress{Verdict: "stalled"}
	inconclusive := func(reason run.Reason, failovers run.Failovers) run.Result {
		return run.Result{Verdict: run.Inconclusive, Reason: reason, Failovers: &failovers}
	}

	for _, tt := range []struct {
		result  run.Result
		advice  string
		isGiven bool
	}{
		{inconclusive(run.FaultNotFired, run.Failovers{Outages: 5, Completed: 4, AreNeeded: true}), slowTimeline, true},
		{inconclusive(run.FaultNotFired, run.Failovers{Outages: 5, Completed: 5, AreNeeded: true}), slowTimeline, false},
		{inconclusive(run.FaultNotFired, run.Failovers{Outages: 5}), slowTimeline, false},
		{inconclusive(run.DiskFull, run.Failovers{Outages: 5, AreNeeded: true}), slowTimeline, false},
		{run.Result{Verdict: run.Fail, Reason: run.Hang, Recovery: overloaded}, lowerRate, true},
		{run.Result{Verdict: run.Fail, Reason: run.NotRecovered, Recovery: overloaded}, lowerRate, true},
		{run.Result{Verdict: run.Fail, Reason: run.NotRecovered, Recovery: overloaded, Progress: stall}, lowerRate, false},
		{run.Result{Verdict: run.Fail, Reason: run.NodeEnded, Recovery: overloaded}, lowerRate, false},
		{run.Result{Verdict: run.Fail, Reason: run.Hang, Recovery: &run.Recovery{Class: run.Stuck}}, lowerRate, false},
	} {
		if got := NextStepAdvice(tt.result); strings.Contains(got, tt.advice) != tt.isGiven {
			t.Errorf("%s, %v: %q", tt.result.Reason, tt.result.Failovers, got)
		}
	}
}

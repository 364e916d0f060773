package checkers

import (
	"math"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestDisruptionsAreFaultsActionsExitsAndFailovers(t *testing.T) {
	got := disruptions([]run.Event{
		{T: 1, Type: run.FaultHealed, Fault: "f0"},
		{T: 2, Type: run.FaultFired, Fault: "f1"},
		{T: 3, Type: run.NodeExited},
		{T: 4, Type: run.FaultFired, Fault: "f1"},
		{T: 5, Type: run.FaultHealed, Fault: "f1"},
		{T: 6, Type: run.NodeReady},
		{T: 7, Type: run.LeaderChanged},
		{T: 8, Type: run.ActionStarted},
		{T: 9, Type: run.FaultFired, Fault: "f1"},
	})
	judgetest.AssertEqual(t, "disruptions", got, []checker.Span{
		{Start: 2, End: 5}, {Start: 3, End: 3}, {Start: 7, End: 7}, {Start: 8, End: 8}, {Start: 9, End: math.MaxInt64},
	})
}

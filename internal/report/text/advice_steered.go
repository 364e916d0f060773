package text

import (
	"slices"

	"brownout/internal/run"
)

// adviseOnSteeredRun returns the advice that differs if a test steered the run, or "".
func adviseOnSteeredRun(r run.Result) string {
	if r.Load.Tool == nil || r.Load.Tool.Exit == nil {
		return ""
	}

	exit := r.Load.Tool.Exit
	isUnverifiedFor := func(cause run.Cause) bool {
		hasCause := func(f run.Fault) bool { return run.CauseOf(f.Measured) == cause }
		isUnverified := r.Reason == run.FaultUnmeasured || r.Reason == run.FaultHadNoEffect
		return isUnverified && slices.ContainsFunc(r.Faults, hasCause)
	}
	hasRemedy := func(f run.Fault) bool { return f.Remedy != "" }
	switch {
	case r.Reason == run.CheckFailed && exit.ExitCode != 0:
		return "read the test's output in " + run.LoadLogFile + "; " + run.TimelineFile + " has its faults as a scenario"
	case r.Reason == run.CheckNotRun && exit.Error != "":
		return "see in " + run.LoadLogFile + " where the test waited, or raise timeline.time_limit"
	case r.Reason == run.CheckNotRun && exit.ExitCode != 0:
		return "correct workload.command"
	case r.Reason == run.ToolBroken:
		return "let the test connect to the nodes, such as n1, over TCP"
	case r.Reason == run.FaultNotFired && !slices.ContainsFunc(r.Faults, hasRemedy):
		return "correct the test's request, and let the test check brownout's replies"
	case isUnverifiedFor(run.CauseTooShort):
		return "let the test wait for each fault's verification before it removes the fault"
	case isUnverifiedFor(run.CauseNoAffectedCall):
		return "let the test send requests that the fault affects, before it removes the fault"
	case isUnverifiedFor(run.CauseOtherFault):
		return "let the test remove one fault before it adds the other, or select different nodes"
	case r.Reason == run.BaselineUnstable || r.Reason == run.TooLittleData:
		return "let the test send steady requests for longer, also before and after its faults; or assert in the test"
	case r.Reason == run.NotRecovered && run.CompetingLeaders(r.FailedNodes) == nil:
		return "read " + failedNodeLog(r) + ". If this store needs longer to recover, let the test wait for that"
	}
	return ""
}

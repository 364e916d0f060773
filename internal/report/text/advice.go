package text

import (
	"cmp"
	"fmt"
	"strings"

	"brownout/internal/run"
)

// advice is what to do about a run that is inconclusive, by its reason.
var advice = map[run.Reason]string{
	run.WasInterrupted: "let it run to its end",
	run.ChangedByHand:  "let the faults last as long as the scenario says",
	run.TestbedBroken: "look at the end of " + run.EventsFile + ", load.log and " + run.NodesDir + "/*/box.log; " +
		"brownout doctor shows what this host lacks",
	run.NodeEnded: "look at the end of its log in " + run.NodesDir + "/",
	run.EndedEarly: "look at the end of " + run.EventsFile + " and the nodes' logs in " + run.NodesDir +
		"/, and run it again",
	run.TestbedLate: "offer less load, use fewer clients or nodes, or run on more CPUs; " +
		"brownout doctor shows what the host can do",
	run.HostBusy:        "wait until the host is quieter; brownout doctor shows its noise now",
	run.HostUnknown:     "run it again: " + run.EventsFile + " does not say what else the host did",
	run.NodesStood:      "find out what stopped the nodes, and repeat the run without it",
	run.LoadNotSent:     "use a lower rate (workload.load.rate)",
	run.FaultNotFired:   "give the fault a longer time (for), or name a node instead of a role",
	run.FaultNotSeen:    "the reason above says what the probe measured; brownout calibrate shows which faults this host can inject accurately",
	run.FaultUnmeasured: "the reason above says why the probe could not measure; run it again, with no other fault at the same time",
	run.FaultNotMet:     "let the fault last longer, or offer more load",
	run.FaultNotHealed: "the probe still saw the fault's effect after the heal; look at the nodes' logs in " +
		run.NodesDir +
		"/, and offer less load if the store was catching up",
	run.FixNotSeen:    "let the fix begin earlier, or the fault last longer after it; the reason above says what was seen",
	run.Unsteady:      "use a longer warmup and baseline",
	run.Undecided:     "check it again with more time (--budget), or use more keys or less load",
	run.NothingSeen:   "use a mix with reads and writes, and a longer run",
	run.TooLittle:     "let the phase or the fault last longer, or offer more load",
	run.NotUnderstood: "judge it with the version of brownout that made it",
}

// Next says what to do about a verdict, by the reason that decided it.
func Next(r run.Result) string {
	switch r.Verdict {
	case run.Violation:
		again := fmt.Sprintf("--seed %d", r.Seed)
		if v := r.Consistency.Violations; len(v) > 0 && v[0].Again != "" {
			again = v[0].Again
		}
		return fmt.Sprintf("look at the operations above in %s, or at the pictures in %s/; the nodes' logs are in %s/. The same plan again: %s", run.HistoryFile, run.ViolationsDir, run.NodesDir, again)
	case run.Fail:
		switch r.Reason {
		case run.NodeEnded:
			return fmt.Sprintf("read why it ended in %s. The same plan again: --seed %d", failedLog(r), r.Seed)
		case run.NeverReady:
			return fmt.Sprintf("read %s; for a program of your own, check target.port and target.ready", failedLog(r))
		case run.NotRecovered:
			return fmt.Sprintf("read %s from the time of the last fault on. If this store needs longer to recover, "+
				"lengthen timeline.recovery. The same plan again: --seed %d", failedLog(r), r.Seed)
		}
		return fmt.Sprintf("compare the phases above; the nodes' logs are in %s/, samples in %s. The same plan again: --seed %d", run.NodesDir, run.TelemetryFile, r.Seed)
	case run.Inconclusive:
		if r.Reason == run.LoadNotSent && strings.Contains(strings.ToLower(r.Why+r.Load.Why), "more clients") {
			return "use more clients (workload.load.clients) or a lower rate (workload.load.rate)"
		}
		if r.Reason == run.TooLittle && len(r.FailedNodes) > 0 {
			return "a replica was still catching up; lengthen timeline.recovery"
		}
		return cmp.Or(faultAdvice(r), advice[cmp.Or(r.Reason, toldBefore(r))],
			"the run proves neither success nor failure; the reason above says what to change")
	}
	return ""
}

// failedLog names the log of the node that failed.
func failedLog(r run.Result) string {
	if len(r.FailedNodes) > 0 && r.FailedNodes[0].Log != "" {
		return r.FailedNodes[0].Log
	}
	return "the nodes' logs in " + run.NodesDir + "/"
}

// toldBefore is the reason of a result that was written when only its words told it.
func toldBefore(r run.Result) run.Reason {
	if r.Interrupted {
		return run.WasInterrupted
	}
	for _, old := range []struct {
		words string
		run.Reason
	}{{"testbed starved", run.TestbedLate}, {"host too noisy", run.HostBusy}, {"linearizability undecided", run.Undecided}} {
		if strings.HasPrefix(r.Why, old.words) {
			return old.Reason
		}
	}
	return ""
}

package text

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/traffic"
	"brownout/internal/run"
)

// adviceByReason maps the reason of an inconclusive run to its remedy.
var adviceByReason = map[run.Reason]string{
	run.WasInterrupted: "let the run finish",
	run.ChangedByHand:  "run it again without healing faults or holding phases manually",
	run.TestbedBroken: "check the end of " + run.EventsFile + ", load.log and " + run.NodesDir + "/*/box.log; " +
		"brownout doctor shows what this host lacks",
	run.NodeEnded:  "check the end of the node's log in " + run.NodesDir + "/",
	run.EndedEarly: "check the end of " + run.EventsFile + " and the logs in " + run.NodesDir + "/, then run it again",
	run.TestbedLate: "reduce the load, use fewer clients or nodes, or run on more CPUs; " +
		"brownout doctor shows the host's capacity",
	run.HostBusy:            "run it again on a quieter host; brownout doctor shows the current noise",
	run.HostNoiseUnmeasured: "run it again: " + run.EventsFile + " has no record of the host's other load",
	run.NodesWereStalled:    "find out what stalled the nodes, and run it again without that",
	run.LoadNotSent:         "use a lower rate (workload.load.rate)",
	run.RequestsUnanswered:  "raise workload.timeout above the limit, or limit errors or downtime instead",
	run.FaultNotFired:       "increase the fault's duration (for), or select a node instead of a role",
	run.FaultHadNoEffect: "see the measurement in the verdict; " +
		"brownout calibrate shows which faults this host can inject accurately",
	run.ResourceUnverified: "see the measurement in the verdict; request a limit that this host can reach, " +
		"or run it on a quieter host",
	run.FileLimit: "raise the hard limit: ulimit -n 65536 in a root shell, or --ulimit nofile=65536 for a container",
	run.DiskFull: "free space on the disk of the run directory, or use --out on a larger one; " +
		"--dry-run shows the estimate",
	run.DelayExceeded:        "use provider: seccomp, without file; for O_SYNC or io_uring, use fewer clients",
	run.FunctionTooHot:       "delay a function that is called less often, such as a caller of this one, or reduce the load",
	run.FsyncInterrupted:     "run it again with --set target.disk=fuse, and without provider: seccomp",
	run.HostPolicy:           "allow the access that the verdict names, and run it again",
	run.FaultUnmeasured:      "see the verdict for why the measurement failed; run it again with no overlapping fault",
	run.FaultOverlappedNoOps: "increase the fault's duration (for) or the load",
	run.FaultNotHealed: "brownout still measured the fault after the heal; check the logs in " + run.NodesDir +
		"/, and reduce the load if the store was catching up",
	run.FixUnverified:    "apply the fix earlier, or keep the fault active for longer after it",
	run.ActionUnverified: "give the action more time (for), and check that it changes something",
	run.ActionRejected:   "see the store's message in the verdict; change the action or its time",
	run.BaselineUnstable: "use a longer warmup and baseline",
	run.Undecided:        "allow more time with brownout check RUN --budget 10m, or use more keys or less load",
	run.NothingObserved:  "use a mix with reads and writes, and a longer run",
	run.NoFailover: "read the followers' logs. If the store only elects slowly, shorten its election timeout to half " +
		"of an outage, or use --set timeline=raft-slow-elections; timeline.needs_failover: false accepts a fixed leader",
	run.TimeoutUnrequested: "set the timeout that the verdict names to the value that you use in production",
	run.NoCluster:          traffic.Remedy,
	run.NoProgress:         "lower workload.load.rate, or lengthen timeline.recovery to see whether the store recovers",
	run.TooLittleData:      "lengthen the phase or the fault, or increase the load",
	run.LoginRefused:       "make target.auth and target.tls match the nodes' configuration",
	run.SetupFailed: "correct the step; if it ran before the server was ready, set target.ready. " +
		"brownout try shows each command",
	run.ToolBroken: "read the tool's output in " + run.LoadLogFile + ", and the node logs in " + run.NodesDir +
		"/; if the store or the tool needs longer to recover, lengthen timeline.recovery",
	run.RequestFailing: "brownout try sends each request once: check its path and status, workload.endpoints and " +
		"workload.port; if the application needs longer to recover, lengthen timeline.recovery",
	run.ClientBroken:    "correct the client program (target.client); its standard error is in " + run.LoadLogFile,
	run.ReplyUnreadable: "check that the port speaks the client's protocol; if it does, report this limit of brownout",
	run.CheckMissed:     "read the nodes' logs, since the check's failure may be the damage; brownout try lists the checks",
	run.CheckNotRun:     "correct the check's command, or raise its timeout",
	run.LoadUnmeasured:  "let the load tool print a line for each request, and describe that line in workload.output",
	run.NoPercentiles: "expect mean or throughput over a longer period, or measure each request: " +
		"print one line for each, or set workload.output: ignore to measure on the clients' link",
	run.ExpectationUnsupported: "check it with the version of brownout that recorded it",
}

// NextStepAdvice returns advice on what to do after a run that did not pass, chosen by the verdict's reason. It returns
// "" for a pass.
func NextStepAdvice(r run.Result) string {
	if advice := adviseOnSteeredRun(r); advice != "" {
		return advice
	}

	if wasOverloadedBeforeFaults(r) {
		return "the store did not keep up before any fault; lower workload.load.rate, as brownout try suggests"
	}
	switch r.Verdict {
	case run.Violation:
		if r.Reason == run.ReplicasDiffer {
			return "compare the replicas' logs in " + run.NodesDir + "/, above all around a snapshot or a restart"
		}
		if r.Guarantee != nil && r.Guarantee.Remedy != "" {
			return r.Guarantee.Remedy
		}
		if advice := AdviseOnStory(r.Story); advice != "" {
			return advice
		}
		where := run.HistoryFile
		if len(r.Consistency.Violations) > 0 {
			where = where + " or the diagrams in " + run.ViolationsDir + "/"
		}
		return "inspect the conflicting operations in " + where + "; node logs are in " + run.NodesDir + "/"
	case run.Fail:
		if run.CompetingLeaders(r.FailedNodes) != nil && r.Reason == run.NeverReady {
			return "check the store's replication settings and target.leader. If several leaders are intended, " +
				"write target.leaders: many, or give each replica set's groups a set"
		}
		if run.CompetingLeaders(r.FailedNodes) != nil && r.Reason == run.NotRecovered {
			return "demote or fence the former leader, or keep it down with restart: never"
		}
		if verdict, _ := DescribeReplicas(r); verdict == string(run.ReplicaStuck) && r.Reason == run.NotRecovered {
			return stuckReplicaAdvice(r)
		}
		if failedOnlyInFixedPool(r) {
			return "remove workload.load.clients, so that the pool grows with the load, or raise it"
		}
		switch r.Reason {
		case run.NodeEnded:
			return fmt.Sprintf("see %s for why the process exited", failedNodeLog(r))
		case run.DataRace:
			return "synchronize the two accesses; the node's log has their stacks, and any further races"
		case run.MemoryExceeded:
			return "raise the memory limit, or bound the store's memory use"
		case run.NeverReady:
			return fmt.Sprintf("read %s; for your own program, check target.port and target.ready", failedNodeLog(r))
		case run.NotRecovered:
			return fmt.Sprintf("read %s from the last fault onwards. If this store needs longer to recover, "+
				"lengthen timeline.recovery", failedNodeLog(r))
		}
		return cmp.Or(AdviseOnStory(r.Story), "node logs are in "+run.NodesDir+"/, metrics in "+run.TelemetryFile)
	case run.Inconclusive:
		if len(r.Consistency.Disagreements) > 0 {
			return "report this defect of brownout with the key's history, " + run.DisagreementFile(1) + " in " +
				run.ViolationsDir + "/; brownout check RUN --checker porcupine gives one engine's verdict"
		}
		if r.Reason == run.TestbedBroken && r.Stopped != nil {
			return "report this defect of brownout with the run's directory; --on-violation continue avoids it"
		}
		if r.Reason == run.Undecided && r.Consistency.MayBeEvicted {
			return "run it again with --set workload.canaries=false, or give the store room for more keys"
		}
		if r.EndedInTracedCrash() {
			return fmt.Sprintf("read %s. Then run it again with the shortest delay, and with process.pause instead: "+
				"a crash without the tracer is the store's, and one at any delay points to brownout", failedNodeLog(r))
		}
		if mayElectTooSlowly(r) {
			return "the store had no new leader in time; shorten its election timeout, lower workload.load.rate, or " +
				"use --set timeline=raft-slow-elections"
		}
		if advice := undecidedReplicaAdvice(r); advice != "" {
			return advice
		}
		if r.Load.ReadsBack && r.Reason == run.Undecided {
			return "let verify observe every request; brownout help workload.requests.verify lists its fields"
		}
		if r.FailedStep == run.ClientStep && r.Reason == run.SetupFailed {
			return "make target.client and workload.mix fit the store; brownout try sends each operation once"
		}
		if r.FailedStep == run.LeaderStep && r.Reason == run.SetupFailed {
			return "set target.leader as the verdict says, and test it with brownout try"
		}
		if r.FailedStep == run.ProbeStep && r.Reason == run.SetupFailed {
			return "correct the probe; brownout try shows each answer in full. If the probe is right, read the " +
				"node logs in " + run.NodesDir + "/"
		}
		if r.Reason == run.EndedEarly && r.Load.ReadsBack && !HasOperations(r) {
			return "run brownout try, which shows each request and its read-back"
		}
		if c := r.Host.Cause; c != nil && c.Metric == run.BrownoutCPUQuota &&
			(r.Reason == run.HostBusy || r.Reason == run.TestbedLate || r.Reason == run.BaselineUnstable) {
			return "raise that limit of the job or container; a cpuset disturbs less than a CPU quota"
		}
		if r.Reason == run.TooLittleData && r.Recovery != nil && r.Recovery.Abandoned > 0 {
			return "a backlog may still have been draining; lengthen timeline.recovery"
		}
		if r.Reason == run.LoadNotSent && r.Load.Tool != nil {
			return "give the load tool more clients (k6: preAllocatedVUs, pgbench: -c) or a lower rate"
		}
		if r.Reason == run.LoadNotSent && r.Load.MoreClients {
			return "use more clients (workload.load.clients) or a lower rate (workload.load.rate)"
		}
		if r.Reason == run.TooLittleData && len(r.FailedNodes) > 0 {
			return "a replica was still catching up; lengthen timeline.recovery"
		}
		return cmp.Or(adviseOnFault(r), adviseOnAction(r), adviceByReason[r.Reason],
			"the run proves neither success nor failure; see the verdict for what to change")
	}
	return ""
}

// mayElectTooSlowly reports whether a fault of a series of failovers went wrong, and an outage ended without one. The
// next fault then finds no leader, or comes late and meets another.
func mayElectTooSlowly(r run.Result) bool {
	hasLateFailover := r.Failovers != nil && r.Failovers.AreNeeded && r.Failovers.Completed < r.Failovers.Outages
	return hasLateFailover && slices.Contains([]run.Reason{run.FaultNotFired, run.FaultUnmeasured}, r.Reason)
}

// wasOverloadedBeforeFaults reports whether an overload in the baseline can explain the verdict.
func wasOverloadedBeforeFaults(r run.Result) bool {
	consequences := []run.Reason{run.Hang, run.NotRecovered, run.HostBusy, run.NothingObserved, run.NoFailover}
	if r.Reason == run.NotRecovered && r.Progress.Verdict == "stalled" {
		return false // The store served no write at all, and did not resume long after the load.
	}
	return r.Recovery != nil && r.Recovery.Class == run.Overloaded && slices.Contains(consequences, r.Reason)
}

// failedOnlyInFixedPool reports whether the queue of a fixed pool explains every failed expectation of a failed run.
func failedOnlyInFixedPool(r run.Result) bool {
	hasOtherCause := func(e run.Expectation) bool { return e.Verdict == run.Fail && e.FixedPool == nil }
	isFirstCause := r.Reason == run.ExpectationMissed && r.WhyParts.Expectation > 0
	return isFirstCause && !slices.ContainsFunc(r.Expectations, hasOtherCause)
}

// failedNodeLog returns the path of the first failed node's log, or a phrase that points to all node logs if that path
// is unknown.
func failedNodeLog(r run.Result) string {
	if len(r.FailedNodes) > 0 && r.FailedNodes[0].Log != "" {
		return r.FailedNodes[0].Log
	}
	return "the node logs in " + run.NodesDir + "/"
}

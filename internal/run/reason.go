package run

// A Reason is a stable, machine-readable code for the finding that decided a run's verdict.
// docs/reference/results.md lists the codes.
type Reason string

// Values of [Reason], grouped by verdict.
const (
	AllChecksPassed Reason = "held" // every check and expectation passed

	NotLinearizable Reason = "not_linearizable"
	WriteLost       Reason = "lost_write"
	ReplicasDiffer  Reason = "replicas_differ"
	CheckFailed     Reason = "check_failed" // a workload's own check or a check command failed

	Hang              Reason = "hang"
	ExpectationMissed Reason = "expectation_missed"
	NotRecovered      Reason = "not_recovered" // the store did not recover after all faults were healed
	NeverReady        Reason = "never_ready"   // the store did not start

	MemoryExceeded Reason = "out_of_memory" // a node was OOM-killed at the scenario's memory limit
	DataRace       Reason = "data_race"     // a node's race detector reported a data race

	WasInterrupted Reason = "interrupted"
	ChangedByHand  Reason = "changed_by_hand" // the user healed a fault early or paused the timeline
	TestbedBroken  Reason = "testbed_failed"  // a component of brownout failed
	DiskFull       Reason = "host_disk_full"  // the file system of the run directory ran out of space
	FileLimit      Reason = "host_file_limit" // a process reached the limit of open files that brownout inherited
	HostPolicy     Reason = "host_policy"     // the host's security policy denied access to a process of the run

	FsyncInterrupted Reason = "fsync_interrupted" // the fsync filter may have made an fsync fail with EINTR

	NodeEnded Reason = "node_ended" // a node exited unexpectedly
	// DelayExceeded means that a node got more than the requested delay, and that the excess may explain a failure.
	DelayExceeded Reason = "delay_exceeded"
	// FunctionTooHot means that a breakpoint slowed the calls that were not to be delayed, which may explain a failure.
	FunctionTooHot Reason = "function_too_hot"
	// EndedEarly means that the run ended before its planned end.
	EndedEarly Reason = "ended_early"
	// TestbedLate means that brownout itself was starved of CPU time or stalled.
	TestbedLate         Reason = "testbed_starved"
	HostBusy            Reason = "host_busy"
	HostNoiseUnmeasured Reason = "host_unknown" // host noise was not measured
	// NodesWereStalled means that nodes stalled although no planned fault caused it.
	NodesWereStalled     Reason = "nodes_stood_still"
	LoadNotSent          Reason = "load_not_sent" // too few clients, or too slow a target, to send the requested rate
	FaultNotFired        Reason = "fault_not_fired"
	FaultHadNoEffect     Reason = "fault_not_seen" // the probe saw no effect of a fault
	FaultUnmeasured      Reason = "fault_not_measured"
	FaultOverlappedNoOps Reason = "fault_not_met" // no operation overlapped the fault
	// FaultNotHealed means that the removal of a fault was not verified.
	FaultNotHealed Reason = "fault_not_healed"
	FixUnverified  Reason = "fix_not_seen" // a fix had no effect, or its effect was not measured
	// ActionUnverified means that an operator action was not verified to have taken effect.
	ActionUnverified Reason = "action_not_seen"
	ActionRejected   Reason = "action_rejected" // the store refused an operator action
	BaselineUnstable Reason = "baseline_unsteady"
	Undecided        Reason = "undecided" // a check could not decide
	// NothingObserved means that a check had no operations to examine.
	NothingObserved        Reason = "nothing_observed"
	TooLittleData          Reason = "too_little_observed" // too little data for an expectation
	NoFailover             Reason = "no_failover"         // the timeline needs a failover, and none took place
	TimeoutUnrequested     Reason = "timeout_unrequested" // a downtime depends on a timeout that brownout shortened
	NoCluster              Reason = "no_cluster"          // the replicas formed no cluster, before any fault
	NoProgress             Reason = "no_progress"         // a fault met a store that had stopped for good
	RequestsUnanswered     Reason = "requests_unanswered" // only a lower bound of a latency is known
	SetupFailed            Reason = "setup_failed"        // an init or setup step of the scenario failed
	LoginRefused           Reason = "login_refused"       // a login or a certificate was refused
	ToolBroken             Reason = "load_tool_failed"    // the load tool never worked, or did not resume after a failure
	RequestFailing         Reason = "request_failing"     // an HTTP request never succeeded, or still failed at the end
	ClientBroken           Reason = "client_failed"       // the client program exited or broke its protocol
	ReplyUnreadable        Reason = "unreadable_reply"    // a built-in client cannot represent a reply of the store
	CheckNotRun            Reason = "check_not_run"       // a check command could not start, or timed out
	CheckMissed            Reason = "check_missed"        // a check on the [Checklist] could not be made
	LoadUnmeasured         Reason = "load_unmeasured"     // the clients' link does not show the load tool's requests
	NoPercentiles          Reason = "not_in_summaries"    // the load tool's interval summaries lack a metric
	ExpectationUnsupported Reason = "not_understood"      // an expectation was written for another version of brownout
)

// Reasons returns all reasons.
func Reasons() []Reason {
	return []Reason{
		AllChecksPassed, NotLinearizable, WriteLost, ReplicasDiffer, CheckFailed, Hang, ExpectationMissed,
		NotRecovered, NeverReady,
		WasInterrupted, ChangedByHand, TestbedBroken, NodeEnded, EndedEarly, TestbedLate, HostBusy, HostNoiseUnmeasured,
		NodesWereStalled, LoadNotSent, FaultNotFired, FaultHadNoEffect, FaultUnmeasured, FaultOverlappedNoOps,
		FaultNotHealed,
		FixUnverified, ActionUnverified, ActionRejected, BaselineUnstable, Undecided, NothingObserved, TooLittleData,
		ExpectationUnsupported, RequestsUnanswered,
		CheckMissed,
		SetupFailed, ToolBroken, CheckNotRun, NoPercentiles, DiskFull, ResourceUnverified, MemoryExceeded, ClientBroken,
		ReplyUnreadable,
		LoginRefused, FileLimit, HostPolicy, DelayExceeded, FsyncInterrupted, LoadUnmeasured,
		RequestFailing, FunctionTooHot, DataRace, NoFailover, NoCluster, NoProgress, TimeoutUnrequested,
	}
}

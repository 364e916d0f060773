package run

// A Reason is the kind of reason that decided a verdict, in a word for programs; the
// words stay as they are, and docs/reference/results.md explains each. Why has the sentence.
type Reason string

// Reasons, as the order of verdicts has them.
const (
	Held Reason = "held" // all that was asked

	NotLinearizable Reason = "not_linearizable"
	WriteLost       Reason = "lost_write"
	ReplicasDiffer  Reason = "replicas_differ"
	CheckFailed     Reason = "check_failed" // a workload's own check

	Hang         Reason = "hang"
	Missed       Reason = "expectation_missed"
	NotRecovered Reason = "not_recovered" // the store, after all faults were healed
	NeverReady   Reason = "never_ready"   // the store, at its first start

	WasInterrupted  Reason = "interrupted"
	ChangedByHand   Reason = "changed_by_hand" // a fault was healed before its time
	TestbedBroken   Reason = "testbed_failed"  // a part of brownout
	NodeEnded       Reason = "node_ended"      // unasked
	EndedEarly      Reason = "ended_early"
	TestbedLate     Reason = "testbed_starved"
	HostBusy        Reason = "host_busy"
	HostUnknown     Reason = "host_unknown" // what others did on it was not measured
	NodesStood      Reason = "nodes_stood_still"
	LoadNotSent     Reason = "load_not_sent" // as asked: clients were too few, or the target too slow
	FaultNotFired   Reason = "fault_not_fired"
	FaultNotSeen    Reason = "fault_not_seen" // by its probe: it did not bite
	FaultUnmeasured Reason = "fault_not_measured"
	FaultNotMet     Reason = "fault_not_met" // by any operation
	FaultNotHealed  Reason = "fault_not_healed"
	FixNotSeen      Reason = "fix_not_seen" // it did not take hold, or that was not measured
	Unsteady        Reason = "baseline_unsteady"
	Undecided       Reason = "undecided" // linearizability, or durability
	NothingSeen     Reason = "nothing_observed"
	TooLittle       Reason = "too_little_observed" // for what an expectation asks
	NotUnderstood   Reason = "not_understood"      // an expectation of another version
)

// Reasons returns all of them.
func Reasons() []Reason {
	return []Reason{
		Held, NotLinearizable, WriteLost, ReplicasDiffer, CheckFailed, Hang, Missed, NotRecovered, NeverReady,
		WasInterrupted, ChangedByHand, TestbedBroken, NodeEnded, EndedEarly, TestbedLate, HostBusy, HostUnknown,
		NodesStood, LoadNotSent, FaultNotFired, FaultNotSeen, FaultUnmeasured, FaultNotMet, FaultNotHealed,
		FixNotSeen, Unsteady, Undecided, NothingSeen, TooLittle, NotUnderstood,
	}
}

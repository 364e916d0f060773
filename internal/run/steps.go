package run

// StepDone records that a setup step succeeded on Node. Kind is the step's name, and Text describes the step.
const StepDone EventType = "step.done"

// StepFailed records that an init or setup step failed on Node. It also sets Kind, Text and Tail.
const StepFailed EventType = "step.failed"

// ClientStep is the Kind of a [StepFailed] event if the store cannot serve the requests of the scenario's client.
const ClientStep = "client"

// ProbeStep is the Kind of a [StepFailed] event if the nodes replied to their probe, but not with the reply that the
// probe expects.
const ProbeStep = "probe"

// LeaderStep is the Kind of a [StepFailed] event if the scenario gives no way to tell the leader from its followers.
const LeaderStep = "leader"

// NonReplica records that Node is part of the scenario but is not a replica of the store. It also sets Group.
const NonReplica EventType = "node.non_replica"

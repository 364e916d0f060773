package run

// StepDone is the event of a setup step that succeeded on one node: Node, Kind = the step's name, Text.
const StepDone EventType = "step.done"

// StepFailed is the event of an init or setup step that failed: Node, Kind, Text and Tail.
const StepFailed EventType = "step.failed"

// ProbeStep is the Kind of a [StepFailed] event for nodes that answered, but not as their probe expects.
const ProbeStep = "probe"

// NonReplica is the event that declares a node of the scenario to be no replica: Node, Group.
const NonReplica EventType = "node.non_replica"

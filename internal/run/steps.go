package run

// StepDone is the event of a setup step that succeeded on one node: Node, Kind = the step's name, Text.
const StepDone EventType = "step.done"

// StepFailed is the event of an init or setup step that failed: Node, Kind, and Text with the end of its output.
const StepFailed EventType = "step.failed"

// ProbeUnmatched begins the text of a [StepFailed] event for nodes that answered, but not as their probe expects.
const ProbeUnmatched = "a probe did not match: "

// NonReplica is the event that declares a node of the scenario to be no replica: Node, Group.
const NonReplica EventType = "node.non_replica"

package run

// StepDone is the event of a setup step that succeeded on one node: Node, Kind = the step's name, Text.
const StepDone EventType = "step.done"

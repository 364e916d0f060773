// Package run defines the files of a run directory, the only interface between the half of brownout that records a run
// and the half that judges it. It holds types, names, readers and writers.
package run

// Names of the files in a run's directory. All paths are relative to it.
const (
	ManifestFile  = "manifest.json"
	ScenarioFile  = "scenario.yaml"
	PlanFile      = "plan.json"
	HistoryFile   = "history.jsonl"
	SpoolFile     = "history.bin" // compact form of the history, written during the run
	EventsFile    = "events.jsonl"
	TelemetryFile = "telemetry.jsonl"
	StacksFile    = "stacks.jsonl"
	ResultFile    = "result.json"
	JUnitFile     = "junit.xml"
	SummaryFile   = "summary.md"
	ViolationsDir = "violations" // operations, timeline and porcupine visualization of each conflict
	NodesDir      = "nodes"
	CleanupFile   = "cleanup.json"
)

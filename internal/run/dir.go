// Package run defines the files in a run's directory: their names, their types, and functions to read and write them.
// These files are the only interface between the part of brownout that records a run and the part that judges it.
//
// Package nodelog finds the log line that explains a failure, gocover stores the nodes' coverage, and owner gives the
// files to the user who ran sudo. [FS] and [WriteFile] follow no link out of a run's directory.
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
	LogMarksFile  = "log-marks.jsonl"
	ResultFile    = "result.json"
	JUnitFile     = "junit.xml"
	SummaryFile   = "summary.md"
	ViolationsDir = "violations" // one set of files per consistency violation: operations, timeline, porcupine view
	NodesDir      = "nodes"
	CleanupFile   = "cleanup.json"
	// AcknowledgedFile lists the acknowledged requests of an HTTP load, for the scenario's checks.
	AcknowledgedFile = "acknowledged.jsonl"
)

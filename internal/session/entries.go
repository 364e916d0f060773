package session

import (
	"brownout/internal/livecluster"
	"brownout/internal/plan"
)

// Entries reads and writes the entries of a timeline, for faults and actions that are requested while a cluster runs.
type Entries interface {
	livecluster.EntryParser
	// FixedTimeline returns a scenario for the directory dir that repeats the steps of a steered run. source is the run's
	// scenario, p has the actual times, and entries has the text of each step by its id.
	FixedTimeline(source []byte, p *plan.Plan, entries map[string]string, dir string) ([]byte, error)
}

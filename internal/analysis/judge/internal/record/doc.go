// Package record reads a run's directory into a [Record], and answers what happened when. It judges nothing.
//
// record.go reads the plan and the events, and testbed.go unpacks the events. stream.go parses the history once, into
// tables that spill to disk. index.go caches what many parts of the judge ask for, such as the active faults, and
// interference.go finds the time that others took from the run.
package record

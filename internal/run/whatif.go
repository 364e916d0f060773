package run

// WhatIfFile is the name of the file that holds the ranking that `brownout whatif` produces.
const WhatIfFile = "whatif.json"

// SliceStarted records the start of a time slice of `brownout whatif`, which suspends or adds a slowdown in each slice
// to measure its effect. T is when the slice's change took effect, and Nodes lists the nodes whose faults were
// suspended. Text is the error if the change failed. Data is a [SliceData].
const SliceStarted EventType = "whatif.slice"

// SliceData is the data of a [SliceStarted] event.
type SliceData struct {
	// Index is the slice's index in the plan. An index equal to the number of slices marks the end of the last slice.
	Index   int   `json:"index"`
	StartNS int64 `json:"began_ns"` // time when the change began, which is the end of the previous slice
	// Suspended holds the ids of the faults, and the names of the resource limits, that are suspended during the slice.
	Suspended []string `json:"relieved,omitempty"`
	// RemovedDelayNS is the requested delay of the suspended faults and limits, averaged over their nodes or links.
	RemovedDelayNS int64 `json:"removed_ns,omitempty"`
	Added          int64 `json:"added_ns,omitempty"` // requested delay that the slice adds to a disk or a link
}

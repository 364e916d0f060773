package run

// WhatIfFile holds the ranking of brownout whatif.
const WhatIfFile = "whatif.json"

// SliceStarted marks a time slice of brownout whatif. T = when its change was in effect; Nodes: where faults were
// suspended; Text: why the change failed; Data: [SliceData].
const SliceStarted EventType = "whatif.slice"

// SliceData is the data of a [SliceStarted] event.
type SliceData struct {
	Index    int      `json:"index"`                // in the plan; the number of slices marks the end of the last
	Began    int64    `json:"began_ns"`             // start of the change, and end of the previous slice
	Relieved []string `json:"relieved,omitempty"`   // ids of suspended faults, and names of lifted resources
	Removed  int64    `json:"removed_ns,omitempty"` // their requested delay, as a mean over the nodes or links
	Added    int64    `json:"added_ns,omitempty"`   // requested delay of a disk or a link
}

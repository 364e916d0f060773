package run

// WhatIfFile holds the ranking that `brownout whatif` produces.
const WhatIfFile = "whatif.json"

// SliceStarted records the start of a time slice of `brownout whatif`. T is when the slice's change took effect, and
// Nodes lists where faults were suspended. Text is the error if the change failed. Data is a [SliceData].
const SliceStarted EventType = "whatif.slice"

// SliceData is the data of a [SliceStarted] event.
type SliceData struct {
	// index in the plan; an index equal to the number of slices marks the end of the last slice
	Index int   `json:"index"`
	Began int64 `json:"began_ns"` // start of the change, and end of the previous slice
	// ids of the suspended faults, and names of the lifted resource limits
	Relieved []string `json:"relieved,omitempty"`
	// requested delay of what Relieved lists, averaged over the nodes or links
	Removed int64 `json:"removed_ns,omitempty"`
	Added   int64 `json:"added_ns,omitempty"` // requested delay that the slice adds to a disk or a link
}

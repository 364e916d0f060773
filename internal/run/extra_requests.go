package run

import "fmt"

// ExtraRequests counts the untimed requests that brownout sent during a load, for its checks.
type ExtraRequests struct {
	Writes int `json:"writes"` // of canaries
	Reads  int `json:"reads"`  // audit reads, and reads of particular nodes
	// FailedWrites counts those of Writes that were not acknowledged.
	FailedWrites int `json:"failed_writes,omitempty"`

	// CrowdedOut is set only in older runs, which moved the load's keys into those of the canaries if the store refused
	// new ones. It has the IDs of the load's writes that were refused until then, which count in no metric.
	CrowdedOut []int64 `json:"crowded_out,omitempty"`
}

// Describe returns their number and the settings that turn them off, or "" if e is nil.
func (e *ExtraRequests) Describe() string {
	if e == nil {
		return ""
	}

	settings := "canaries: false and extra_reads: false"
	if e.Reads == 0 {
		settings = "canaries: false"
	} else if e.Writes == 0 {
		settings = "extra_reads: false"
	}

	count := fmt.Sprintf("%d extra requests", e.Writes+e.Reads)
	if e.Writes+e.Reads == 1 {
		count = "1 extra request"
	}
	return count + "; off with workload." + settings
}

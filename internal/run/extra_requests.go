package run

import "fmt"

// ExtraRequests counts the untimed requests that brownout sent during a load, for its checks.
type ExtraRequests struct {
	Writes int `json:"writes"` // of canaries
	Reads  int `json:"reads"`  // audit reads, and reads of particular nodes

	// StoreWasFull is set if the store refused new keys, so that the canaries ended and left their keys to the load.
	StoreWasFull bool `json:"store_was_full,omitempty"`
	// CrowdedOut has the IDs of the load's writes that it had refused by then. They count in no metric.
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

// KeyDropsData is the data of a [KeysDropped] event.
type KeyDropsData struct {
	Canaries int `json:"canaries"` // those that were missing
	// MayEvict is set if keys vanished as soon as others were added. The canaries may then have displaced the load's.
	MayEvict bool `json:"may_evict,omitempty"`
}

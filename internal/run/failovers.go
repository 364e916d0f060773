package run

import "fmt"

// Failovers counts the faults that stopped a leader or cut it off, while a majority could have replaced it.
type Failovers struct {
	Outages int `json:"outages"`
	// Completed counts the outages during which another node became the leader.
	Completed int `json:"completed"`
	// AreNeeded is set if the timeline is made for failovers, as raft-minute is.
	AreNeeded bool `json:"needed,omitempty"`
}

func (f Failovers) String() string {
	outages := "outages"
	if f.Outages == 1 {
		outages = "outage"
	}
	return fmt.Sprintf("%d of %d %s of the leader ended in a failover", f.Completed, f.Outages, outages)
}

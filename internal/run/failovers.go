package run

import "fmt"

// Failovers counts the faults that stopped a leader or cut it off, while a majority could have replaced it.
type Failovers struct {
	Outages int `json:"outages"`
	// Completed counts the outages during which a successor's cluster acknowledged a write without the old leader.
	Completed int `json:"completed"`
	// AreNeeded is set if the timeline is made for failovers, as raft-minute is.
	AreNeeded bool `json:"needed,omitempty"`
	// List has each outage of one run.
	List []LeaderOutage `json:"list,omitempty"`
}

// A LeaderOutage is one of the faults that [Failovers] counts.
type LeaderOutage struct {
	Fault      string `json:"fault"`
	Length     int64  `json:"length_ns"`
	IsFailover bool   `json:"failover"`
	// ElectionTime is how long after the fault's start a successor was seen, or 0 if none was.
	ElectionTime int64 `json:"election_ns,omitempty"`
}

// Add counts an outage.
func (f *Failovers) Add(outage LeaderOutage) {
	f.List = append(f.List, outage)
	f.Outages++
	if outage.IsFailover {
		f.Completed++
	}
}

func (f Failovers) String() string {
	outages := "outages"
	if f.Outages == 1 {
		outages = "outage"
	}
	return fmt.Sprintf("%d of %d %s of the leader ended in a failover", f.Completed, f.Outages, outages)
}

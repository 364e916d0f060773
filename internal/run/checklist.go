package run

import (
	"strings"
)

// A Checklist holds what a run can check, as it knew before its first fault. It is the data of a [ChecksListed] event.
// A listed check that could not be made at the end forbids a pass.
type Checklist struct {
	Checks []ListedCheck `json:"checks,omitempty"`
}

// A ListedCheck is one entry of a [Checklist].
type ListedCheck struct {
	Name  string   `json:"name"`            // a check of the workload, a check command, or one of the constants below
	Nodes []string `json:"nodes,omitempty"` // set for a check of the replicas
	// Missed is set in a result if the check could not be made, and gives the reason.
	Missed string `json:"missed,omitempty"`
}

// These are the checks of the replicas.
const (
	CheckCatchUp      = "catch-up"      // each reaches its leader's position
	CheckReplicaReads = "replica-reads" // each serves reads, and returns the same data at the same position
	CheckStateHash    = "state-hash"    // each reports the same hash of its state
)

// NodesOf returns the nodes on which a check is listed.
func (l Checklist) NodesOf(name string) []string {
	for _, c := range l.Checks {
		if c.Name == name && c.Nodes != nil {
			return c.Nodes
		}
	}
	return nil
}

// DescribeMissed names the first check that could not be made, and the reason. It returns "" if all were made.
func (l Checklist) DescribeMissed() string {
	for _, c := range l.Checks {
		if c.Missed != "" {
			return c.Name + " could not be checked: " + c.Missed
		}
	}
	return ""
}

func (l Checklist) String() string {
	var entries []string
	for _, c := range l.Checks {
		entry := c.Name
		if c.Nodes != nil {
			entry += " on " + strings.Join(c.Nodes, ",")
		}
		entries = append(entries, entry)
	}
	return strings.Join(entries, "; ")
}

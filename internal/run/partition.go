package run

import (
	"fmt"
	"strings"
)

// A Partition is a period in which net.partition faults cut the same links. It records whether a connected majority of
// the replicas made progress, which means that one of its nodes acknowledged writes.
type Partition struct {
	Faults []string `json:"faults"` // ids of the active net.partition faults
	Span
	Cut string `json:"cut"` // the cut links between replicas, as in "n1 <-> n2, n3 -> n1"
	// Majority lists the replicas that belong to a connected majority. It is empty if there is none.
	Majority []string         `json:"majority"`
	Outcome  PartitionOutcome `json:"outcome"`
	Reason   Reason           `json:"reason,omitempty"` // set if the outcome is unknown or not checked
	Why      string           `json:"why"`
	// Writes is the number of writes that were sent during the period, and that the majority acknowledged in it.
	Writes int `json:"writes"`
	// LongestGap is the longest time without such a write, and FinalGap the time from the last one to the period's end.
	LongestGap int64 `json:"longest_gap_ns"`
	FinalGap   int64 `json:"final_gap_ns"`
	// Leaders lists the leader at the period's start and each change during it. It is empty if roles are unknown.
	Leaders Reigns `json:"leaders,omitempty"`
}

// A PartitionOutcome says whether a connected majority made progress during a [Partition].
type PartitionOutcome string

// Values of [PartitionOutcome].
const (
	MajorityProgressed PartitionOutcome = "progress"
	// MajorityStalled means that the partition ended with a gap between writes that is longer than the store's
	// failover. A stall is not a violation.
	MajorityStalled PartitionOutcome = "stall"
	NoMajority      PartitionOutcome = "no_majority" // no majority was connected, so no progress was owed
	// ProgressUnknown means that there was no progress, but the partition was too short or something else may be the
	// cause.
	ProgressUnknown PartitionOutcome = "unknown"
	// ProgressNotChecked means that a run with this load or cluster cannot show a stall, however long it is.
	ProgressNotChecked PartitionOutcome = "not_checked"
)

// A Reign is the time from which a node led in a term, or from which no node led.
type Reign struct {
	Start int64  `json:"start_ns"`
	Node  string `json:"node"`           // "" if there was no leader
	Term  uint64 `json:"term,omitempty"` // 0 if the store reports none
}

// Reigns is a sequence of leaders.
type Reigns []Reign

// maxListedReigns is the number of leaders above which [Reigns.String] leaves out the middle ones.
const maxListedReigns = 6

// String lists the leaders, as in "n1 (term 2), none, n3 (term 4)".
func (all Reigns) String() string {
	var texts []string
	for i, r := range all {
		switch omitted := len(all) - maxListedReigns; {
		case omitted > 1 && i == maxListedReigns/2:
			texts = append(texts, fmt.Sprintf("%d more changes", omitted))
		case omitted > 1 && i > maxListedReigns/2 && i < len(all)-maxListedReigns/2:
		case r.Node == "":
			texts = append(texts, "none")
		default:
			texts = append(texts, r.Node+TermNote(r.Term))
		}
	}
	return strings.Join(texts, ", ")
}

// TermNote returns a suffix such as " (term 3)". It returns "" for term 0, which stores without terms report.
func TermNote[T int64 | uint64](term T) string {
	if term == 0 {
		return ""
	}
	return fmt.Sprintf(" (term %d)", term)
}

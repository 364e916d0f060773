package run

import (
	"fmt"
	"strings"
)

// ReplicaReadsData is the data of a [ReplicasRead] event: the result of the untimed reads that go to each replica,
// whatever the load's routing.
type ReplicaReadsData struct {
	// InHistory is set if the scenario claims linearizable reads on every replica, so that a stale read is a violation.
	InHistory bool           `json:"in_history,omitempty"`
	Replicas  []ReplicaReads `json:"replicas,omitempty"`

	// DifferingKeys counts the keys on which replicas that had caught up still disagreed after Waited.
	DifferingKeys int    `json:"differing_keys,omitempty"`
	Example       string `json:"example,omitempty"` // describes one of these keys
	Waited        int64  `json:"waited_ns,omitempty"`
	// StillConverging is set if the number of differing keys was still falling.
	StillConverging bool `json:"still_converging,omitempty"`
	// DifferingCanaries counts the canary keys among DifferingKeys.
	DifferingCanaries int `json:"differing_canaries,omitempty"`
	// MayBeCached is set if the canaries are equal, and the load has read the differing keys from followers that may
	// be stale. A cache of those reads would look like damage.
	MayBeCached bool `json:"may_be_cached,omitempty"`
	// MayBeForwarded is set if a replica may have answered from another node's data. Equal answers then prove nothing.
	MayBeForwarded bool `json:"may_be_forwarded,omitempty"`

	// OldLeader is set only in older runs, whose histories lack the reads that were not checked.
	OldLeader OldLeaderReads `json:"old_leader,omitzero"`
}

// OldLeaderReads counts the reads that asked a leader for a write of its successor.
type OldLeaderReads struct {
	Sent  int `json:"sent"`
	Stale int `json:"stale"`
}

// ReplicaReads describes the untimed reads of one replica.
type ReplicaReads struct {
	Node string `json:"node"`
	// Answered and Stale are set only in older runs, whose histories lack the reads that were not checked.
	Answered int `json:"answered,omitempty"`
	Stale    int `json:"stale,omitempty"`
	// ComparedKeys counts the keys whose final value was compared with another replica's.
	ComparedKeys int `json:"compared_keys"`
	// Error is set if the replica served reads before the load, but failed to after it.
	Error string `json:"error,omitempty"`

	// HasNoPosition is set if only the last canary could show whether the replica has caught up. LacksWrites is set if
	// it never returned that canary.
	HasNoPosition bool `json:"has_no_position,omitempty"`
	LacksWrites   bool `json:"lacks_writes,omitempty"`
}

// FollowerReads describes the reads of other replicas that a verdict on linearizability leaves out.
type FollowerReads struct {
	Through  string `json:"through,omitempty"` // where the checked requests went, such as "the leader"; "" for all nodes
	Answered int    `json:"answered"`
	Stale    int    `json:"stale"`
	Remedy   string `json:"remedy,omitempty"` // how to make a stale read a violation

	OldLeader OldLeaderReads `json:"old_leader,omitzero"`
}

// Scope returns a suffix such as ", through the leader". f may be nil.
func (f *FollowerReads) Scope() string {
	if f == nil || f.Through == "" {
		return ""
	}
	return ", through " + f.Through
}

// CountStale returns the number of stale or wrong reads. f may be nil.
func (f *FollowerReads) CountStale() int {
	if f == nil {
		return 0
	}
	return f.Stale + f.OldLeader.Stale
}

// Note returns a sentence on the stale reads, or "" if f is nil.
func (f *FollowerReads) Note() string {
	if f == nil {
		return ""
	}

	var parts []string
	add := func(what string, stale, all int, remedy string) {
		if all > 0 {
			parts = append(parts, fmt.Sprintf("%d of %d %s were stale or wrong", stale, all, what))
		}
		if stale > 0 {
			parts = append(parts, "to fail on them, "+remedy)
		}
	}
	add("reads of an old leader", f.OldLeader.Stale, f.OldLeader.Sent, "expect linearizable")
	add("follower reads", f.Stale, f.Answered, f.Remedy)
	return strings.Join(parts, "; ")
}

// Suffix returns the scope and the note, as the end of a line. f may be nil.
func (f *FollowerReads) Suffix() string {
	if f == nil {
		return ""
	}
	return f.Scope() + "; " + f.Note()
}

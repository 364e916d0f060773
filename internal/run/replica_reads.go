package run

import "fmt"

// ReplicaReadsData is the data of a [ReplicasRead] event: the result of the untimed reads that go to each replica,
// whatever the load's routing.
type ReplicaReadsData struct {
	// InHistory is set if the store promises linearizable reads on every replica, so that a stale read is a violation.
	InHistory bool           `json:"in_history,omitempty"`
	Replicas  []ReplicaReads `json:"replicas,omitempty"`

	// DifferingKeys counts the keys on which replicas that had caught up still disagreed after Waited.
	DifferingKeys int    `json:"differing_keys,omitempty"`
	Example       string `json:"example,omitempty"` // describes one of these keys
	Waited        int64  `json:"waited_ns,omitempty"`
	// StillConverging is set if the number of differing keys was still falling.
	StillConverging bool `json:"still_converging,omitempty"`
}

// ReplicaReads counts the untimed reads of one replica.
type ReplicaReads struct {
	Node string `json:"node"`
	// Answered counts the reads that followed a write to another node, and Stale those that returned an older value.
	Answered int `json:"answered"`
	Stale    int `json:"stale"`
	// ComparedKeys counts the keys whose final value was compared with another replica's.
	ComparedKeys int `json:"compared_keys"`
	// Error is set if the replica served reads before the load, but failed to after it.
	Error string `json:"error,omitempty"`
}

// FollowerReads describes the reads of other replicas that a verdict on linearizability leaves out.
type FollowerReads struct {
	Through  string `json:"through,omitempty"` // where the checked requests went, such as "the leader"; "" for all nodes
	Answered int    `json:"answered"`
	Stale    int    `json:"stale"`
	Remedy   string `json:"remedy,omitempty"` // how to make a stale read a violation
}

// Scope returns a suffix such as ", through the leader". f may be nil.
func (f *FollowerReads) Scope() string {
	if f == nil || f.Through == "" {
		return ""
	}
	return ", through " + f.Through
}

// AnyStale reports whether a read was stale. f may be nil.
func (f *FollowerReads) AnyStale() bool { return f != nil && f.Stale > 0 }

// Note returns a sentence on the stale reads, or "" if f is nil.
func (f *FollowerReads) Note() string {
	if f == nil {
		return ""
	}
	if f.Stale == 0 {
		return fmt.Sprintf("0 of %d follower reads were stale", f.Answered)
	}
	return fmt.Sprintf("%d of %d follower reads were stale; to fail on them, %s", f.Stale, f.Answered, f.Remedy)
}

// Suffix returns the scope and the note, as the end of a line. f may be nil.
func (f *FollowerReads) Suffix() string {
	if f == nil {
		return ""
	}
	return f.Scope() + "; " + f.Note()
}

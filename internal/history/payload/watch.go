package payload

import (
	"brownout/internal/history"
)

// A Query is the request payload of the operations of a store with revisions, such as etcd.
type Query struct {
	End   string `json:"end,omitempty"`   // for a range: the exclusive end key
	Limit int    `json:"limit,omitempty"` // for a range: the maximum number of keys

	Put    []string `json:"put,omitempty"`    // for a txn: further keys that are set to the operation's value
	Delete string   `json:"delete,omitempty"` // for a txn: a key to delete
	// ReadBack makes a txn also read its key at a past revision: this many before the latest that the client has seen.
	ReadBack int64 `json:"read_back,omitempty"`

	From    int64  `json:"from,omitempty"`    // for a watch: the first revision to deliver
	Watcher string `json:"watcher,omitempty"` // for a watch: the watcher's [Role]

	WaitMS   int64 `json:"wait_ms,omitempty"`  // for a poll: how long to wait for a response
	Progress bool  `json:"progress,omitempty"` // for a poll: request a progress notification first
}

// An Answer is the reply payload of the operations of a store with revisions, including its key-value operations.
type Answer struct {
	Revision    int64 `json:"revision,omitempty"`     // the store's revision after the operation
	ModRevision int64 `json:"mod_revision,omitempty"` // for a get: the revision of the key's last write
	Stale       bool  `json:"stale,omitempty"`        // the read need not see the latest write
	Absent      bool  `json:"absent,omitempty"`       // for a delete or txn: the key to delete was absent

	Keys []Entry `json:"keys,omitempty"` // for a range: the entries found, in key order

	// Coalesces is set in the reply to a watch if the store may skip an event once its key is written again.
	Coalesces bool    `json:"coalesces,omitempty"`
	Events    []Entry `json:"events,omitempty"`    // for a poll: the delivered events
	Progress  int64   `json:"progress,omitempty"`  // for a poll: all events up to this revision were delivered
	Compacted int64   `json:"compacted,omitempty"` // for a poll or compact: the oldest revision that can be watched
	Closed    string  `json:"closed,omitempty"`    // for a poll: the reason why the watch ended
}

// An Entry is a key returned by a range, or an event delivered by a watch.
type Entry struct {
	Key      string `json:"key"`
	Value    string `json:"value,omitempty"`
	Revision int64  `json:"revision"` // the revision at which the key was written
	Deleted  bool   `json:"deleted,omitempty"`
}

// Data encodes q as a payload.
func (q Query) Data() history.Data { return Encode(q) }

// Data encodes a as a payload.
func (a Answer) Data() history.Data { return Encode(a) }

// A Role is the way in which a client of the watch workload uses its watch.
type Role string

// These are the roles of watchers. A RoleLive watcher follows the latest revision, and a RoleResuming watcher
// periodically resumes on the next node. RolePast and RoleFuture watchers start before and after the current revision.
// A RoleSlow watcher falls behind and then catches up.
const (
	RoleLive     Role = "live"
	RoleResuming Role = "resuming"
	RolePast     Role = "past"
	RoleFuture   Role = "future"
	RoleSlow     Role = "slow"
)

package payload

import (
	"brownout/internal/history"
)

// A Query is the request payload of the operations of a store with revisions.
type Query struct {
	End   string `json:"end,omitempty"`   // range: the first key that it excludes
	Limit int    `json:"limit,omitempty"` // range: the most keys

	Put    []string `json:"put,omitempty"`    // txn: more keys that get the operation's value
	Delete string   `json:"delete,omitempty"` // txn

	From    int64  `json:"from,omitempty"`    // watch: the first revision
	Watcher string `json:"watcher,omitempty"` // watch: the watcher's role

	WaitMS   int64 `json:"wait_ms,omitempty"`  // poll: how long to wait for a response
	Progress bool  `json:"progress,omitempty"` // poll: request a progress notification first
}

// An Answer is their reply payload, and that of key-value operations on such a store.
type Answer struct {
	Revision    int64 `json:"revision,omitempty"`     // of the store, after the operation
	ModRevision int64 `json:"mod_revision,omitempty"` // get: of the key's last write
	Stale       bool  `json:"stale,omitempty"`        // the read need not see the latest write
	Absent      bool  `json:"absent,omitempty"`       // delete, txn: the key to delete was absent

	Keys []Entry `json:"keys,omitempty"` // range: in key order

	Coalesces bool    `json:"coalesces,omitempty"` // watch: the store may skip an event once its key is written again
	Events    []Entry `json:"events,omitempty"`    // poll
	Progress  int64   `json:"progress,omitempty"`  // poll: all events up to this revision were delivered
	Compacted int64   `json:"compacted,omitempty"` // poll, compact: the oldest revision that can be watched
	Closed    string  `json:"closed,omitempty"`    // poll: why the watch has ended
}

// An Entry is a key in a range, or an event.
type Entry struct {
	Key      string `json:"key"`
	Value    string `json:"value,omitempty"`
	Revision int64  `json:"revision"` // of the write
	Deleted  bool   `json:"deleted,omitempty"`
}

// Data returns the payload.
func (q Query) Data() history.Data { return Encode(q) }

// Data returns the payload.
func (a Answer) Data() history.Data { return Encode(a) }

// A Role is the behaviour of a watcher.
type Role string

// Roles.
const (
	Live     Role = "live"
	Resuming Role = "resuming"
	Past     Role = "past"
	Future   Role = "future"
	Slow     Role = "slow"
)

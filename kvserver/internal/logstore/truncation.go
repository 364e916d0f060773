package logstore

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A deferredTruncation wraps a log and defers the deletion of its last entries until the next append, so that both
// happen atomically.
//
// Raft caches the index of its last entry. When a follower has to replace entries, Raft first deletes the old ones and
// then stores the new ones. If only the deletion succeeds, Raft still assumes that the old entries exist, fails to read
// them, and rejects everything that a leader sends from then on (raft@v1.8.0 raft.go:1564). The underlying log
// therefore gets both changes in one step. If that step fails, the old entries reappear, which matches Raft's view.
//
// Entries that a snapshot covers are deleted immediately, because nothing replaces them.
type deferredTruncation struct {
	suffixReplacer
	snapshotIndex func() uint64 // returns the index of the last entry that a snapshot covers
	// truncateFrom is the first index of the pending deletion, or 0 if none is pending. A failed append cancels the
	// deletion.
	truncateFrom atomic.Uint64
}

// A suffixReplacer is a log that can atomically replace its last entries.
type suffixReplacer interface {
	Store
	// replace deletes the entries whose index is at least from, and appends logs. If it fails, it does neither.
	replace(from uint64, logs []*raft.Log) error
}

func newDeferredTruncation(store suffixReplacer) *deferredTruncation {
	return &deferredTruncation{suffixReplacer: store, snapshotIndex: func() uint64 { return 0 }}
}

// attachSnapshots makes the log consult snaps for the last index that a snapshot covers. It also empties the log if the
// newest snapshot is ahead of it. That happens when a process is killed after receiving a snapshot from the leader and
// before Raft has emptied the log. Such a log would reject the entries that follow the snapshot.
func (t *deferredTruncation) attachSnapshots(snaps raft.SnapshotStore) error {
	t.snapshotIndex = func() uint64 {
		if all, err := snaps.List(); err == nil && len(all) > 0 {
			return all[0].Index
		}
		return 0
	}
	last, err := t.LastIndex()
	if err != nil || last == 0 || last >= t.snapshotIndex() {
		return err
	}
	all, err := snaps.List()
	if err != nil {
		return err
	}
	_, state, err := snaps.Open(all[0].ID) // Open reads the snapshot and verifies its checksum
	if err != nil {
		return nil // Raft falls back to an older snapshot and needs the log
	}
	return errors.Join(state.Close(), t.suffixReplacer.DeleteRange(0, last))
}

// StoreLogs implements [raft.LogStore].
func (t *deferredTruncation) StoreLogs(logs []*raft.Log) error {
	from := t.truncateFrom.Load()
	if from == 0 || len(logs) == 0 {
		return t.suffixReplacer.StoreLogs(logs)
	}
	defer t.truncateFrom.Store(0)
	return t.replace(from, logs)
}

// StoreLog implements [raft.LogStore].
func (t *deferredTruncation) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// DeleteRange implements [raft.LogStore].
func (t *deferredTruncation) DeleteRange(from, to uint64) error {
	last, err := t.LastIndex()
	if err != nil || from > last {
		return err
	}
	if to < last {
		return t.suffixReplacer.DeleteRange(from, to)
	}
	if covered := t.snapshotIndex(); from <= covered {
		// Keep any entries after the snapshot, because Raft still assumes that they exist (raft@v1.8.0 raft.go:1966
		// does not record their deletion).
		return t.suffixReplacer.DeleteRange(from, min(to, covered))
	}
	t.truncateFrom.Store(from)
	return nil
}

// FirstIndex implements [raft.LogStore].
func (t *deferredTruncation) FirstIndex() (uint64, error) {
	first, err := t.suffixReplacer.FirstIndex()
	if from := t.truncateFrom.Load(); from != 0 && from <= first {
		return 0, err
	}
	return first, err
}

// LastIndex implements [raft.LogStore].
func (t *deferredTruncation) LastIndex() (uint64, error) {
	from := t.truncateFrom.Load()
	if from == 0 {
		return t.suffixReplacer.LastIndex()
	}
	if first, err := t.suffixReplacer.FirstIndex(); err != nil || from <= first {
		return 0, err
	}
	return from - 1, nil
}

// GetLog implements [raft.LogStore].
func (t *deferredTruncation) GetLog(i uint64, l *raft.Log) error {
	if from := t.truncateFrom.Load(); from != 0 && i >= from {
		return raft.ErrLogNotFound
	}
	return t.suffixReplacer.GetLog(i, l)
}

// IsMonotonic implements [raft.MonotonicLogStore]. Returning true makes Raft empty the log when it installs a snapshot
// from the leader. Otherwise an entry that contradicts the snapshot could remain, and all later entries would be
// rejected (raft@v1.8.0 raft.go:1965).
func (t *deferredTruncation) IsMonotonic() bool { return true }

// Close implements [io.Closer].
func (t *deferredTruncation) Close() error {
	if from := t.truncateFrom.Load(); from != 0 {
		_ = t.suffixReplacer.DeleteRange(from, math.MaxUint64) // on failure the entries reappear, which is harmless
	}
	return t.suffixReplacer.Close()
}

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
// Entries that a snapshot covers are deleted immediately, because nothing replaces them. Raft ignores a failure of
// that deletion, although the entries may contradict the snapshot. They then stay hidden until the next append has
// deleted them.
type deferredTruncation struct {
	suffixReplacer
	snapshotIndex func() uint64 // returns the index of the last entry that a snapshot covers
	// truncateFrom is the first index of the pending deletion, or 0 if none is pending. A failed append cancels the
	// deletion.
	truncateFrom atomic.Uint64
	// hiddenThrough is the last index of the covered entries that could not be deleted, or 0 if there are none.
	hiddenThrough atomic.Uint64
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
// newest snapshot supersedes it. That happens when a process is killed after receiving a snapshot from the leader and
// before Raft has emptied the log. Such a log would reject the entries that follow the snapshot, or pass entries that
// were never committed to other nodes.
func (t *deferredTruncation) attachSnapshots(snaps *snapshotStore) error {
	t.snapshotIndex = snaps.newestIndex.Load
	all, err := snaps.List()
	if err != nil || len(all) == 0 {
		return err
	}
	newest := all[0]
	snaps.raiseNewestIndex(newest.Index)

	if superseded, err := t.isSupersededBy(newest); err != nil || !superseded {
		return err
	}
	_, state, err := snaps.Open(newest.ID) // Open reads the snapshot and verifies its checksum
	if err != nil {
		return nil // Raft falls back to an older snapshot and needs the log
	}
	return errors.Join(state.Close(), t.suffixReplacer.DeleteRange(0, math.MaxUint64))
}

// isSupersededBy reports whether the log ends before the snapshot's last entry, or has another entry in its place (Raft
// paper, figure 13).
func (t *deferredTruncation) isSupersededBy(snapshot *raft.SnapshotMeta) (bool, error) {
	first, last, err := t.indexRange()
	if err != nil || last == 0 || first > snapshot.Index {
		return false, err
	}
	if last < snapshot.Index {
		return true, nil
	}

	var entry raft.Log
	if err := t.GetLog(snapshot.Index, &entry); err != nil {
		return false, err
	}
	return entry.Term != snapshot.Term, nil
}

// StoreLogs implements [raft.LogStore].
func (t *deferredTruncation) StoreLogs(logs []*raft.Log) error {
	if through := t.hiddenThrough.Load(); through != 0 {
		if err := t.deleteCovered(through); err != nil {
			t.truncateFrom.Store(0)
			return err
		}
	}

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
		if t.hiddenThrough.Load() != 0 {
			from = 0 // the prefix begins with the hidden entries
		}
		return t.suffixReplacer.DeleteRange(from, to)
	}
	if covered := t.snapshotIndex(); from <= covered {
		// Keep any entries after the snapshot, because Raft still assumes that they exist (raft@v1.8.0 raft.go:1966
		// does not record their deletion).
		return t.deleteCovered(min(to, covered))
	}
	t.truncateFrom.Store(from)
	return nil
}

// deleteCovered deletes the entries up to an index that a snapshot covers. If that fails, they stay hidden.
func (t *deferredTruncation) deleteCovered(through uint64) error {
	t.hiddenThrough.Store(through)
	if err := t.suffixReplacer.DeleteRange(0, through); err != nil {
		return err
	}
	t.hiddenThrough.CompareAndSwap(through, 0)
	return nil
}

// FirstIndex implements [raft.LogStore].
func (t *deferredTruncation) FirstIndex() (uint64, error) {
	first, _, err := t.indexRange()
	return first, err
}

// LastIndex implements [raft.LogStore].
func (t *deferredTruncation) LastIndex() (uint64, error) {
	_, last, err := t.indexRange()
	return last, err
}

// indexRange returns the first and last index, as if the pending deletions were done. Both are 0 for an empty log.
func (t *deferredTruncation) indexRange() (first, last uint64, err error) {
	if first, err = t.suffixReplacer.FirstIndex(); err != nil {
		return 0, 0, err
	}
	if last, err = t.suffixReplacer.LastIndex(); err != nil {
		return 0, 0, err
	}

	first = max(first, t.hiddenThrough.Load()+1)
	if from := t.truncateFrom.Load(); from != 0 {
		last = min(last, from-1)
	}
	if first > last {
		return 0, 0, nil
	}
	return first, last, nil
}

// GetLog implements [raft.LogStore].
func (t *deferredTruncation) GetLog(i uint64, l *raft.Log) error {
	if from := t.truncateFrom.Load(); i <= t.hiddenThrough.Load() || (from != 0 && i >= from) {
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

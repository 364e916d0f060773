// Package logstore keeps a Raft group's log, votes and snapshots on disk, and recovers from failed writes.
package logstore

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A Store keeps log entries and votes on disk.
type Store interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

// Options holds the settings of [Open].
type Options struct {
	Kind         string // "wal" or "bolt"
	Dir          string // the directory of the Raft group
	DataDir      string // the node's data directory: Dir or one of its parents
	SegmentBytes int
	Times        *DiskTimes // receives the times of the WAL's writes and syncs

	SyncInterval      time.Duration // for a planted bug: the minimum interval between syncs of a WAL segment
	UnsyncedSnapshots bool          // for a planted bug: skip the sync of a snapshot's directory
}

// Open opens or creates a log and its snapshots.
func Open(o Options, log hclog.Logger) (Store, raft.SnapshotStore, error) {
	dir := filepath.Join(o.Dir, o.Kind)
	snaps, err := openSnapshots(o.Dir, log)
	if err != nil {
		return nil, nil, fmt.Errorf("open snapshots: %w", err)
	}
	if o.UnsyncedSnapshots {
		snaps.sync = func(string) error { return nil }
	}
	if err := makeDir(dir, o.DataDir, syncDir); err != nil {
		return nil, nil, fmt.Errorf("create data directory: %w", err)
	}
	var store *deferredTruncation
	switch o.Kind {
	case "wal":
		store, err = openWAL(dir, o.SegmentBytes, log, walFS{times: o.Times, syncInterval: o.SyncInterval})
	case "bolt":
		var b *boltLog
		if b, err = openBolt(filepath.Join(dir, "log.db")); err == nil {
			err = syncDir(dir)
		}
		store = newDeferredTruncation(b)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open %s log: %w", o.Kind, err)
	}
	if err := store.attachSnapshots(snaps); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("drop entries covered by a snapshot: %w", err), store.Close())
	}
	return store, snaps, nil
}

// IsMonotonic reports whether s forbids gaps between indexes. Wrappers of a log use it to implement
// [raft.MonotonicLogStore].
func IsMonotonic(s raft.LogStore) bool {
	m, ok := s.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

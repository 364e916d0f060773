package logstore

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A deferredTruncation deletes entries at a log's end together with the append that follows.
//
// Raft knows by heart where its log ends. When a follower has to replace entries,
// Raft first has the old ones deleted and then stores the new ones. If only the first
// succeeds, it still believes in the old ones, asks for them, and refuses all that
// its leaders send from then on (raft@v1.8.0 raft.go:1564). So the log below gets both
// in one step, and if that fails, the old entries are there again, as Raft believes.
//
// What a snapshot holds is deleted at once: nothing comes in its place.
type deferredTruncation struct {
	rewritable
	covered func() uint64 // the last entry that a snapshot holds
	cut     atomic.Uint64 // entries from here on are deleted, unless the next append fails; 0: none
}

// A rewritable log can replace its end.
type rewritable interface {
	Store
	// replace makes the log end before an index, and appends logs; or it does neither.
	replace(from uint64, logs []*raft.Log) error
}

func deferTruncation(store rewritable) *deferredTruncation {
	return &deferredTruncation{rewritable: store, covered: func() uint64 { return 0 }}
}

// follow has the log know what snapshots hold. If the newest holds more than the log,
// the process was killed after it had got that from its leader, and before Raft had
// the log emptied, which could then take no entry that follows the snapshot.
func (c *deferredTruncation) follow(snaps raft.SnapshotStore) error {
	c.covered = func() uint64 {
		if all, err := snaps.List(); err == nil && len(all) > 0 {
			return all[0].Index
		}
		return 0
	}
	last, err := c.LastIndex()
	if err != nil || last == 0 || last >= c.covered() {
		return err
	}
	all, err := snaps.List()
	if err != nil {
		return err
	}
	_, state, err := snaps.Open(all[0].ID) // which reads it and compares its checksum
	if err != nil {
		return nil // Raft takes an older one, and needs the log
	}
	return errors.Join(state.Close(), c.rewritable.DeleteRange(0, last))
}

// StoreLogs implements [raft.LogStore].
func (c *deferredTruncation) StoreLogs(logs []*raft.Log) error {
	from := c.cut.Load()
	if from == 0 || len(logs) == 0 {
		return c.rewritable.StoreLogs(logs)
	}
	defer c.cut.Store(0)
	return c.replace(from, logs)
}

// StoreLog implements [raft.LogStore].
func (c *deferredTruncation) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// DeleteRange implements [raft.LogStore].
func (c *deferredTruncation) DeleteRange(from, to uint64) error {
	last, err := c.LastIndex()
	if err != nil || from > last {
		return err
	}
	if to < last {
		return c.rewritable.DeleteRange(from, to)
	}
	if covered := c.covered(); from <= covered {
		// Raft still believes in what follows the snapshot, if there is anything
		// (raft@v1.8.0 raft.go:1966 forgets to note that it is gone).
		return c.rewritable.DeleteRange(from, min(to, covered))
	}
	c.cut.Store(from)
	return nil
}

// FirstIndex implements [raft.LogStore].
func (c *deferredTruncation) FirstIndex() (uint64, error) {
	first, err := c.rewritable.FirstIndex()
	if from := c.cut.Load(); from != 0 && from <= first {
		return 0, err
	}
	return first, err
}

// LastIndex implements [raft.LogStore].
func (c *deferredTruncation) LastIndex() (uint64, error) {
	from := c.cut.Load()
	if from == 0 {
		return c.rewritable.LastIndex()
	}
	if first, err := c.rewritable.FirstIndex(); err != nil || from <= first {
		return 0, err
	}
	return from - 1, nil
}

// GetLog implements [raft.LogStore].
func (c *deferredTruncation) GetLog(i uint64, l *raft.Log) error {
	if from := c.cut.Load(); from != 0 && i >= from {
		return raft.ErrLogNotFound
	}
	return c.rewritable.GetLog(i, l)
}

// IsMonotonic implements [raft.MonotonicLogStore]. It has Raft empty the log when it
// gets a snapshot from its leader; else an entry could stay that contradicts the
// snapshot, and all that follows would be refused (raft@v1.8.0 raft.go:1965).
func (c *deferredTruncation) IsMonotonic() bool { return true }

// Close implements [io.Closer].
func (c *deferredTruncation) Close() error {
	if from := c.cut.Load(); from != 0 {
		_ = c.rewritable.DeleteRange(from, math.MaxUint64) // if it fails, the entries are there again, which is as well
	}
	return c.rewritable.Close()
}

package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A synced file can still be lost if its parent directory has not been synced (fsync(2)). This package therefore makes
// each directory entry durable before anything depends on it:
//   - the entries of directories and of the log file, before the node stores a term or a log entry
//   - the entry of a new WAL segment, on the first append to it (see walFile)
//   - the entries of a snapshot's files, before the snapshot counts as complete

// syncDir makes the entries of a directory durable.
func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// makeDir creates dir, which is the data directory or lies below it, and syncs each parent of dir up to the parent of
// the data directory. It syncs even if the directories exist, because an earlier process may have created them and
// exited before syncing.
func makeDir(dir, dataDir string, sync func(dir string) error) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for ; ; dir = filepath.Dir(dir) {
		parent := filepath.Dir(dir)
		if err := sync(parent); err != nil && (dir != dataDir || !errors.Is(err, os.ErrPermission)) {
			return fmt.Errorf("sync %s: %w", parent, err)
		}
		if dir == dataDir || parent == dir {
			return nil
		}
	}
}

// A snapshotStore wraps Raft's file snapshot store to sync the directory entries of a snapshot's files. The library
// syncs only the files' contents and the entry of the snapshot's directory (raft@v1.8.0 file_snapshot.go:420).
type snapshotStore struct {
	*raft.FileSnapshotStore
	dir  string
	sync func(dir string) error
	// newestIndex is the last index that a snapshot covers. Unlike List, it is also right while the disk fails.
	newestIndex atomic.Uint64
}

const tmpSuffix = ".tmp" // Raft's suffix for the directory of an unfinished snapshot

func openSnapshots(dir string, log hclog.Logger) (*snapshotStore, error) {
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, log)
	if err != nil {
		return nil, err
	}
	s := &snapshotStore{FileSnapshotStore: store, dir: filepath.Join(dir, "snapshots"), sync: syncDir}
	// Remove the unfinished snapshots of a killed process. They are harmless, but take up disk space.
	leftovers, err := filepath.Glob(filepath.Join(s.dir, "*"+tmpSuffix))
	for _, path := range leftovers {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return s, err
}

// Create implements [raft.SnapshotStore].
func (s *snapshotStore) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(v, index, term, c, cIndex, t)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(s.dir, sink.ID()+tmpSuffix)
	return &snapshotSink{SnapshotSink: sink, store: s, index: index, dir: dir}, nil
}

// raiseNewestIndex records a complete snapshot. A node may finish its own snapshot after a newer one from the leader.
func (s *snapshotStore) raiseNewestIndex(index uint64) {
	for {
		old := s.newestIndex.Load()
		if index <= old || s.newestIndex.CompareAndSwap(old, index) {
			return
		}
	}
}

// A snapshotSink is a snapshot that is being written.
type snapshotSink struct {
	raft.SnapshotSink
	dir   string // the snapshot's temporary directory, which is renamed when the snapshot is complete
	store *snapshotStore
	index uint64 // the last index that the snapshot covers
}

// Cancel implements [raft.SnapshotSink]. It also removes the snapshot's directory. The library leaves the files behind
// if it cannot finalize them (raft@v1.8.0 file_snapshot.go:450), so a full disk would stay full.
func (s *snapshotSink) Cancel() error {
	return errors.Join(s.SnapshotSink.Cancel(), os.RemoveAll(s.dir))
}

// Close implements [io.Closer]. It syncs the snapshot's directory before the library renames it.
func (s *snapshotSink) Close() error {
	if _, err := os.Stat(s.dir); errors.Is(err, os.ErrNotExist) {
		return s.SnapshotSink.Close() // the sink has already been closed or canceled
	}
	err := s.store.sync(s.dir)
	if err != nil {
		err = errors.Join(fmt.Errorf("sync snapshot's directory: %w", err), s.Cancel())
	} else {
		err = s.SnapshotSink.Close()
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(s.dir))
	}
	s.store.raiseNewestIndex(s.index)
	return nil
}

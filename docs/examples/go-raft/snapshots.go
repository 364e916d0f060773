package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// A snapshotStore makes the names of a snapshot's files durable. The library syncs only their contents (its issue 744),
// so a power loss could take a snapshot whose log entries are already deleted.
type snapshotStore struct {
	raft.SnapshotStore
	dir string
}

func openSnapshots(dataDir string) (snapshotStore, error) {
	files, err := raft.NewFileSnapshotStore(dataDir, snapshotsKept, os.Stderr)
	return snapshotStore{files, filepath.Join(dataDir, "snapshots")}, err
}

// Create begins a snapshot. The library creates its files at once, in a temporary directory.
func (s snapshotStore) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, t)
	if err != nil {
		return nil, err
	}
	if err := syncDir(filepath.Join(s.dir, sink.ID()+".tmp")); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

// syncDir makes the entries of a directory durable.
func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

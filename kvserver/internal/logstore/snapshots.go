package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A file that is synced can still be lost with its name, if the directory is not
// synced in which that was made (fsync(2)). So each name is durable before anything
// depends on it: those of directories and of a log's file before a node has a term
// or an entry, that of a new file of the wal by the first append to it (walFile), and
// those in a snapshot before it counts as one.

// syncDir makes the names in a directory durable.
func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// makeDir makes a directory at or below a data directory, and makes the names on the
// way there durable. They may be there since a process that ended before it came to this.
func makeDir(dir, data string, sync func(dir string) error) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for ; ; dir = filepath.Dir(dir) {
		above := filepath.Dir(dir)
		if err := sync(above); err != nil && (dir != data || !errors.Is(err, os.ErrPermission)) {
			return fmt.Errorf("sync %s: %w", above, err)
		}
		if dir == data || above == dir {
			return nil
		}
	}
}

// snapshots are the library's, of which it syncs the files and the names of the
// directories, but not the files' names (raft@v1.8.0 file_snapshot.go:420).
type snapshots struct {
	*raft.FileSnapshotStore
	dir  string
	sync func(dir string) error
}

const unfinished = ".tmp" // the library's suffix

func openSnapshots(dir string, log hclog.Logger) (*snapshots, error) {
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, log)
	if err != nil {
		return nil, err
	}
	s := &snapshots{FileSnapshotStore: store, dir: filepath.Join(dir, "snapshots"), sync: syncDir}
	// What a process was writing that was killed is in nobody's way but the disk's.
	left, err := filepath.Glob(filepath.Join(s.dir, "*"+unfinished))
	for _, one := range left {
		err = errors.Join(err, os.RemoveAll(one))
	}
	return s, err
}

// Create implements [raft.SnapshotStore].
func (s *snapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(v, index, term, c, cIndex, t)
	if err != nil {
		return nil, err
	}
	return &snapshotSink{SnapshotSink: sink, dir: filepath.Join(s.dir, sink.ID()+unfinished), sync: s.sync}, nil
}

// A snapshotSink is a snapshot that is being written.
type snapshotSink struct {
	raft.SnapshotSink
	dir  string // until it is finished
	sync func(dir string) error
}

// Cancel implements [raft.SnapshotSink]. The library leaves the files if it cannot
// finish them (raft@v1.8.0 file_snapshot.go:450), and so a full disk stays full.
func (s *snapshotSink) Cancel() error {
	return errors.Join(s.SnapshotSink.Cancel(), os.RemoveAll(s.dir))
}

// Close implements [io.Closer]. It makes the names of the files durable; then the
// library renames their directory.
func (s *snapshotSink) Close() error {
	if _, err := os.Stat(s.dir); errors.Is(err, os.ErrNotExist) {
		return s.SnapshotSink.Close() // again
	}
	err := s.sync(s.dir)
	if err != nil {
		err = errors.Join(fmt.Errorf("sync snapshot's directory: %w", err), s.Cancel())
	} else {
		err = s.SnapshotSink.Close()
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(s.dir))
	}
	return nil
}

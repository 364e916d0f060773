package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A dirSyncRecorder is a fake syncDir that records the entries of each directory at the time of its sync.
type dirSyncRecorder struct {
	root  string
	names map[string][]string
	order []string
	err   error
}

func (d *dirSyncRecorder) sync(dir string) error {
	found, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	rel, err := filepath.Rel(d.root, dir)
	if d.names == nil {
		d.names = map[string][]string{}
	}
	d.names[rel] = nil
	for _, e := range found {
		d.names[rel] = append(d.names[rel], e.Name())
	}
	d.order = append(d.order, rel)
	return errors.Join(err, d.err)
}

func TestMakeDirSyncsParentDirectories(t *testing.T) {
	d := &dirSyncRecorder{root: t.TempDir()}
	data := filepath.Join(d.root, "data")
	for range 2 { // the second pass checks that existing directories are synced too
		d.order = nil
		if err := makeDir(filepath.Join(data, "shards-2", "1", "wal"), data, d.sync); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"data/shards-2/1", "data/shards-2", "data", "."}, d.order); diff != "" {
			t.Errorf("synced directories (-want +got):\n%s", diff)
		}
	}
}

func TestSnapshotDirectoryIsSyncedBeforeRename(t *testing.T) {
	d := &dirSyncRecorder{root: t.TempDir()}
	write := func() (*snapshotStore, error) {
		s, err := openSnapshots(d.root, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		s.sync = d.sync
		sink, err := s.Create(1, 7, 2, raft.Configuration{}, 1, new(raft.InmemTransport))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write([]byte("state")); err != nil {
			t.Fatal(err)
		}
		return s, sink.Close()
	}
	s, err := write()
	all, lerr := s.List()
	if err != nil || lerr != nil || len(all) != 1 || all[0].Index != 7 {
		t.Fatalf("snapshot: %v; list %v %v", err, all, lerr)
	}
	// The snapshot's directory was synced before its rename, and held both files by then.
	if got := d.names[filepath.Join("snapshots", all[0].ID+tmpSuffix)]; !slices.Equal(got,
		[]string{"meta.json", "state.bin"}) {
		t.Errorf("names that were synced are %v, of %v", got, d.names)
	}

	d.err = errInjectedIO
	if _, err := write(); !errors.Is(err, errInjectedIO) {
		t.Errorf("err = %v, want that the directory could not be synced", err)
	}
	if all, err := s.List(); err != nil || len(all) != 1 {
		t.Errorf("there are %d snapshots, %v, want the first one", len(all), err)
	}
	if left, _ := filepath.Glob(filepath.Join(s.dir, "*"+tmpSuffix)); left != nil {
		t.Errorf("left behind: %v", left)
	}
}

// A diskFullSink is a snapshot sink whose Cancel fails and leaves the files behind, as on a full disk.
type diskFullSink struct{ raft.SnapshotSink }

func (diskFullSink) Cancel() error { return errInjectedIO }

func TestCancellingASnapshotRemovesItsFilesDespiteAnIOError(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "1-2-3"+tmpSuffix)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := (&snapshotSink{SnapshotSink: diskFullSink{}, dir: dir}).Cancel(); !errors.Is(err, errInjectedIO) {
		t.Errorf("err = %v, want why it was not finished", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("its directory is still there: %v", err)
	}
}

// TestFirstAppendSyncsWALDirectory checks that the first append after opening the WAL syncs its directory, even if an
// earlier process created the segment file.
func TestFirstAppendSyncsWALDirectory(t *testing.T) {
	d := &dirSyncRecorder{root: t.TempDir()}
	for pass := range uint64(2) {
		s, err := openWAL(d.root, 1<<20, hclog.NewNullLogger(), walFS{times: &DiskTimes{}, syncDir: d.sync})
		if err != nil {
			t.Fatal(err)
		}
		d.names = nil
		if pass == 1 {
			if err := s.StoreLogs(makeLogs(1, 1, 1)); err != nil {
				t.Fatal(err)
			}
			if got := d.names["."]; len(got) != 2 {
				t.Errorf("names that were synced are %v, want the log's file and its notes", got)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A faultyDisk lets opsLeft operations succeed, and then fails all operations until heal is called.
type faultyDisk struct{ opsLeft atomic.Int64 }

var errInjectedIO = errors.New("input/output error")

func (d *faultyDisk) nextOp() error {
	if d.opsLeft.Add(-1) < 0 {
		return errInjectedIO
	}
	return nil
}

func (d *faultyDisk) heal() { d.opsLeft.Store(1 << 40) }

func openOnFaultyDisk(t *testing.T, dir string, d *faultyDisk) Store {
	t.Helper()
	store, err := openWAL(dir, 1<<20, hclog.NewNullLogger(), walFS{times: &DiskTimes{}, injectFault: d.nextOp})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func makeLogs(from, to, term uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: term, Data: fmt.Appendf(nil, "%d in term %d", i, term)})
	}
	return logs
}

// TestWALRecoversFromFailedAppend checks that, whichever operation fails and however often, earlier entries are kept,
// the failed entries are gone, and the log accepts their replacements. This must hold both before and after the log is
// reopened.
func TestWALRecoversFromFailedAppend(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		kept uint64 // number of entries stored before the failure
		ok   int64  // how many operations of the failing append (a write, then a sync) succeed
		long bool   // whether the stored entries fill several segments
	}{
		{"the write fails", 10, 0, false},
		{"the sync fails", 10, 1, false},
		{"the first write to an empty log fails", 0, 0, false},
		{"the first sync of an empty log fails", 0, 1, false},
		{"the sync fails in a later segment", 3000, 1, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			disk := &faultyDisk{}
			disk.heal()
			store := openOnFaultyDisk(t, dir, disk)
			defer func() { store.Close() }()
			for i := uint64(1); i <= tt.kept; i += 100 {
				logs := makeLogs(i, min(i+99, tt.kept), 1)
				if tt.long {
					for _, l := range logs {
						l.Data = make([]byte, 1<<10)
					}
				}
				if err := store.StoreLogs(logs); err != nil {
					t.Fatal(err)
				}
			}
			disk.opsLeft.Store(tt.ok)
			for range 3 {
				if err := store.StoreLogs(makeLogs(tt.kept+1, tt.kept+3, 1)); err == nil {
					t.Fatal("an append to a broken disk succeeded")
				}
				time.Sleep(repairRetryInterval) // wait until the log may attempt another repair
			}
			disk.heal()
			// Append different entries at the same indexes, as a new leader would.
			want := makeLogs(tt.kept+1, tt.kept+2, 2)
			if err := store.StoreLogs(want); err != nil {
				t.Fatalf("after the disk was well again: %v", err)
			}
			for _, reopen := range []bool{false, true} {
				if reopen {
					if err := store.Close(); err != nil {
						t.Fatal(err)
					}
					store = openOnFaultyDisk(t, dir, disk)
				}
				if last, err := store.LastIndex(); err != nil || last != tt.kept+2 {
					t.Errorf("last index %d, %v; want %d", last, err, tt.kept+2)
				}
				for i := uint64(1); i <= tt.kept+2; i++ {
					var l raft.Log
					if err := store.GetLog(i, &l); err != nil || (i > tt.kept &&
						string(l.Data) != string(want[i-tt.kept-1].Data)) || (i <= tt.kept && l.Term != 1) {
						t.Fatalf("entry %d is %d %q, %v", i, l.Term, l.Data, err)
					}
				}
			}
			if err := store.StoreLogs(makeLogs(tt.kept+3, tt.kept+40, 2)); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestOutOfOrderAppendKeepsExistingEntries checks that out-of-order entries are rejected before anything is written,
// and that the rejection truncates no existing entry.
func TestOutOfOrderAppendKeepsExistingEntries(t *testing.T) {
	disk := &faultyDisk{}
	disk.heal()
	store := openOnFaultyDisk(t, t.TempDir(), disk)
	defer store.Close()
	if err := store.StoreLogs(makeLogs(1, 9, 1)); err != nil {
		t.Fatal(err)
	}
	for _, first := range []uint64{5, 20} {
		if err := store.StoreLogs(makeLogs(first, first, 2)); err == nil {
			t.Fatalf("entry %d was taken after 9", first)
		}
	}
	if err := store.StoreLogs(makeLogs(10, 10, 2)); err != nil {
		t.Error(err)
	}
	for i := uint64(1); i <= 10; i++ {
		var l raft.Log
		if err := store.GetLog(i, &l); err != nil || (l.Term == 2) != (i == 10) {
			t.Errorf("entry %d: term %d, %v", i, l.Term, err)
		}
	}
}

func TestWALReportsCauseOfFailedRepair(t *testing.T) {
	disk := &faultyDisk{}
	disk.heal()
	store := openOnFaultyDisk(t, t.TempDir(), disk)
	defer store.Close()
	if err := store.StoreLogs(makeLogs(1, 3, 1)); err != nil {
		t.Fatal(err)
	}
	disk.opsLeft.Store(1)
	_ = store.StoreLogs(makeLogs(4, 4, 1))
	for range 2 {
		if err := store.StoreLogs(makeLogs(4, 4, 1)); !errors.Is(err, errInjectedIO) ||
			!strings.Contains(err.Error(), "repair") {
			t.Errorf("err = %v, want that the log is not repaired, and why", err)
		}
	}
	var l raft.Log
	if err := store.GetLog(3, &l); err != nil || l.Index != 3 {
		t.Errorf("entry 3: %d, %v; it can still be read", l.Index, err)
	}
}

// TestWALRecoversFromKillDuringSegmentRotation opens a log whose newest segment is full while the metadata does not yet
// list the next one.
func TestWALRecoversFromKillDuringSegmentRotation(t *testing.T) {
	dir, disk := t.TempDir(), &faultyDisk{}
	disk.heal()
	store := openOnFaultyDisk(t, dir, disk)
	meta := filepath.Join(dir, "wal-meta.db")
	before, err := os.ReadFile(meta)
	if err != nil {
		t.Fatal(err)
	}
	files := func() []string {
		names, err := filepath.Glob(filepath.Join(dir, "*.wal"))
		if err != nil {
			t.Fatal(err)
		}
		return names
	}
	last := uint64(0)
	for len(files()) == 1 {
		last++
		if err := store.StoreLogs([]*raft.Log{{Index: last, Term: 1, Data: make([]byte, 300<<10)}}); err != nil {
			t.Fatal(err)
		}
		if last == 4 { // the entries exceed the segment size, so wait for the background rotation
			for end := time.Now().Add(10 * time.Second); len(files()) == 1 && time.Now().Before(end); {
				time.Sleep(time.Millisecond)
			}
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Remove(files()[1]), os.WriteFile(meta, before, 0o600)); err != nil {
		t.Fatal(err)
	}

	store = openOnFaultyDisk(t, dir, disk)
	defer func() { store.Close() }()
	for i := last + 1; i <= last+9; i++ {
		if err := store.StoreLogs(makeLogs(i, i, 2)); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	store = openOnFaultyDisk(t, dir, disk)
	for i := uint64(1); i <= last+9; i++ {
		var l raft.Log
		if err := store.GetLog(i, &l); err != nil || (l.Term == 2) != (i > last) {
			t.Errorf("entry %d: term %d, %v", i, l.Term, err)
		}
	}
}

// brownout cuts the preallocated zeros off the segments that it keeps.
func TestWALOpensAndGrowsWithoutItsPreallocatedEnd(t *testing.T) {
	dir, disk := t.TempDir(), &faultyDisk{}
	disk.heal()

	for last := uint64(500); last <= 1500; last += 500 {
		store := openOnFaultyDisk(t, dir, disk)
		for i := uint64(1); i <= last-500; i++ {
			var got raft.Log
			if err := store.GetLog(i, &got); err != nil || !bytes.Equal(got.Data, makeLogs(i, i, 1)[0].Data) {
				t.Fatalf("entry %d: %q, %v", i, got.Data, err)
			}
		}
		if err := errors.Join(store.StoreLogs(makeLogs(last-499, last, 1)), store.Close()); err != nil {
			t.Fatal(err)
		}

		segments, _ := filepath.Glob(filepath.Join(dir, "*.wal"))
		content, err := os.ReadFile(segments[0])
		used := len(bytes.TrimRight(content, "\x00"))
		if err := errors.Join(err, os.Truncate(segments[0], int64(used)+4096)); err != nil {
			t.Fatal(err)
		}
	}
}

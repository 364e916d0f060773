package logstore

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// entryTerms describes a log by the terms of its entries, starting at index 1.
type entryTerms []uint64

// check returns an error unless s holds exactly the entries that want describes.
func (want entryTerms) check(s raft.LogStore) error {
	if last, err := s.LastIndex(); err != nil || last != uint64(len(want)) {
		return fmt.Errorf("last index is %d, %w, want %d", last, err, len(want))
	}
	for i, term := range want {
		var l raft.Log
		if err := s.GetLog(uint64(i)+1, &l); err != nil || l.Index != uint64(i)+1 || l.Term != term {
			return fmt.Errorf("entry %d is %d of term %d, %w, want term %d", i+1, l.Index, l.Term, err, term)
		}
	}
	return nil
}

// openAfterKill opens a copy of the log in dir, as a new process would find it after a kill.
func openAfterKill(t *testing.T, dir string) Store {
	t.Helper()
	copyDir := t.TempDir()
	if err := os.CopyFS(copyDir, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	disk := &faultyDisk{}
	disk.heal()
	s := openOnFaultyDisk(t, copyDir, disk)
	t.Cleanup(func() { s.Close() })
	return s
}

// TestWALChangesAreAtomicUnderDiskFailures makes the disk fail from the nth operation of a change on, for every n. An
// operation fails either before or after it takes effect. A failed change must leave the log as it was, succeed when it
// is repeated on a healthy disk, and never lose existing entries.
func TestWALChangesAreAtomicUnderDiskFailures(t *testing.T) {
	t.Parallel()
	old := entryTerms{1, 1, 1, 1, 1, 1, 1, 1, 1, 1}
	large := makeLogs(11, 13, 2)
	for _, l := range large {
		l.Data = make([]byte, 400<<10) // three such entries fill the segment and trigger a rotation
	}
	for _, tt := range []struct {
		name   string
		change func(raft.LogStore) error
		want   entryTerms
	}{
		{"append", func(s raft.LogStore) error { return s.StoreLogs(makeLogs(11, 12, 2)) }, append(old[:10:10], 2, 2)},
		{"replace the last entries", func(s raft.LogStore) error {
			if err := s.DeleteRange(6, 10); err != nil {
				return err
			}
			return s.StoreLogs(makeLogs(6, 7, 2))
		}, append(old[:5:5], 2, 2)},
		{"fill a segment", func(s raft.LogStore) error { return s.StoreLogs(large) }, append(old[:10:10], 2, 2, 2)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			for okOps, done := int64(0), false; !done; okOps++ {
				dir, disk := t.TempDir(), &faultyDisk{}
				disk.heal()
				s := openOnFaultyDisk(t, dir, disk)
				if err := s.StoreLogs(makeLogs(1, 10, 1)); err != nil {
					t.Fatal(err)
				}
				disk.opsLeft.Store(okOps)
				err := tt.change(s)
				// This append waits for any pending segment rotation.
				nextErr := s.StoreLogs(makeLogs(uint64(len(tt.want))+1, uint64(len(tt.want))+1, 2))
				done = nextErr == nil
				current, ifPersisted := tt.want, append(tt.want[:len(tt.want):len(tt.want)], 2)
				switch {
				case err != nil:
					current, ifPersisted = old, tt.want
				case done:
					current = ifPersisted
				}
				if wrong := current.check(s); wrong != nil {
					t.Errorf("after %d operations, when the change ended with %v: %v", okOps, err, wrong)
				}
				killed := openAfterKill(t, dir)
				if a, b := current.check(killed), ifPersisted.check(killed); a != nil && b != nil {
					t.Errorf("after %d operations and a kill, the log is neither as before (%v) nor as after (%v)",
						okOps, a, b)
				}
				if last, _ := killed.LastIndex(); killed.StoreLogs(makeLogs(last+1, last+1, 3)) != nil {
					t.Errorf("after %d operations and a kill, the log takes no entry", okOps)
				}
				disk.heal()
				time.Sleep(repairRetryInterval) // wait until the log may attempt another repair
				if err != nil {
					if err := tt.change(s); err != nil {
						t.Errorf("after %d operations, and the disk well again: %v", okOps, err)
					}
				}
				if !done {
					if err := tt.want.check(s); err != nil {
						t.Errorf("after %d operations, and the change made again: %v", okOps, err)
					}
				}
				if err := s.Close(); err != nil {
					t.Error(err)
				}
				if okOps > 60 {
					t.Fatal("no end of operations")
				}
			}
		})
	}
}

// TestPowerLossDuringAppendKeepsSyncedEntries simulates a power loss that persists only the first sectors of an append,
// including an append that fills a segment. The entries synced earlier must stay readable, and the log must accept new
// entries.
func TestPowerLossDuringAppendKeepsSyncedEntries(t *testing.T) {
	if testing.Short() {
		t.Skip("reopens the log once per lost sector")
	}
	t.Parallel()
	const synced = 1000 // the segment's index for this many entries takes 8 sectors
	for name, size := range map[string]int{"of a few sectors": 2000, "that fills the file": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, disk := t.TempDir(), &faultyDisk{}
			disk.heal()
			s := openOnFaultyDisk(t, dir, disk)
			if err := s.StoreLogs(makeLogs(1, synced, 1)); err != nil {
				t.Fatal(err)
			}
			want := make(entryTerms, synced)
			for i := range want {
				want[i] = 1
			}
			read := func() (meta, file []byte, name string) {
				names, err := filepath.Glob(filepath.Join(dir, "*.wal"))
				if err != nil || len(names) == 0 {
					t.Fatal(names, err)
				}
				meta, err1 := os.ReadFile(filepath.Join(dir, "wal-meta.db"))
				file, err2 := os.ReadFile(names[0])
				if err1 != nil || err2 != nil {
					t.Fatal(err1, err2)
				}
				return meta, file, filepath.Base(names[0])
			}
			meta, before, name := read()
			logs := makeLogs(synced+1, synced+3, 2)
			logs[1].Data = make([]byte, size) // zeros leave the preallocated sectors of the file unchanged
			logs[2].Data = bytes.Repeat([]byte("x"), 2000)
			if err := s.StoreLogs(logs); err != nil {
				t.Fatal(err)
			}
			_, after, _ := read()
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			before = append(before, make([]byte, max(0, len(after)-len(before)))...)
			const sector = 512
			var changed []int
			for at := 0; at < len(after); at += sector {
				if end := min(at+sector, len(after)); string(before[at:end]) != string(after[at:end]) {
					changed = append(changed, at)
				}
			}
			if len(changed) < 1 {
				t.Fatal("the write has changed nothing")
			}
			crashDir := t.TempDir()
			for lost := 1; lost <= len(changed); lost++ {
				torn := append([]byte{}, after...)
				for _, at := range changed[len(changed)-lost:] {
					copy(torn[at:min(at+sector, len(torn))], before[at:])
				}
				err1 := os.WriteFile(filepath.Join(crashDir, "wal-meta.db"), meta, 0o600)
				err2 := os.WriteFile(filepath.Join(crashDir, name), torn, 0o600)
				if err1 != nil || err2 != nil {
					t.Fatal(err1, err2)
				}
				s, err := openWAL(crashDir, 1<<20, hclog.NewNullLogger(), walFS{times: &DiskTimes{}})
				if err != nil {
					t.Fatalf("%d of %d sectors lost: %v", lost, len(changed), err)
				}
				if err := want.check(s); err != nil {
					t.Errorf("%d of %d sectors lost: %v", lost, len(changed), err)
				}
				if err := s.StoreLogs(makeLogs(synced+1, synced+1, 3)); err != nil {
					t.Errorf("%d of %d sectors lost: %v", lost, len(changed), err)
				}
				if err := s.Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

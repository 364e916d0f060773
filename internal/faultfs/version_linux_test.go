package faultfs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// losePowerAfterCalls makes some random calls and simulates a power loss. It returns the journal's count of the times
// that changes became durable, and the files that are left.
func losePowerAfterCalls(t *testing.T, seed uint64, calls int, strict bool) (uint64, map[string]string) {
	dir := t.TempDir()
	root, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	j, err := newJournal(int(root.Fd()), Keep{Names: true})
	if err != nil {
		t.Fatal(err)
	}
	j.skipBackingSync = true
	inode := func(path string) uint64 {
		var st unix.Stat_t
		_ = unix.Stat(path, &st)
		return st.Ino
	}
	rng := rand.New(rand.NewPCG(seed, 0))
	for i := range calls {
		name := fmt.Sprint(rng.IntN(2))
		path := filepath.Join(dir, name)
		switch op := rng.IntN(8); {
		case inode(path) == 0:
			j.create(inode(dir), name, false, func() (uint64, syscall.Errno) {
				err = os.WriteFile(path, nil, 0o600)
				return inode(path), 0
			})
		case op < 3:
			_, err = j.applyChange(contentChange{ino: inode(path), path: path, nodeOwned: true, end: 1, isWrite: true},
				func() (int, error) {
					return 1, os.WriteFile(path, []byte{byte('a' + i)}, 0)
				})
		case op < 6:
			j.sync(inode(path), true, true, func(bool) syscall.Errno { return 0 })
		case op == 6:
			j.sync(inode(dir), true, false, func(bool) syscall.Errno { return 0 })
		default:
			err = j.rename([2]uint64{inode(dir), inode(dir)}, name, "old", 0)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	version := j.durableEvents.Load()
	if _, err := j.losePower(strict); err != nil {
		t.Fatal(err)
	}
	return version, readTree(t, dir)
}

// The crashtest command relies on this: of the crash points between which nothing became durable, it tests only one.
func TestPowerLossLeavesTheSameFilesUntilTheNextSync(t *testing.T) {
	shared := 0
	for seed := range uint64(12) {
		left := map[uint64]map[string]string{}
		for calls := range 20 {
			version, files := losePowerAfterCalls(t, seed, calls, seed%2 == 0)
			if earlier, ok := left[version]; ok && !maps.Equal(earlier, files) {
				t.Fatalf("seed %d, call %d: version %d has %q and %q", seed, calls, version, earlier, files)
			} else if ok {
				shared++
			}
			left[version] = files
		}
	}
	if shared < 100 {
		t.Errorf("only %d power losses shared a version", shared)
	}
}

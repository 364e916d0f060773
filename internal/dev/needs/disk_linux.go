package needs

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// DiskDir is like [testing.TB.TempDir], but the directory is on a disk even if $TMPDIR is in memory, as it is under
// `make test`. Use it in a test that depends on page cache eviction, writeback or the wait for an fsync.
func DiskDir(tb testing.TB) string {
	tb.Helper()
	if !isInMemory(tb, os.TempDir()) {
		return tb.TempDir()
	}
	const parent = "/var/tmp"
	if isInMemory(tb, parent) {
		tb.Skipf("needs a disk: both %s and %s are in memory", os.TempDir(), parent)
	}
	dir, err := os.MkdirTemp(parent, "test-")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			tb.Error(err)
		}
	})
	return dir
}

// isInMemory reports whether a directory is on tmpfs or ramfs.
func isInMemory(tb testing.TB, dir string) bool {
	tb.Helper()
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		tb.Fatalf("statfs %s: %v", dir, err)
	}
	return fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.RAMFS_MAGIC
}

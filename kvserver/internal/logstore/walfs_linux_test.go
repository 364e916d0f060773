package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/hashicorp/raft-wal/fs"
	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

// TestOpeningWALSegmentDoesNotReadUnwrittenSpace checks that opening a segment does not read its preallocated space. A
// node waits for the open at startup, and when a new leader truncates its log.
func TestOpeningWALSegmentDoesNotReadUnwrittenSpace(t *testing.T) {
	const size = 256 << 20
	dir, files := t.TempDir(), walFS{FS: fs.New()}
	f, err := files.FS.Create(dir, "segment", size)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(zeros[:], 0); err != nil {
		t.Fatal(err)
	}
	// Drop the file from the page cache, because the kernel reads ahead only for uncached pages.
	if err := errors.Join(f.Sync(), unix.Fadvise(int(f.(*fs.File).Fd()), 0, 0, unix.FADV_DONTNEED)); err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	read := func() (bytes int64) {
		text, err := os.ReadFile("/proc/thread-self/io")
		if os.IsNotExist(err) {
			t.Skip("needs a kernel with CONFIG_TASK_IO_ACCOUNTING")
		}
		if _, err := fmt.Sscanf(string(text), "rchar: %d", &bytes); err != nil {
			t.Fatal(err)
		}
		return bytes
	}
	before := read()
	reopened, err := files.OpenWriter(dir, "segment")
	if err != nil {
		t.Fatal(err)
	}
	defer reopened.Close()
	if got := read() - before; got > size/4 {
		t.Errorf("%d KiB were read of a file to which %d KiB were written", got>>10, len(zeros)>>10)
	}
}

// TestOpeningWALSegmentSyncsItsDirtyPages checks that a segment has no dirty pages after it is opened. A kill can leave
// a complete commit only in the page cache.
func TestOpeningWALSegmentSyncsItsDirtyPages(t *testing.T) {
	dir, disk := needs.DiskDir(t), &faultyDisk{}
	disk.heal()
	s := openOnFaultyDisk(t, dir, disk)
	if err := errors.Join(s.StoreLogs(makeLogs(1, 10, 1)), s.Close()); err != nil {
		t.Fatal(err)
	}
	segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil || len(segments) != 1 {
		t.Fatalf("segments %v, %v; want one", segments, err)
	}
	f, err := os.OpenFile(segments[0], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	page := make([]byte, 4096)
	if _, err := f.ReadAt(page, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(page, 0); err != nil { // rewrite the first page to make it dirty
		t.Fatal(err)
	}
	var pages unix.Cachestat_t
	err = unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skip("needs cachestat(2): Linux 6.5, and no seccomp filter that blocks it")
	}
	needs.Supported(t, err)
	if pages.Dirty == 0 {
		t.Skip("needs a file system with writeback")
	}
	reopened, err := walFS{FS: fs.New()}.OpenWriter(dir, filepath.Base(f.Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer reopened.Close()
	if err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0); err != nil || pages.Dirty > 0 {
		t.Errorf("%d dirty pages after the segment was opened, %v; want 0", pages.Dirty, err)
	}
}

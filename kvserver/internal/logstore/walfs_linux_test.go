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

// TestOpeningASegmentSkipsWhatWasNeverWritten: a node waits for it when it starts, and when a new
// leader cuts off the end of its log.
func TestOpeningASegmentSkipsWhatWasNeverWritten(t *testing.T) {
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
	// The kernel reads ahead only what it has not cached.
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
	again, err := files.OpenWriter(dir, "segment")
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if got := read() - before; got > size/4 {
		t.Errorf("%d KiB were read of a file to which %d KiB were written", got>>10, len(zeros)>>10)
	}
}

// TestOpeningASegmentSyncsItsCommits asks the kernel for the file's dirty pages: a kill can leave a whole commit in the
// page cache only.
func TestOpeningASegmentSyncsItsCommits(t *testing.T) {
	dir, disk := t.TempDir(), &troubledDisk{}
	disk.heal()
	s := openTroubled(t, dir, disk)
	if err := errors.Join(s.StoreLogs(logsOf(1, 10, 1)), s.Close()); err != nil {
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
	if _, err := f.WriteAt(page, 0); err != nil { // the same commit, not synced
		t.Fatal(err)
	}
	var pages unix.Cachestat_t
	needs.Supported(t, unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0)) // since Linux 6.5
	if pages.Dirty == 0 {
		t.Skip("needs a file system with writeback")
	}
	again, err := walFS{FS: fs.New()}.OpenWriter(dir, filepath.Base(f.Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0); err != nil || pages.Dirty > 0 {
		t.Errorf("%d dirty pages after the segment was opened, %v; want 0", pages.Dirty, err)
	}
}

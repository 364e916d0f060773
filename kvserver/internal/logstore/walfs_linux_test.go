package logstore

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/hashicorp/raft-wal/fs"
	"golang.org/x/sys/unix"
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

package faultfs

import (
	"bytes"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// maxOpenIOFiles bounds the number of /proc files that [threadIOReader] keeps open.
const maxOpenIOFiles = 64

// threadIOReader reads the I/O accounting of threads. It keeps their files in /proc open, because opening a file costs
// several times as much as reading it. The zero value is ready to use.
type threadIOReader struct {
	mu    sync.Mutex
	files map[uint32]*os.File // by thread ID; a file is removed from the map while it is being read
}

// completedCalls returns a thread's counts of completed reads and writes, as text. ok is false on a kernel without
// CONFIG_TASK_IO_ACCOUNTING, where each FUSE request then counts as a separate system call.
func (i *threadIOReader) completedCalls(tid uint32) (done string, ok bool) {
	if f := i.takeFile(tid); f != nil {
		if done, ok := i.read(tid, f); ok { // the read fails if the ID has been reused by another thread
			return done, true
		}
	}
	// /proc/TID/io would give the totals of all threads of the process.
	f, err := os.Open(fmt.Sprintf("/proc/%d/task/%d/io", tid, tid))
	if err != nil {
		return "", false
	}
	return i.read(tid, f)
}

func (i *threadIOReader) takeFile(tid uint32) *os.File {
	i.mu.Lock()
	defer i.mu.Unlock()
	f := i.files[tid]
	delete(i.files, tid)
	return f
}

// read reads the counts from a thread's file. It keeps the file open for the next read, or closes it on failure.
func (i *threadIOReader) read(tid uint32, f *os.File) (done string, ok bool) {
	var text [256]byte
	_, _ = unix.Pread(int(f.Fd()), text[:], 0) // on error text stays empty, which is handled below
	from, to := bytes.Index(text[:], []byte("syscr:")), bytes.Index(text[:], []byte("read_bytes:"))
	if from < 0 || to < from {
		f.Close()
		return "", false
	}
	i.storeFile(tid, f)
	return string(text[from:to]), true
}

func (i *threadIOReader) storeFile(tid uint32, f *os.File) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.files == nil || len(i.files) == maxOpenIOFiles {
		for _, old := range i.files {
			old.Close()
		}
		i.files = map[uint32]*os.File{}
	}
	if duplicate := i.files[tid]; duplicate != nil { // a concurrent request opened the file too
		duplicate.Close()
	}
	i.files[tid] = f
}

// threadIO reads the I/O accounting of calling threads for all mounts of this process.
var threadIO threadIOReader

package proc

import (
	"os"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Reader polls small kernel files and keeps them open, since opening one takes longer than reading it. All Readers
// together keep at most [CachedFiles] open. Only one goroutine may use a Reader. A nil *Reader works, but keeps no
// files open.
type Reader struct {
	open  map[string]*openFile
	buf   []byte
	swept time.Time
}

type openFile struct {
	fd   int
	used bool // the file was read since the last sweep
}

const (
	keepOpen = 512  // further files are reopened for each read
	whole    = 2048 // bytes; the kernel may return a longer file in several reads

	sweepEvery = 5 * time.Second
)

// NewReader returns a Reader that has no files open yet.
func NewReader() *Reader {
	return &Reader{open: map[string]*openFile{}, buf: make([]byte, 2*whole)}
}

// Read returns the current contents of a file. The slice is valid until the next call.
func (r *Reader) Read(path string) ([]byte, error) {
	if r == nil {
		return ReadFile(path)
	}
	if f, ok := r.open[path]; ok {
		if b, err := r.from(f.fd); err == nil {
			f.used = true
			return b, nil
		}
		// The process or cgroup that the file described is gone. Reopen the path, since a new one may have the same
		// name.
		r.drop(path)
	}
	if time.Since(r.swept) >= sweepEvery {
		r.sweep()
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == unix.EMFILE && len(r.open) > 0 {
		r.Close()
		return ReadFile(path)
	}
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	b, err := r.from(fd)
	if err != nil {
		unix.Close(fd)
		return nil, &os.PathError{Op: "read", Path: path, Err: err}
	}
	if len(r.open) < keepOpen && admitToCache() {
		r.open[path] = &openFile{fd, true}
	} else {
		unix.Close(fd)
	}
	return b, nil
}

// evict closes a cached file and removes it from the cache.
func (r *Reader) drop(path string) {
	unix.Close(r.open[path].fd)
	delete(r.open, path)
	cached.Add(-1)
}

// sweep closes the files that were not read since the last sweep, such as those of threads that have exited.
func (r *Reader) sweep() {
	r.swept = time.Now()
	for path, f := range r.open {
		if !f.used {
			r.drop(path)
		}
		f.used = false
	}
}

func (r *Reader) from(fd int) ([]byte, error) {
	for got := 0; ; {
		n, err := pread(fd, r.buf[got:], got)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return nil, err
		}
		got += n
		if n < whole {
			return r.buf[:got], nil
		}
		if got == len(r.buf) {
			r.buf = slices.Grow(r.buf, len(r.buf))[:2*len(r.buf)]
		}
	}
}

// pread reads a file at an offset. At offset 0, the usual case, it makes a raw system call: an ordinary one wakes the
// runtime's sysmon thread, which costs more than the read.
func pread(fd int, b []byte, from int) (int, error) {
	if from > 0 {
		return unix.Pread(fd, b, int64(from))
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// Stat is like [ReadStat], but keeps the file open.
func (r *Reader) Stat(pid int) (Stat, error) { return readBy(r, ParseStat, file(pid, "stat")) }

// State returns the state of a process's first thread, as in [Stat]. That thread stops and continues with the others,
// and its file is cheaper to read.
func (r *Reader) State(pid int) (byte, error) {
	return readBy(r, parseState, file(pid, "task/"+number(pid)+"/stat"))
}

// IO is like [ReadIO], but keeps the file open.
func (r *Reader) IO(pid int) (IO, error) { return readBy(r, ParseIO, file(pid, "io")) }

// Close closes all files.
func (r *Reader) Close() {
	for path := range r.open {
		r.drop(path)
	}
}

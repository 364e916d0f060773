package proc

import (
	"os"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Reader polls small kernel files and keeps them open, since opening one takes longer than reading it. All Readers
// together keep at most [MaxCachedFiles] open. Only one goroutine may use a Reader. A nil *Reader works, but keeps no
// files open.
type Reader struct {
	openFiles     map[string]*openFile
	buf           []byte
	lastIdleCheck time.Time
}

type openFile struct {
	fd           int
	recentlyRead bool // true if the file was read since the last call of closeIdleFiles
}

const (
	maxFilesPerReader = 512 // a Reader reopens any further files for each read
	// singleReadSize is the size in bytes below which one read returns a whole file. The kernel may return a longer
	// file in several reads.
	singleReadSize = 2048

	// idleCheckInterval is the minimum time between two calls of closeIdleFiles.
	idleCheckInterval = 5 * time.Second
)

// NewReader returns a Reader that has no files open yet.
func NewReader() *Reader {
	return &Reader{openFiles: map[string]*openFile{}, buf: make([]byte, 2*singleReadSize)}
}

// Read returns the current contents of a file. The slice is valid until the next call.
func (r *Reader) Read(path string) ([]byte, error) {
	if r == nil {
		return ReadFile(path)
	}
	if f, ok := r.openFiles[path]; ok {
		if b, err := r.readAll(f.fd); err == nil {
			f.recentlyRead = true
			return b, nil
		}
		// The process or cgroup that the file described is gone. Reopen the path, since a new one may have the same
		// name.
		r.evict(path)
	}
	if time.Since(r.lastIdleCheck) >= idleCheckInterval {
		r.closeIdleFiles()
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == unix.EMFILE && len(r.openFiles) > 0 {
		r.Close()
		return ReadFile(path)
	}
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	b, err := r.readAll(fd)
	if err != nil {
		unix.Close(fd)
		return nil, &os.PathError{Op: "read", Path: path, Err: err}
	}
	if len(r.openFiles) < maxFilesPerReader && tryReserveCachedFile() {
		r.openFiles[path] = &openFile{fd, true}
	} else {
		unix.Close(fd)
	}
	return b, nil
}

// evict closes a cached file and removes it from the cache.
func (r *Reader) evict(path string) {
	unix.Close(r.openFiles[path].fd)
	delete(r.openFiles, path)
	numCachedFiles.Add(-1)
}

// closeIdleFiles closes the files that were not read since its last call, such as those of threads that have exited.
func (r *Reader) closeIdleFiles() {
	r.lastIdleCheck = time.Now()
	for path, f := range r.openFiles {
		if !f.recentlyRead {
			r.evict(path)
		}
		f.recentlyRead = false
	}
}

func (r *Reader) readAll(fd int) ([]byte, error) {
	for got := 0; ; {
		n, err := pread(fd, r.buf[got:], got)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return nil, err
		}
		got += n
		if n < singleReadSize {
			return r.buf[:got], nil
		}
		if got == len(r.buf) {
			r.buf = slices.Grow(r.buf, len(r.buf))[:2*len(r.buf)]
		}
	}
}

// pread reads a file at an offset. At offset 0, the usual case, it makes a raw system call: an ordinary one wakes the
// runtime's sysmon thread, which costs more than the read.
func pread(fd int, b []byte, offset int) (int, error) {
	if offset > 0 {
		return unix.Pread(fd, b, int64(offset))
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&b[0])),
		uintptr(len(b)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// Stat is like [ReadStat], but keeps the file open.
func (r *Reader) Stat(pid int) (Stat, error) { return readAndParse(r, ParseStat, pidPath(pid, "stat")) }

// State returns the state of a process's first thread, as in [Stat]. That thread stops and continues with the others,
// and its file is cheaper to read.
func (r *Reader) State(pid int) (byte, error) {
	return readAndParse(r, parseState, pidPath(pid, "task/"+pidString(pid)+"/stat"))
}

// IO is like [ReadIO], but keeps the file open.
func (r *Reader) IO(pid int) (IO, error) { return readAndParse(r, ParseIO, pidPath(pid, "io")) }

// Close closes all files.
func (r *Reader) Close() {
	for path := range r.openFiles {
		r.evict(path)
	}
}

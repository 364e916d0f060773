package faultfs

import (
	"context"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A fileHandle is the FUSE handle of an open file.
type file struct {
	*fs.LoopbackFile // provides Lseek, Getattr and Setattr; the kernel sends no lock requests
	n                *node
	fd               int // valid until Release, which the kernel sends after the last operation
	passthrough      bool
	direct           bool // opened with O_DIRECT, which bypasses the kernel's page cache
	nodeOwned        bool // the file belongs to the store under test, not to a probe that verifies a fault
	openedByShell    bool // a start script's shell opened the file for writing; see isShellWrite
	// exemptParts are the baseline speed limits of the [Volume] that do not apply to this file.
	exempt     Parts
	openedPath string // the file's path when it was opened

	mu             sync.Mutex
	lastFailedRead failedRead
	calls          map[uint32]syscallID // the latest system call of each thread, by thread ID
}

// A failedRead records a read that failed because of a rule, so that the kernel's retry fails too. A read that misses
// the page cache first arrives as readahead. If that fails, the kernel hides the error and retries once, and only the
// retry's error reaches the program. With two independent decisions, a failure rate of 30% would become 9%.
type failedRead struct {
	e        *Engine
	from, to int64
	errno    syscall.Errno
}

// takeRetryError returns the recorded error if a read at off is the kernel's retry of a failed read, and 0 otherwise.
func (h *file) takeRetryError(off int64) syscall.Errno {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.lastFailedRead
	if f.errno == 0 || off < f.from || off >= f.to || f.e != h.n.s.engine.Load() {
		return 0
	}
	h.lastFailedRead = failedRead{}
	return f.errno
}

func (h *file) recordFailedRead(f failedRead) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastFailedRead = f
}

var (
	_ fs.FileReader          = (*file)(nil)
	_ fs.FileWriter          = (*file)(nil)
	_ fs.FileWritever        = (*file)(nil)
	_ fs.FileFsyncer         = (*file)(nil)
	_ fs.FileFlusher         = (*file)(nil)
	_ fs.FileAllocater       = (*file)(nil)
	_ fs.FileReleaser        = (*file)(nil)
	_ fs.FileIoctler         = (*file)(nil)
	_ fs.FilePassthroughFder = (*file)(nil)
)

// newFileHandle returns a FUSE handle for f. The name of f must be its path below the root, because a file that is
// being created is not yet in go-fuse's tree, which would otherwise give the path.
func (n *node) newFile(f *os.File) *file {
	h := &file{LoopbackFile: fs.NewLoopbackFileFromOS(f), n: n, fd: int(f.Fd()), nodeOwned: isNodeFile(f.Name())}
	h.exempt = exemptVolumeParts(f.Name())
	h.openedPath = f.Name()
	n.mu.Lock()
	n.openFiles = append(n.openFiles, h)
	n.mu.Unlock()
	return h
}

func (h *file) PassthroughFd() (int, bool) {
	if !h.n.s.opt.Passthrough || h.n.s.armed.Load() {
		return -1, false
	}
	if !h.passthrough {
		h.passthrough = true
		h.n.s.passthrough.Add(1)
	}
	return h.fd, true
}

func (h *file) Read(ctx context.Context, buf []byte, off int64) (res fuse.ReadResult, errno syscall.Errno) {
	if errno := h.takeRetryError(off); errno != 0 {
		return nil, errno
	}
	e := h.n.s.engine.Load()
	begun := false
	errno = h.n.s.handleCall(ctx, h.newCall(ctx, Read, len(buf)), func(d Decision) (int, syscall.Errno) {
		begun = true
		// Read into a buffer. A splice would happen only after this handler has returned and been counted.
		n, err := unix.Pread(h.fd, buf, off)
		if err != nil {
			return 0, fs.ToErrno(err)
		}
		res = fuse.ReadResultData(flipBits(buf[:n], d.Flip))
		return n, 0
	})
	if errno != 0 && errno != syscall.EINTR && !begun && !h.direct { // EINTR means that the caller was killed
		h.recordFailedRead(failedRead{e, off, off + int64(len(buf)), errno})
	}
	return res, errno
}

func (h *file) Write(ctx context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	return h.write(ctx, off, len(data), func() (int, error) { return unix.Pwrite(h.fd, data, off) })
}

func (h *file) Writev(ctx context.Context, data [][]byte, off int64) (uint32, syscall.Errno) {
	bytes := 0
	for _, d := range data {
		bytes += len(d)
	}
	return h.write(ctx, off, bytes, func() (int, error) { return unix.Pwritev(h.fd, data, off) })
}

func (h *file) write(ctx context.Context, off int64, bytes int, f func() (int, error)) (n uint32, errno syscall.Errno) {
	call := h.newCall(ctx, Write, bytes)
	errno = h.n.s.handleCall(ctx, call, func(Decision) (int, syscall.Errno) {
		if errno := h.n.s.reserveSpace(call, h.fd, off+int64(bytes)); errno != 0 {
			return 0, errno
		}
		var w int
		var err error
		if j := h.n.s.journal; j != nil {
			w, err = j.applyChange(h.newChange(off, off+int64(bytes), true), f)
		} else {
			w, err = f()
		}
		n = uint32(max(w, 0))
		return w, fsErrno(err)
	})
	return n, errno
}

func (h *file) newChange(off, end int64, write bool) change {
	durable := (h.openedByShell && h.n.s.provisioning.Load()) || h.n.s.isLayerProvisioning(h.openedPath)
	return change{
		ino: h.n.ino(), path: procFD(h.fd), nodeOwned: h.nodeOwned, durable: durable, off: off, end: end,
		isWrite: write,
	}
}

// reserveSpace deducts from the simulated free space what a file needs to grow to size. It returns ENOSPC if there is
// not enough.
func (s *Server) reserveSpace(call Call, fd int, size int64) syscall.Errno {
	e := s.engine.Load()
	if !e.anyEngineFor(call, func(e *Engine) bool { return e.spaceLimits != nil }) {
		return 0
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return fs.ToErrno(err)
	}
	if more := size - st.Size; more > 0 && e.anyEngineFor(call, func(e *Engine) bool { return !e.Take(more) }) {
		return syscall.ENOSPC
	}
	return 0
}

func (h *file) Fsync(ctx context.Context, flags uint32) syscall.Errno {
	dataOnly := flags&1 != 0 // FUSE_FSYNC_FDATASYNC; go-fuse's own loopback ignores it
	h.n.endCall(ctx)
	return h.n.sync(ctx, h.nodeOwned, h.exempt, dataOnly, func() syscall.Errno {
		if dataOnly {
			return fs.ToErrno(unix.Fdatasync(h.fd))
		}
		return fs.ToErrno(unix.Fsync(h.fd))
	})
}

// sync handles an fsync of this file or directory: it applies the fault rules, and tells the journal what has become
// durable. f syncs the backing file.
func (n *node) sync(ctx context.Context, own bool, exempt Parts, dataOnly bool, f func() syscall.Errno) syscall.Errno {
	call := Call{Op: Fsync, Name: "fsync", File: n.s.pathOf(n), Own: own, exempt: exempt}
	return n.s.handleCall(ctx, call, func(Decision) (int, syscall.Errno) {
		if j := n.s.journal; j != nil {
			return 0, j.sync(n.ino(), own, dataOnly, func(dirty bool) syscall.Errno { return n.s.flush(dirty, f) })
		}
		return 0, n.s.flush(true, f)
	})
}

// Flush returns ENOSYS, after which the kernel stops sending the request. It would come with every close(2), and has
// nothing to do because writes are not buffered.
func (h *file) Flush(context.Context) syscall.Errno { return syscall.ENOSYS }

func (h *file) Allocate(ctx context.Context, off, size uint64, mode uint32) syscall.Errno {
	call := Call{Op: Meta, Name: "fallocate", File: h.n.s.pathOf(h.n), Own: h.nodeOwned}
	return h.n.s.handleMetadataCall(ctx, call, func() (int, syscall.Errno) {
		if mode == 0 || mode == unix.FALLOC_FL_KEEP_SIZE {
			if errno := h.n.s.reserveSpace(call, h.fd, int64(off+size)); errno != 0 {
				return 0, errno
			}
		}
		allocate := func() (int, error) { return 0, unix.Fallocate(h.fd, mode, int64(off), int64(size)) }
		if j := h.n.s.journal; j != nil {
			c := h.newChange(int64(off), int64(off+size), false)
			switch {
			case mode&^unix.FALLOC_FL_KEEP_SIZE == 0: // this mode changes no bytes
				c.off = 0
				c.end = 0
			case mode&(unix.FALLOC_FL_COLLAPSE_RANGE|unix.FALLOC_FL_INSERT_RANGE) != 0:
				c.end = -1
			}
			_, err := j.applyChange(c, allocate)
			return 0, fsErrno(err)
		}
		_, err := allocate()
		return 0, fsErrno(err)
	})
}

// Ioctl is not supported, because it would run with the server's privileges, not the caller's.
func (h *file) Ioctl(context.Context, uint32, uint64, []byte, []byte) (int32, syscall.Errno) {
	return 0, syscall.ENOTTY
}

func (h *file) Release(ctx context.Context) syscall.Errno {
	h.n.mu.Lock()
	h.n.openFiles = slices.DeleteFunc(h.n.openFiles, func(o *file) bool { return o == h })
	h.n.mu.Unlock()
	if h.passthrough {
		h.n.s.passthrough.Add(-1)
	}
	return h.LoopbackFile.Release(ctx)
}

// dirStream is the set of interfaces that go-fuse's loopback directory handle implements.
type dirStream interface {
	fs.FileReaddirenter
	fs.FileSeekdirer
	fs.FileReleasedirer
	fs.FileFsyncdirer
}

// A dirHandle is the FUSE handle of an open directory.
type dir struct {
	dirStream
	n *node
}

func (d *dir) Fsyncdir(ctx context.Context, flags uint32) syscall.Errno {
	path := d.n.childPath("")
	return d.n.sync(ctx, isNodeFile(path), exemptVolumeParts(path), false, func() syscall.Errno {
		return d.dirStream.Fsyncdir(ctx, flags)
	})
}

// Readdirent returns the next directory entry, but omits the [Trash] directory. It also omits the files of brownout's
// probes for all users but root, because programs such as initdb require an empty directory.
func (d *dir) Readdirent(ctx context.Context) (*fuse.DirEntry, syscall.Errno) {
	caller, _ := fuse.FromContext(ctx)
	for {
		e, errno := d.dirStream.Readdirent(ctx)
		if errno != 0 || e == nil || !d.n.IsRoot() {
			return e, errno
		}
		if e.Name != Trash && (isNodeFile(e.Name) || caller == nil || caller.Uid == 0) {
			return e, 0
		}
	}
}

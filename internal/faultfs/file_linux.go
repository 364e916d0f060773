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
type fileHandle struct {
	*fs.LoopbackFile // provides Lseek, Getattr and Setattr; the kernel sends no lock requests
	node             *fuseNode
	fd               int // valid until Release, which the kernel sends after the last operation
	passthrough      bool
	flags, fuseFlags uint32 // the flags of the open(2), and of the reply to it
	nodeOwned        bool   // the file belongs to the store under test, not to a probe that verifies a fault
	openedByShell    bool   // a shell opened the file for writing while the node started; see isShellWrite
	// exemptParts are the baseline speed limits of the [Volume] that do not apply to this file.
	exemptParts Parts
	openedPath  string // the file's path when it was opened

	mu             sync.Mutex
	lastFailedRead failedRead
	lastSyscalls   map[uint32]syscallID // the latest system call of each thread, by thread ID
}

// A failedRead records a read that failed because of a rule, so that the kernel's retry fails too. A read that misses
// the page cache first arrives as readahead. If that fails, the kernel hides the error and retries once, and only the
// retry's error reaches the program. With two independent decisions, a failure rate of 30% would become 9%.
type failedRead struct {
	engine   *Engine
	from, to int64
	errno    syscall.Errno
}

// takeRetryError returns the recorded error if a read at off is the kernel's retry of a failed read, and 0 otherwise.
func (h *fileHandle) takeRetryError(off int64) syscall.Errno {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.lastFailedRead
	if f.errno == 0 || off < f.from || off >= f.to || f.engine != h.node.server.engine.Load() {
		return 0
	}
	h.lastFailedRead = failedRead{}
	return f.errno
}

func (h *fileHandle) recordFailedRead(f failedRead) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastFailedRead = f
}

var (
	_ fs.FileReader          = (*fileHandle)(nil)
	_ fs.FileWriter          = (*fileHandle)(nil)
	_ fs.FileWritever        = (*fileHandle)(nil)
	_ fs.FileFsyncer         = (*fileHandle)(nil)
	_ fs.FileFlusher         = (*fileHandle)(nil)
	_ fs.FileAllocater       = (*fileHandle)(nil)
	_ fs.FileReleaser        = (*fileHandle)(nil)
	_ fs.FileIoctler         = (*fileHandle)(nil)
	_ fs.FilePassthroughFder = (*fileHandle)(nil)
)

// newFileHandle returns a FUSE handle for f. The name of f must be its path below the root, because a file that is
// being created is not yet in go-fuse's tree, which would otherwise give the path.
func (n *fuseNode) newFileHandle(ctx context.Context, f *os.File, flags uint32) *fileHandle {
	h := &fileHandle{
		LoopbackFile: fs.NewLoopbackFileFromOS(f), node: n, fd: int(f.Fd()),
		nodeOwned: isNodeFile(f.Name()), openedByShell: n.server.isShellWrite(ctx, flags),
		flags: flags, fuseFlags: n.server.fuseOpenFlags(flags),
	}
	h.exemptParts = exemptVolumeParts(f.Name())
	h.openedPath = f.Name()
	n.mu.Lock()
	n.openFiles = append(n.openFiles, h)
	n.mu.Unlock()
	n.noteOpened()
	return h
}

func (h *fileHandle) PassthroughFd() (int, bool) {
	if !h.node.server.opt.Passthrough || h.node.server.armed.Load() {
		return -1, false
	}
	if !h.passthrough {
		h.passthrough = true
		h.node.server.passthroughFiles.Add(1)
	}
	return h.fd, true
}

func (h *fileHandle) Read(ctx context.Context, buf []byte, off int64) (res fuse.ReadResult, errno syscall.Errno) {
	if errno := h.takeRetryError(off); errno != 0 {
		return nil, errno
	}
	e := h.node.server.engine.Load()
	begun := false
	errno = h.node.server.handleCall(ctx, h.newCall(ctx, Read, len(buf)), func(d Decision) (int, syscall.Errno) {
		begun = true
		// Read into a buffer. A splice would happen only after this handler has returned and been counted.
		n, err := unix.Pread(h.fd, buf, off)
		if err != nil {
			return 0, fs.ToErrno(err)
		}
		res = fuse.ReadResultData(flipBits(buf[:n], d.FlipBits))
		return n, 0
	})
	failedByRule := errno != 0 && errno != syscall.EINTR && !begun // EINTR means that the caller was killed
	if failedByRule && h.flags&unix.O_DIRECT == 0 {
		h.recordFailedRead(failedRead{e, off, off + int64(len(buf)), errno})
	}
	return res, errno
}

func (h *fileHandle) Write(ctx context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	return h.write(ctx, off, len(data), func() (int, error) { return unix.Pwrite(h.fd, data, off) })
}

func (h *fileHandle) Writev(ctx context.Context, data [][]byte, off int64) (uint32, syscall.Errno) {
	bytes := 0
	for _, d := range data {
		bytes += len(d)
	}
	return h.write(ctx, off, bytes, func() (int, error) { return unix.Pwritev(h.fd, data, off) })
}

func (h *fileHandle) write(
	ctx context.Context, off int64, bytes int, f func() (int, error),
) (n uint32, errno syscall.Errno) {
	call := h.newCall(ctx, Write, bytes)
	end := off + int64(bytes)
	if h.node.server.opt.Watcher != nil && h.nodeOwned {
		var st unix.Stat_t
		call.tearable = nextSectorStart(off) < end
		call.appends = unix.Fstat(h.fd, &st) == nil && end > st.Size
	}
	errno = h.node.server.handleCall(ctx, call, func(Decision) (int, syscall.Errno) {
		if errno := h.node.server.reserveSpace(call, h.fd, end); errno != 0 {
			return 0, errno
		}
		var w int
		var err error
		if j := h.node.server.journal; j != nil {
			change := h.newChange(off, end, true)
			change.continuesCall = call.Part
			w, err = j.applyChange(change, f)
		} else {
			w, err = f()
		}
		n = uint32(max(w, 0))
		return w, errnoOf(err)
	})
	if h.node.server.requestFlags.of(ctx) == writebackFlag {
		h.node.writebacks.Add(1)
	}
	if errno == 0 {
		errno = h.syncAfterWrite(ctx, call)
	}
	return n, errno
}

func (h *fileHandle) newChange(off, end int64, write bool) contentChange {
	durable := (h.openedByShell && h.node.server.provisioning.Load()) || h.node.server.isLayerProvisioning(h.openedPath)
	return contentChange{
		ino: h.node.ino(), path: procFD(h.fd), nodeOwned: h.nodeOwned, durable: durable, off: off, end: end,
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
	more := size - st.Size
	if more > 0 && e.anyEngineFor(call, func(e *Engine) bool { return !e.reserveSpaceFor(call, more) }) {
		return syscall.ENOSPC
	}
	return 0
}

// Flush returns ENOSYS, after which the kernel stops sending the request. It would come with every close(2), and has
// nothing to do because writes are not buffered.
func (h *fileHandle) Flush(context.Context) syscall.Errno { return syscall.ENOSYS }

func (h *fileHandle) Allocate(ctx context.Context, off, size uint64, mode uint32) syscall.Errno {
	call := Call{Op: Meta, Name: "fallocate", File: h.node.server.pathOf(h.node), Own: h.nodeOwned}
	return h.node.server.handleMetadataCall(ctx, call, func() (int, syscall.Errno) {
		if mode == 0 || mode == unix.FALLOC_FL_KEEP_SIZE {
			if errno := h.node.server.reserveSpace(call, h.fd, int64(off+size)); errno != 0 {
				return 0, errno
			}
		}
		allocate := func() (int, error) { return 0, unix.Fallocate(h.fd, mode, int64(off), int64(size)) }
		if j := h.node.server.journal; j != nil {
			c := h.newChange(int64(off), int64(off+size), false)
			switch {
			case mode&^unix.FALLOC_FL_KEEP_SIZE == 0: // this mode changes no bytes
				c.off = 0
				c.end = 0
			case mode&(unix.FALLOC_FL_COLLAPSE_RANGE|unix.FALLOC_FL_INSERT_RANGE) != 0:
				c.end = -1
			}
			_, err := j.applyChange(c, allocate)
			return 0, errnoOf(err)
		}
		_, err := allocate()
		return 0, errnoOf(err)
	})
}

// Ioctl is not supported, because it would run with the server's privileges, not the caller's.
func (h *fileHandle) Ioctl(context.Context, uint32, uint64, []byte, []byte) (int32, syscall.Errno) {
	return 0, syscall.ENOTTY
}

func (h *fileHandle) Release(ctx context.Context) syscall.Errno {
	h.node.mu.Lock()
	h.node.openFiles = slices.DeleteFunc(h.node.openFiles, func(o *fileHandle) bool { return o == h })
	h.node.mu.Unlock()
	if h.passthrough {
		h.node.server.passthroughFiles.Add(-1)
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
type dirHandle struct {
	dirStream
	node *fuseNode
}

// Readdirent returns the next directory entry, but omits the [TrashDir] directory. It also omits the files of
// brownout's probes for all users but root, because programs such as initdb require an empty directory.
func (d *dirHandle) Readdirent(ctx context.Context) (*fuse.DirEntry, syscall.Errno) {
	caller, _ := fuse.FromContext(ctx)
	for {
		e, errno := d.dirStream.Readdirent(ctx)
		if errno != 0 || e == nil || !d.node.IsRoot() {
			return e, errno
		}
		if e.Name != TrashDir && (isNodeFile(e.Name) || caller == nil || caller.Uid == 0) {
			return e, 0
		}
	}
}

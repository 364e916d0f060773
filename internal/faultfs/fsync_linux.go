package faultfs

import (
	"context"
	"slices"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// The kernel holds a file's lock for the whole of a FUSE fsync request, which local file systems do not. Other fsyncs
// and all writes of the file would queue behind it. So the server also takes fsyncs that were intercepted at the system
// call, before the kernel takes that lock.

// An InterceptedFsync is a system call that syncs one file, and that the kernel has not begun.
type InterceptedFsync struct {
	TID       int           // the calling thread
	FileLink  func() string // returns a link in /proc to the file
	DataOnly  bool
	IsWrite   bool        // set for a write with RWF_DSYNC or RWF_SYNC
	IsPending func() bool // reports whether the thread still waits for the result
}

func (c InterceptedFsync) context() context.Context {
	return &interceptedContext{fuse.NewContext(context.Background(), &fuse.Caller{Pid: uint32(c.TID)}), c.IsPending}
}

// An interceptedContext is the context of an [InterceptedFsync]. It is not canceled when the caller is killed.
type interceptedContext struct {
	context.Context
	isPending func() bool
}

func isIntercepted(ctx context.Context) bool {
	_, ok := ctx.(*interceptedContext)
	return ok
}

// isAbandoned reports whether ctx belongs to an intercepted call whose caller was killed.
func isAbandoned(ctx context.Context) bool {
	c, ok := ctx.(*interceptedContext)
	return ok && !c.isPending()
}

// Fsync applies the rules to an intercepted call, and syncs the backing file. If done is false, the call must continue
// into the kernel: the file is not on this mount, or the kernel may have dirty pages of it.
func (s *Server) Fsync(c InterceptedFsync) (errno syscall.Errno, done bool) {
	// A trigger needs one moment at which a call takes effect. Only a fault is worth giving that up.
	if s.opt.Watcher != nil && !s.engine.Load().HasRulesFor(Fsync) {
		return 0, false
	}
	n := s.nodeAt(c.FileLink())
	if n == nil {
		return 0, false
	}
	fd, path, err := n.openForSync()
	if err != nil {
		return 0, false
	}
	defer unix.Close(fd)

	dataOnly := c.DataOnly && !n.IsDir()
	errno = n.sync(c.context(), n.newSyncCall(path), dataOnly, func() syscall.Errno { return syncFD(fd, dataOnly) })
	if errno != 0 || !n.mayHaveDirtyPages() {
		return errno, true
	}
	n.syncedThreads.Store(uint32(c.TID), true)
	return 0, false
}

// BeforeFlaggedSync applies the rules for fsyncs to an intercepted msync, or to a write with RWF_DSYNC. With
// passthrough, the kernel performs these without a request to the server. Unless there is an error, the call must
// continue into the kernel.
func (s *Server) BeforeFlaggedSync(c InterceptedFsync) syscall.Errno {
	if !s.passesThrough() || !s.engine.Load().HasRulesFor(Fsync) {
		return 0
	}
	n := s.nodeAt(c.FileLink())
	if n == nil || (c.IsWrite && n.isOpenForSyncWrites()) {
		return 0
	}

	leaveToKernel := func(Decision) (int, syscall.Errno) { return 0, 0 }
	return s.handleCall(c.context(), n.newSyncCall(n.childPath("")), leaveToKernel)
}

// isOpenForSyncWrites reports whether the file is open with O_DSYNC. The server then gets its writes, and syncs them.
func (n *fuseNode) isOpenForSyncWrites() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.openFiles, func(h *fileHandle) bool { return h.flags&unix.O_DSYNC != 0 })
}

// nodeAt returns the open or mapped file to which a link points, or nil if that file is not on this mount. Once the
// connection has ended, it finds no file, so the kernel fails the call.
func (s *Server) nodeAt(link string) *fuseNode {
	device, ino, err := identifyFile(link)
	if err != nil || device != s.device || s.conn.hasEnded() {
		return nil
	}
	found, _ := s.openedNodes.Load(ino)
	n, _ := found.(*fuseNode)
	return n
}

// noteOpened lets [Server.nodeAt] find the node. That lasts beyond a close, because a mapping may remain.
func (n *fuseNode) noteOpened() { n.server.openedNodes.Store(n.StableAttr().Ino, n) }

// OnForget implements [fs.NodeOnForgetter].
func (n *fuseNode) OnForget() { n.server.openedNodes.CompareAndDelete(n.StableAttr().Ino, n) }

// identifyFile returns the device and the inode number of a file. It sends no FUSE request.
func identifyFile(path string) (device, ino uint64, err error) {
	var st unix.Statx_t
	err = unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &st)
	return unix.Mkdev(st.Dev_major, st.Dev_minor), st.Ino, err
}

// openForSync returns a new descriptor of the backing file, because the node may close its own during the fsync.
func (n *fuseNode) openForSync() (fd int, path string, err error) {
	if n.IsDir() {
		path = n.childPath("")
		fd, err = n.server.openBackingFile(path, unix.O_RDONLY|unix.O_DIRECTORY)
		return fd, path, err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.openFiles) == 0 {
		return 0, "", syscall.EBADF
	}
	h := n.openFiles[0]
	fd, err = unix.FcntlInt(uintptr(h.fd), unix.F_DUPFD_CLOEXEC, 0)
	return fd, h.openedPath, err
}

// mayHaveDirtyPages reports whether the file can have a shared, writable mapping in the mount's page cache. All other
// writes reach the backing file at once.
func (n *fuseNode) mayHaveDirtyPages() bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	mappable := false
	for _, h := range n.openFiles {
		mappable = mappable || h.flags&unix.O_ACCMODE == unix.O_RDWR
	}
	return mappable && !n.server.passesThrough()
}

func (h *fileHandle) Fsync(ctx context.Context, flags uint32) syscall.Errno {
	n := h.node
	dataOnly := flags&1 != 0 // FUSE_FSYNC_FDATASYNC; go-fuse's own loopback ignores it
	n.endCall(ctx)
	syncBacking := func() syscall.Errno { return syncFD(h.fd, dataOnly) }
	intercepted, served := n.syncedThreads.LoadAndDelete(callingThread(ctx))
	if !served {
		return n.sync(ctx, n.newSyncCall(h.openedPath), dataOnly, syncBacking)
	}

	// Only the pages of a mapping remain to be synced. Writes that began during the call must stay unsynced.
	writebacks := n.writebacks.Load()
	nothingLeft := intercepted == true && writebacks == n.syncedWritebacks.Load()
	if nothingLeft || n.server.engine.Load().rules.Lie {
		return 0
	}
	_, errno := n.server.runIfPowered(func() (int, syscall.Errno) {
		return 0, n.makeDurable(h.nodeOwned, dataOnly, syncBacking)
	})
	if errno == 0 {
		n.syncedWritebacks.Store(writebacks)
	}
	return errno
}

func (d *dirHandle) Fsyncdir(ctx context.Context, flags uint32) syscall.Errno {
	return d.node.sync(ctx, d.node.newSyncCall(d.node.childPath("")), false, func() syscall.Errno {
		return d.dirStream.Fsyncdir(ctx, flags)
	})
}

// newSyncCall returns the Call for an fsync of this file or directory, which was opened under the given path.
func (n *fuseNode) newSyncCall(path string) Call {
	return Call{
		Op: Fsync, Name: "fsync", File: n.server.pathOf(n), Own: isNodeFile(path), exemptParts: exemptVolumeParts(path),
	}
}

// sync applies the fault rules to an fsync of this file or directory, and performs it.
func (n *fuseNode) sync(ctx context.Context, call Call, dataOnly bool, f func() syscall.Errno) syscall.Errno {
	return n.server.handleCall(ctx, call, func(Decision) (int, syscall.Errno) {
		return 0, n.makeDurable(call.Own, dataOnly, f)
	})
}

// makeDurable calls f to sync the backing file, and updates the journal of unsynced changes.
func (n *fuseNode) makeDurable(nodeOwned, dataOnly bool, f func() syscall.Errno) syscall.Errno {
	syncBacking := func(dirty bool) syscall.Errno { return n.server.syncOrSimulate(dirty, f) }
	if j := n.server.journal; j != nil {
		return j.sync(n.ino(), nodeOwned, dataOnly, syncBacking)
	}
	return syncBacking(true)
}

func syncFD(fd int, dataOnly bool) syscall.Errno {
	if dataOnly {
		return fs.ToErrno(unix.Fdatasync(fd))
	}
	return fs.ToErrno(unix.Fsync(fd))
}

// callingThread returns the ID of the thread that made a request, or 0 if the thread is not in this PID namespace.
func callingThread(ctx context.Context) uint32 {
	if caller, ok := fuse.FromContext(ctx); ok {
		return caller.Pid
	}
	return 0
}

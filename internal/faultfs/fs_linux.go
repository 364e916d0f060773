package faultfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A fuseNode is a file or directory in the FUSE tree. Operations that it does not override are done by go-fuse's
// loopback node on the backing path.
type fuseNode struct {
	*fs.LoopbackNode
	server *Server

	mu        sync.Mutex
	openFiles []*fileHandle

	// syncedThreads holds the IDs of the threads whose next fsync request belongs to a call that was served already.
	// The value is true if that call is an [InterceptedFsync], and false if it is a synchronous write.
	syncedThreads sync.Map
	// These count the writes of dirty pages from a mapping: all of them, and those that are known to be synced.
	writebacks, syncedWritebacks atomic.Uint64
}

var (
	_ fs.NodeOpener         = (*fuseNode)(nil)
	_ fs.NodeLookuper       = (*fuseNode)(nil)
	_ fs.NodeWrapChilder    = (*fuseNode)(nil)
	_ fs.NodeCreater        = (*fuseNode)(nil)
	_ fs.NodeTmpfiler       = (*fuseNode)(nil)
	_ fs.NodeOpendirHandler = (*fuseNode)(nil)
	_ fs.NodeRenamer        = (*fuseNode)(nil)
	_ fs.NodeUnlinker       = (*fuseNode)(nil)
	_ fs.NodeRmdirer        = (*fuseNode)(nil)
	_ fs.NodeMkdirer        = (*fuseNode)(nil)
	_ fs.NodeMknoder        = (*fuseNode)(nil)
	_ fs.NodeLinker         = (*fuseNode)(nil)
	_ fs.NodeSymlinker      = (*fuseNode)(nil)
	_ fs.NodeGetattrer      = (*fuseNode)(nil)
	_ fs.NodeSetattrer      = (*fuseNode)(nil)
	_ fs.NodeStatxer        = (*fuseNode)(nil)
	_ fs.NodeStatfser       = (*fuseNode)(nil)
	_ fs.NodeCopyFileRanger = (*fuseNode)(nil)
)

// newRoot returns the root of the tree. Backing paths go through the descriptor of the open directory, so a later mount
// over its path does not affect the server.
func (s *Server) newRoot() (fs.InodeEmbedder, error) {
	root, err := fs.NewLoopbackRoot(fmt.Sprintf("/proc/self/fd/%d", s.root.Fd()))
	if err != nil {
		return nil, err
	}
	return s.wrapLoopbackNode(root), nil
}

func (s *Server) wrapLoopbackNode(ops fs.InodeEmbedder) fs.InodeEmbedder {
	return &fuseNode{LoopbackNode: ops.(*fs.LoopbackNode), server: s}
}

// WrapChild wraps each loopback node that go-fuse discovers in a fuseNode.
func (n *fuseNode) WrapChild(_ context.Context, ops fs.InodeEmbedder) fs.InodeEmbedder {
	return n.server.wrapLoopbackNode(ops)
}

// newPathCall returns a Call with the given [Call.Name] on a path below the root.
func newPathCall(name, file string) Call {
	return Call{Op: ClassOf(name), Name: name, File: cmp.Or(file, "."), Own: isNodeFile(file)}
}

// handleMetadataCall is [Server.handleCall] for an operation that transfers no data.
func (s *Server) handleMetadataCall(
	ctx context.Context, call Call, f func() (bytes int, errno syscall.Errno),
) syscall.Errno {
	if !call.Own {
		call.exemptParts = IOPS | Bandwidth
	}
	return s.handleCall(ctx, call, func(Decision) (int, syscall.Errno) { return f() })
}

// performCall applies the fault rules to an operation, runs it on the backing files, and counts it.
func (s *Server) performCall(
	ctx context.Context, call Call, f func(Decision) (int, syscall.Errno),
) (errno syscall.Errno) {
	op, c := call.Op, &s.counters.classes[opIndex(call.Op)]
	begin := time.Now()
	receipt := s.opt.Tallies.Open(call)
	d := s.engine.Load().decide(call, begin.Sub(s.epoch))
	if !call.Part {
		c.n.Add(1)
	}
	if call.Own {
		c.storeCounts.Begin(call, d)
		receipt.Begin(call, d)
		from := begin.Sub(s.epoch)
		c.storeTotalTime.begin(from)
		defer func() {
			to := time.Since(s.epoch)
			c.storeTotalTime.end(to)
			if op == Fsync {
				c.storeLatencies.add(to - from)
			}
			c.storeCounts.End(d, errno)
			receipt.End(call, d, errno)
		}()
	}
	if d.Hang || d.QueuedUntil > 0 || d.Delay > 0 {
		if errno := s.waitBeforeCall(ctx, call, d, receipt); errno != 0 {
			return errno
		}
		if isAbandoned(ctx) {
			return syscall.EINTR
		}
		now := time.Now()
		c.delays.add(now.Sub(begin))
		begin = now
	}
	if d.Delay == 0 {
		s.logHold(call, begin, 0)
	}
	d.countPassed(call)
	if d.Errno != 0 {
		c.errors.Add(1)
		return d.Errno
	}
	if d.FakeSync {
		return 0
	}
	n, errno := s.runIfPowered(func() (int, syscall.Errno) { return f(d) })
	c.backingTimes.add(time.Since(begin))
	if n > 0 {
		c.bytes.Add(uint64(n))
	}
	if errno != 0 {
		c.errors.Add(1)
	}
	return errno
}

// runIfPowered calls f, which uses the backing files, and blocks a simulated power loss until f returns. After a power
// loss it returns EIO without calling f.
func (s *Server) runIfPowered(f func() (int, syscall.Errno)) (int, syscall.Errno) {
	s.powerMu.RLock()
	defer s.powerMu.RUnlock()
	if s.powerOff {
		return 0, syscall.EIO
	}
	return f()
}

// childPath returns the path, relative to the root, of a name in this directory.
func (n *fuseNode) childPath(name string) string { return filepath.Join(n.Path(n.Root()), name) }

// pathOf returns the path of n below the root, or "" if no [Filter], [Limit] or [Watcher] needs it. For an unlinked
// file it returns the path under which the file was opened.
func (s *Server) pathOf(n *fuseNode) string {
	if e := s.engine.Load(); s.opt.Watcher == nil && e.scopes == nil && e.limits == nil {
		return ""
	}
	if h, nameless := n.effectiveHandle(nil).(*fileHandle); nameless {
		return h.openedPath
	}
	return cmp.Or(n.Path(n.Root()), ".")
}

// ino returns the inode number of the backing file.
func (n *fuseNode) ino() uint64 {
	if n.IsRoot() {
		return n.server.rootIno
	}
	return n.StableAttr().Ino
}

// journalOf returns the journal that records changes of a name in this directory, or nil if they are not recorded.
func (n *fuseNode) journalOf(name string) *journal {
	if n.server.journal == nil || !isNodeFile(n.childPath(name)) || n.server.isLayerProvisioning(n.childPath(name)) {
		return nil
	}
	return n.server.journal
}

// backingPath returns the path of this file or directory in the backing file system.
func (n *fuseNode) backingPath() string { return filepath.Join(n.RootData.Path, n.Path(n.Root())) }

func (n *fuseNode) Open(ctx context.Context, flags uint32) (fh fs.FileHandle, fuseFlags uint32, errno syscall.Errno) {
	errno = n.server.handleMetadataCall(ctx, newPathCall("open", n.Path(n.Root())), func() (int, syscall.Errno) {
		flags &^= unix.O_APPEND | fuse.FMODE_EXEC // the kernel supplies the offset of each write
		path := n.Path(n.Root())                  // the path may have changed during a delay
		fd, err := n.server.openBackingFile(path, int(backingFlags(flags)))
		if err != nil {
			return 0, fs.ToErrno(err)
		}
		h := n.newFileHandle(ctx, os.NewFile(uintptr(fd), path), flags)
		fh, fuseFlags = h, h.fuseFlags
		return 0, 0
	})
	return fh, fuseFlags, errno
}

// backingFlags returns the flags with which to open a backing file. It removes O_DIRECT, which would need buffers that
// are aligned for the backing device. It also removes O_SYNC and O_DSYNC, because an fsync follows each such write.
func backingFlags(flags uint32) uint32 { return flags &^ (unix.O_DIRECT | unix.O_SYNC | unix.O_DSYNC) }

// openBackingFile opens a path below the backing directory. It follows no symbolic links, because the user that runs
// the store can create links and the server opens files as root.
func (s *Server) openBackingFile(path string, flags int) (int, error) {
	if path == "" {
		path = "."
	}
	for {
		fd, err := unix.Openat2(int(s.root.Fd()), path, &unix.OpenHow{
			Flags:   uint64(flags|unix.O_CLOEXEC|unix.O_NOFOLLOW) &^ unix.O_CREAT,
			Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS,
		})
		switch {
		case errors.Is(err, unix.EINTR), errors.Is(err, unix.EAGAIN):
			// EAGAIN means that a rename raced with the lookup
			continue
		case errors.Is(err, unix.ENOSYS): // before Linux 5.6
			return unix.Openat(int(s.root.Fd()), path, flags|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0)
		}
		return fd, err
	}
}

func (n *fuseNode) Create(
	ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut,
) (child *fs.Inode, fh fs.FileHandle, fuseFlags uint32, errno syscall.Errno) {
	errno = n.server.handleMetadataCall(ctx, newPathCall("create", n.childPath(name)), func() (int, syscall.Errno) {
		var h fs.FileHandle
		var errno syscall.Errno
		owner, _ := n.ownerContext(ctx)
		create := func() (uint64, syscall.Errno) {
			child, h, fuseFlags, errno = n.LoopbackNode.Create(owner, name, backingFlags(flags), mode, out)
			if errno != 0 {
				return 0, errno
			}
			return child.StableAttr().Ino, 0
		}
		if j := n.journalOf(name); j != nil && !n.hasChild(name) {
			errno = j.create(n.ino(), n.childPath(name), false, create)
		} else {
			_, errno = create()
		}
		if errno != 0 {
			return 0, errno
		}
		fh, errno = child.Operations().(*fuseNode).adoptHandle(ctx, h, n.childPath(name), flags, mode, out)
		return 0, errno
	})
	if h, ok := fh.(*fileHandle); ok {
		fuseFlags = h.fuseFlags
	}
	return child, fh, fuseFlags, errno
}

// Tmpfile implements open(2) with O_TMPFILE. The journal records the file only when it is written or linked.
func (n *fuseNode) Tmpfile(
	ctx context.Context, flags, mode uint32, out *fuse.EntryOut,
) (child *fs.Inode, fh fs.FileHandle, fuseFlags uint32, errno syscall.Errno) {
	errno = n.server.handleMetadataCall(ctx, newPathCall("create", n.childPath("")), func() (int, syscall.Errno) {
		var errno syscall.Errno
		if child, fh, fuseFlags, errno = n.LoopbackNode.Tmpfile(ctx, backingFlags(flags), mode,
			out); errno != 0 {
			return 0, errno
		}
		fd, _ := fh.(*fs.LoopbackFile).PassthroughFd()
		if caller, ok := fuse.FromContext(ctx); ok && unix.Fchown(fd, int(caller.Uid), int(caller.Gid)) == nil {
			out.Owner = caller.Owner
		}
		fh, errno = child.Operations().(*fuseNode).adoptHandle(ctx, fh, n.childPath(""), flags, mode, out)
		return 0, errno
	})
	if h, ok := fh.(*fileHandle); ok {
		fuseFlags = h.fuseFlags
	}
	return child, fh, fuseFlags, errno
}

// adoptHandle replaces go-fuse's handle of a new file with a slowfs handle.
func (n *fuseNode) adoptHandle(
	ctx context.Context, h fs.FileHandle, path string, flags, mode uint32, out *fuse.EntryOut,
) (fs.FileHandle, syscall.Errno) {
	lf := h.(*fs.LoopbackFile)
	fd, ok := lf.PassthroughFd()
	if !ok {
		return nil, syscall.EBADF
	}
	// mode already has the caller's umask applied. The create also applied the server's umask, which this undoes.
	if err := unix.Fchmod(fd, mode&0o7777); err == nil {
		out.Mode = out.Mode&^0o7777 | mode&0o7777
	}
	// Duplicate the descriptor, because a finalizer may close the one that go-fuse holds.
	duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	lf.Release(ctx)
	if err != nil {
		return nil, fs.ToErrno(err)
	}
	return n.newFileHandle(ctx, os.NewFile(uintptr(duplicate), path), flags), 0
}

// ownerContext returns the context to pass to go-fuse when it creates an entry in this directory. go-fuse makes the
// context's caller the owner of the entry. A setgid directory passes on its group, and to subdirectories also its
// setgid bit, which is returned in inherited.
func (n *fuseNode) ownerContext(ctx context.Context) (_ context.Context, inherited uint32) {
	var st unix.Stat_t
	caller, ok := fuse.FromContext(ctx)
	if !ok || unix.Stat(n.backingPath(), &st) != nil || st.Mode&unix.S_ISGID == 0 {
		return ctx, 0
	}
	owner := *caller
	owner.Gid = st.Gid
	return fuse.NewContext(ctx, &owner), unix.S_ISGID
}

// hasChild reports whether the directory already has an entry with this name.
func (n *fuseNode) hasChild(name string) bool {
	var st unix.Stat_t
	return unix.Fstatat(int(n.server.root.Fd()), n.childPath(name), &st, unix.AT_SYMLINK_NOFOLLOW) == nil
}

// Lookup looks up a name, and hides the journal's [TrashDir] directory.
func (n *fuseNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if name == TrashDir && n.IsRoot() {
		return nil, syscall.ENOENT
	}
	child, errno := n.LoopbackNode.Lookup(ctx, name, out)
	if w := n.server.opt.Watcher; w != nil && errno == syscall.ENOENT {
		w.countMissingFile(n.childPath(name))
	}
	return child, errno
}

func (n *fuseNode) OpendirHandle(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	fh, ff, errno := n.LoopbackNode.OpendirHandle(ctx, flags)
	if errno != 0 {
		return nil, 0, errno
	}
	if n.server.opt.Lean && !n.IsRoot() { // the root is not cached, because its listing depends on the caller
		ff |= fuse.FOPEN_CACHE_DIR
	}
	if h, ok := fh.(dirStream); ok {
		n.noteOpened()
		return &dirHandle{h, n}, ff, 0
	}
	return fh, ff, 0
}

func (n *fuseNode) Rename(
	ctx context.Context, name string, to fs.InodeEmbedder, newName string, flags uint32,
) syscall.Errno {
	call := newPathCall("rename", n.childPath(name))
	call.To = to.(*fuseNode).childPath(newName)
	return n.server.handleMetadataCall(ctx, call, func() (int, syscall.Errno) {
		if j, into := n.journalOf(name), to.(*fuseNode); j != nil {
			return 0, errnoOf(j.rename([2]uint64{n.ino(), into.ino()}, n.childPath(name), into.childPath(newName),
				uint(flags)))
		}
		return 0, n.LoopbackNode.Rename(ctx, name, to, newName, flags)
	})
}

func (n *fuseNode) Unlink(ctx context.Context, name string) syscall.Errno {
	return n.server.handleMetadataCall(ctx, newPathCall("unlink", n.childPath(name)), func() (int, syscall.Errno) {
		if j := n.journalOf(name); j != nil {
			return 0, errnoOf(j.remove(n.ino(), n.childPath(name)))
		}
		return 0, n.LoopbackNode.Unlink(ctx, name)
	})
}

func (n *fuseNode) Rmdir(ctx context.Context, name string) syscall.Errno {
	return n.server.handleMetadataCall(ctx, newPathCall("rmdir", n.childPath(name)), func() (int, syscall.Errno) {
		if j := n.journalOf(name); j != nil {
			return 0, errnoOf(j.remove(n.ino(), n.childPath(name)))
		}
		return 0, n.LoopbackNode.Rmdir(ctx, name)
	})
}

// createChild calls f to create an entry in the directory, and records the entry in the journal.
func (n *fuseNode) createChild(
	name string, isDir bool, f func() (*fs.Inode, syscall.Errno),
) (child *fs.Inode, errno syscall.Errno) {
	create := func() (uint64, syscall.Errno) {
		if child, errno = f(); errno != 0 {
			return 0, errno
		}
		return child.StableAttr().Ino, 0
	}
	if j := n.journalOf(name); j != nil {
		errno = j.create(n.ino(), n.childPath(name), isDir, create)
	} else {
		_, errno = create()
	}
	return child, errno
}

func (n *fuseNode) Mkdir(
	ctx context.Context, name string, mode uint32, out *fuse.EntryOut,
) (child *fs.Inode, errno syscall.Errno) {
	errno = n.server.handleMetadataCall(ctx, newPathCall("mkdir", n.childPath(name)), func() (int, syscall.Errno) {
		ctx, inherited := n.ownerContext(ctx)
		mode |= inherited
		var errno syscall.Errno
		child, errno = n.createChild(name, true,
			func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Mkdir(ctx, name, mode, out) })
		if errno == 0 && unix.Chmod(filepath.Join(n.backingPath(), name), mode&0o7777) == nil {
			out.Mode = out.Mode&^0o7777 | mode&0o7777
		}
		return 0, errno
	})
	return child, errno
}

func (n *fuseNode) Mknod(
	ctx context.Context, name string, mode, dev uint32, out *fuse.EntryOut,
) (child *fs.Inode, errno syscall.Errno) {
	errno = n.server.handleMetadataCall(ctx, newPathCall("create", n.childPath(name)), func() (int, syscall.Errno) {
		ctx, _ := n.ownerContext(ctx)
		var errno syscall.Errno
		child, errno = n.createChild(name, false,
			func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Mknod(ctx, name, mode, dev, out) })
		if errno == 0 && unix.Chmod(filepath.Join(n.backingPath(), name), mode&0o7777) == nil {
			out.Mode = out.Mode&^0o7777 | mode&0o7777
		}
		return 0, errno
	})
	return child, errno
}

func (n *fuseNode) Link(
	ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut,
) (child *fs.Inode, errno syscall.Errno) {
	errno = n.server.handleMetadataCall(ctx, newPathCall("link", n.childPath(name)), func() (int, syscall.Errno) {
		var errno syscall.Errno
		child, errno = n.createChild(name, false, func() (*fs.Inode, syscall.Errno) {
			h, nameless := target.(*fuseNode).effectiveHandle(nil).(*fileHandle) // a file created with O_TMPFILE has no name yet
			if !nameless {
				return n.LoopbackNode.Link(ctx, target, name, out)
			}
			err := unix.Linkat(unix.AT_FDCWD, procFD(h.fd), int(n.server.root.Fd()), n.childPath(name),
				unix.AT_SYMLINK_FOLLOW)
			if err != nil {
				return nil, fs.ToErrno(err)
			}
			return n.LoopbackNode.Lookup(ctx, name, out)
		})
		return 0, errno
	})
	return child, errno
}

func (n *fuseNode) Symlink(
	ctx context.Context, target, name string, out *fuse.EntryOut,
) (child *fs.Inode, errno syscall.Errno) {
	errno = n.server.handleMetadataCall(ctx, newPathCall("link", n.childPath(name)), func() (int, syscall.Errno) {
		ctx, _ := n.ownerContext(ctx)
		var errno syscall.Errno
		child, errno = n.createChild(name, false,
			func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Symlink(ctx, target, name, out) })
		return 0, errno
	})
	return child, errno
}

// effectiveHandle returns fh, or if fh is nil and the file is unlinked, one of the file's open handles. For fstat(2)
// the kernel sends no handle, and an unlinked file has no path to use instead.
func (n *fuseNode) effectiveHandle(fh fs.FileHandle) fs.FileHandle {
	if fh != nil {
		return fh
	}
	if _, parent := n.Parent(); parent != nil || n.IsRoot() {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.openFiles) > 0 {
		return n.openFiles[0] // the caller has the file open, so the handle is not closed meanwhile
	}
	return nil
}

func (n *fuseNode) Getattr(ctx context.Context, fh fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	return n.LoopbackNode.Getattr(ctx, n.effectiveHandle(fh), out)
}

func (n *fuseNode) Setattr(ctx context.Context, fh fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	h, open := n.effectiveHandle(fh).(*fileHandle)
	own := (open && h.nodeOwned) || (!open && isNodeFile(n.Path(n.Root())))
	call := Call{Op: Meta, Own: own, File: n.server.pathOf(n)}
	size, resized := in.GetSize()
	if resized {
		call.Name = "truncate"
	}
	return n.server.handleMetadataCall(ctx, call, func() (int, syscall.Errno) {
		set := func() (int, error) {
			errno := syscall.Errno(0)
			if open {
				errno = h.LoopbackFile.Setattr(ctx, in, out)
			} else {
				errno = n.LoopbackNode.Setattr(ctx, fh, in, out)
			}
			if errno != 0 {
				return 0, errno
			}
			return 0, nil
		}
		if j := n.server.journal; j != nil && resized && !n.server.isLayerProvisioning(n.childPath("")) {
			from := ""
			if open {
				from = procFD(h.fd)
			} else {
				fd, err := n.server.openBackingFile(n.Path(n.Root()), unix.O_RDWR)
				if err != nil {
					return 0, fs.ToErrno(err)
				}
				defer unix.Close(fd)
				from = procFD(fd)
			}
			_, err := j.applyChange(contentChange{ino: n.ino(), path: from, nodeOwned: own, off: int64(size), end: -1},
				set)
			return 0, errnoOf(err)
		} else if j != nil && own {
			j.recordAttrChange(n.ino())
		}
		_, err := set()
		return 0, errnoOf(err)
	})
}

// Statx is not supported, so that the kernel falls back to Getattr, which also handles unlinked files.
func (n *fuseNode) Statx(context.Context, fs.FileHandle, uint32, uint32, *fuse.StatxOut) syscall.Errno {
	return syscall.ENOSYS
}

// Statfs reports the backing file system, with its free space capped by the [Full] rules.
func (n *fuseNode) Statfs(ctx context.Context, out *fuse.StatfsOut) syscall.Errno {
	errno := n.LoopbackNode.Statfs(ctx, out)
	if free := n.server.engine.Load().Free(); errno == 0 && free >= 0 && out.Bsize > 0 {
		out.Bavail = min(out.Bavail, uint64(free)/uint64(out.Bsize))
		out.Bfree = min(out.Bfree, out.Bavail)
	}
	return errno
}

// CopyFileRange is not supported, so that the kernel falls back to reads and writes, to which the rules apply.
func (n *fuseNode) CopyFileRange(
	context.Context, fs.FileHandle, uint64, *fs.Inode, fs.FileHandle, uint64, uint64, uint64,
) (uint32, syscall.Errno) {
	return 0, syscall.ENOSYS
}

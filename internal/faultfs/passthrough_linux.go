package faultfs

import (
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// passesThrough reports whether the kernel reads, writes and maps the backing files itself.
func (s *Server) passesThrough() bool { return s.opt.Passthrough && !s.armed.Load() }

// stackDepth returns how many file systems a passthrough crosses. The kernel allows two in all, so the second is taken
// only if the backing files need it: an overlay could not be mounted on top of it.
func (s *Server) stackDepth() int {
	var backing unix.Statfs_t
	err := unix.Fstatfs(int(s.root.Fd()), &backing)
	if err == nil && s.opt.Passthrough && backing.Type == unix.OVERLAYFS_SUPER_MAGIC {
		return 2
	}
	return 1
}

// kernelAcceptsBackingFiles tries passthrough on a scratch file. A kernel that offers it may still refuse this file
// system, or this user.
func (s *Server) kernelAcceptsBackingFiles() bool {
	if s.kernelCapabilities&fuse.CAP_PASSTHROUGH == 0 {
		return false
	}

	fd, err := unix.Openat(int(s.root.Fd()), ".", unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return false
	}
	defer unix.Close(fd)

	id, errno := s.fuse.RegisterBackingFd(&fuse.BackingMap{Fd: int32(fd)})
	return errno == 0 && s.fuse.UnregisterBackingFd(id) == 0
}

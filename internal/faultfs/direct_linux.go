package faultfs

import (
	"context"
	"sync"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// By default, the kernel sends one direct write of a file at a time, and completes each asynchronous read or write
// before it submits the next. This file lets them overlap, as on a local file system. In return, the server must sync
// such a write itself if it has O_SYNC, O_DSYNC or RWF_DSYNC.

const directIOCapabilities = fuse.CAP_ASYNC_DIO | fuse.CAP_DIRECT_IO_ALLOW_MMAP

// fuseOpenFlags returns the flags of the reply to an open(2) with the given flags.
func (s *Server) fuseOpenFlags(flags uint32) uint32 {
	if s.kernelCapabilities&fuse.CAP_DIRECT_IO_ALLOW_MMAP == 0 { // before Linux 6.6, the file could not be mapped
		return 0
	}

	synchronous := flags&unix.O_DSYNC != 0
	uncached := flags&unix.O_DIRECT != 0 || (synchronous && flags&unix.O_ACCMODE == unix.O_WRONLY)
	if s.passesThrough() {
		uncached = synchronous // these writes include an fsync, so they must not bypass the rules
	}
	if uncached {
		return fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES
	}
	return 0
}

// syncAfterWrite syncs a synchronous write, unless the kernel is certain to send an fsync request for it.
func (h *fileHandle) syncAfterWrite(ctx context.Context, write Call) syscall.Errno {
	n := h.node
	flags := n.server.requestFlags.of(ctx)
	uncached := h.fuseFlags&fuse.FOPEN_DIRECT_IO != 0
	kernelSyncs := !uncached && flags&unix.O_DIRECT == 0
	if flags&unix.O_DSYNC == 0 || kernelSyncs {
		return 0
	}

	call := n.newSyncCall(h.openedPath)
	call.Part = write.Part
	dataOnly := flags&unix.O_SYNC != unix.O_SYNC
	errno := n.sync(ctx, call, dataOnly, func() syscall.Errno { return syncFD(h.fd, dataOnly) })
	if errno == 0 && !uncached { // an fsync request follows, unless the write is asynchronous
		n.syncedThreads.Store(callingThread(ctx), false)
	}
	return errno
}

// writebackFlag takes the place of the flags of a write with which the kernel cleans the dirty pages of a mapping.
const writebackFlag = 1 << 31

// A flagRecorder keeps the file status flags of the direct or synchronous reads and writes in progress, which go-fuse
// does not pass to a handle. fcntl(2) and pwritev2(2) make them differ from the flags of the open.
type flagRecorder struct {
	fuse.RawFileSystem
	byRequest sync.Map // the key is the request's cancel channel
}

func (r *flagRecorder) Read(cancel <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	if in.Flags&unix.O_DIRECT != 0 {
		r.byRequest.Store(cancel, in.Flags)
		defer r.byRequest.Delete(cancel)
	}
	return r.RawFileSystem.Read(cancel, in, buf)
}

func (r *flagRecorder) Writev(cancel <-chan struct{}, in *fuse.WriteIn, data [][]byte) (uint32, fuse.Status) {
	flags := in.Flags
	if in.WriteFlags&fuse.WRITE_CACHE != 0 {
		flags = writebackFlag
	}
	if flags&(unix.O_DIRECT|unix.O_DSYNC|writebackFlag) != 0 {
		r.byRequest.Store(cancel, flags)
		defer r.byRequest.Delete(cancel)
	}
	return r.RawFileSystem.Writev(cancel, in, data)
}

// of returns the flags of the request that has the context ctx, or 0 if none were recorded.
func (r *flagRecorder) of(ctx context.Context) uint32 {
	recorded, _ := r.byRequest.Load(ctx.Done())
	flags, _ := recorded.(uint32)
	return flags
}

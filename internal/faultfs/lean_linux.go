package faultfs

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Durations that a server with [Options.Lean] uses.
const (
	// leanFsyncLatency is the simulated duration of an fsync that has changes to make durable, about that of an SSD. A
	// store that acknowledges a write before its fsync has returned can be caught only while an fsync is in flight.
	leanFsyncLatency = 300 * time.Microsecond
	// leanCacheTTL is the lifetime of the kernel's name and attribute cache. It outlasts a recovery on a busy host,
	// which would otherwise look up each file again.
	leanCacheTTL = time.Minute
)

// flush calls fsync, which syncs a backing file. A lean server skips the call, and sleeps for leanFsyncLatency instead
// if the file is dirty.
func (s *Server) flush(dirty bool, fsync func() syscall.Errno) syscall.Errno {
	if !s.opt.Lean {
		return fsync()
	}
	if dirty {
		s.conn.ensureIdleListener()
		left := unix.NsecToTimespec(int64(leanFsyncLatency))
		for errors.Is(unix.Nanosleep(&left, &left), unix.EINTR) {
		}
	}
	return 0
}

// backingFlags returns the flags with which to open a backing file. O_DIRECT would need the alignment of the backing
// device, which our buffers do not have. For O_SYNC and O_DSYNC, the kernel sends an fsync after each write.
func (s *Server) backingFlags(flags uint32) uint32 {
	if s.opt.Lean {
		flags &^= unix.O_SYNC | unix.O_DSYNC
	}
	return flags &^ unix.O_DIRECT
}

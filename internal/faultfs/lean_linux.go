package faultfs

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// These durations apply to a server in low-overhead mode ([Options.Lean]).
const (
	// simulatedFsyncLatency is the simulated duration of an fsync that has changes to make durable, about that of an
	// SSD. A store that acknowledges a write before its fsync has returned can be caught only while an fsync is in
	// flight.
	simulatedFsyncLatency = 300 * time.Microsecond
	// lowOverheadCacheTTL is the lifetime of the kernel's name and attribute cache. It outlasts a store's crash
	// recovery on a busy host, which would otherwise look up each file again.
	lowOverheadCacheTTL = time.Minute
)

// syncOrSimulate calls fsync, which syncs a backing file. With [Options.Lean] it skips the call, and sleeps for
// simulatedFsyncLatency instead if the file is dirty.
func (s *Server) syncOrSimulate(dirty bool, fsync func() syscall.Errno) syscall.Errno {
	if !s.opt.Lean {
		return fsync()
	}
	if dirty {
		// Other requests wait meanwhile. A second listener would cost more CPU time than this sleep lasts.
		left := unix.NsecToTimespec(int64(simulatedFsyncLatency))
		for errors.Is(unix.Nanosleep(&left, &left), unix.EINTR) {
		}
	}
	return 0
}

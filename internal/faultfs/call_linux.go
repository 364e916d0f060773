package faultfs

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A syscallID distinguishes the system calls of one thread. The kernel splits a read or write into several FUSE
// requests: writes into at most 1 MiB each, and reads according to its readahead. Delays, limits and errors apply to
// the system call, not to each request.
type syscallID struct {
	op        Op
	completed string // the thread's counts of completed reads and writes, as text from /proc
}

// newCall returns the Call for a read or write request. It sets [Call.Part] if the request continues the calling
// thread's previous system call. That takes a read of /proc, so it is done only if a fault rule or a [Watcher] needs
// it.
func (h *fileHandle) newCall(ctx context.Context, op Op, bytes int) Call {
	s := h.node.server
	c := Call{
		Op: op, Name: string(op), File: s.pathOf(h.node), Bytes: bytes, Own: h.nodeOwned,
		exemptParts: h.exemptParts,
	}
	caller, ok := fuse.FromContext(ctx)
	hasRule := s.engine.Load().HasRulesFor(op)
	if !ok || caller.Pid == 0 || (!hasRule && s.opt.Watcher == nil) {
		return c
	}

	// A thread can have many asynchronous direct calls in flight. The kernel splits such a call only after a request of
	// the largest size, less a page for an unaligned buffer.
	direct := s.requestFlags.of(ctx)&unix.O_DIRECT != 0
	endsCall := direct && bytes < maxWriteBytes-os.Getpagesize()
	h.mu.Lock()
	_, mayContinue := h.lastSyscalls[caller.Pid]
	h.mu.Unlock()
	if endsCall && !mayContinue {
		return c
	}

	done, ok := threadIO.completedCalls(caller.Pid) // caller.Pid is a thread ID
	ok = ok && (!hasRule || mayBeInReadOrWrite(int(caller.Pid)))
	h.mu.Lock()
	defer h.mu.Unlock()
	if !ok {
		delete(h.lastSyscalls, caller.Pid)
		return c
	}
	id := syscallID{op, done}
	c.Part = h.lastSyscalls[caller.Pid] == id
	if endsCall {
		delete(h.lastSyscalls, caller.Pid)
		return c
	}
	if h.lastSyscalls == nil {
		h.lastSyscalls = map[uint32]syscallID{}
	}
	h.lastSyscalls[caller.Pid] = id
	return c
}

// endCall records that the calling thread's system call has ended, so that its next request counts as a new call. This
// is needed for msync, which the kernel does not count as a write but ends with an fsync request. The writes of an
// msync may have used any handle of the file.
func (n *fuseNode) endCall(ctx context.Context) {
	caller, ok := fuse.FromContext(ctx)
	if !ok {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.openFiles {
		h.mu.Lock()
		delete(h.lastSyscalls, caller.Pid)
		h.mu.Unlock()
	}
}

// mayBeInReadOrWrite reports whether a thread may be in a system call that reads or writes. Page faults and io_uring
// are not such calls, so each of their requests counts as a call of its own.
func mayBeInReadOrWrite(tid int) bool {
	text := readProcSyscall(tid, time.Millisecond, func() {})
	var nr int
	_, err := fmt.Sscan(text, &nr)
	return strings.HasPrefix(text, "running") || (err == nil && readWriteSyscalls[nr])
}

// readProcSyscall returns the contents of /proc/TID/syscall, which names the system call of a sleeping thread. A thread
// that has sent a FUSE request goes to sleep some microseconds later, or later still if it has to wait for a CPU. While
// the thread is running, readProcSyscall therefore calls pause and retries until the timeout.
func readProcSyscall(tid int, timeout time.Duration, pause func()) string {
	for begun := time.Now(); ; pause() {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", tid))
		if !bytes.HasPrefix(text, []byte("running")) || time.Since(begun) >= timeout {
			return string(text)
		}
	}
}

// currentWriteSize returns the size in bytes of the write call that a thread is in, or 0 if it is unknown.
func currentWriteSize(tid int) (size int) {
	var nr, fd, data, count int
	text := readProcSyscall(tid, time.Second, func() { SleepPreciselyUntil(time.Now().Add(2 * busyWaitTime)) })
	if _, err := fmt.Sscanf(text, "%d %v %v %v", &nr, &fd, &data, &count); err != nil {
		return 0
	}
	switch nr {
	case unix.SYS_WRITE, unix.SYS_PWRITE64:
		return count
	case unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2:
		const maxVectors, vectorBytes = 1024, 16 // an iovec holds a pointer and a length
		vectors := make([]byte, min(uint(count), maxVectors)*vectorBytes)
		if mem, err := os.Open(fmt.Sprintf("/proc/%d/mem", tid)); err == nil {
			_, _ = mem.ReadAt(vectors, int64(data)) // on error the lengths stay 0
			mem.Close()
		}
		for v := range slices.Chunk(vectors, vectorBytes) {
			size += int(binary.NativeEndian.Uint64(v[8:]))
		}
	}
	return size
}

// readWriteSyscalls are the system calls that the kernel adds to a thread's I/O accounting when they complete.
var readWriteSyscalls = map[int]bool{
	unix.SYS_READ: true, unix.SYS_PREAD64: true, unix.SYS_READV: true, unix.SYS_PREADV: true, unix.SYS_PREADV2: true,
	unix.SYS_WRITE: true, unix.SYS_PWRITE64: true, unix.SYS_WRITEV: true, unix.SYS_PWRITEV: true,
	unix.SYS_PWRITEV2: true,
	unix.SYS_SENDFILE: true, unix.SYS_COPY_FILE_RANGE: true,
}

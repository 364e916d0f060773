package faultfs

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A syscallID tells the system calls of a thread apart. The kernel makes several
// requests of one read or write: of 1 MiB at most when it writes, and as it reads ahead
// when it reads. Delays, limits and errors are meant for the call, not for each of them.
type syscallID struct {
	op   Op
	done string // how many reads and writes the thread has finished
}

// call tells what a request is part of. That is looked up while a fault is in force only.
func (h *file) call(ctx context.Context, op Op, bytes int) Call {
	c := Call{Op: op, Bytes: bytes, Own: h.own, exempt: h.exempt}
	caller, ok := fuse.FromContext(ctx)
	if !ok || caller.Pid == 0 || !h.n.s.engine.Load().Touches(op) {
		return c
	}
	done, ok := transferring(int(caller.Pid)) // the pid is the thread's
	h.mu.Lock()
	defer h.mu.Unlock()
	if !ok {
		delete(h.calls, caller.Pid)
		return c
	}
	id := syscallID{op, done}
	if c.Part = h.calls[caller.Pid] == id; c.Part {
		return c
	}
	if h.calls == nil {
		h.calls = map[uint32]syscallID{}
	}
	h.calls[caller.Pid] = id
	return c
}

// transferring reports whether a thread is in a system call that reads or writes, and
// how many of these it has finished. Page faults and io_uring are no such calls: each of
// their requests counts. So does each request on a kernel without CONFIG_TASK_IO_ACCOUNTING.
func transferring(tid int) (done string, ok bool) {
	// The file of the same name in /proc/TID is about all threads of the program.
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/io", tid, tid))
	if err != nil {
		return "", false
	}
	from, to := bytes.Index(b, []byte("syscr:")), bytes.Index(b, []byte("read_bytes:"))
	if from < 0 || to < from {
		return "", false
	}
	// The kernel names the call of a thread that sleeps. One that does not yet is on its
	// way there, some microseconds long or until it has a CPU.
	const within = time.Millisecond
	for begun := time.Now(); time.Since(begun) < within; {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", tid))
		if err != nil {
			return "", false
		}
		if !strings.HasPrefix(string(text), "running") {
			var nr int
			if _, err := fmt.Sscan(string(text), &nr); err != nil || !transfers[nr] {
				return "", false
			}
			break
		}
	}
	return string(b[from:to]), true
}

// transfers are the system calls that the kernel counts when they are over.
var transfers = map[int]bool{
	unix.SYS_READ: true, unix.SYS_PREAD64: true, unix.SYS_READV: true, unix.SYS_PREADV: true, unix.SYS_PREADV2: true,
	unix.SYS_WRITE: true, unix.SYS_PWRITE64: true, unix.SYS_WRITEV: true, unix.SYS_PWRITEV: true, unix.SYS_PWRITEV2: true,
	unix.SYS_SENDFILE: true, unix.SYS_COPY_FILE_RANGE: true,
}

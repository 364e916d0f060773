package faultfs

import (
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/clock"
)

// sharedCounters are the counters of a mount that telemetry samples. They live in a memory file, so that another
// process of the same program can read them without waking the server. A request and its response would cost a
// fifth of the server's CPU time at a light load.
//
// The garbage collector does not see the file, so the type must hold no pointers.
type sharedCounters struct {
	epochNanos int64            // [Server.epoch] on CLOCK_MONOTONIC; set before the file is shared
	waitingOps atomic.Int64     // operations that are being delayed now
	lockingOps atomic.Int64     // see [Stats.Locking]
	classes    [6]classCounters // indexed by opIndex
}

const sharedCountersSize = int(unsafe.Sizeof(sharedCounters{}))

// createCounters sets the server's epoch and gives it counters, which last as long as the server is reachable.
func (s *Server) createCounters() error {
	fd, err := unix.MemfdCreate("slowfs-counters", unix.MFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("create counters: %w", err)
	}
	s.countersFile = os.NewFile(uintptr(fd), "slowfs-counters")
	if err := s.countersFile.Truncate(int64(sharedCountersSize)); err != nil {
		return fmt.Errorf("create counters: %w", err)
	}
	if s.counters, err = mapCounters(s, s.countersFile, unix.PROT_READ|unix.PROT_WRITE); err != nil {
		return err
	}
	s.epoch = time.Now()
	s.counters.epochNanos = clock.MonotonicNow() - int64(time.Since(s.epoch))
	return nil
}

// mapCounters maps a file of counters into memory until owner becomes unreachable.
func mapCounters[T any](owner *T, file *os.File, protection int) (*sharedCounters, error) {
	memory, err := unix.Mmap(int(file.Fd()), 0, sharedCountersSize, protection, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map counters: %w", err)
	}
	runtime.AddCleanup(owner, func(memory []byte) { _ = unix.Munmap(memory) }, memory)
	return (*sharedCounters)(unsafe.Pointer(&memory[0])), nil
}

// CountersFD returns the server's descriptor of its counters, for [OpenCounters] in another process.
func (s *Server) CountersFD() int { return int(s.countersFile.Fd()) }

// A CounterReader reads the counters of a server in another process. It needs no closing.
type CounterReader struct {
	counters *sharedCounters
	clock    clock.Clock // counts from the server's epoch
}

// OpenCounters opens the counters of the server in the process pid. fd is the result of its [Server.CountersFD].
func OpenCounters(pid, fd int) (*CounterReader, error) {
	file, err := os.Open(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
	if err != nil {
		return nil, fmt.Errorf("open counters: %w", err)
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || info.Size() != int64(sharedCountersSize) {
		return nil, fmt.Errorf("open counters: %s is another file", file.Name())
	}
	r := &CounterReader{}
	if r.counters, err = mapCounters(r, file, unix.PROT_READ); err != nil {
		return nil, err
	}
	r.clock = clock.NewWithZero(r.counters.epochNanos)
	return r, nil
}

// Read returns [Stats.Waiting], [Stats.Locking], and [Stats.Ops] without the fields Delays, Backings and Total. ok is
// false if the server is in the middle of an update.
func (r *CounterReader) Read() (st Stats, ok bool) {
	defer runtime.KeepAlive(r)
	c := r.counters
	st = Stats{Ops: make(map[Op]OpStats, len(Ops)), Waiting: c.waitingOps.Load(), Locking: c.lockingOps.Load()}
	now := r.clock.Now()
	for i, op := range Ops {
		o := c.classes[i].counts()
		if o.OwnTook, ok = c.classes[i].storeTotalTime.totalWithoutLock(now); !ok {
			return Stats{}, false
		}
		st.Ops[op] = o
	}
	return st, true
}

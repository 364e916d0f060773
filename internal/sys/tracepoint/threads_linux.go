package tracepoint

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// A Counter identifies a total over the threads of a group of processes. The total is a count, or a time in ns.
type Counter int

// The counters of a group. Those before [NumRuns] are times, which also grow while a wait is in progress.
const (
	runningState     Counter = iota // the state of a thread that is on a CPU; its time is not counted
	RunnableTime                    // time waiting for a CPU
	ThrottledTime                   // time throttled by a CPU quota
	unknownSleepTime                // time asleep for an unknown reason; the next three counters cover known reasons
	DiskWaitTime                    // time asleep in a sync or file system call
	LockWaitTime                    // time asleep on a contended lock
	PageFaultTime                   // time asleep in a page fault or a memory stall
	ReclaimTime                     // time in memory reclaim
	SyncTime                        // time in fsync and similar calls, from entry to return
	ReadTime                        // time in reads from files
	WriteTime                       // time in writes to files
	FileCallTime                    // time in other file system calls

	NumRuns      // number of times that a thread got a CPU
	NumDiskWaits // number of sleeps in a sync or file system call
	NumLockWaits // number of sleeps on a lock
	NumSyncs     // number of completed fsync and similar calls
	// The next three counters are the numbers of completed reads from files, writes to files and other file system
	// calls.
	NumReads
	NumWrites
	NumFileCalls

	// WaitBehindOwnGroup and the next three counters break down [RunnableTime], for completed waits, by the task that
	// was using the CPU during the wait. WaitBehindOwnGroup is the time waiting behind a task of the same group.
	WaitBehindOwnGroup
	WaitBehindOtherGroups // time waiting for a CPU behind a task of another group
	WaitBehindExternal    // time waiting for a CPU behind a task that belongs to no traced group
	WaitOnIdleCPU         // time waiting for a CPU that was idle

	numCounters
)

// Totals holds every counter of a group.
type Totals [numCounters]uint64

// ThreadTracer is a tracer that measures where threads spend their time, summed over each group of processes.
type ThreadTracer struct {
	*attachedObject
	totalsMem []byte // the memory-mapped bo_totals map

	mu            sync.Mutex // guards the fields below
	groups        []groupState
	openedAt      int64
	attachedAt    int64 // time in ns at which the programs were last attached
	detachedAt    int64 // time in ns at which [ThreadTracer.Rest] detached the programs; 0 while they are attached
	detachedNanos int64 // total time in ns for which the programs were detached, up to the last Resume
	numDetaches   uint32
}

// A groupState is the userspace state of one group's counters.
type groupState struct {
	waitTimes      [NumRuns]waitTimeCounter
	totalsAtAttach Totals // the totals at the time when the programs were last attached
	// countsWhileAttached is the increase of the totals in the latest period during which the programs were attached.
	// Rest sets it.
	countsWhileAttached Totals
}

// A waitTimeCounter is the userspace state of a time counter that grows while threads wait.
//
// The BPF programs keep such a counter in one word, so that one load is consistent: the low 16 bits count the waiting
// threads, and the rest is the sum of the waits' end times minus the sum of their start times.
type waitTimeCounter struct {
	last  uint64 // the previous reading, shifted left by waiterBits; it may wrap around
	total uint64
}

// These constants must match c/threads.c.
const (
	// waiterBits is the number of low bits of a wait time counter that count the waiting threads.
	waiterBits = 16
	// totalsSize is the size in bytes of one group's counters.
	totalsSize = 32 * 8
)

func (c *waitTimeCounter) read(word, now uint64) uint64 {
	waiters := word & (1<<waiterBits - 1)
	shifted := word - waiters + waiters*now<<waiterBits
	// Ignore a decrease, which means that the previous reading was slightly too high.
	if step := int64(shifted - c.last); step > 0 {
		c.last = shifted
		c.total += uint64(step) >> waiterBits
	}
	return c.total
}

// OpenThreads attaches the BPF programs and starts counting for the groups numbered 0 to groups-1. Any error matches
// [errors.ErrUnsupported].
func OpenThreads(groups int) (*ThreadTracer, error) {
	t, err := openThreads(groups)
	if err != nil {
		return nil, asUnsupported("scheduler and system call tracepoints", "5.18", err)
	}
	return t, nil
}

func openThreads(groups int) (*ThreadTracer, error) {
	a, err := loadAndAttach(loadThreads, func(spec *ebpf.CollectionSpec) error {
		spec.Maps["bo_totals"].MaxEntries = uint32(groups + 1)
		return nil
	})
	if err != nil {
		return nil, err
	}
	page := os.Getpagesize()
	size := ((groups+1)*totalsSize + page - 1) / page * page
	memory, err := a.mmap(a.Maps["bo_totals"], 0, size, unix.PROT_READ|unix.PROT_WRITE)
	if err != nil {
		return nil, errors.Join(err, a.close())
	}
	now := monotonicNanos()
	return &ThreadTracer{
		attachedObject: a, totalsMem: memory, groups: make([]groupState, groups), openedAt: now,
		attachedAt: now,
	}, nil
}

// Close detaches the programs.
func (t *ThreadTracer) Close() error { return t.close() }

// Add puts a process, its threads and its future children into a group. It returns nil if the process has exited or is
// already in a group.
func (t *ThreadTracer) Add(group, pid int) error {
	return addProcess(t.Maps["bo_threads"], group+1, pid)
}

// Totals returns a group's counters. While the programs are detached, between [ThreadTracer.Rest] and
// [ThreadTracer.Resume], it extrapolates the counters from their rates in the preceding period of measurement.
func (t *ThreadTracer) Totals(group int) Totals {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.totals(group)
}

func (t *ThreadTracer) totals(group int) Totals {
	g := &t.groups[group]
	totals := t.readCounters(group)
	for c := range numCounters {
		if c == ReclaimTime { // the memory reclaim programs are never detached, so this counter needs no extrapolation
			continue
		}
		if t.detachedAt != 0 {
			totals[c] = uint64(float64(g.countsWhileAttached[c]) * float64(monotonicNanos()-t.attachedAt) / float64(t.detachedAt-t.attachedAt))
		}
		totals[c] += g.totalsAtAttach[c]
	}
	return totals
}

func (t *ThreadTracer) counterWord(group int, c Counter) *atomic.Uint64 {
	return (*atomic.Uint64)(unsafe.Pointer(&t.totalsMem[(group+1)*totalsSize+8*int(c)]))
}

// readCounters returns the current values of a group's counters in the BPF map.
func (t *ThreadTracer) readCounters(group int) (totals Totals) {
	for c := range numCounters {
		totals[c] = t.counterWord(group, c).Load()
	}
	now := monotonicNanos()
	for c := range NumRuns {
		totals[c] = t.groups[group].waitTimes[c].read(totals[c], uint64(now))
	}
	return totals
}

// Rest pauses tracing, by detaching the BPF programs that run most often. The same goroutine must call
// [ThreadTracer.Resume] before it calls Rest again.
func (t *ThreadTracer) Rest() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.groups {
		t.groups[i].countsWhileAttached = t.readCounters(i)
	}
	t.detachedAt = monotonicNanos()
	return t.detachPrograms("bo_sys_enter", "bo_sys_exit", "bo_sched_wakeup", "bo_sched_switch")
}

// Resume attaches the programs again after [ThreadTracer.Rest]. As when counting first starts, a wait that is already
// in progress is not counted.
func (t *ThreadTracer) Resume() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.groups {
		g := &t.groups[i]
		g.totalsAtAttach = t.totals(i)
		for c := range numCounters {
			if c != ReclaimTime {
				t.counterWord(i, c).Store(0)
			}
		}
		g.waitTimes = [NumRuns]waitTimeCounter{ReclaimTime: g.waitTimes[ReclaimTime]}
	}
	t.attachedAt = monotonicNanos()
	t.detachedNanos += t.attachedAt - t.detachedAt
	t.detachedAt = 0
	t.numDetaches++
	if err := t.Variables["rests"].Set(t.numDetaches); err != nil {
		return err
	}
	return t.attachPrograms("bo_sys_exit", "bo_sched_wakeup") // attach the programs that end a wait before those that start one
}

// AttachedFraction returns the fraction of the time during which the programs were attached. Do not call it between
// [ThreadTracer.Rest] and [ThreadTracer.Resume].
func (t *ThreadTracer) AttachedFraction() float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return 1 - float64(t.detachedNanos)/float64(monotonicNanos()-t.openedAt)
}

// WaitsBehindExternalTasks returns how long a group waited for a CPU behind the long time slices of tasks outside of
// all groups, by task name. These times are part of [WaitBehindExternal].
func (t *ThreadTracer) WaitsBehindExternalTasks(group int) map[string]time.Duration {
	waits := map[string]time.Duration{}
	var key struct {
		Group int32
		Name  [16]byte
	}
	var ns uint64
	for all := t.Maps["bo_neighbours"].Iterate(); all.Next(&key, &ns); {
		if int(key.Group) == group+1 {
			waits[unix.ByteSliceToString(key.Name[:])] += time.Duration(float64(ns) / t.AttachedFraction())
		}
	}
	return waits
}

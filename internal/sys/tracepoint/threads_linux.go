package tracepoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"
	"golang.org/x/sys/unix"
)

// A Counter is a total over the threads of a group: a count, or a time in ns.
type Counter int

// Counters. The times before [Runs] also grow while a wait is in progress.
const (
	running   Counter = iota // the state of a thread on a CPU; not counted
	Runnable                 // waiting for a CPU
	Throttled                // held by a CPU quota
	asleep                   // for no known reason; the next three are sleeps too
	Disk                     // asleep in a sync or file call
	Lock                     // asleep on a contended lock
	Fault                    // asleep in a page fault or a memory stall
	Reclaim                  // in memory reclaim
	Sync                     // in fsync and the like, from entry to return
	Read                     // in reads of files
	Write                    // in writes to files
	File                     // in other file calls

	Runs  // times that a thread got a CPU
	Disks // sleeps in a sync or file call
	Locks // sleeps on a lock
	Syncs // completed calls, in the order of their times
	Reads
	Writes
	Files

	BehindOwn    // [Runnable] time, when it ends, by who had the CPU: the group itself
	BehindGroups // another group
	BehindOthers // a task of no group
	BehindIdle   // nobody

	counters
)

// Totals holds every counter of a group.
type Totals [counters]uint64

// Threads counts for groups of processes. Only one goroutine may use it.
type Threads struct {
	*attached
	memory []byte  // of the totals map
	clocks []clock // by group and counter
}

// A clock is the reader's state of a time that grows while threads wait.
//
// The kernel keeps such a time in one word, so that one load is consistent: the low 16 bits count the waiting threads,
// and the rest is the sum of the waits' ends minus the sum of their starts.
type clock struct {
	last  uint64 // time shifted by waiterBits, which wraps around
	total uint64
}

const waiterBits = 16

func (c *clock) read(word, now uint64) uint64 {
	waiters := word & (1<<waiterBits - 1)
	shifted := word - waiters + waiters*now<<waiterBits
	if step := int64(shifted - c.last); step > 0 { // else the previous reading was a little ahead
		c.last = shifted
		c.total += uint64(step) >> waiterBits
	}
	return c.total
}

// OpenThreads starts counting for groups 0 to groups-1. The error matches [errors.ErrUnsupported].
func OpenThreads(groups int) (*Threads, error) {
	t, err := openThreads(groups)
	if err != nil {
		return nil, refused("scheduler and system call tracepoints", err)
	}
	return t, nil
}

func openThreads(groups int) (*Threads, error) {
	k, err := openKernel()
	if err != nil {
		return nil, err
	}
	var classes []ebpf.MapKV
	for class, numbers := range calls {
		for _, nr := range numbers {
			classes = append(classes, ebpf.MapKV{Key: uint32(nr), Value: uint64(class)})
		}
	}
	integer := &btf.Int{Name: "int", Size: 4, Encoding: btf.Signed}
	a, err := k.attach(map[string]*ebpf.MapSpec{
		threadMap: {
			Type: ebpf.TaskStorage, KeySize: 4, ValueSize: threadSize, Flags: unix.BPF_F_NO_PREALLOC,
			Key: integer, Value: &btf.Array{Index: integer, Type: integer, Nelems: threadSize / 4},
		},
		totalsMap: {
			Type: ebpf.Array, KeySize: 4, ValueSize: totalsSize, MaxEntries: uint32(groups + 1),
			Flags: unix.BPF_F_MMAPABLE,
		},
		classMap:     {Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: 512, Contents: classes},
		cpuMap:       {Type: ebpf.PerCPUArray, KeySize: 4, ValueSize: cpuSize, MaxEntries: 1},
		neighbourMap: {Type: ebpf.LRUHash, KeySize: neighbourSize, ValueSize: 8, MaxEntries: 1024},
	}, k.threadPrograms())
	if err != nil {
		return nil, err
	}
	page := os.Getpagesize()
	size := ((groups+1)*totalsSize + page - 1) / page * page
	memory, err := unix.Mmap(a.Maps[totalsMap].FD(), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, errors.Join(err, a.close())
	}
	return &Threads{a, memory, make([]clock, groups*int(Runs))}, nil
}

// Close detaches the programs.
func (t *Threads) Close() error { return errors.Join(unix.Munmap(t.memory), t.close()) }

// Add puts a process, its threads and its future children into a group. A process that has exited or that is in a
// group already is no error.
func (t *Threads) Add(group, pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err == nil {
		defer unix.Close(fd)
		var thread [threadSize]byte
		binary.NativeEndian.PutUint64(thread[threadGroup:], uint64(group+1))
		err = t.Maps[threadMap].Update(int32(fd), thread[:], ebpf.UpdateNoExist)
	}
	if err == nil || errors.Is(err, unix.ESRCH) || errors.Is(err, unix.EEXIST) || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return fmt.Errorf("trace process %d: %w", pid, err)
}

// Totals returns a group's counters.
func (t *Threads) Totals(group int) (totals Totals) {
	words := t.memory[(group+1)*totalsSize:]
	for c := range totals {
		totals[c] = atomic.LoadUint64((*uint64)(unsafe.Pointer(&words[8*c])))
	}
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // the programs' clock, which always exists
	for c := range Runs {
		totals[c] = t.clocks[group*int(Runs)+int(c)].read(totals[c], uint64(now.Nano()))
	}
	return totals
}

// Neighbours returns the part of [BehindOthers] that a group waited behind long time slices, by the task's name.
func (t *Threads) Neighbours(group int) map[string]time.Duration {
	waits := map[string]time.Duration{}
	var key [neighbourSize]byte
	var ns uint64
	for all := t.Maps[neighbourMap].Iterate(); all.Next(&key, &ns); {
		if binary.NativeEndian.Uint64(key[:]) == uint64(group+1) {
			waits[unix.ByteSliceToString(key[8:])] += time.Duration(ns)
		}
	}
	return waits
}

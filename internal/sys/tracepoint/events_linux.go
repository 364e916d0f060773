package tracepoint

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"unsafe"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// The BPF programs may emit only a limited number of events, the budget. It grows at a fixed rate, and tracing pauses
// when it is used up. That bounds the cost of tracing, whatever the load and the number of CPUs.
const (
	eventsPerSecond        = 10_000
	reducedEventsPerSecond = 2_000 // with [EventTracer.ReducedBudget]
	// maxEventBudget is the upper limit of the budget. The ring buffer has room for this many events, plus the few that
	// are still emitted after tracing pauses.
	maxEventBudget  = 16_000
	minResumeBudget = 2_400 // a pause lasts until the budget has grown to this many events
)

// An EventTracer reports the scheduler and socket events of groups of processes. Only one goroutine may use it.
type EventTracer struct {
	*attachedObject
	// ReducedBudget makes the budget grow more slowly, so that tracing pauses for longer.
	ReducedBudget bool
	// Mappings of the ring buffer's consumer and producer positions. The data follows the producer's page, and is
	// mapped twice in a row.
	consumerMem, producerMem []byte

	tracing bool
	// copies of the BPF variables "limit" (event count at which tracing pauses) and "dropped" (lost events)
	limit, dropped uint64
	lastRefill     int64 // when limit was last raised, on CLOCK_MONOTONIC in ns
}

// OpenEvents loads and attaches the BPF programs that report events. Tracing is paused until the first call of
// [EventTracer.DrainAndRefillBudget]. Any error matches [errors.ErrUnsupported].
func OpenEvents() (*EventTracer, error) {
	e, err := openEvents()
	if err != nil {
		return nil, asUnsupported("request tracing", "6.3", err)
	}
	return e, nil
}

func openEvents() (*EventTracer, error) {
	var ns unix.Stat_t
	if err := unix.Stat("/proc/self/ns/pid", &ns); err != nil {
		return nil, fmt.Errorf("find the PID namespace: %w", err)
	}
	a, err := loadAndAttach(loadEvents, func(spec *ebpf.CollectionSpec) error {
		return spec.Variables["pid_namespace"].Set(uint32(ns.Ino))
	})
	if err != nil {
		return nil, err
	}
	e := &EventTracer{attachedObject: a, limit: maxEventBudget, lastRefill: monotonicNanos()}
	ring := a.Maps["bo_events"]
	page := os.Getpagesize()
	e.consumerMem, err = a.mmap(ring, 0, page, unix.PROT_READ|unix.PROT_WRITE)
	if err == nil {
		e.producerMem, err = a.mmap(ring, page, page+2*int(ring.MaxEntries()), unix.PROT_READ)
	}
	if err != nil {
		return nil, errors.Join(err, a.close())
	}
	return e, nil
}

// Close detaches the programs.
func (e *EventTracer) Close() error { return e.close() }

// Add starts tracing a process, its threads and its future children as members of the given group. Like
// [ThreadTracer.Add], it ignores a process that has exited or is already in a group.
func (e *EventTracer) Add(group, pid int) error { return addProcess(e.Maps["bo_tasks"], group, pid) }

// DrainAndRefillBudget passes new events to f, as [EventTracer.Drain] does. It then refills the budget of events that
// the BPF programs may emit, and resumes paused tracing if the budget is large enough. Call it several times a second.
func (e *EventTracer) DrainAndRefillBudget(f func(*Event)) error {
	e.Drain(f)
	var spent, dropped uint64
	if err := errors.Join(e.Variables["spent"].Get(&spent), e.Variables["dropped"].Get(&dropped)); err != nil {
		return err
	}
	now := monotonicNanos()
	if dropped != e.dropped {
		e.dropped = dropped
		e.tracing = false // the Paused event may be among the dropped events
		f(&Event{Kind: Dropped, Time: now})
	}
	rate := uint64(eventsPerSecond)
	if e.ReducedBudget {
		rate = reducedEventsPerSecond
	}
	e.limit = min(e.limit+uint64(now-e.lastRefill)*rate/1e9, spent+maxEventBudget)
	e.lastRefill = now
	err := e.Variables["limit"].Set(e.limit)
	if err != nil || e.tracing || e.limit < spent+minResumeBudget {
		return err
	}
	if e.IsDetached() {
		if err := e.attachPrograms(); err != nil {
			return err
		}
		e.Drain(func(*Event) {}) // discard the events from the time when only some programs were attached
		now = monotonicNanos()
		f(&Event{Kind: Dropped, Time: now})
	}
	e.tracing = true
	f(&Event{Kind: Resumed, Time: now})
	return e.Variables["tracing"].Set(uint64(1))
}

// Rest detaches the frequently run BPF programs while tracing is paused; [EventTracer.DrainAndRefillBudget] attaches
// them again. Even when the programs report nothing, they slow down a busy server by a few percent.
func (e *EventTracer) Rest(f func(*Event)) error {
	if e.tracing || e.IsDetached() {
		return nil
	}
	f(&Event{Kind: Dropped, Time: monotonicNanos()})
	return e.detachPrograms("bo_switch", "bo_waking", "bo_arrive", "bo_read", "bo_write", "bo_segment")
}

// IsDetached reports whether [EventTracer.Rest] has detached some programs.
func (e *EventTracer) IsDetached() bool { return len(e.links) < len(e.Programs) }

// Drain calls f with each new event, which is valid only during the call. It reads the ring buffer in place, because
// the reader of cilium/ebpf would take a lock and make a copy for each record.
func (e *EventTracer) Drain(f func(*Event)) {
	data := e.producerMem[os.Getpagesize():]
	consumed := (*atomic.Uint64)(unsafe.Pointer(&e.consumerMem[0]))
	end := (*atomic.Uint64)(unsafe.Pointer(&e.producerMem[0])).Load()
	at := consumed.Load()
	for ; at < end; at += unix.BPF_RINGBUF_HDR_SZ + uint64(unsafe.Sizeof(Event{})) {
		record := data[at&uint64(len(data)/2-1):]
		if (*atomic.Uint32)(unsafe.Pointer(&record[0])).Load()&unix.BPF_RINGBUF_BUSY_BIT != 0 {
			break
		}
		event := (*Event)(unsafe.Pointer(&record[unix.BPF_RINGBUF_HDR_SZ]))
		if event.Kind == Paused {
			e.tracing = false
		}
		if !e.IsDetached() {
			f(event)
		}
	}
	consumed.Store(at)
}

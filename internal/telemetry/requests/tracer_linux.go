package requests

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/tracepoint"
	"brownout/internal/telemetry/cost"
)

// A Node is a named group of processes whose requests are traced.
type Node struct {
	Name string
	Pids func() ([]int, error)
}

const (
	sampleInterval = int64(250 * time.Millisecond)
	// readInterval is the time between reads of the kernel's events. Paused tracing resumes at a read, so the interval
	// is not a round number, to avoid aliasing between the traced periods and the nodes' timers.
	readInterval = 83 * time.Millisecond
	// earlyReadDelay is the time between reattaching the BPF programs and the next read of their events. It is short,
	// so that the programs can be detached again as soon as possible.
	earlyReadDelay = 15 * time.Millisecond
	// slowReadsAfter is how long tracing must run without a pause before the tracer reads events only once per sample.
	// By then, the load is assumed to fit the kernel's event budget.
	slowReadsAfter = time.Second
)

// A Tracer reads socket and scheduler events from the kernel and passes them to a [Tracker].
type Tracer struct {
	// ShouldReduceCost reports whether the tracer should trace a smaller part of the time than usual. The caller may
	// replace it before Run.
	ShouldReduceCost func() bool

	mu      sync.Mutex // guards events and tracker; never held while samples are emitted
	events  *tracepoint.EventTracer
	tracker *Tracker // nil outside Run

	lastPaused time.Time // when Run last found tracing paused
}

// Open loads the BPF programs. Loading is slow, so call Open before measuring. Any error matches
// [errors.ErrUnsupported].
func Open() (*Tracer, error) {
	events, err := tracepoint.OpenEvents()
	if err != nil {
		return nil, err
	}
	return &Tracer{events: events, ShouldReduceCost: func() bool { return false }}, nil
}

// Close unloads the programs, after [Tracer.Run] has returned. It does nothing on a nil or closed Tracer.
func (t *Tracer) Close() error {
	if t == nil || t.events == nil {
		return nil
	}
	events := t.events
	t.events = nil
	return events.Close()
}

// Run emits a sample for each node and interval until ctx ends. names maps each known address to its node's name. Call
// Run only once.
func (t *Tracer) Run(
	ctx context.Context, c clock.Clock, nodes []Node, names map[netip.Addr]string, emit func(run.RequestSample) error,
) error {
	var groups []string
	for _, n := range nodes {
		groups = append(groups, n.Name)
	}
	tracker := NewTracker(groups, names, c.Zero(), clock.MonotonicNow())
	tracker.SetRuntimeFinder(newRuntimeFinder())
	t.setTracker(tracker)
	defer t.setTracker(nil)
	var known map[int]bool
	steady := beat.New(time.Duration(sampleInterval), 0)
	defer steady.Stop()
	for fastTick := time.Tick(readInterval); ; {
		last := ctx.Err() != nil
		var err error
		var earlyRead <-chan time.Time
		cost.Telemetry.Do(func() {
			var samples []run.RequestSample
			samples, err = t.readEvents(last)
			earlyRead = t.earlyReadTimer()
			if known == nil || samples != nil {
				known = t.traceNewProcesses(nodes, known)
			}
			for i := 0; i < len(samples) && err == nil; i++ {
				err = emit(samples[i])
			}
		})
		if err != nil || last {
			return err
		}
		tick := fastTick
		if time.Since(t.lastPaused) > slowReadsAfter {
			tick = steady.C
		}
		select {
		case <-ctx.Done():
		case <-tick:
		case <-earlyRead:
		}
	}
}

func (t *Tracer) setTracker(k *Tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tracker = k
}

// traceNewProcesses starts tracing the nodes' processes that are not in known, and returns all processes that are
// traced. The kernel follows forks by itself, but it does not see a restart or a command that enters a node's sandbox.
func (t *Tracer) traceNewProcesses(nodes []Node, known map[int]bool) map[int]bool {
	traced := map[int]bool{}
	for group, n := range nodes {
		pids, _ := n.Pids() // a node that is down has no processes
		t.mu.Lock()
		for _, pid := range pids {
			traced[pid] = known[pid] || t.events.Add(group, pid) == nil
		}
		t.mu.Unlock()
	}
	return traced
}

// readEvents passes the kernel's events to the tracker, and returns the samples that are due.
func (t *Tracer) readEvents(last bool) (samples []run.RequestSample, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.tracker
	now := clock.MonotonicNow()
	t.events.Drain(k.Add)
	if !k.isTracing() {
		t.lastPaused = time.Now()
	}
	t.events.ReducedBudget = t.ShouldReduceCost()
	expectsLongPause := t.events.ReducedBudget || k.isTracingWindowShort(now)
	if !k.isTracing() && len(k.sockets) > 0 && !t.events.IsDetached() && expectsLongPause &&
		!k.hasPendingExchange(now) {
		if err := t.events.Rest(k.Add); err != nil {
			return nil, err
		}
	}
	for k.lastFlush+sampleInterval+int64(FlushDelay) <= now {
		samples = append(samples, k.Flush(k.lastFlush+sampleInterval)...)
	}
	if last {
		return append(samples, k.Flush(now)...), nil
	}
	return samples, t.events.DrainAndRefillBudget(k.Add) // refill the budget last, so that the work above is not traced
}

// earlyReadTimer returns a timer for an early read, or nil if none is needed.
func (t *Tracer) earlyReadTimer() <-chan time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.events.IsDetached() || clock.MonotonicNow()-t.tracker.lastDrop > int64(readInterval) {
		return nil
	}
	if t.events.ReducedBudget {
		return time.After(earlyReadDelay / 2)
	}
	return time.After(earlyReadDelay)
}

// IsServingRequest returns the result of [Tracker.IsServingRequest] after reading all pending events. Any goroutine may
// call it, even on a nil Tracer.
func (t *Tracer) IsServingRequest(tid int) (holds, known bool) {
	if t == nil {
		return false, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.tracker == nil {
		return false, false
	}
	t.events.Drain(t.tracker.Add)
	return t.tracker.IsServingRequest(tid)
}

// RequestGoroutines returns the result of [Tracker.RequestGoroutines] after reading all pending events. Any goroutine
// may call it, even on a nil Tracer.
func (t *Tracer) RequestGoroutines(pid int) []uint64 {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.tracker == nil {
		return nil
	}
	t.events.Drain(t.tracker.Add)
	return t.tracker.RequestGoroutines(pid)
}

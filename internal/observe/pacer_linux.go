package observe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

const (
	// windowLength is how long the meters stay attached between two rests, in which they are detached. A window plus a
	// rest is not a round duration, to avoid aliasing with the server's timers.
	windowLength = 60 * time.Millisecond
	restStep     = 220 * time.Millisecond // a rest ends early, after one of these steps, if the load has dropped
	restSteps    = 5
	afterStall   = 3 * time.Second // the meters stay attached for this long after a stall

	manyEvents = 10_000 // events per second: time slices, reads, writes and TCP segments
)

// A pacer detaches the thread and TCP meters most of the time if they would reduce a server's throughput, which happens
// when the server is short of CPU time and causes many events. The meters stay attached during stalls, so that stalls
// are measured and not extrapolated from a short window.
type pacer struct {
	threads *tracepoint.Threads // threads and tcp are nil if the host does not support them
	ends    *tracepoint.TCP
	load    load
	resting atomic.Bool

	// The thread counters as last read by readTotals, and the time of that reading.
	totals []tracepoint.Totals // indexed by group
	read   time.Time

	segments float64 // total TCP segments at the previous call of wait
	called   time.Time
	stalled  time.Time
}

func newPacer(threads *tracepoint.Threads, ends *tracepoint.TCP, groups int) *pacer {
	now := time.Now()
	return &pacer{threads: threads, ends: ends, totals: make([]tracepoint.Totals, groups), read: now, called: now}
}

// wait blocks until the sockets should be read again, and returns with the meters attached. segments is the total
// number of TCP segments so far.
func (p *pacer) wait(ctx context.Context, segments float64) error {
	if p.threads == nil || p.ends == nil {
		pause(ctx, pathsEvery)
		return nil
	}
	traffic := (segments - p.segments) / time.Since(p.called).Seconds()
	p.segments = segments
	p.called = time.Now()
	if p.readTotals() {
		p.stalled = time.Now()
	}
	if time.Since(p.stalled) < afterStall || !p.load.saturated(traffic) {
		pause(ctx, pathsEvery)
		return nil
	}
	if err := errors.Join(p.threads.Rest(), p.ends.Rest()); err != nil {
		return err
	}
	p.resting.Store(true)
	// Resume resets the data that the BPF programs write, so the first step also gives programs that are still running
	// time to return.
	pause(ctx, restStep)
	for i := 1; i < restSteps && p.load.saturated(traffic); i++ {
		pause(ctx, restStep)
	}
	p.resting.Store(false)
	if err := errors.Join(p.threads.Resume(), p.ends.Resume()); err != nil {
		return err
	}
	p.readTotals()
	pause(ctx, windowLength)
	return nil
}

// pids returns a function that lists a Process's members, and does not walk /proc while the meters are detached. The
// BPF programs follow forks by themselves.
func (p *pacer) pids(of *Process) func() ([]int, error) {
	return func() ([]int, error) {
		if p.resting.Load() {
			return of.listed(), nil
		}
		return of.pids()
	}
}

// readTotals reads the thread counters, and reports whether a group has stalled since the previous reading.
func (p *pacer) readTotals() (stalled bool) {
	for i, was := range p.totals {
		p.totals[i] = p.threads.Totals(i)
		stalled = stalled || stalls(was, p.totals[i], time.Since(p.read))
	}
	p.read = time.Now()
	return stalled
}

// indicatesStall reports whether threads waited long for a CPU quota, memory or a slow disk between two readings. Its
// thresholds are about half of those that the diagnosis uses.
func stalls(was, now tracepoint.Totals, length time.Duration) bool {
	grown := func(c tracepoint.Counter) uint64 { return now[c] - was[c] }
	ns := grown(tracepoint.Throttled) + grown(tracepoint.Fault) + grown(tracepoint.Reclaim)
	calls := grown(tracepoint.Disks)
	if syncs := grown(tracepoint.Syncs); syncs > 0 {
		calls = min(calls, syncs) // one fsync sleeps several times
	}
	if disk := grown(tracepoint.Disk); disk >= calls*uint64(2*time.Millisecond) {
		ns += disk
	}
	return time.Duration(ns) > length/50
}

// missing returns an entry for the diagnosis' Missing list if the meters were ever detached.
func (p *pacer) missing() []string {
	if p.threads == nil || p.threads.Coverage() == 1 {
		return nil
	}
	return []string{fmt.Sprintf("thread and TCP meters for %.0f %% of the time, to keep a busy server's throughput. "+
		"Their figures are scaled, and can miss a rare stall", 100*(1-p.threads.Coverage()))}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// A serverLoad holds the latest counters from /proc, which do not depend on the meters.
type load struct {
	mu        sync.Mutex // needed because the sampler adds samples while the pacer reads them
	sched, io map[string]samplePair
	high      bool // the latest result of saturated
}

// A samplePair is the latest two samples of a node's source.
type samplePair struct{ was, now run.Sample }

// rate returns a counter's growth per second; 0 if it is unknown.
func (s samplePair) rate(name string) float64 {
	was, ok := s.was.Values[name]
	if !ok {
		return 0
	}
	return max(s.now.Values[name]-was, 0) / time.Duration(max(s.now.T-s.was.T, 1)).Seconds()
}

func (l *load) add(s run.Sample) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sched == nil {
		l.sched = map[string]samplePair{}
		l.io = map[string]samplePair{}
	}
	switch s.Source {
	case run.SchedSource:
		l.sched[s.Node] = samplePair{l.sched[s.Node].now, s}
	case run.IOSource:
		l.io[s.Node] = samplePair{l.io[s.Node].now, s}
	}
}

// saturated reports whether a node is short of CPU time and causes many events. traffic is in segments per second. The
// thresholds allow for a client on the same CPUs. They are halved once exceeded, so that the result does not flap.
func (l *load) saturated(traffic float64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	bound := 1.0
	if l.high {
		bound = 0.5
	}
	l.high = false
	for node, sched := range l.sched {
		io := l.io[node]
		events := traffic + sched.rate(run.SchedSlices) + io.rate(run.IOReadCalls) + io.rate(run.IOWriteCalls)
		busiest := (sched.rate(run.SchedBusiestRun) + sched.rate(run.SchedBusiestWait)) / 1e9
		used := sched.rate(run.SchedRun) / 1e9 / max(sched.now.Values[run.SchedCPUs], 1)
		if events >= bound*manyEvents && (busiest >= bound*0.6 || used >= bound*0.5) {
			l.high = true
		}
	}
	return l.high
}

package observe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

const (
	// attachedDuration is how long the BPF programs stay attached between two periods in which they are detached. An
	// attached period plus a detached period is not a round duration, to avoid aliasing with the server's timers.
	attachedDuration = 40 * time.Millisecond
	// detachedStep is the length of one step of a detached period. The period ends early, after any step, if the
	// server's load has dropped.
	detachedStep           = 220 * time.Millisecond
	maxDetachedSteps       = 5
	stayAttachedAfterStall = 3 * time.Second // how long the programs stay attached after a stall

	busyEventsPerSec = 10_000 // events per second: time slices, reads, writes and TCP segments
)

// A tracingThrottle detaches the BPF programs that measure threads and TCP for most of the time, if they would reduce a
// server's throughput. That happens when the server is short of CPU time and causes many events. The programs stay
// attached during stalls, so that stalls are measured and not extrapolated from a short period.
type tracingThrottle struct {
	threads  *tracepoint.ThreadTracer // threads and tcp are nil if the host does not support them
	tcp      *tracepoint.TCPTracer
	load     serverLoad
	detached atomic.Bool

	// The thread counters as last read by updateTotals, and the time of that reading.
	totals       []tracepoint.Totals // indexed by process group, one for each inspected process
	totalsReadAt time.Time

	lastSegments float64 // total TCP segments at the previous call of wait
	lastWait     time.Time
	lastStall    time.Time
}

func newTracingThrottle(threads *tracepoint.ThreadTracer, tcp *tracepoint.TCPTracer, groups int) *tracingThrottle {
	now := time.Now()
	return &tracingThrottle{
		threads: threads, tcp: tcp, totals: make([]tracepoint.Totals, groups), totalsReadAt: now,
		lastWait: now,
	}
}

// wait blocks until the sockets should be read again, and returns with the BPF programs attached. segments is the total
// number of TCP segments so far.
func (t *tracingThrottle) wait(ctx context.Context, segments float64) error {
	if t.threads == nil || t.tcp == nil {
		clock.Sleep(ctx, socketPollInterval)
		return nil
	}
	traffic := (segments - t.lastSegments) / time.Since(t.lastWait).Seconds()
	t.lastSegments = segments
	t.lastWait = time.Now()
	if t.updateTotals() {
		t.lastStall = time.Now()
	}
	if time.Since(t.lastStall) < stayAttachedAfterStall || !t.load.isSaturated(traffic) {
		clock.Sleep(ctx, socketPollInterval)
		return nil
	}
	if err := errors.Join(t.threads.Rest(), t.tcp.Rest()); err != nil {
		return err
	}
	t.detached.Store(true)
	// Always sleep at least once, so that BPF programs that are still running can return before Resume resets the data
	// that they write.
	clock.Sleep(ctx, detachedStep)
	for i := 1; i < maxDetachedSteps && t.load.isSaturated(traffic); i++ {
		clock.Sleep(ctx, detachedStep)
	}
	t.detached.Store(false)
	if err := errors.Join(t.threads.Resume(), t.tcp.Resume()); err != nil {
		return err
	}
	t.updateTotals()
	clock.Sleep(ctx, attachedDuration)
	return nil
}

// isSteadilySaturated reports whether the server is saturated and has not slowed down recently. Its requests then
// resemble each other, so that a small sample of them is enough. Any goroutine may call it.
func (t *tracingThrottle) isSteadilySaturated() bool {
	return t.detached.Load() && !t.load.hasRecentDip()
}

// pidLister returns a function that lists the PIDs of a Process. The function does not walk /proc while the BPF
// programs are detached. The BPF programs follow forks by themselves.
func (t *tracingThrottle) pidLister(process *Process) func() ([]int, error) {
	return func() ([]int, error) {
		if t.detached.Load() {
			return process.cachedPids(), nil
		}
		return process.listPids()
	}
}

// updateTotals reads the thread counters, and reports whether any inspected process has stalled since the previous
// reading.
func (t *tracingThrottle) updateTotals() (stalled bool) {
	for i, was := range t.totals {
		t.totals[i] = t.threads.Totals(i)
		stalled = stalled || indicatesStall(was, t.totals[i], time.Since(t.totalsReadAt))
	}
	t.totalsReadAt = time.Now()
	return stalled
}

// indicatesStall reports whether threads waited long for a CPU quota, memory or a slow disk between two readings. Its
// thresholds are about half of those that the diagnosis uses.
func indicatesStall(was, now tracepoint.Totals, length time.Duration) bool {
	grown := func(c tracepoint.Counter) uint64 { return now[c] - was[c] }
	ns := grown(tracepoint.ThrottledTime) + grown(tracepoint.PageFaultTime) + grown(tracepoint.ReclaimTime)
	calls := grown(tracepoint.NumDiskWaits)
	if syncs := grown(tracepoint.NumSyncs); syncs > 0 {
		calls = min(calls, syncs) // one fsync sleeps several times
	}
	if disk := grown(tracepoint.DiskWaitTime); disk >= calls*uint64(2*time.Millisecond) {
		ns += disk
	}
	return time.Duration(ns) > length/50
}

// describeCoverageGap returns an entry for the diagnosis' list of missing measurements if the BPF programs were ever
// detached.
func (t *tracingThrottle) describeCoverageGap() []string {
	if t.threads == nil || t.threads.AttachedFraction() == 1 {
		return nil
	}
	return []string{fmt.Sprintf("thread and TCP meters for %.0f %% of the time, to keep a busy server's throughput. "+
		"Their figures are scaled, and can miss a rare stall", 100*(1-t.threads.AttachedFraction()))}
}

// A serverLoad holds the latest counters from /proc, which are available even while the BPF programs are detached.
type serverLoad struct {
	mu           sync.Mutex // the sampler adds samples while the tracingThrottle reads them
	sched, io    map[string]samplePair
	wasSaturated bool // the latest result of isSaturated

	latestSample int64 // time of the latest sample
	dipEnds      int64 // sample time until which the latest dip in a node's activity counts as recent
}

// A samplePair holds the latest two samples from one telemetry source of one node.
type samplePair struct{ previous, latest run.Sample }

// rate returns a counter's growth per second; 0 if it is unknown.
func (s samplePair) rate(name string) float64 {
	was, ok := s.previous.Values[name]
	if !ok {
		return 0
	}
	return max(s.latest.Values[name]-was, 0) / time.Duration(max(s.latest.T-s.previous.T, 1)).Seconds()
}

func (l *serverLoad) add(s run.Sample) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sched == nil {
		l.sched = map[string]samplePair{}
		l.io = map[string]samplePair{}
	}
	l.latestSample = s.T
	switch s.Source {
	case run.SchedSource:
		l.advance(l.sched, s, run.SchedTimeSlices)
	case run.IOSource:
		l.advance(l.io, s, run.IOWriteCalls)
	}
}

// advance makes s the latest sample of its node in pairs. It records a dip if the named counter was growing fast, and
// has slowed down by a third or more.
func (l *serverLoad) advance(pairs map[string]samplePair, s run.Sample, counter string) {
	was := pairs[s.Node].rate(counter)
	pairs[s.Node] = samplePair{pairs[s.Node].latest, s}
	if was >= busyEventsPerSec/2 && pairs[s.Node].rate(counter) <= was*2/3 {
		l.dipEnds = s.T + int64(stayAttachedAfterStall)
	}
}

// hasRecentDip reports whether a busy node's activity has recently dropped, as it does when its requests stall.
func (l *serverLoad) hasRecentDip() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latestSample < l.dipEnds
}

// isSaturated reports whether a node is short of CPU time and causes many events. traffic is in TCP segments per
// second. The thresholds allow for a client on the same CPUs. They are halved once exceeded, so that the result does
// not flap.
func (l *serverLoad) isSaturated(traffic float64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	bound := 1.0
	if l.wasSaturated {
		bound = 0.5
	}
	l.wasSaturated = false
	for node, sched := range l.sched {
		io := l.io[node]
		events := traffic + sched.rate(run.SchedTimeSlices) + io.rate(run.IOReadCalls) + io.rate(run.IOWriteCalls)
		busiest := (sched.rate(run.SchedBusiestThreadCPUTime) + sched.rate(run.SchedBusiestThreadWaitTime)) / 1e9
		used := sched.rate(run.SchedOnCPUTime) / 1e9 / max(sched.latest.Values[run.SchedAllowedCPUs], 1)
		if events >= bound*busyEventsPerSec && (busiest >= bound*0.6 || used >= bound*0.5) {
			l.wasSaturated = true
		}
	}
	return l.wasSaturated
}

package liveness

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/stats"
)

// A Signal is a sign that a node is alive, such as its replies to pings, together with the way to observe it.
type Signal struct {
	// the phrase that messages use for a node without the signal, such as "was stopped" in "n1 was stopped"
	AbsencePhrase string
	GapNoun       string // the noun that messages use for a period without the signal, such as "outage"

	// samples the node's signal into the Monitor until the context ends
	watch func(context.Context, *cluster.Cluster, *cluster.Node, *Monitor)
}

// A Monitor records the gaps in one node's liveness signal.
type Monitor struct {
	interval time.Duration
	minGap   time.Duration // gaps shorter than this are only counted in the histogram normalGaps
	isInRun  bool          // whether timings are judged, so that pings must spare the node

	cancel context.CancelFunc
	done   chan struct{}

	mu         sync.Mutex
	lastSeen   time.Time     // when the signal was last seen
	lastLag    time.Duration // how long before lastSeen that signal may have been sent
	normalGaps stats.Hist
	gaps       []Gap
	absence    Absence // the latest one, if the signal is polled
}

// maxGaps bounds the memory of a monitor. When it is reached, the older half of the gaps is dropped.
const maxGaps = 1 << 14

// poll calls isAlive repeatedly until ctx ends, and records the results. A sample that comes late, as on a busy host,
// does not count as a gap.
func (m *Monitor) poll(ctx context.Context, isAlive func() bool) {
	for absent := false; ; {
		began := time.Now()
		present := isAlive()
		if present && absent { // use the end of the sample, so that the gap does not seem shorter than it was
			m.record(time.Now(), 0, true)
		} else if present {
			m.record(began, 0, false)
		}
		m.trackAbsence(absent, !present)
		absent = !present
		// back off when sampling is slow, as with many threads
		if !clock.Sleep(ctx, max(m.interval, min(time.Since(began), 4*m.interval))) {
			return
		}
	}
}

func (m *Monitor) trackAbsence(wasAbsent, isAbsent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch now := time.Now(); {
	case wasAbsent && isAbsent:
		m.absence.Last = now
	case wasAbsent:
		m.absence.SeenAfter = now
	case isAbsent:
		m.absence = Absence{SeenBefore: m.lastSeen, First: now, Last: now}
	}
}

// LatestAbsence returns the latest absence of a polled signal, which may continue. It is zero if there was none.
func (m *Monitor) LatestAbsence() Absence {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.absence
}

// record notes that the signal was seen at now. missed is true if the signal may have been absent since the previous
// call. lag is how much earlier the node may have sent the signal. A gap after this signal counts from that earlier
// time, so that reading a signal late, as on a busy host, does not shorten the gap.
func (m *Monitor) record(now time.Time, lag time.Duration, missed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch d := now.Sub(m.lastSeen); {
	case m.lastSeen.IsZero():
		lag = 0 // the node may not have been ready for the first ping
	case d < m.minGap:
		m.normalGaps.Record(int64(d))
	case missed:
		if len(m.gaps) == maxGaps {
			m.gaps = append(m.gaps[:0], m.gaps[maxGaps/2:]...)
		}
		m.gaps = append(m.gaps, Gap{m.lastSeen.Add(-m.lastLag), now})
		lag = 0 // the lag is already part of this gap
	}
	m.lastSeen = now
	m.lastLag = lag
}

// State returns the gaps of at least m.minGap that ended after since. It also returns the median time between two
// observations that the node is alive, and the time of the latest such observation.
func (m *Monitor) State(since time.Time) (gaps []Gap, typical time.Duration, last time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, g := range m.gaps {
		if g.To.After(since) {
			gaps = append(gaps, g)
		}
	}
	return gaps, time.Duration(m.normalGaps.Quantile(0.5)), m.lastSeen
}

// AwaitSignalAfter waits up to about 25 ms for the node's first liveness signal after a pause that finished at end.
func (m *Monitor) AwaitSignalAfter(ctx context.Context, end time.Time) {
	for range 25 {
		if _, _, last := m.State(end); !last.Before(end) || !clock.Sleep(ctx, time.Millisecond) {
			return
		}
	}
}

// Monitors watches the same kind of liveness signal on several nodes.
type Monitors struct {
	Signal        Signal
	Nodes         []*cluster.Node
	NodeMonitors  []*Monitor // one monitor for each of Nodes, in the same order
	QuickBaseline bool       // makes Start return as soon as it has seen the signal of each node
}

// baselineDuration is how long a node is watched before a fault, to learn how often it normally shows that it is alive.
const baselineDuration = 350 * time.Millisecond

// Start begins to sample the named nodes at the given interval, and to record gaps of at least minGap. It returns once
// it has measured the baseline.
func (m *Monitors) Start(ctx context.Context, b *fault.Bench, names []string, interval, minGap time.Duration) error {
	var err error
	if m.Nodes, err = b.Nodes(names); err != nil {
		return err
	}
	for _, n := range m.Nodes {
		watchCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		p := &Monitor{interval: interval, minGap: minGap, isInRun: b.Played, cancel: cancel, done: make(chan struct{})}
		m.NodeMonitors = append(m.NodeMonitors, p)
		go func() {
			defer close(p.done)
			m.Signal.watch(watchCtx, b.Cluster, n, p)
		}()
	}
	if m.QuickBaseline {
		ctx = fault.WithFastMode(ctx, fault.FastModeSettings{})
	}
	if !fault.WaitForSamples(ctx, baselineDuration, func() bool { return m.allSeenSince(time.Time{}) }) {
		return ctx.Err()
	}
	var errs []error
	for i, p := range m.NodeMonitors {
		if _, _, last := p.State(time.Time{}); last.IsZero() && fault.HasTrigger(ctx) {
			// A fault that waits for a trigger may find the node down. Count any gap from this moment instead of
			// failing.
			p.record(time.Now(), 0, false)
		} else if last.IsZero() {
			errs = append(errs, fmt.Errorf("%s %s before the fault", m.Nodes[i].Name(), m.Signal.AbsencePhrase))
		}
	}
	return errors.Join(errs...)
}

// allSeenSince reports whether the signal of each running node was seen after since.
func (m *Monitors) allSeenSince(since time.Time) bool {
	for i, p := range m.NodeMonitors {
		if _, _, last := p.State(since); !last.After(since) && m.Nodes[i].Running() {
			return false
		}
	}
	return true
}

// Stop ends the sampling.
func (m *Monitors) Stop() {
	for _, p := range m.NodeMonitors {
		p.cancel()
		<-p.done
	}
	m.NodeMonitors = nil
}

// FirstGapStart returns the start of the first gap in any node's signal that ended after since and lasted at least
// minGap. ok is false if there is no such gap.
func (m *Monitors) FirstGapStart(since time.Time, minGap time.Duration) (at time.Time, ok bool) {
	for _, p := range m.NodeMonitors {
		gaps, _, _ := p.State(since)
		for _, x := range gaps {
			if x.To.Sub(x.From) >= minGap && (!ok || x.From.Before(at)) {
				at = x.From
				ok = true
			}
		}
	}
	return at, ok
}

// Again checks that a healed periodic pause, of the given length and interval, does not recur. It waits for one period.
// It returns a description of any gap of about that length, or "" if there is none.
func (m *Monitors) Again(ctx context.Context, length, interval time.Duration) string {
	if interval <= 0 {
		return ""
	}
	since := time.Now()
	if !clock.Sleep(ctx, min(interval+length, fault.RecurrenceTimeout)) {
		return ""
	}
	return describeRelapse(m.sampleSince(since), length)
}

// CheckAlive checks that the liveness signal of every node is present, without a gap longer than limit.
func (m *Monitors) CheckAlive(ctx context.Context, limit time.Duration) (fault.Reading, fault.Answer, error) {
	since := time.Now()
	fault.WaitForSamples(ctx, WatchTimeAfterHeal, func() bool { return m.allSeenSince(since) })
	return fault.JudgeHeal(judgeAlive, aliveSamples{m.sampleSince(since), limit})
}

func (m *Monitors) sampleSince(since time.Time) signalSamples {
	s := signalSamples{AbsencePhrase: m.Signal.AbsencePhrase, GapNoun: m.Signal.GapNoun, From: since, To: time.Now()}
	for i := range m.NodeMonitors {
		s.Nodes = append(s.Nodes, m.Sample(i, since))
	}
	return s
}

// Sample returns the [Monitor.State] of node i.
func (m *Monitors) Sample(i int, since time.Time) NodeSample {
	gaps, typical, last := m.NodeMonitors[i].State(since)
	return NodeSample{Name: m.Nodes[i].Name(), Gaps: gaps, TypicalGap: typical, LastSeen: last}
}

// The timing of the monitors.
const (
	WatchTimeAfterHeal    = 200 * time.Millisecond // how long the nodes are watched after a heal
	DefaultSampleInterval = 2 * time.Millisecond   // the default time between two samples
	CoarseSampleInterval  = 10 * time.Millisecond  // suffices if only gaps above MaxHealthyGap matter
)

package disk

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/internal/faultfs"
)

// A throttleMeter verifies a cgroup I/O limit. A process in the node's cgroup does direct I/O on the node's device as
// fast as it can, in busy phases that take a third of the time. The kernel releases throttled I/O in batches of up to
// 100 ms, so the rate is measured from the start of one batch to the start of a later one.
//
// A node that uses much of the limit leaves less for the probe. The cgroup's I/O counters, read from batch to batch,
// then show whether both together reached the limit.
type throttleMeter struct {
	limitMeterState
	busyDuration time.Duration
	opSize       float64                  // the size of one operation: its bytes, or 1 if unit is "ops"
	confinement  membership.CgroupWatcher // used by Undone to detect changes to the cgroup
}

// These constants shape the probe for cgroup I/O limits, which alternates between busy and idle phases.
const (
	minBusyDuration    = time.Second
	idleToBusyRatio    = 2 // an idle phase is this many times as long as a busy phase
	minOpsPerBusyPhase = 5 // a busy phase lasts for at least this many operations at the limit
	// throttleQueueDepth is the number of concurrent operations of the probe. There are several, so that one is queued
	// whenever the kernel allows the next.
	throttleQueueDepth = 4
	minThrottleOpBytes = 4096 // the minimum size of an operation, in bytes
	// throttleOpFraction is the size of an operation, as a fraction of the bytes that the limit allows per second. It
	// is small, so that little of each batch of I/O that the kernel releases goes unused.
	throttleOpFraction = 0.002
)

func newThrottleMeter(b *Bench, site fault.Site, m *throttleMeter, size int) (fault.Meter, error) {
	if m.Limit <= 0 {
		return nil, fmt.Errorf("invalid limit of %v %s/s", m.Limit, m.Unit)
	}
	if m.op != faultfs.Read && m.op != faultfs.Write {
		return nil, fmt.Errorf("a device has no limit for %s operations", m.op)
	}
	m.busyDuration = max(minBusyDuration, time.Duration(minOpsPerBusyPhase*m.opSize/m.Limit*float64(time.Second)))
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m.nodes = nodes
	for _, n := range nodes {
		dev, err := DeviceOf(n)
		if err != nil {
			return nil, err
		}
		files, err := n.Group().IOAccount()
		if err != nil {
			return nil, err
		}
		counter := ioCounter{
			file: files.Ops, dev: dev, op: m.op, countsBytes: m.Unit == "bytes",
			countsSubmitted: files.Asked,
		}
		if counter.countsBytes {
			counter.file = files.Bytes
		}
		p := newDiskProber(n, m.op)
		p.skipSetup = true
		p.opBytes = size
		p.remote = &remoteProbe{
			node: n, name: filepath.Base(p.path), cgroupBench: b.Bench, busyDuration: m.busyDuration,
			counter: counter,
		}
		m.probers = append(m.probers, p)
	}
	return m, nil
}

func (m *throttleMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	s, err := m.samplesIn(w)
	if err != nil {
		return fault.Reading{}, err
	}

	for _, n := range s.Nodes {
		if s.phaseRates(n) == nil {
			return fault.Reading{}, fmt.Errorf("%s: only %d probe operations completed", n.Node, len(n.Completions))
		}
	}
	m.BaselineRate = s.peakRate()
	return fault.Reading{Values: map[string]any{m.Unit + "_per_s": m.BaselineRate}}, nil
}

func (m *throttleMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	m.windows.Add(from, time.Now())

	s, err := m.samplesIn(m.windows)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeThrottle, s, d)
}

func (m *throttleMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	s := rateSample{rateLimit: m.rateLimit}
	cycle := (idleToBusyRatio + 1) * m.busyDuration // long enough for the probe's next busy phase to begin
	for from := time.Now(); time.Since(from) < cycle && fault.Sleep(ctx, baselineDuration); {
		var err error
		if s.Rate, err = m.peakRateIn(fault.Spans{{From: from, To: time.Now()}}); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if s.Rate >= m.minHealedRate() {
			break
		}
	}
	return fault.JudgeHeal(judgeLimitHeal, s)
}

// samplesIn returns the probes' operations and the cgroups' I/O within w.
func (m *throttleMeter) samplesIn(w fault.Spans) (throttleSamples, error) {
	s := throttleSamples{
		rateLimit: m.rateLimit, OpSize: m.opSize, QueueDepth: throttleQueueDepth,
		Busy: m.busyDuration, Idle: idleToBusyRatio * m.busyDuration, Measured: w.Length(),
	}
	for _, p := range m.probers {
		seen, inFlight, err := p.resultsIn(w)
		if err != nil {
			return s, err
		}

		n := throttleNode{Node: p.node, InFlight: inFlight}
		for _, x := range seen {
			n.Completions = append(n.Completions, x.to.Sub(seen[0].to))
		}
		n.CgroupIO, n.CgroupTime = p.cgroupIOIn(w)
		s.Nodes = append(s.Nodes, n)
	}
	return s, nil
}

func (m *throttleMeter) peakRateIn(w fault.Spans) (float64, error) {
	s, err := m.samplesIn(w)
	return s.peakRate(), err
}

// cgroupIOIn returns the I/O of the whole cgroup during the probe's busy phases within w, from the kernel's counters,
// and the time that these counters cover.
func (p *diskProber) cgroupIOIn(w fault.Spans) (sum int64, length time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := 1; i < len(p.ioSamples); i++ {
		from, to := p.ioSamples[i-1], p.ioSamples[i]
		if from.n != idlePhaseMarker && to.n != idlePhaseMarker && w.Contain(from.at, to.at) {
			length += to.at.Sub(from.at)
			sum += to.n - from.n
		}
	}
	return sum, length
}

// Undone returns a reason if the cgroups' I/O limits have changed, or if a process has left its node's cgroup.
func (m *throttleMeter) Undone(context.Context, fault.Dose) string {
	return m.confinement.Lost(m.nodes, "io")
}

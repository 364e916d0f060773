package disk

import (
	"context"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/stats"
)

// A delayMeter measures a disk delay with a probe on the node's file system.
type delayMeter struct {
	op    faultfs.Op
	delay faultfs.Delay

	// Each of these slices is empty, or has one element for each node.
	probers  diskProbers
	controls diskProbers // probe the host's disk

	baselines []latencyBaseline // of the probers, and then of the controls
	// windows are the time ranges in which Measure ran. Only operations in these ranges count.
	windows         fault.Spans
	wakeupLatencies []time.Duration // the host's wake-up latencies during the measurement
}

func newDiskDelayMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	delay, err := diskDelayOf(d)
	if err != nil {
		return nil, err
	}
	return newDelayMeter(b, site, d, delay)
}

func newDelayMeter(b *Bench, site fault.Site, d fault.Dose, delay faultfs.Delay) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}

	op := diskOp(d)
	m := &delayMeter{op: op, delay: delay}
	for _, n := range nodes {
		p := newDiskProber(n, op)
		// the preparatory write before each fsync would be delayed too, which would halve the number of samples
		p.skipSetup = op == faultfs.All && isLong(delay)
		m.probers = append(m.probers, p)

		syncsData := (op == faultfs.Fsync || op == faultfs.All) && !p.skipSetup
		if syncsData && n.Block() == "" && !n.OwnDisk() {
			m.controls = append(m.controls, newProberAt(n, n.Dir(), faultfs.Fsync))
		}
	}
	return m, nil
}

func (m *delayMeter) allProbers() diskProbers { return slices.Concat(m.probers, m.controls) }

func (m *delayMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if fault.IsFastMode(ctx) { // a search syncs nothing to the host's disk
		m.controls = nil
	}
	w, err := m.allProbers().measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}

	var all []time.Duration
	for i, p := range m.allProbers() {
		took, _, _ := p.latencies(w)
		m.baselines = append(m.baselines, baselineOf(took))
		if i < len(m.probers) {
			all = append(all, took...)
		}
	}
	m.paceProbes()
	return fault.Reading{Values: map[string]any{"p50_ns": int64(stats.Quantile(all, 0.5)), "n": len(all)}}, ctx.Err()
}

// paceProbes makes the probes as rare as their role allows.
func (m *delayMeter) paceProbes() {
	interval := slowProbeInterval
	for _, p := range m.controls {
		p.setInterval(interval)
	}

	if isVarying(m.delay) { // a distribution needs more samples
		interval = fastProbeInterval
	}
	for _, p := range m.probers {
		p.setInterval(interval)
	}
}

func (m *delayMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.observe(ctx)
	s, err := m.samplesIn(m.windows)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	s.WakeupLatencies = m.wakeupLatencies

	return fault.Judge(judgeDelay, s, d)
}

// observe collects samples until ctx ends, and adds that time to the meter's windows.
func (m *delayMeter) observe(ctx context.Context) {
	from := time.Now()
	wakeups := fault.StartWakeupProbe(false)
	<-ctx.Done()
	m.wakeupLatencies = append(m.wakeupLatencies, wakeups.Stop()...)
	m.windows.Extend(from, time.Now(), min(maxMeasurementGap, m.delay.Quantile(0.5)/4))
}

// samplesIn returns the latencies of the operations that ended within w.
func (m *delayMeter) samplesIn(w fault.Spans) (delaySamples, error) {
	s := delaySamples{Op: m.op, Delay: m.delay, Interval: slowProbeInterval, Measured: w.Length()}
	for i, p := range m.probers {
		seen, inFlight, err := p.resultsIn(fault.Spans{{To: time.Now()}})
		if err != nil {
			return s, err
		}

		n := delayNode{Node: p.node, Baseline: m.baselines[i], InFlight: inFlight}
		for _, x := range seen {
			if w.Contain(x.from, x.to) {
				n.Latencies = append(n.Latencies, x.to.Sub(x.from))
			} else if w.Contain(x.to, x.to) {
				n.BeganEarlier = append(n.BeganEarlier, x.to.Sub(x.from))
			}
		}
		if m.controls != nil {
			n.Control, _, _ = m.controls[i].latencies(w) // without a control, the earlier baseline counts
			n.ControlBaseline = m.baselines[len(m.probers)+i]
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s, nil
}

func (m *delayMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	clock.Sleep(ctx, baselineDuration)
	s, err := m.samplesIn(fault.Spans{{From: from, To: time.Now()}})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeDelayHeal, s)
}

func (m *delayMeter) Close() error { m.allProbers().close(); return nil }

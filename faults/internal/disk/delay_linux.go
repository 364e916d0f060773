package disk

import (
	"context"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/stats"
)

// A delayMeter verifies a disk delay by timing file operations on the node's own file system. It causes up to 20 small
// writes and fsyncs per second, and five times as many during its baseline of a third of a second.
type delayMeter struct {
	op        faultfs.Op
	delay     faultfs.Delay
	probers   diskProbers
	baselines []latencyBaseline // one for each prober
	// windows are the time ranges in which Measure ran. Only operations in these ranges count.
	windows         fault.Spans
	wakeupLatencies []time.Duration // the host's wake-up latencies during the measurement
}

func newDiskDelayMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	delay, err := diskDelayOf(d)
	if err != nil {
		return nil, err
	}
	return newDelayMeter(b, site, diskOp(d), delay)
}

func newDelayMeter(b *Bench, site fault.Site, op faultfs.Op, delay faultfs.Delay) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m := &delayMeter{op: op, delay: delay}
	for _, n := range nodes {
		p := newDiskProber(n, op)
		// the preparatory write before each fsync would be delayed too, which would halve the number of samples
		p.skipSetup = op == faultfs.All && isLong(delay)
		m.probers = append(m.probers, p)
	}
	return m, nil
}

func (m *delayMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	var all []time.Duration
	for _, p := range m.probers {
		took, _, _ := p.latencies(w)
		if !isVarying(m.delay) { // a varying delay needs many samples, so its probers keep their short interval
			p.slowDown()
		}
		m.baselines = append(m.baselines,
			latencyBaseline{P10: stats.Quantile(took, comparedQuantile), P50: stats.Quantile(took, 0.5)})
		all = append(all, took...)
	}
	return fault.Reading{Values: map[string]any{"p50_ns": int64(stats.Quantile(all, 0.5)), "n": len(all)}}, ctx.Err()
}

func (m *delayMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	wakeups := fault.StartWakeupProbe(false)
	<-ctx.Done()
	m.wakeupLatencies = append(m.wakeupLatencies, wakeups.Stop()...)
	m.windows.Extend(from, time.Now(), min(maxMeasurementGap, m.delay.Quantile(0.5)/4))

	s, err := m.samplesIn(m.windows)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	s.WakeupLatencies = m.wakeupLatencies
	return fault.Judge(judgeDelay, s, d)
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
		s.Nodes = append(s.Nodes, n)
	}
	return s, nil
}

func (m *delayMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	fault.Sleep(ctx, baselineDuration)
	s, err := m.samplesIn(fault.Spans{{From: from, To: time.Now()}})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeDelayHeal, s)
}

func (m *delayMeter) Close() error { m.probers.close(); return nil }

// Again prepares the meter for a repetition of its fault. It discards the earlier measurements, and shortens the probe
// interval to repeatedFaultProbeInterval.
func (m *delayMeter) Again() {
	m.windows = nil
	m.wakeupLatencies = nil
	for _, p := range m.probers {
		p.setInterval(repeatedFaultProbeInterval)
	}
}

const repeatedFaultProbeInterval = 2 * fastProbeInterval

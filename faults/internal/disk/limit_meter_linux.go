package disk

import (
	"context"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
)

// A limitMeter measures a limit of slowfs on bytes or operations per second, with a probe that has its own queue.
//
// The probe runs bursts of back-to-back operations. Its rate is taken from the end of a burst's first operation to the
// end of its last.
type limitMeter struct {
	limitMeterState
	opSize float64 // the size of one operation: its bytes, or 1 if unit is "ops"
}

// A limitMeterState is the state that the meters of throughput and IOPS limits share.
type limitMeterState struct {
	rateLimit
	nodes   []*cluster.Node
	probers diskProbers
	op      faultfs.Op
	windows fault.Spans
	ownIO   []nodeIO // for each node, within windows
}

const (
	targetBurstDuration = 120 * time.Millisecond
	enoughBursts        = 12              // the number of bursts after which the probe runs less often
	maxBurstPause       = 2 * time.Second // the longest pause between two bursts
	// unlimitedBurstPause separates the bursts before and after the fault, which run at the speed of the host.
	unlimitedBurstPause = 30 * time.Millisecond
)

func newDiskRateMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	limit := d.Float("limit_bytes_per_s")
	size := int(min(max(limit*targetBurstDuration.Seconds()/6, 4096), 1<<20))
	l := limitMeterState{rateLimit: rateLimit{Limit: limit, Unit: "bytes"}, op: faultfs.Op(d.String("op"))}
	if b.haveOwnDisks(site) {
		size = (min(int(limit*throttleOpFraction), 1<<20) + minThrottleOpBytes) &^ (minThrottleOpBytes - 1)
		return newThrottleMeter(b, site, &throttleMeter{limitMeterState: l, opSize: float64(size)}, size)
	}
	return newLimitMeter(b, site, &limitMeter{limitMeterState: l, opSize: float64(size)}, size, 6)
}

func newIOPSMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	l := limitMeterState{rateLimit: rateLimit{Limit: d.Float("limit"), Unit: "ops"}, op: faultfs.Op(d.String("op"))}
	if b.haveOwnDisks(site) {
		return newThrottleMeter(b, site, &throttleMeter{limitMeterState: l, opSize: 1}, minThrottleOpBytes)
	}
	return newLimitMeter(b, site, &limitMeter{limitMeterState: l, opSize: 1}, 64,
		int(min(max(l.Limit*targetBurstDuration.Seconds(), 3), 200)))
}

func newLimitMeter(b *Bench, site fault.Site, m *limitMeter, size, burstOps int) (_ fault.Meter, err error) {
	if m.Limit <= 0 {
		return nil, fmt.Errorf("invalid limit of %v %s/s", m.Limit, m.Unit)
	}
	if m.nodes, err = b.Nodes(site.Nodes); err != nil {
		return nil, err
	}
	for _, n := range m.nodes {
		op := m.op
		if op == faultfs.All || op == "" {
			op = faultfs.Write
		}
		p := newDiskProber(n, op)
		p.skipSetup = true
		p.opBytes = size
		p.burstOps = burstOps
		p.selectVolumeParts(faultfs.AllVolumeParts)
		p.interval = unlimitedBurstPause
		m.probers = append(m.probers, p)
	}
	return m, nil
}

// samplesIn returns the rates of the bursts within w.
func (m *limitMeter) samplesIn(w fault.Spans) (burstSamples, error) {
	s := burstSamples{rateLimit: m.rateLimit, MaxPause: maxBurstPause, Measured: w.Length()}
	for _, p := range m.probers {
		seen, inFlight, err := p.resultsIn(w)
		if err != nil {
			return s, err
		}

		n := burstNode{
			Node: p.node, BurstOps: p.burstOps, BurstDuration: m.burstDuration(p), InFlight: inFlight,
		}
		for _, x := range seen {
			if t := x.to.Sub(x.from).Seconds(); t > 0 {
				n.ProbeRates = append(n.ProbeRates, m.opSize*float64(p.burstOps-1)/t)
			}
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s, nil
}

func (m *limitMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	s, err := m.samplesIn(w)
	if err != nil {
		return fault.Reading{}, err
	}

	m.BaselineRate = s.availableRate(0.5)
	for _, p := range m.probers {
		p.setInterval(m.burstPause(p))
	}
	return fault.Reading{Values: map[string]any{m.Unit + "_per_s": m.BaselineRate}}, nil
}

func (m *limitMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	m.windows.Extend(from, time.Now(), min(maxMeasurementGap, m.burstDuration(m.probers[0])/8))

	s, err := m.samplesIn(m.windows)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	for i, n := range s.Nodes {
		if len(n.ProbeRates) >= enoughBursts {
			m.probers[i].setInterval(time.Second)
		}
	}
	return fault.Judge(judgeBursts, s, d)
}

// burstPause returns the pause between two bursts while the probe needs more samples.
func (m *limitMeter) burstPause(p *diskProber) time.Duration {
	return min(max(4*m.burstDuration(p), fastProbeInterval), maxBurstPause)
}

// burstDuration returns how long a burst takes at the limit.
func (m *limitMeter) burstDuration(p *diskProber) time.Duration {
	return time.Duration(m.opSize * float64(p.burstOps) / m.Limit * float64(time.Second))
}

func (m *limitMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, p := range m.probers {
		p.setInterval(unlimitedBurstPause)
		defer p.setInterval(m.burstPause(p))
	}
	from := time.Now()
	clock.Sleep(ctx, baselineDuration)
	s, err := m.samplesIn(fault.Spans{{From: from, To: time.Now()}})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeBurstsHeal, s)
}

func (m *limitMeter) Close() error { m.probers.close(); return nil }

// raisedPollInterval is how often the rate is checked after a limit was raised.
const raisedPollInterval = 100 * time.Millisecond

// waitForRaise polls until the rate that peakRateIn returns is clearly above the old limit, or ctx ends.
func (m *limitMeterState) waitForRaise(
	ctx context.Context, peakRateIn func(fault.Spans) (float64, error),
) (fault.Reading, fault.Answer, error) {
	for from := time.Now(); ; {
		more := clock.Sleep(ctx, raisedPollInterval)
		rate, err := peakRateIn(fault.Spans{{From: from, To: time.Now()}})
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		r, answer, err := fault.JudgeHeal(judgeRaise, rateSample{rateLimit: m.rateLimit, Rate: rate})
		if answer.Yes || !more {
			return r, answer, err
		}
	}
}

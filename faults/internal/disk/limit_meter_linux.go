package disk

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// A limitMeter verifies a limit on bytes or operations per second, with bursts of back-to-back operations. The rate is
// taken from the end of a burst's first operation to the end of its last. The probe uses a fifth of the limit, and less
// once it has enough samples.
//
// A node that uses much of the limit leaves less for the probe. The file system's own counters during the bursts then
// show whether the node and the probe together reached the limit.
type limitMeter struct {
	limitMeterState
	opSize float64 // the size of one operation: its bytes, or 1 if unit is "ops"
}

// A limitMeterState is the state that the meters of throughput and IOPS limits share.
type limitMeterState struct {
	nodes   []*cluster.Node
	probers diskProbers
	// the requested limit and the rate at baseline, in bytes or operations per second, according to unit
	limit, baseline float64
	unit            string // "bytes" or "ops"
	op              faultfs.Op
	windows         fault.Spans
}

const (
	limitToleranceFraction = 0.08
	targetBurstDuration    = 120 * time.Millisecond
	enoughBursts           = 12              // the number of bursts after which the probe runs less often
	maxBurstPause          = 2 * time.Second // the longest pause between two bursts
)

func newDiskRateMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	limit := d.Float("limit_bytes_per_s")
	size := int(min(max(limit*targetBurstDuration.Seconds()/6, 4096), 1<<20))
	l := limitMeterState{limit: limit, unit: "bytes", op: faultfs.Op(d.String("op"))}
	if b.haveOwnDisks(site) {
		size = (min(int(limit*throttleOpFraction), 1<<20) + minThrottleOpBytes) &^ (minThrottleOpBytes - 1)
		return newThrottleMeter(b, site, &throttleMeter{limitMeterState: l, opSize: float64(size)}, size)
	}
	return newLimitMeter(b, site, &limitMeter{limitMeterState: l, opSize: float64(size)}, size, 6)
}

func newIOPSMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	l := limitMeterState{limit: d.Float("limit"), unit: "ops", op: faultfs.Op(d.String("op"))}
	if b.haveOwnDisks(site) {
		return newThrottleMeter(b, site, &throttleMeter{limitMeterState: l, opSize: 1}, minThrottleOpBytes)
	}
	return newLimitMeter(b, site, &limitMeter{limitMeterState: l, opSize: 1}, 64,
		int(min(max(l.limit*targetBurstDuration.Seconds(), 3), 200)))
}

func newLimitMeter(b *Bench, site fault.Site, m *limitMeter, size, burstOps int) (_ fault.Meter, err error) {
	if m.limit <= 0 {
		return nil, fmt.Errorf("invalid limit of %v %s/s", m.limit, m.unit)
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
		p.readCounter = func() float64 { return m.readCounter(n) }
		m.probers = append(m.probers, p)
	}
	return m, nil
}

// readCounter returns the file system's cumulative count for the limited operations, in m.unit, or NaN on an error.
func (m *limitMeter) readCounter(n *cluster.Node) float64 {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	st, err := n.DiskStats(ctx)
	if err != nil {
		return math.NaN()
	}
	if filtered := m.probers[0].dir != ""; filtered && m.unit == "bytes" {
		return float64(st.FilteredBytes)
	} else if filtered {
		return float64(st.FilteredOps)
	}
	sum := 0.0
	for op, s := range st.Ops {
		if m.op != op && m.op != faultfs.All && m.op != "" {
			continue
		}
		if m.unit == "bytes" {
			sum += float64(s.Bytes)
		} else {
			sum += float64(s.N) - float64(st.Waiting)
		}
	}
	return sum
}

// rates returns two sorted lists of rates per second during the bursts in w: the probe's own, and the total of the
// probe and the node.
func (m *limitMeter) rates(p *diskProber, w fault.Spans) (own, all []float64, inFlight time.Duration, err error) {
	seen, inFlight, err := p.resultsIn(w)
	for _, x := range seen {
		if t := x.to.Sub(x.from).Seconds(); t > 0 {
			own = append(own, m.opSize*float64(p.burstOps-1)/t)
			if counted, _ := x.outcome.(float64); !math.IsNaN(counted) {
				all = append(all, counted/t)
			}
		}
	}
	slices.Sort(own)
	slices.Sort(all)
	return own, all, inFlight, err
}

// availableRate estimates the rate that node i's disk allows, as the q-quantile of the probe's rates. If the disk has a
// permanent limit, the probe shares that limit with the node. The estimate is then the median of the combined rates of
// probe and node.
func (m *limitMeter) availableRate(i int, probeRates, combinedRates []float64, q float64) float64 {
	if r := m.nodes[i].Resources(); r.IOPS+r.Bandwidth > 0 && combinedRates != nil {
		// use the median, because the counters are sometimes read late, which inflates single values
		return combinedRates[len(combinedRates)/2]
	}
	return probeRates[min(int(q*float64(len(probeRates))), len(probeRates)-1)]
}

func (m *limitMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	m.baseline = math.Inf(1)
	for i, p := range m.probers {
		rs, all, _, _ := m.rates(p, w)
		m.baseline = min(m.baseline, m.availableRate(i, rs, all, 0.5))
		p.setInterval(min(max(4*m.burstDuration(p), fastProbeInterval), maxBurstPause))
	}
	return fault.Reading{Values: map[string]any{m.unit + "_per_s": m.baseline}}, nil
}

func (m *limitMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	m.windows.Extend(from, time.Now(), min(maxMeasurementGap, m.burstDuration(m.probers[0])/8))
	var found fault.Findings
	var details []string
	n := 0
	typical := math.Inf(1)
	for _, p := range m.probers {
		rs, all, inFlight, err := m.rates(p, m.windows)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		n += len(rs)
		if len(rs) == 0 {
			// Ask for extra time: a burst takes longer when it competes with the node's operations, and the first burst
			// may begin before the measurement and so not count.
			found.TooFewSamples(max(3*m.burstDuration(p)+maxBurstPause, 2*m.windows.Length()),
				"%s: no burst of %d operations completed (one has been running for %s)", p.node, p.burstOps,
				fault.FormatDuration(inFlight))
			continue
		}
		if len(rs) >= enoughBursts {
			p.setInterval(time.Second)
		}
		best := rs[len(rs)*9/10]
		maxRate := rs[len(rs)-1]
		combinedRate := math.NaN()
		if len(all) > 0 {
			combinedRate = all[len(all)/2]
		}
		reported := best
		if best < m.limit*(1-limitToleranceFraction) {
			reported = combinedRate
		}
		typical = min(typical, reported)
		details = append(details, fmt.Sprintf("%s: %s at p90 of %d bursts, max %s, p50 %s", p.node,
			m.formatRate(best), len(rs),
			m.formatRate(maxRate), m.formatRate(rs[len(rs)/2])))
		switch {
		case maxRate > m.limit*(1+limitToleranceFraction) && best > m.limit*(1+limitToleranceFraction):
			found.Mismatch("%s got %s, above the limit of %s (tolerance %.0f%%)", p.node, m.formatRate(best),
				m.formatRate(m.limit), 100*limitToleranceFraction)
		case best >= m.limit*(1-limitToleranceFraction):
		case math.Abs(combinedRate/m.limit-1) <= limitToleranceFraction:
			details = append(details, fmt.Sprintf("%s including the node's I/O", m.formatRate(combinedRate)))
		default:
			found.Mismatch("%s got %s, below the limit of %s, and %s including the node's I/O", p.node,
				m.formatRate(best), m.formatRate(m.limit), m.formatRate(combinedRate))
		}
	}
	values := map[string]any{"n": n}
	if n > 0 {
		values[m.unit+"_per_s"] = typical
	}
	m.judgeBaseline(&found)
	return found.Answer(values, m.summary(typical, details))
}

// summary describes the measured rate, the requested limit and the baseline. rate is infinite or NaN if nothing was
// measured.
func (m *limitMeterState) summary(rate float64, details []string) string {
	measured := "rate not measured"
	if !math.IsInf(rate, 1) && !math.IsNaN(rate) {
		measured = "rate " + m.formatRate(rate)
	}
	head := fmt.Sprintf("%s (requested limit %s); baseline %s", measured, m.formatRate(m.limit),
		m.formatRate(m.baseline))
	return strings.Join(slices.Concat([]string{head}, details), "; ")
}

// judgeBaseline records a finding if the disk does not clearly exceed the limit even without the fault.
func (m *limitMeterState) judgeBaseline(found *fault.Findings) {
	if m.baseline < m.limit*(1+limitToleranceFraction) {
		found.NoEffect(run.CauseLimitNotReached, "the baseline rate of %s is not clearly above the limit of %s: "+
			"the limit has no effect", m.formatRate(m.baseline), m.formatRate(m.limit))
	}
}

// burstDuration returns how long a burst takes at the limit.
func (m *limitMeter) burstDuration(p *diskProber) time.Duration {
	return time.Duration(m.opSize * float64(p.burstOps) / m.limit * float64(time.Second))
}

func (m *limitMeterState) formatRate(v float64) string {
	if m.unit == "ops" {
		return fault.UnitFormatter(" ops/s", 1)(v)
	}
	return formatByteRate(v)
}

func formatByteRate(v float64) string {
	if v >= 1<<20 {
		return fmt.Sprintf("%.4g MiB/s", v/(1<<20))
	}
	return fmt.Sprintf("%.4g KiB/s", v/(1<<10))
}

func (m *limitMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, p := range m.probers {
		p.setInterval(fastProbeInterval)
	}
	from := time.Now()
	fault.Sleep(ctx, baselineDuration)
	w := fault.Spans{{From: from, To: time.Now()}}
	minRate := math.Inf(1)
	for i, p := range m.probers {
		rs, all, inFlight, err := m.rates(p, w)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if len(rs) == 0 {
			return fault.AnswerNo(nil, "%s: no probe burst completed (one has been running for %s)", p.node,
				fault.FormatDuration(inFlight))
		}
		minRate = min(minRate, m.availableRate(i, rs, all, 1))
	}
	return m.judgeHealed(minRate)
}

// minHealedRate returns the lowest rate that shows that the limit is gone. It is far below the baseline, which varies
// with the load on the host.
func (m *limitMeterState) minHealedRate() float64 {
	return min(m.limit*2, m.limit+(m.baseline-m.limit)/4)
}

func (m *limitMeterState) judgeHealed(rate float64) (fault.Reading, fault.Answer, error) {
	values := map[string]any{m.unit + "_per_s": rate}
	if rate < m.minHealedRate() {
		return fault.AnswerNo(values, "rate %s, expected at least %s", m.formatRate(rate),
			m.formatRate(m.minHealedRate()))
	}
	return fault.AnswerYes(values, "rate %s (baseline %s)", m.formatRate(rate), m.formatRate(m.baseline))
}

func (m *limitMeterState) Close() error { m.probers.close(); return nil }

// Again prepares the meter for a repetition of its fault. It discards the earlier measurements, so that only later
// bursts count.
func (m *limitMeter) Again() { m.windows = nil }

// raisedPollInterval is how often the rate is checked after a limit was raised.
const raisedPollInterval = 100 * time.Millisecond

// Raised waits until the probes' bursts are faster than the old limit allows.
func (m *limitMeter) Raised(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	for _, p := range m.probers {
		p.setInterval(fastProbeInterval)
	}
	return m.waitForRate(ctx, m.limit*(1+limitToleranceFraction), func(p *diskProber, w fault.Spans) (float64, error) {
		rs, _, _, err := m.rates(p, w)
		if len(rs) == 0 {
			return 0, err
		}
		return slices.Max(rs), err
	})
}

// Raised waits until the probes are faster than the old limit of the nodes' block devices allows.
func (m *throttleMeter) Raised(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	return m.waitForRate(ctx, m.limit*(1+throttleToleranceFraction),
		func(p *diskProber, w fault.Spans) (float64, error) {
			seen, _, err := p.resultsIn(w)
			if rs := m.rates(seen); rs != nil {
				return m.opSize * slices.Max(rs), err
			}
			return 0, err
		})
}

// waitForRate polls until the rate of every prober exceeds threshold, or ctx ends.
func (m *limitMeterState) waitForRate(
	ctx context.Context, threshold float64, rate func(*diskProber, fault.Spans) (float64, error),
) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	for {
		more := fault.Sleep(ctx, raisedPollInterval)
		minRate := 0.0
		for i, p := range m.probers {
			got, err := rate(p, fault.Spans{{From: from, To: time.Now()}})
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			if i == 0 || got < minRate {
				minRate = got
			}
		}
		r := fault.Reading{Values: map[string]any{m.unit + "_per_s": minRate}}
		why := fmt.Sprintf("rate %s (old limit %s)", m.formatRate(minRate), m.formatRate(m.limit))
		if minRate > threshold || !more {
			return r, fault.Answer{Yes: minRate > threshold, Why: why}, nil
		}
	}
}

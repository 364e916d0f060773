package disk

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/stats"
)

// These are the tolerances and the timing of the disk probes; see [delayMeter.tolerance].
const (
	delayToleranceFraction = 0.05
	minDelayTolerance      = 500 * time.Microsecond
	baselineDuration       = 350 * time.Millisecond
	maxBaselineDuration    = 4 * time.Second // the longest wait for each prober to complete minBaselineOps operations
	minBaselineOps         = 10
	fastProbeInterval      = 10 * time.Millisecond // the time between two probes during the baseline
	slowProbeInterval      = 50 * time.Millisecond // the time between two probes after the baseline
	maxKeptProbes          = 1 << 17               // the maximum number of results that a prober keeps
	comparedQuantile       = 0.1                   // the latency quantile that is compared with the requested delay

	minDelaySamples = 3 // the smallest number of samples that can verify a delay
	// longDelay is the shortest delay that a single sample can verify, because noise is unlikely to match such a delay
	// within 5 %.
	longDelay = 250 * time.Millisecond
	// two calls of Measure that are at most this far apart count as one continuous measurement
	maxMeasurementGap = 100 * time.Millisecond
)

// A delayMeter verifies a disk delay by timing file operations on the node's own file system. It compares the 10th
// percentile (p10) of the latency, because a delay shifts all latencies, while host noise only raises some. The meter
// causes up to 20 small writes and fsyncs per second, and five times as many during its baseline of a third of a
// second.
type delayMeter struct {
	op             faultfs.Op
	delay          faultfs.Delay
	delayP10       time.Duration // the 10th percentile of the requested delay
	probers        diskProbers
	baselineP50    []time.Duration // for each prober: its median latency at baseline
	baselineP10    []time.Duration // for each prober: its p10 latency at baseline
	baselineSpread []time.Duration // for each prober: its median minus its p10 at baseline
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
	m := &delayMeter{op: op, delay: delay, delayP10: delay.Quantile(comparedQuantile)}
	for _, n := range nodes {
		p := newDiskProber(n, op)
		// the preparatory write before each fsync would be delayed too, which would halve the number of samples
		p.skipSetup = op == faultfs.All && m.isLongDelay()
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
		if !m.delayVaries() { // a varying delay needs many samples, so its probers keep their short interval
			p.slowDown()
		}
		m.baselineP50 = append(m.baselineP50, stats.Quantile(took, 0.5))
		m.baselineP10 = append(m.baselineP10, stats.Quantile(took, comparedQuantile))
		m.baselineSpread = append(m.baselineSpread, stats.Quantile(took, 0.5)-stats.Quantile(took, comparedQuantile))
		all = append(all, took...)
	}
	return fault.Reading{Values: map[string]any{"p50_ns": int64(stats.Quantile(all, 0.5)), "n": len(all)}}, ctx.Err()
}

func (m *delayMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	s := fault.StartWakeupProbe(false)
	<-ctx.Done()
	m.wakeupLatencies = append(m.wakeupLatencies, s.Stop()...)
	m.windows.Extend(from, time.Now(), min(maxMeasurementGap, m.delay.Quantile(0.5)/4))
	var all, addedP10s []time.Duration
	var found fault.Findings
	for i, p := range m.probers {
		seen, inFlight, err := p.resultsIn(fault.Spans{{To: time.Now()}})
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		took := m.latenciesDuringFault(i, seen)
		for _, t := range took {
			all = append(all, t-m.baselineP50[i])
		}
		if len(took) > 0 {
			addedP10s = append(addedP10s, stats.Quantile(took, comparedQuantile)-m.baselineP10[i])
		}
		m.forReplayedPrefix(i, took).judgeLatencies(&found, i, took, inFlight)
	}
	if len(all) == 0 {
		return found.Answer(map[string]any{"n": 0},
			fmt.Sprintf("%s latency not measured (requested %s)", opName(m.op), m.describeRequest()))
	}
	p50 := stats.Quantile(all, 0.5)
	p99 := stats.Quantile(all, 0.99)
	p10 := slices.Min(addedP10s)
	values := map[string]any{"p50_ns": int64(p50), "p99_ns": int64(p99), "p10_ns": int64(p10), "n": len(all)}
	return found.Answer(values, fmt.Sprintf("%s %s (requested %s); p10 %s, p99 %s, n=%d, baseline %s",
		opName(m.op), fault.FormatSigned(p50), m.describeRequest(), fault.FormatSigned(p10),
		fault.FormatSigned(p99), len(all),
		fault.FormatDuration(slices.Max(m.baselineP50))))
}

// latenciesDuringFault returns the latencies of prober i's operations during the fault. An operation that began before
// the measurement may have begun before the injection, so it counts only if it shows the delay. With a long delay, that
// operation may be the only one that there is time for.
func (m *delayMeter) latenciesDuringFault(i int, seen []probeResult) (took []time.Duration) {
	for _, x := range seen {
		t := x.to.Sub(x.from)
		if m.windows.Contain(x.from, x.to) || (m.windows.Contain(x.to, x.to) && m.isConclusiveAlone(i, t)) {
			took = append(took, t)
		}
	}
	return took
}

// forReplayedPrefix returns the meter with which the latencies of prober i should be compared. A fault that replays a
// trace of delays may end after only a prefix of the trace, whose distribution can differ from that of the whole trace.
// If the latencies match such a prefix, the result is a copy of m that expects only the prefix. Otherwise the result is
// m.
func (m *delayMeter) forReplayedPrefix(i int, took []time.Duration) *delayMeter {
	for n := len(m.delay.Trace); n >= max(len(took), minDelaySamples); n = n * 4 / 5 {
		part := *m
		part.delay.Trace = slices.Sorted(slices.Values(m.delay.Trace[:n]))
		part.delayP10 = part.delay.Quantile(comparedQuantile)
		var found fault.Findings
		part.judgeLatencies(&found, i, took, 0)
		if found.IsEmpty() {
			return &part
		}
	}
	return m
}

// isLongDelay reports whether even the shortest requested delay is at least longDelay.
func (m *delayMeter) isLongDelay() bool { return m.delay.Quantile(0) >= longDelay }

// isConclusiveAlone reports whether a single operation with this latency verifies a long delay.
func (m *delayMeter) isConclusiveAlone(i int, took time.Duration) bool {
	minDelay := m.delay.Quantile(0)
	maxDelay := m.delay.Quantile(1)
	added := float64(took - m.baselineP50[i])
	return minDelay >= longDelay && added >= (1-delayToleranceFraction)*float64(minDelay) &&
		added <= (1+delayToleranceFraction)*float64(maxDelay)
}

// judgeLatencies compares the latencies of prober i with the requested delay. inFlight is how long its current
// operation has been running.
func (m *delayMeter) judgeLatencies(found *fault.Findings, i int, took []time.Duration, inFlight time.Duration) {
	p := m.probers[i]
	n := len(took)
	got, tol := stats.Quantile(took, comparedQuantile)-m.baselineP10[i], m.tolerance(i)+
		m.samplingError(comparedQuantile, n)
	switch {
	case n == 0 && inFlight > 2*m.delay.Quantile(1)+time.Second:
		found.Mismatch("%s: the probe's %s has been blocked for %s, and none completed", p.node, opName(p.op),
			fault.FormatDuration(inFlight))
	case n > 0 && n < minDelaySamples && m.isConclusiveAlone(i, slices.Min(took)):
		// the fastest sample decides, since a busy host only adds latency
	case n < minDelaySamples:
		each := max(m.delay.Quantile(0.9), stats.Quantile(took, 1), inFlight) + slowProbeInterval
		if m.op == faultfs.All && !p.skipSetup {
			each *= 2
		}
		found.TooFewSamples(max((minDelaySamples+1)*each, 2*m.windows.Length()),
			"%s: only %d probes in %s", p.node, n, fault.FormatDuration(m.windows.Length()))
	case (got - m.delayP10).Abs() > tol:
		found.Mismatch("%s: added latency is %s at p10 (tolerance %s, n=%d)",
			p.node, fault.FormatDuration(got), fault.FormatDuration(tol), n)
	case m.delayVaries():
		for _, why := range m.judgeDistribution(i, took) {
			found.Mismatch("%s", why)
		}
	}
}

// tolerance returns how far prober i's added latency may be from the requested delay. It is the largest of three terms:
//
//   - A fixed fraction of the delay.
//   - The noise of the underlying disk, whose latency changes when the node writes less. This term is at most half of
//     the delay.
//   - The host's wake-up latency for two sleeps, one in the file system and one in the probe. This term is at most a
//     third of the delay, so that half of the requested delay is never accepted.
func (m *delayMeter) tolerance(i int) time.Duration {
	diskNoise := max(minDelayTolerance, m.baselineP10[i]/2, m.baselineSpread[i])
	delayP90 := m.delay.Quantile(0.9)
	late := 2 * fault.WakeupJitter(m.wakeupLatencies)(0.5)
	return max(fault.Tolerance(m.delayP10, delayToleranceFraction, 0), min(diskNoise, delayP90/2),
		min(late, delayP90/3))
}

// delayVaries reports whether the requested delay differs from one operation to the next.
func (m *delayMeter) delayVaries() bool { return m.delay.Jitter > 0 || m.delay.Trace != nil }

// judgeDistribution compares the median, the p90 and the mean of the added latency with those of a varying delay.
func (m *delayMeter) judgeDistribution(i int, took []time.Duration) (deviations []string) {
	diskNoise := max(minDelayTolerance, m.baselineP50[i]/2, m.baselineSpread[i])
	for _, q := range []float64{0.5, 0.9} {
		got, want := stats.Quantile(took, q)-m.baselineP50[i], m.delay.Quantile(q)
		tol := max(fault.Tolerance(want, delayToleranceFraction, 0), diskNoise) + m.samplingError(q, len(took))
		if got > want { // a busy host wakes the file system and the probe late, and never early
			tol += 2 * fault.DoubleWakeupJitter(m.wakeupLatencies)(q)
		}
		if (got - want).Abs() > tol {
			deviations = append(deviations,
				fmt.Sprintf("%s: added latency at p%.0f is %s (requested %s, tolerance %s, n=%d)",
					m.probers[i].node, 100*q, fault.FormatDuration(got), fault.FormatDuration(want),
					fault.FormatDuration(tol), len(took)))
		}
	}
	var sum, want time.Duration
	for _, t := range took {
		sum += t - m.baselineP50[i]
	}
	for q := range 10 {
		want += m.delay.Quantile((float64(q) + 0.5) / 10)
	}
	if mean := sum / time.Duration(len(took)); mean < want/10/2 {
		deviations = append(deviations,
			fmt.Sprintf("%s: mean added latency is %s, less than half of the requested %s (n=%d)",
				m.probers[i].node, fault.FormatDuration(mean), fault.FormatDuration(want/10), len(took)))
	}
	return deviations
}

// samplingError returns how far the q-quantile of n random delays may be from the true quantile. It allows for three
// standard deviations of the quantile's rank.
func (m *delayMeter) samplingError(q float64, n int) time.Duration {
	if !m.delayVaries() {
		return 0
	}
	off := 3 * math.Sqrt(q*(1-q)/float64(max(n, 1)))
	at := m.delay.Quantile(q)
	return max(at-m.delay.Quantile(max(q-off, 0)), m.delay.Quantile(min(q+off, 0.999))-at)
}

func (m *delayMeter) describeRequest() string {
	switch {
	case m.delay.Trace != nil:
		return fmt.Sprintf("a trace of %d delays, p10 %s, p50 %s", len(m.delay.Trace), fault.FormatDuration(m.delayP10),
			fault.FormatDuration(m.delay.Quantile(0.5)))
	case m.delay.Jitter > 0:
		return fmt.Sprintf("+%s ± %s %s", fault.FormatDuration(m.delay.Add), fault.FormatDuration(m.delay.Jitter),
			m.delay.Dist)
	}
	return fault.FormatSigned(m.delayP10)
}

func (m *delayMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	fault.Sleep(ctx, baselineDuration)
	w := fault.Spans{{From: from, To: time.Now()}}
	for i, p := range m.probers {
		took, inFlight, err := p.latencies(w)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		got := stats.Quantile(took, comparedQuantile)
		maxLatency := maxHealedLatency(m.baselineP10[i], m.delayP10)
		values := fault.Reading{Values: map[string]any{"p10_ns": int64(got - m.baselineP10[i]), "n": len(took)}}
		if len(took) == 0 {
			return fault.AnswerNo(values.Values, "%s: no probe %s completed (one has been blocked for %s)", p.node,
				opName(p.op), fault.FormatDuration(inFlight))
		}
		if got > maxLatency {
			return fault.AnswerNo(values.Values, "%s: %s latency is still %s (p10, n=%d), above %s", p.node,
				opName(p.op),
				fault.FormatDuration(got), len(took), fault.FormatDuration(maxLatency))
		}
		if i == len(m.probers)-1 {
			return fault.AnswerYes(values.Values, "%s latency %s (p10, n=%d, baseline %s)", opName(p.op),
				fault.FormatDuration(got),
				len(took), fault.FormatDuration(m.baselineP10[i]))
		}
	}
	return fault.Reading{}, fault.Answer{}, errors.New("no probes")
}

// maxHealedLatency returns the highest latency at which a delay of add counts as healed, given the baseline latency.
// The disk may be slower than at baseline while the node catches up, but the margin must stay below the delay itself.
func maxHealedLatency(baseline, add time.Duration) time.Duration {
	return baseline + max(minDelayTolerance, add/4, min(baseline, add*3/4))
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

package disk

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
	"brownout/internal/stats"
)

const (
	// comparedQuantile is the latency quantile that is compared with the requested delay. It is low, because a delay
	// shifts all latencies, while host noise only raises some.
	comparedQuantile = 0.1
	minDelaySamples  = 3 // the smallest number of samples that can verify a delay
	// longDelay is the shortest delay that a single sample can verify, because noise is unlikely to match such a delay
	// within 5 %.
	longDelay = 250 * time.Millisecond

	// An operation is blocked once it has run for blockedDelayFactor times the longest delay, plus blockedMargin.
	blockedDelayFactor = 2
	blockedMargin      = time.Second
)

// These are the tolerances of a delay; see [delaySamples.tolerance].
const (
	delayToleranceFraction = 0.05
	minDelayTolerance      = 500 * time.Microsecond
	baselineDriftFraction  = 0.5     // how much a disk's own latency may change, as a fraction of its baseline
	maxDiskNoiseFraction   = 0.5     // of the delay
	maxWakeupFraction      = 1.0 / 3 // of the delay
	wakeupsPerOp           = 2       // one in the file system and one in the probe

	// maxShortfallFraction is how far below a fixed delay noise may leave the measured one. Any further, and it is
	// closer to half of the delay.
	maxShortfallFraction = 0.25

	rankToleranceStdDevs = 3   // for the rank of a quantile of a varying delay
	minMeanFraction      = 0.5 // the smallest mean of a varying delay, as a fraction of the requested mean
)

// These bound the added latency that counts as healed, as fractions of the delay; see [maxHealedLatency].
const (
	minHealMarginFraction = 0.25
	maxHealMarginFraction = 0.75
)

// A delaySamples value holds the probes of a disk delay, during the fault or after its heal.
type delaySamples struct {
	Op              faultfs.Op
	Delay           faultfs.Delay   // the requested delay
	Interval        time.Duration   // the longest pause between two operations
	Measured        time.Duration   // the total length of the measurements
	WakeupLatencies []time.Duration // the host's wake-up latencies during the measurements
	Nodes           []delayNode
}

// A delayNode holds the latencies of one node's probe.
type delayNode struct {
	Node         string
	Baseline     latencyBaseline
	Latencies    []time.Duration // of the operations that began and ended during a measurement
	BeganEarlier []time.Duration // of the operations that only ended during a measurement
	InFlight     time.Duration   // how long the current operation has been running

	// Control holds the latencies of a concurrent probe on the host's disk, which no fault affects.
	Control         []time.Duration
	ControlBaseline latencyBaseline
}

// A latencyBaseline is the latency of a probe before the fault.
type latencyBaseline struct{ P10, P50 time.Duration }

func baselineOf(latencies []time.Duration) latencyBaseline {
	return latencyBaseline{P10: stats.Quantile(latencies, comparedQuantile), P50: stats.Quantile(latencies, 0.5)}
}

// currentBaseline returns the latency that the probe would have now without the fault: that of the control, plus what
// the probe took longer than the control before the fault. A change of the host's disk thus cancels out.
func (n delayNode) currentBaseline() latencyBaseline {
	if len(n.Control) < minDelaySamples {
		return n.Baseline
	}
	offset := max(n.Baseline.P10-n.ControlBaseline.P10, 0)
	control := baselineOf(n.Control)
	return latencyBaseline{P10: control.P10 + offset, P50: control.P50 + offset}
}

// noiseAt returns how much the disk's own latency may differ from one of its baseline quantiles.
func (b latencyBaseline) noiseAt(quantile time.Duration) time.Duration {
	return max(minDelayTolerance, scale(quantile, baselineDriftFraction), b.P50-b.P10)
}

func (n delayNode) p10() time.Duration { return stats.Quantile(n.Latencies, comparedQuantile) }

func (n delayNode) addedP10() time.Duration { return n.p10() - n.Baseline.P10 }

func (s delaySamples) delayP10() time.Duration { return s.Delay.Quantile(comparedQuantile) }

// isLong reports whether even the shortest value of a delay is at least longDelay.
func isLong(d faultfs.Delay) bool { return d.Quantile(0) >= longDelay }

// isVarying reports whether a delay differs from one operation to the next.
func isVarying(d faultfs.Delay) bool { return d.Jitter > 0 || d.Trace != nil }

// judgeDelay compares the latency that the fault added on each node with the requested delay.
func judgeDelay(s delaySamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var judged []delayNode
	for _, n := range s.Nodes {
		n.Baseline = n.currentBaseline()
		n.Latencies = s.latenciesDuringFault(n)
		if !s.matchesTracePrefix(n) {
			s.judgeNode(&found, n)
		}
		judged = append(judged, n)
	}
	return found.Answer(s.summarize(judged))
}

// isFasterThanDelay reports whether the q-quantile of total latencies is below that of the delay alone, which no noise
// can explain.
func (s delaySamples) isFasterThanDelay(latencies []time.Duration, q float64) bool {
	shortest := scale(s.Delay.Quantile(q), 1-delayToleranceFraction) - s.samplingError(q, len(latencies))
	return stats.Quantile(latencies, q) < shortest
}

// summarize returns the measured values and the message for the latencies that were judged.
func (s delaySamples) summarize(nodes []delayNode) (map[string]any, string) {
	var added, addedP10s []time.Duration
	var baseline, tolerance time.Duration
	for _, n := range nodes {
		baseline = max(baseline, n.Baseline.P50)
		tolerance = max(tolerance, s.tolerance(n.Baseline))
		for _, latency := range n.Latencies {
			added = append(added, latency-n.Baseline.P50)
		}
		if len(n.Latencies) > 0 {
			addedP10s = append(addedP10s, n.addedP10())
		}
	}
	if len(added) == 0 {
		return map[string]any{"n": 0},
			fmt.Sprintf("%s latency not measured (requested %s)", opName(s.Op), describeDelay(s.Delay))
	}

	// The baseline's median can exceed its p10 by more than the latencies during the fault vary.
	p10 := slices.Min(addedP10s)
	p50 := max(stats.Quantile(added, 0.5), p10)
	p99 := max(stats.Quantile(added, 0.99), p10)
	values := map[string]any{"p10_ns": int64(p10), "n": len(added), ownOpsKey: false}

	headline := fault.FormatSigned(p50)
	if !isVarying(s.Delay) && p50 > max(p10, s.Delay.Add+tolerance) { // the median is mostly noise
		headline = fault.FormatSigned(p10) + " at p10"
	}
	values["p50_ns"] = int64(p50)
	values["p99_ns"] = int64(p99)

	return values, fmt.Sprintf("%s %s (requested %s); p10 %s, p99 %s, n=%d, baseline %s", opName(s.Op), headline,
		describeDelay(s.Delay), fault.FormatSigned(p10), fault.FormatSigned(p99), len(added),
		fault.FormatDuration(baseline))
}

// latenciesDuringFault returns the latencies of a node's operations during the fault. An operation that began before
// the measurement may have begun before the injection, so it counts only if it shows the delay. With a long delay, that
// operation may be the only one that there is time for.
func (s delaySamples) latenciesDuringFault(n delayNode) []time.Duration {
	all := slices.Clone(n.Latencies)
	for _, latency := range n.BeganEarlier {
		if s.isConclusiveAlone(n, latency) {
			all = append(all, latency)
		}
	}
	return all
}

// isConclusiveAlone reports whether a single operation with this latency verifies a long delay.
func (s delaySamples) isConclusiveAlone(n delayNode, latency time.Duration) bool {
	added := latency - n.Baseline.P50
	minAdded := scale(s.Delay.Quantile(0), 1-delayToleranceFraction)
	maxAdded := scale(s.Delay.Quantile(1), 1+delayToleranceFraction)
	return isLong(s.Delay) && added >= minAdded && added <= maxAdded
}

// matchesTracePrefix reports whether a node's latencies match a prefix of the requested trace of delays. A fault may
// end after only a prefix, whose distribution can differ from that of the whole trace.
func (s delaySamples) matchesTracePrefix(n delayNode) bool {
	for length := len(s.Delay.Trace); length >= max(len(n.Latencies), minDelaySamples); length = length * 4 / 5 {
		prefix := s
		prefix.Delay.Trace = slices.Sorted(slices.Values(s.Delay.Trace[:length]))
		var found fault.Findings
		prefix.judgeNode(&found, n)
		if found.IsEmpty() {
			return true
		}
	}
	return false
}

// judgeNode compares one node's latencies with the requested delay.
func (s delaySamples) judgeNode(found *fault.Findings, n delayNode) {
	count := len(n.Latencies)
	tolerance := s.tolerance(n.Baseline) + s.samplingError(comparedQuantile, count)
	switch {
	case count < minDelaySamples:
		s.judgeFewSamples(found, n)
	case (n.addedP10() - s.delayP10()).Abs() > tolerance:
		found.Mismatch("%s: added latency is %s at p10 (tolerance %s, n=%d)", n.Node,
			fault.FormatDuration(n.addedP10()), fault.FormatDuration(tolerance), count)
	case isVarying(s.Delay):
		s.judgeQuantile(found, n, 0.5)
		s.judgeQuantile(found, n, 0.9)
		s.judgeMean(found, n)
	default:
		s.judgeLowerBound(found, n)
	}
}

// judgeLowerBound checks that noise does not make a shorter delay look like the requested fixed one. Noise can do that
// in two ways: it widens the tolerance, and it adds to every one of a few samples.
func (s delaySamples) judgeLowerBound(found *fault.Findings, n delayNode) {
	count := len(n.Latencies)
	shortfall := max(s.Delay.Add-n.addedP10(), 0)
	maxShortfall := fault.Tolerance(s.Delay.Add, maxShortfallFraction, minDelayTolerance)

	// The noise in the p10 is about its distance from the next few samples, which shrinks as samples are added.
	fromP10 := slices.Sorted(slices.Values(n.Latencies))[stats.Rank(comparedQuantile, count):]
	scatter := fromP10[minDelaySamples-1] - fromP10[0]

	switch {
	case s.isFasterThanDelay(n.Latencies, comparedQuantile):
		found.Mismatch("%s: total latency is %s at p10, less than the delay alone (n=%d)", n.Node,
			fault.FormatDuration(n.p10()), count)
	case shortfall > maxShortfall:
		found.Unknown(run.CauseProbeStarved,
			"%s: added latency is only %s at p10: either the delay is too short, or the host was busier at baseline",
			n.Node, fault.FormatDuration(n.addedP10()))
	case shortfall+scatter > maxShortfall && !s.isConclusiveAlone(n, n.p10()):
		found.TooFewSamples(3*s.Measured, "%s: the fastest of %d probes differ by %s, which could hide a shorter delay",
			n.Node, count, fault.FormatDuration(scatter))
	}
}

// judgeFewSamples judges a node whose probe completed fewer than minDelaySamples operations.
func (s delaySamples) judgeFewSamples(found *fault.Findings, n delayNode) {
	count := len(n.Latencies)
	if count == 0 && n.InFlight > blockedDelayFactor*s.Delay.Quantile(1)+blockedMargin {
		found.Mismatch("%s: the probe's %s has been blocked for %s, and none completed", n.Node, opName(s.Op),
			fault.FormatDuration(n.InFlight))
		return
	}
	// The fastest sample decides, since a busy host only adds latency.
	if count > 0 && s.isConclusiveAlone(n, slices.Min(n.Latencies)) {
		return
	}

	each := max(s.Delay.Quantile(0.9), stats.Quantile(n.Latencies, 1), n.InFlight) + s.Interval
	if s.Op == faultfs.All && !isLong(s.Delay) { // the preparatory write before each fsync is delayed too
		each *= 2
	}
	found.TooFewSamples(max((minDelaySamples+1)*each, 2*s.Measured), "%s: only %d probes in %s", n.Node, count,
		fault.FormatDuration(s.Measured))
}

// tolerance returns how far a probe's added latency may be from the requested delay. It is the largest of three terms:
//
//   - A fixed fraction of the delay.
//   - The noise of the underlying disk, whose latency changes when the node writes less. This term is at most half of
//     the delay.
//   - The host's wake-up latency. This term is at most a third of the delay.
func (s delaySamples) tolerance(baseline latencyBaseline) time.Duration {
	delayP90 := s.Delay.Quantile(0.9)
	diskNoise := min(baseline.noiseAt(baseline.P10), scale(delayP90, maxDiskNoiseFraction))
	wakeups := min(wakeupsPerOp*fault.WakeupJitter(s.WakeupLatencies)(0.5), scale(delayP90, maxWakeupFraction))
	return max(scale(s.delayP10(), delayToleranceFraction), diskNoise, wakeups)
}

// judgeQuantile compares the q-quantile of a node's added latency with that of a varying delay.
func (s delaySamples) judgeQuantile(found *fault.Findings, n delayNode, q float64) {
	got := stats.Quantile(n.Latencies, q) - n.Baseline.P50
	want := s.Delay.Quantile(q)
	tolerance := fault.Tolerance(want, delayToleranceFraction, n.Baseline.noiseAt(n.Baseline.P50)) +
		s.samplingError(q, len(n.Latencies))
	if got > want { // a busy host wakes the file system and the probe late, and never early
		tolerance += wakeupsPerOp * fault.DoubleWakeupJitter(s.WakeupLatencies)(q)
	}

	if (got - want).Abs() > tolerance {
		found.Mismatch("%s: added latency at p%.0f is %s (requested %s, tolerance %s, n=%d)", n.Node, 100*q,
			fault.FormatDuration(got), fault.FormatDuration(want), fault.FormatDuration(tolerance), len(n.Latencies))
	}
}

// judgeMean compares the mean of a node's added latency with that of a varying delay.
func (s delaySamples) judgeMean(found *fault.Findings, n delayNode) {
	var sum, sumOfDeciles time.Duration
	for _, latency := range n.Latencies {
		sum += latency - n.Baseline.P50
	}
	for decile := range 10 {
		sumOfDeciles += s.Delay.Quantile((float64(decile) + 0.5) / 10)
	}

	got := sum / time.Duration(len(n.Latencies))
	want := sumOfDeciles / 10
	if got < scale(want, minMeanFraction) {
		found.Mismatch("%s: mean added latency is %s, less than half of the requested %s (n=%d)", n.Node,
			fault.FormatDuration(got), fault.FormatDuration(want), len(n.Latencies))
	}
}

// samplingError returns how far the q-quantile of n random delays may be from the true quantile.
func (s delaySamples) samplingError(q float64, n int) time.Duration {
	if !isVarying(s.Delay) {
		return 0
	}
	off := rankToleranceStdDevs * math.Sqrt(q*(1-q)/float64(max(n, 1)))
	at := s.Delay.Quantile(q)
	return max(at-s.Delay.Quantile(max(q-off, 0)), s.Delay.Quantile(min(q+off, 0.999))-at)
}

func describeDelay(d faultfs.Delay) string {
	switch {
	case d.Trace != nil:
		return fmt.Sprintf("a trace of %d delays, p10 %s, p50 %s", len(d.Trace),
			fault.FormatDuration(d.Quantile(comparedQuantile)), fault.FormatDuration(d.Quantile(0.5)))
	case d.Jitter > 0:
		return fmt.Sprintf("+%s ± %s %s", fault.FormatDuration(d.Add), fault.FormatDuration(d.Jitter),
			d.Dist)
	}
	return fault.FormatSigned(d.Quantile(comparedQuantile))
}

// judgeDelayHeal checks that each node's latency is near its baseline again. It reports the values of the first node
// that is still slow, or else of the last node.
func judgeDelayHeal(s delaySamples) (fault.Reading, fault.Answer, error) {
	if len(s.Nodes) == 0 {
		return fault.Reading{}, fault.Answer{}, errors.New("no probes")
	}

	var values map[string]any
	for _, n := range s.Nodes {
		n.Baseline = n.currentBaseline()
		values = map[string]any{"p10_ns": int64(n.addedP10()), "n": len(n.Latencies)}
		if len(n.Latencies) == 0 {
			return fault.AnswerNo(values, "%s: no probe %s completed (one has been blocked for %s)", n.Node,
				opName(s.Op), fault.FormatDuration(n.InFlight))
		}
		if limit := maxHealedLatency(n.Baseline.P10, s.Delay); n.p10() > limit {
			return fault.AnswerNo(values, "%s: %s latency is still %s (p10, n=%d), above %s", n.Node, opName(s.Op),
				fault.FormatDuration(n.p10()), len(n.Latencies), fault.FormatDuration(limit))
		}
	}

	last := s.Nodes[len(s.Nodes)-1]
	return fault.AnswerYes(values, "%s latency %s (p10, n=%d, baseline %s)", opName(s.Op),
		fault.FormatDuration(last.p10()), len(last.Latencies), fault.FormatDuration(last.currentBaseline().P10))
}

// maxHealedLatency returns the highest latency at which a delay counts as healed, given the baseline latency.
// The disk may be slower than at baseline while the node catches up, but the margin must stay below the delay itself.
// The exception is a short delay that is also below the baseline, which the probe cannot distinguish from noise.
func maxHealedLatency(baseline time.Duration, delay faultfs.Delay) time.Duration {
	add := delay.Quantile(comparedQuantile)
	catchUp := min(baseline, scale(add, maxHealMarginFraction))
	noise := min(minDelayTolerance, max(baseline, scale(delay.Quantile(0.9), maxHealMarginFraction)))
	return baseline + max(noise, scale(add, minHealMarginFraction), catchUp)
}

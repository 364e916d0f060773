package net

import (
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// A meter measures the effect of all faults on a link, not only of its own fault. Other faults may begin together with
// that fault, or be active at the baseline and then end. The meter therefore looks up their impairments, and expects
// the combined effect as [wire.Compose] computes it.

// A linkImpairments holds the impairments of one link at the baseline and during the measurement of a fault.
type linkImpairments struct {
	atBaseline wire.Impairment // the fault-free impairment combined with the other faults at the baseline
	others     wire.Impairment // the fault-free impairment combined with the other faults during the measurement
	combined   wire.Impairment // the impairment in the field others combined with the meter's own fault
}

// partitionedByOthers reports whether another fault partitions the link.
func (i linkImpairments) partitionedByOthers() bool { return i.others.Partition }

// impairmentHistory returns the impairments that faults requested on a link between from and to, as a list of periods
// in which they did not change.
func (b *Bench) impairmentHistory(l fault.Link, from, to time.Time) []fault.StablePeriod[wire.Impairment] {
	return fault.MergeStablePeriods(b.linkFaults.Timeline(l).Between(from, to),
		b.netemFaults.Timeline(l).Between(from, to))
}

// longestStablePeriod returns the longest period between from and to in which the impairments of a link did not change,
// and those impairments.
func (b *Bench) longestStablePeriod(l fault.Link, from, to time.Time) (start, end time.Time, asked []wire.Impairment) {
	if s, ok := fault.LongestStablePeriod(b.impairmentHistory(l, from, to)); ok {
		return s.From, s.To, s.Requests
	}
	return from, from, slices.Concat(b.linkFaults.Timeline(l).At(from), b.netemFaults.Timeline(l).At(from))
}

// impairmentHistory is like [Bench.impairmentHistory], but only for the faults whose filters select the meter's probes.
func (m *linkMeter) impairmentHistory(l fault.Link, from, to time.Time) []fault.StablePeriod[wire.Impairment] {
	return m.keepAffectingProbes(m.b.impairmentHistory(l, from, to))
}

// longestStablePeriod is like [Bench.longestStablePeriod], but only for the faults whose filters select the meter's
// probes.
func (m *linkMeter) longestStablePeriod(
	l fault.Link, from, to time.Time,
) (start, end time.Time, asked []wire.Impairment) {
	if s, ok := fault.LongestStablePeriod(m.impairmentHistory(l, from, to)); ok {
		return s.From, s.To, s.Requests
	}
	_, _, asked = m.b.longestStablePeriod(l, from, from)
	return from, from, m.keepAffectingProbes([]fault.StablePeriod[wire.Impairment]{{Requests: asked}})[0].Requests
}

// keepAffectingProbes keeps the impairments that apply to the meter's probes, and removes their filters.
func (m *linkMeter) keepAffectingProbes(
	all []fault.StablePeriod[wire.Impairment],
) []fault.StablePeriod[wire.Impairment] {
	all = omitRequests(all, func(imp wire.Impairment) bool { return !imp.Match.Matches(m.packet) })
	for _, s := range all {
		for i := range s.Requests {
			s.Requests[i].Match = wire.Filter{}
		}
	}
	return all
}

// omitRequests returns a copy of the periods without the requested values for which omit returns true. Adjacent periods
// that differ only in those values are merged.
func omitRequests[V comparable](all []fault.StablePeriod[V], omit func(V) bool) (out []fault.StablePeriod[V]) {
	for i, s := range all {
		omitted := i > 0 && (slices.ContainsFunc(s.Requests, omit) || slices.ContainsFunc(all[i-1].Requests, omit))
		s.Requests = slices.DeleteFunc(slices.Clone(s.Requests), omit)
		if last := len(out) - 1; omitted && slices.Equal(out[last].Requests, s.Requests) {
			out[last].To = s.To
		} else {
			out = append(out, s)
		}
	}
	return out
}

// An impairmentPeriod is a time range in which all packets sent on a link had the same impairment.
type impairmentPeriod struct {
	fault.Spans
	impairment wire.Impairment // the fault-free impairment combined with the active faults
	faultFree  bool            // true if no fault was active
}

// impairmentPeriods returns the periods of constant impairment on probed link i between from and to. It leaves out some
// time around each change of the impairment. Packets sent just before a change may still be in flight when it happens,
// and packets sent just after it may queue behind packets that are still delayed.
func (m *linkMeter) impairmentPeriods(i int, from, to time.Time) (out []impairmentPeriod) {
	all := m.impairmentHistory(m.probes.links[i], fault.Earliest(m.startTime, from), to)
	var held time.Duration
	for k, s := range all {
		imp, _ := m.b.composeImpairments(m.probes.links[i], s.Requests, wire.Impairment{})
		slowest := m.delayDist(imp)(0.999)
		start, end := s.From.Add(held), s.To
		if k+1 < len(all) {
			end = end.Add(-slowest - inFlightMargin)
		}
		held = 0
		if imp.Jitter > 0 || imp.Trace != "" { // packets with a constant delay are released as soon as the fault ends
			held = slowest
		}
		start, end = fault.Latest(start, from), fault.Earliest(end, to)
		if end.After(start) {
			out = append(out, impairmentPeriod{fault.Spans{{From: start, To: end}}, imp, len(s.Requests) == 0})
		}
	}
	return out
}

// faultFreeProbes returns the probes of link i that were sent during the measurement while that link had no fault.
func (m *linkMeter) faultFreeProbes(i int, timeout time.Duration) []probeRecord {
	if len(m.measuredSpans) == 0 {
		return nil
	}
	var free fault.Spans
	for _, s := range m.impairmentPeriods(i, m.measuredSpans[0].From, m.measuredSpans[len(m.measuredSpans)-1].To) {
		if s.faultFree {
			free = append(free, s.Spans...)
		}
	}
	return m.probes.sentIn(i, m.measuredSpans.Intersect(free), timeout)
}

// composeImpairments combines the requests of all active faults on a link. It returns the result both without and with
// the impairment of the measured fault. Both results include the link's fault-free impairment.
func (b *Bench) composeImpairments(
	l fault.Link, requests []wire.Impairment, own wire.Impairment,
) (others, all wire.Impairment) {
	healthy := b.faultFreeImpairment(l)
	i := slices.Index(requests, own)
	if i < 0 || own == (wire.Impairment{}) { // own is missing from the requests if its provider failed to apply it
		return wire.Compose(append(slices.Clone(requests), healthy)...), wire.Compose(append(slices.Clone(requests),
			own, healthy)...)
	}
	rest := slices.Delete(slices.Clone(requests), i, i+1)
	return wire.Compose(append(rest, healthy)...), wire.Compose(append(slices.Clone(requests), healthy)...)
}

// linkDelay returns the p99.9 delay that the current impairments cause on a link.
func (b *Bench) linkDelay(l fault.Link) time.Duration {
	now := time.Now()
	_, _, asked := b.longestStablePeriod(l, now, now)
	imp, _ := b.composeImpairments(l, asked, wire.Impairment{})
	return delayDistribution(imp)(0.999)
}

// delayDistribution returns the distribution of the delay that an impairment causes.
func delayDistribution(imp wire.Impairment) fault.Distribution {
	spread := func(q float64) time.Duration { // quantile function of the jitter, centered on the mean
		q = min(max(q, 1e-6), 1-1e-6)
		var deviation float64 // distance from the mean, in multiples of imp.Jitter
		switch imp.Dist {
		case wire.Normal:
			deviation = math.Sqrt2 * math.Erfinv(2*q-1)
		case wire.Pareto: // a Pareto distribution with shape 3, normalized to mean 0 and standard deviation 1
			deviation = (math.Cbrt(1/(1-q)) - 1.5) / (math.Sqrt(3) / 2)
		default:
			deviation = 2*q - 1
		}
		return time.Duration(deviation * float64(imp.Jitter))
	}
	trace := imp.Recorded()
	if trace == nil && imp.Reorder == 0 {
		return func(q float64) time.Duration { return max(0, imp.Delay+spread(q)) }
	}
	// A mix with a trace or with reordering has no closed formula. Tabulate it with a low-discrepancy sequence, whose
	// points cover the unit square evenly, in place of random samples.
	const points, a1, a2 = 1 << 13, 0.7548776662466927, 0.5698402909980532
	table := make([]time.Duration, max(points, len(trace)))
	for i := range table {
		d := imp.Delay + spread(fractionalPart(0.5+a1*float64(i)))
		if trace != nil {
			d += trace[i%len(trace)]
		}
		if fractionalPart(0.5+a2*float64(i)) < imp.Reorder {
			d -= min(d, imp.Skipped())
		}
		table[i] = max(0, d)
	}
	slices.Sort(table)
	return func(q float64) time.Duration { return fault.NearestRankQuantile(table, q) }
}

func fractionalPart(x float64) float64 { return x - math.Floor(x) }

// lossRate returns the fraction of packets that an impairment drops or corrupts. It does not include drops from a full
// queue.
func lossRate(imp wire.Impairment) float64 {
	pass := (1 - imp.Loss) * (1 - imp.GE.Mean()) * (1 - imp.Corrupt)
	if imp.LossEvery > 0 {
		pass *= 1 - 1/float64(imp.LossEvery)
	}
	return 1 - pass
}

// duplicateRate returns the fraction of the arriving packets that arrive twice. It allows for each copy being corrupted
// independently.
func duplicateRate(imp wire.Impairment) float64 {
	p := imp.Duplicate
	c := imp.Corrupt
	return p * (1 - c) / (1 + p*c)
}

// jitterReorders reports whether the jitter or the delay trace of an impairment reorders packets.
func jitterReorders(imp wire.Impairment) bool {
	return !imp.Ordered && (imp.Jitter > 0 || imp.Trace != "")
}

// burstErrorFactor returns the factor by which bursty loss increases the standard error of a loss rate, since
// consecutive packets are then correlated.
func burstErrorFactor(imp wire.Impairment) float64 {
	if imp.GE.ToBad <= 0 {
		return 1
	}
	keep := max(1-imp.GE.ToBad-imp.GE.ToGood, 0)
	return math.Sqrt((1 + keep) / (1 - keep))
}

// lossStdErr returns the standard error of a loss rate p measured on n packets, allowing for the bursts of imp.
func lossStdErr(imp wire.Impairment, p float64, n int) float64 {
	inBursts := (burstErrorFactor(imp)*burstErrorFactor(imp) - 1) * imp.GE.Mean() * (1 - imp.GE.Mean())
	return math.Sqrt((p*(1-p) + inBursts) / float64(max(n, 1)))
}

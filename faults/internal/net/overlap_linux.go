package net

import (
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// A meter measures the effect of all faults on a link, not only of its own fault. Other faults may begin together with
// that fault, or be active at the baseline and then end. The meter therefore looks up their impairments, and expects
// the combined effect as [wire.Compose] computes it.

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
		slowest := m.delayDists.of(imp)(0.999)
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

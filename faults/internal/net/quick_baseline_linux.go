package net

import (
	"context"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

// The number of probes in a quick baseline.
const (
	quickProbesPerLink = 11 // enough that one slow probe does not set the p90
	quickProbesInTotal = 200
)

// takeQuickBaseline takes the baseline of a fault whose caller is waiting. Its probes are sent within a millisecond, so
// one disturbance can delay them all, and the fault would then seem too weak. A slow baseline is therefore taken again.
func (m *linkMeter) takeQuickBaseline(ctx context.Context, batch, size int) {
	const maxRepeats = 4
	m.sampleQuickBaseline(ctx, batch, size)
	for range maxRepeats {
		if !m.hasSlowHealthyLink() || !fault.Sleep(ctx, time.Millisecond) {
			return
		}
		m.sampleQuickBaseline(ctx, batch, size)
	}
}

func (m *linkMeter) hasSlowHealthyLink() bool {
	const maxUsualDelay = 100 * time.Microsecond
	for i, delays := range m.baselineDelays {
		isHealthy := m.impairments[i].AtBaseline == wire.Impairment{}
		if isHealthy && stats.Quantile(delays, 0.5) > maxUsualDelay {
			return true
		}
	}
	return false
}

// sampleQuickBaseline makes one attempt at a quick baseline. A link without impairments delivers a probe
// at once, so it gets a few in a row. An impaired link would take long, so its baseline is what its impairments predict.
// Any deviation from that prediction then counts against the fault.
func (m *linkMeter) sampleQuickBaseline(ctx context.Context, batch, size int) {
	m.impairments = nil
	perLink := min(max(quickProbesInTotal/len(m.probes.links), minProbes), quickProbesPerLink)
	from := time.Now()
	for i, l := range m.probes.links {
		_, _, requests := m.longestStablePeriod(l, from, from)
		imp, _ := m.b.composeImpairments(l, requests, wire.Impairment{})
		m.impairments = append(m.impairments, linkImpairments{AtBaseline: imp})
		for sent := 0; imp == (wire.Impairment{}) && sent < perLink; sent += batch {
			m.probes.send(i, size, batch)
		}
	}
	m.baselineEnd = time.Now()
	m.baselineComplete = true

	ctx, cancel := context.WithTimeout(ctx, baselineDuration)
	defer cancel()
	m.baselineDelays = make([][]time.Duration, len(m.impairments))
	m.baselineLoss = make([]proportion, len(m.impairments))
	for i := range m.impairments {
		var seen []probeRecord
		imp := &m.impairments[i].AtBaseline
		if *imp == (wire.Impairment{}) {
			seen = m.awaitProbes(ctx, i, fault.Spans{{From: from, To: m.baselineEnd}})
		}

		isOvertaken := len(m.impairmentHistory(m.probes.links[i], from, time.Now())) > 1 // by a concurrent request
		if seen == nil || isOvertaken {
			imp.Partition = false // a partition masks the fault only while it lasts
			m.baselineDelays[i] = predictedDelays(*imp)
			continue
		}
		m.baselineDelays[i] = probeDelays(seen)
		m.baselineLoss[i] = countProbes(seen, (*probeRecord).lost)
	}
}

// awaitProbes returns the probes that were sent on link i within w, once all have arrived or ctx has ended.
func (m *linkMeter) awaitProbes(ctx context.Context, i int, w fault.Spans) []probeRecord {
	for {
		seen := m.probes.completedIn(i, w, 0)
		if allArrived(seen) || !fault.Sleep(ctx, time.Millisecond) {
			return seen
		}
	}
}

func allArrived(probes []probeRecord) bool {
	return !slices.ContainsFunc(probes, func(p probeRecord) bool { return p.lost() })
}

// predictedDelays returns evenly spaced quantiles of the delay that probes have under an impairment.
func predictedDelays(imp wire.Impairment) []time.Duration {
	const count, maxQuantile = 40, 0.99
	dist := delayDistribution(imp)
	delays := make([]time.Duration, count)
	for i := range delays {
		delays[i] = dist(min(float64(i+1)/count, maxQuantile)) + probeTransmitTime(imp)
	}
	return delays
}

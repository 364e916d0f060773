package causes

import (
	"cmp"
	"fmt"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// latencyShareOfLoad returns the fraction of the window's latency that is explained if the load is the cause. With a
// baseline, that is all latency above the baseline's. Without a baseline, it is the fraction spent waiting for a free
// client, or the sum of the shares of the suspected resources if that is larger.
func (w *windowAnalysis) latencyShareOfLoad() float64 {
	if w.baselineLoad != nil {
		return w.latencyShareOf(w.impact.total)
	}
	blamed := 0.0
	for _, s := range w.Suspects {
		blamed += *cmp.Or(s.Share, new(1.0))
	}
	queued := 1 - float64(maxOfReadAndWriteMedian(&w.load.service))/float64(max(maxOfReadAndWriteMedian(&w.load.latency), 1))
	return max(queued, blamed)
}

// maxOfReadAndWriteMedian returns the median of the reads or of the writes, whichever is higher.
func maxOfReadAndWriteMedian(h *[2]stats.Hist) int64 {
	return max(h[0].Quantile(0.5), h[1].Quantile(0.5))
}

// onsetPeriod returns the first part of the window, in which a change in the load that caused the slowdown is visible.
// In the later part, the load may be back to normal while the queue drains.
func (w *windowAnalysis) onsetPeriod() run.Span {
	return run.Span{Start: w.Start, End: w.Start + min(w.Length(), max(w.Length()/2, second))}
}

// detectRateIncrease finds a request rate above any that the store served without a slowdown. If a store falls behind
// at a rate that it served before, it has lost capacity, which is not overload.
func (w *windowAnalysis) detectRateIncrease() *run.Suspect {
	if w.baselineLoad == nil || w.events().closedLoop || w.topSuspectIsIn(0.3, outageCauses) {
		return nil
	}
	before := w.baselineLoad.rate(w.baselineLoad.offered)
	now := w.measureLoad(w.onsetPeriod())
	rise := now.rate(now.offered) / before
	if rise < 1.5 || now.peakRate < 1.15*w.baselineLoad.peakRate || now.offered < 5*minSampleOps {
		return nil
	}
	if rise < 3 && !w.load.hasBacklog() && w.topSuspectIsIn(0.5, deviceCauses, externalCauses, internalCauses) {
		return nil
	}
	s := w.newSuspect(run.CulpritOverload, confidenceLikely, w.latencyShareOfLoad(), fmt.Sprintf(
		"offered load rose from %s to %s; %s were served",
		formatPerSecond(before), formatPerSecond(now.peakRate), formatPerSecond(now.rate(now.served))))
	w.addDroppedRequestsEvidence(s)
	if rise < 3 {
		s.Confidence = confidencePossible
	}
	addSignal(s, "offered load", "per_s", before, now.peakRate, "requests that were due, at the peak")
	return addSignal(s, "served load", "per_s", w.baselineLoad.rate(w.baselineLoad.served), now.rate(now.served),
		"successful responses, by the time of the response")
}

// detectSaturation finds a store that works steadily and still falls behind, because the load was always too high or
// because the clients retry.
func (w *windowAnalysis) detectSaturation() *run.Suspect {
	l := w.load
	if l.backlogSeconds < 0.75*l.seconds || w.events().closedLoop ||
		w.topSuspectIsIn(0.3, outageCauses, externalCauses) {
		return nil
	}
	offered := l.rate(l.offered)
	served := l.rate(l.served)
	if w.baselineLoad != nil {
		before := w.baselineLoad.rate(w.baselineLoad.offered + w.baselineLoad.retries)
		sent := l.rate(l.offered + l.retries)
		if sent < 1.5*before || l.retries < l.offered/2 || w.topSuspectIsIn(0.5, deviceCauses, internalCauses) {
			return nil
		}
		s := w.newSuspect(run.CulpritOverload, confidencePossible, w.latencyShareOfLoad(), fmt.Sprintf(
			"retries raised the load from %s to %s; %s were served",
			formatPerSecond(before), formatPerSecond(sent), formatPerSecond(served)))
		return addSignal(s, "requests sent", "per_s", before, sent, "first attempts and retries")
	}
	cpus, busy := w.metrics().nodesCPU(w.Span)
	// Busy CPUs are only a counter, so they do not overrule a wait for a slow device that traced requests measured.
	if latency, ok := w.suspectedDeviceLatency(0.5); ok && w.hasMeasuredSuspect() && latency >= slowDeviceLatencyNanos {
		return nil
	}
	if w.topSuspectIsIn(0.5, internalCauses) || (!busy && len(w.Suspects) > 0 && !w.isSuspectedDeviceFast()) {
		return nil
	}
	s := w.newSuspect(run.CulpritOverload, confidencePossible, w.latencyShareOfLoad(),
		fmt.Sprintf("%s were offered and %s served", formatPerSecond(offered), formatPerSecond(served)),
		fmt.Sprintf("%.0f %% of the requests waited for a free client", 100*l.queued/l.offered))
	w.addDroppedRequestsEvidence(s)
	if busy {
		s.Confidence = confidenceLikely
		s.Evidence = append(s.Evidence, "the nodes used "+quantity.ThreeDigits(cpus)+" CPUs")
	}
	return s
}

// addDroppedRequestsEvidence adds the number of requests that the load generator dropped to the evidence of s. Dropped
// requests mean that the offered rate was higher than the history shows.
func (w *windowAnalysis) addDroppedRequestsEvidence(s *run.Suspect) {
	if n := w.events().dropped; n > 0 {
		s.Evidence = append(s.Evidence, fmt.Sprintf("%d more requests of the run found the clients' queue full", n))
	}
}

// isSuspectedDeviceFast reports whether the strongest suspect is a disk or link whose own latency is a small part of
// the store's service time. In that case requests queue in the store because there are too many of them.
func (w *windowAnalysis) isSuspectedDeviceFast() bool {
	latency, ok := w.suspectedDeviceLatency(0)
	return ok && latency < slowDeviceLatencyNanos && 5*latency < float64(maxOfReadAndWriteMedian(&w.load.service))
}

// suspectedDeviceLatency returns the latency of the strongest suspect in ns, if that suspect is a disk or a link that
// explains at least the given share of the slowdown.
func (w *windowAnalysis) suspectedDeviceLatency(share float64) (ns float64, ok bool) {
	if !w.topSuspectIsIn(share, deviceCauses) || len(w.Suspects[0].Signals) == 0 {
		return 0, false
	}
	signal := w.Suspects[0].Signals[0]
	return signal.Now, signal.Unit == "ns"
}

// slowDeviceLatencyNanos is the latency, in ns, at or above which a disk or a link counts as slow under any load.
const slowDeviceLatencyNanos = 10e6

func formatPerSecond(v float64) string { return fmt.Sprintf("%.0f/s", v) }

// detectHotKey finds a key with a large share of the requests that is slower than the other keys, or whose share rose
// with the slowdown.
func (w *windowAnalysis) detectHotKey() *run.Suspect {
	now := w.load
	if w.baselineLoad != nil {
		now = w.measureLoad(w.onsetPeriod())
	}
	key, count := now.keys.mostFrequent()
	share := count / max(now.offered, 1)
	before := 0.0
	if count < minSampleOps || share < 0.15 || w.topSuspectIsIn(0.3, outageCauses) {
		return nil
	}
	if w.baselineLoad != nil {
		_, count := w.baselineLoad.keys.mostFrequent()
		before = count / w.baselineLoad.offered
		if share < before+0.15 || share < 1.5*before {
			return nil
		}
	}
	hot, others := w.serviceTimes(key)
	slower := others > 0 && hot >= 2*others
	// rose is true if the key's share rose with the slowdown while the request rate did not.
	shareRose := w.baselineLoad != nil && now.rate(now.offered) < 1.5*w.baselineLoad.rate(w.baselineLoad.offered)
	confidence := confidenceLikely
	switch {
	case slower:
	case shareRose && !w.topSuspectIsIn(0.5, externalCauses, []string{run.CulpritNetwork}),
		share > 0.5 && w.baselineLoad == nil && w.topSuspectIsIn(0.3, []string{run.CulpritLocks}) && others == 0:
		confidence = confidencePossible
	default:
		return nil
	}
	text := fmt.Sprintf("key %.60s had %.0f %% of the requests", key, 100*share)
	if w.baselineLoad != nil {
		text += fmt.Sprintf(" (the top key in the baseline: %.0f %%)", 100*before)
	}
	s := w.newSuspect(run.CulpritHotKey, confidence, w.latencyShareOfLoad(), text)
	if slower && w.baselineLoad == nil {
		*s.Share = max(*s.Share, share*(1-float64(others)/float64(hot)))
	}
	if slower {
		s.Evidence = append(s.Evidence, fmt.Sprintf("its median service time was %s, that of other keys %s",
			quantity.Time(hot), quantity.Time(others)))
	}
	if w.baselineLoad != nil {
		addSignal(s, "share of the top key", "share", before, share, "requests for one key are served one at a time")
	}
	return s
}

// serviceTimes returns the median service time, in ns, of the given key and of all other keys. It compares the reads or
// the writes, whichever differ more. Service time excludes the wait for a free client, which affects all keys alike.
// Both results are 0 if there are too few operations.
func (w *windowAnalysis) serviceTimes(key string) (hot, others int64) {
	var ofKey, ofOthers [2]stats.Hist
	for op := range w.table.During(w.Start, w.End) {
		if !w.Contains(op.Due) || op.Outcome == history.Fail {
			continue
		}
		into := &ofOthers
		if op.Key == key {
			into = &ofKey
		}
		into[readWriteIndex(op)].Record(op.Return - op.Call)
	}
	for class := range ofKey {
		a, b := ofKey[class].Quantile(0.5), ofOthers[class].Quantile(0.5)
		if ofKey[class].N() >= minSampleOps && ofOthers[class].N() >= minSampleOps/2 &&
			(others == 0 || a-b > hot-others) {
			hot = a
			others = b
		}
	}
	return hot, others
}

// Thresholds for the size of a value, in bytes.
const (
	notableValueBytes = 8 << 10  // Values of this size can slow down a store whose values were smaller before.
	largeValueBytes   = 64 << 10 // Values of this size cost more than a request's fixed overhead in any store.
)

// detectValueGrowth finds writes that became much larger with the slowdown.
func (w *windowAnalysis) detectValueGrowth() *run.Suspect {
	if w.baselineLoad == nil || w.topSuspectIsIn(0.3, outageCauses) {
		return nil
	}
	onset := w.onsetPeriod()
	now := w.valueSizes().during(onset)
	before := cmp.Or(w.valueSizes().during(w.Baseline...).mean(), float64(w.events().valueSize))
	subject := "size"
	source := "the size of the values that the clients sent"
	confidence := confidenceLikely
	if len(w.valueSizes()) == 0 {
		now, before = w.estimateWriteSizes(onset)
		subject = "estimated size"
		source = "received from clients, then replicated and synced"
		confidence = confidencePossible
	}
	size := now.mean()
	if now.writes < minSampleOps/2 || size < notableValueBytes || size < 4*before {
		return nil
	}
	s := w.newSuspect(run.CulpritLargeValues, confidence, w.latencyShareOfLoad(), fmt.Sprintf(
		"the %s of a write rose from %s to %s (%s/s)", subject, formatBytes(before), formatBytes(size),
		formatBytes(now.bytes/onset.Seconds())))
	return addSignal(s, "bytes per write", "bytes", before, size, source)
}

// estimateWriteSizes estimates the writes of the onset period, and the size of a write in the baseline, from byte
// counters. now is empty if the estimate is not reliable. The nodes must have written at least half as many bytes as
// they received, which rules out unrelated traffic.
func (w *windowAnalysis) estimateWriteSizes(onset run.Span) (now sizeSum, before float64) {
	m := w.metrics()
	load := w.measureLoad(onset)
	// Count the writes that were due or those that were sent, whichever is more. Few writes are sent during a stall,
	// and few are due while its queue drains, so either count alone could inflate the size.
	now = sizeSum{writes: max(load.writes, load.writesSent), bytes: w.estimatedWriteBytes(onset)}
	if load.writes < minSampleOps/2 || m.counterIncrease(writtenBytesMetric, onset) < now.bytes/2 {
		return sizeSum{}, 0
	}
	// If the baseline had hardly any writes, the values may always have been this large and only the share of writes
	// rose. Require larger values in that case.
	if w.baselineLoad.writes < minSampleOps/2 && now.mean() < largeValueBytes/2 {
		return sizeSum{}, 0
	}
	return now, m.counterIncrease(clientBytesMetric, w.Baseline...) / max(w.baselineLoad.writes, 1)
}

// detectLargeValues finds values that were large from the start, unless a fixed link delay explains the latency.
func (w *windowAnalysis) detectLargeValues() *run.Suspect {
	// changed is true if a resource became slower while the values stayed the same size.
	resourceSlowed := w.baselineLoad != nil && len(w.Suspects) > 0
	if resourceSlowed || w.topSuspectIsIn(0.3, outageCauses, externalCauses) ||
		w.topSuspectIsIn(0.5, []string{run.CulpritLocks}) {
		return nil
	}
	size := float64(w.events().valueSize)
	// Estimate the value size for an external load tool, which does not report it.
	if size == 0 && w.load.writes >= minSampleOps {
		size = w.estimatedWriteBytes(w.Span) / w.load.writes
	}
	if size < largeValueBytes {
		return nil
	}
	fixed := 2 * w.metrics().linkDelay() / float64(max(maxOfReadAndWriteMedian(&w.load.latency), 1))
	if fixed > 0.25 {
		return nil
	}
	s := w.newSuspect(run.CulpritLargeValues, confidencePossible, w.latencyShareOfLoad(),
		fmt.Sprintf("values had %s each, %s/s in all",
			formatBytes(size), formatBytes(size*w.load.rate(w.load.offered))))
	// If no single resource is suspected, attribute all latency to the value size except the link delay, which does not
	// depend on that size.
	if len(w.Suspects) == 0 {
		*s.Share = 1 - fixed
	}
	return s
}

func formatBytes(v float64) string {
	switch {
	case v >= 1<<20:
		return quantity.ThreeDigits(v/(1<<20)) + "MiB"
	case v >= 1<<10:
		return quantity.ThreeDigits(v/(1<<10)) + "KiB"
	}
	return fmt.Sprintf("%.0fB", v)
}

package causes

import (
	"cmp"
	"fmt"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// onsetPeriod returns the first part of the window, in which a change in the load that caused the slowdown is visible.
// In the later part, the load may be back to normal while the queue drains.
func (w *windowAnalysis) onsetPeriod() run.Span {
	return run.Span{Start: w.Start, End: w.Start + min(w.Length(), max(w.Length()/2, second))}
}

// minGrowth is the factor by which a rate or a share must rise to count as changed.
const minGrowth = 1.5

// findOverload finds more requests than in the baseline or, without a baseline, more than the store serves. A store
// that falls behind at a rate that it served before has lost capacity, which is not overload.
func (w *windowAnalysis) findOverload() *Trigger {
	now, base := w.load, w.baselineLoad
	if w.events().closedLoop || now.offered < 5*minSampleOps {
		return nil
	}

	t := w.newTrigger(run.CulpritOverload, []run.State{run.Queued, run.OnCPU, run.InDisk})
	var text string
	switch onset := w.measureLoad(w.onsetPeriod()); {
	case base == nil && now.hasBacklog() && now.served > 0:
		text = formatPerSecond(now.rate(now.offered)) + " were offered"
	case base == nil:
		return nil
	case onset.rate(onset.offered) >= minGrowth*base.rate(base.offered) && onset.peakRate > 1.15*base.peakRate:
		before := base.rate(base.offered)
		text = fmt.Sprintf("offered load rose from %s to %s", formatPerSecond(before), formatPerSecond(onset.peakRate))
		t.addSignal("offered load", "per_s", before, onset.peakRate, "requests that were due, at the peak")
	case now.hasBacklog() && now.served > 0 && now.sentRate() >= minGrowth*base.sentRate() && now.retries > 0:
		text = fmt.Sprintf("retries raised the load from %s to %s",
			formatPerSecond(base.sentRate()), formatPerSecond(now.sentRate()))
		t.addSignal("requests sent", "per_s", base.sentRate(), now.sentRate(), "first attempts and retries")
	default:
		return nil
	}

	t.Evidence = []string{text + "; " + formatPerSecond(now.rate(now.served)) + " were served"}
	if n := w.events().dropped; n > 0 {
		t.Evidence = append(t.Evidence, fmt.Sprintf("%d more requests of the run found the clients' queue full", n))
	}

	if w.CPUsAreBusy {
		t.States = busyStates
		return t
	}
	t.Confidence = confidencePossible
	if now.hasBacklog() {
		t.States = append(t.States, run.Unexplained)
	}
	return t
}

func formatPerSecond(v float64) string { return fmt.Sprintf("%.0f/s", v) }

// findHotKey finds a key whose share of the requests rose with the slowdown. Without a baseline, the key must be slower
// than the others, or be the only one.
func (w *windowAnalysis) findHotKey() *Trigger {
	const minHotShare = 0.15
	now := w.measureLoad(w.onsetPeriod())
	key, count := now.keys.mostFrequent()
	share, before := count/max(now.offered, 1), 0.0
	if w.baselineLoad != nil {
		_, count := w.baselineLoad.keys.mostFrequent()
		before = count / w.baselineLoad.offered
	}
	if count < 2*minSampleOps || share < max(before+minHotShare, minGrowth*before) {
		return nil
	}

	states := []run.State{run.OnLocks, run.Queued, run.OnDownstream, run.InDisk, run.Unexplained}
	t := w.newTrigger(run.CulpritHotKey, states, fmt.Sprintf("key %.60s had %.0f %% of the requests", key, 100*share))
	if w.baselineLoad != nil {
		t.Evidence[0] += fmt.Sprintf(" (the top key in the baseline: %.0f %%)", 100*before)
		t.addSignal("share of the top key", "share", before, share, "requests for one key are served one at a time")
	}

	switch hot, others := w.serviceTimes(key); {
	case others > 0 && hot >= 2*others:
		t.Evidence = append(t.Evidence, fmt.Sprintf("its median service time was %s, that of other keys %s",
			quantity.Time(hot), quantity.Time(others)))
	case w.baselineLoad != nil:
		t.Confidence = confidencePossible
	case others == 0:
		t.Confidence = confidencePossible
		t.States = []run.State{run.OnLocks}
	default:
		return nil
	}
	return t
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

// maxNSPerByte is the most time that a healthy store with idle CPUs takes for a byte of a value. It equals 5 MB/s.
const maxNSPerByte = 200

// findLargeValues finds writes that became much larger with the slowdown or, without a baseline, are very large.
func (w *windowAnalysis) findLargeValues() *Trigger {
	t := w.newTrigger(run.CulpritLargeValues, busyStates)
	t.AddsWork = true
	subject := "size"
	size := w.valueSizes().meanDuring(w.onsetPeriod())
	before := cmp.Or(w.valueSizes().meanDuring(w.Baseline), float64(w.events().valueSize))

	if len(w.valueSizes()) == 0 { // a load tool does not report its sizes
		subject = "estimated size"
		t.Confidence = confidencePossible
		size = w.load.bytesPerWrite(w.StoredRate)
		before = w.baselineLoad.bytesPerWrite(w.BaselineStoredRate)
	}

	switch canCompare := w.baselineLoad != nil && before > 0; {
	case !canCompare && size >= largeValueBytes:
		t.Confidence = confidencePossible
		t.Evidence = []string{fmt.Sprintf("the %s of a write was %s", subject, quantity.Bytes(size))}
	case canCompare && size >= max(notableValueBytes, 4*before):
		t.Evidence = []string{
			fmt.Sprintf("the %s of a write rose from %s to %s", subject, quantity.Bytes(before), quantity.Bytes(size)),
		}
		t.addSignal("bytes per write", "bytes", before, size, "each byte is replicated and synced")
	default:
		return nil
	}

	if !w.CPUsAreBusy {
		t.MaxWait = size * maxNSPerByte
	}
	return t
}

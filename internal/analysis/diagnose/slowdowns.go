package diagnose

import (
	"math"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// slowPeriods returns the periods in which client latency was higher than usual, regardless of node metrics. In severe
// periods the mean latency was much higher, or most requests failed. In moderate periods the median was somewhat
// higher, or unusually many requests were very late.
func (o *Observations) slowPeriods() (severe, moderate []run.Span) {
	numWindows := int((o.end-o.start-scanWindow)/scanStep) + 1
	if numWindows < 1 {
		return nil, nil
	}
	mean := make([]float64, numWindows)
	late := make([]float64, numWindows)
	failed := make([]bool, numWindows)
	limit := o.lateThresholds()
	for i := range mean {
		from := o.start + int64(i)*scanStep
		ops := o.opsDue(run.Span{Start: from, End: from + scanWindow})
		failed[i] = mostlyFailed(ops)
		for j := range ops {
			took := float64(ops[j].latency())
			mean[i] += took / float64(len(ops))
			if took > limit[ops[j].class()] {
				late[i]++
			}
		}
	}
	withRequests := slices.DeleteFunc(slices.Clone(mean), func(latency float64) bool { return latency == 0 })
	usual := min(stats.UpperQuantile(withRequests, 0.35), 2*lowestSustainedLatency(mean))
	lateNearby := make([]float64, numWindows) // number of late requests in and around each scan window
	for i := range late {
		for j := max(0, i-lateCountRadius); j <= min(numWindows-1, i+lateCountRadius); j += 2 {
			lateNearby[i] += late[j]
		}
	}
	typicalLate := stats.UpperQuantile(lateNearby, 0.5)
	mild := o.mildlySlowWindows(numWindows)
	severe = o.spansWhere(numWindows,
		func(i int) bool { return failed[i] || mean[i] >= max(3*usual, usual+2*minAddedWait) })
	moderate = o.spansWhere(numWindows, func(i int) bool {
		return mild[i] || (late[i] > 0 && lateNearby[i] >= typicalLate+4*math.Sqrt(typicalLate+1)+2)
	})
	return o.extendWhileMildlySlow(severe, mild), moderate
}

// idlePeriods returns the long pauses between requests, as when a test waits. They cannot serve as a baseline.
func (o *Observations) idlePeriods() (idle []run.Span) {
	const minPause, minMissingRequests = int64(1e9), 20
	meanGap := (o.end - o.start) / int64(max(len(o.ops), 1))
	for i := 1; i < len(o.ops); i++ {
		pause := run.Span{Start: o.ops[i-1].due, End: o.ops[i].due}
		if pause.Length() >= max(minPause, minMissingRequests*meanGap) {
			idle = append(idle, pause)
		}
	}
	return idle
}

// lowestSustainedLatency returns the latency of the fastest two seconds, given the mean latency of each scan window. It
// takes the median of the windows in those two seconds. The result serves as the baseline if a run was slow for most of
// its time.
func lowestSustainedLatency(means []float64) float64 {
	const n = int(2e9 / scanStep)
	lowest := math.Inf(1)
	for i := 0; i+n <= len(means); i++ {
		if !slices.Contains(means[i:i+n], 0) {
			lowest = min(lowest, median(means[i:i+n]))
		}
	}
	return lowest
}

// typicalLatencyRadius is the number of scan windows on each side of a window that define its typical latency. The
// reference is local because a host's speed drifts.
const typicalLatencyRadius = 80

// extendWhileMildlySlow extends each span for as long as the following scan windows are mildly slow, and joins spans
// that then overlap.
func (o *Observations) extendWhileMildlySlow(times []run.Span, mild []bool) []run.Span {
	for k := range times {
		for i := int((times[k].End - o.start) / scanStep); i < len(mild) && mild[i]; i++ {
			times[k].End += scanStep
		}
	}
	return unionSpans(times)
}

// mostlyFailed reports whether most reads or most writes failed or got no response. Such a period never counts as a
// baseline, however long it lasts.
func mostlyFailed(ops []packedOp) bool {
	var all, failed [2]int
	for i := range ops {
		c := ops[i].class()
		all[c]++
		failed[c] += btoi(!ops[i].hasFlag(flagOK))
	}
	return slices.ContainsFunc([]int{0, 1},
		func(c int) bool { return all[c] >= minQuantileOps/4 && failed[c] > all[c]/2 })
}

// spansWhere returns the union of the scan windows whose index satisfies match.
func (o *Observations) spansWhere(numWindows int, match func(int) bool) (out []run.Span) {
	for i := range numWindows {
		if from := o.start + int64(i)*scanStep; match(i) {
			out = append(out, run.Span{Start: from, End: from + scanWindow})
		}
	}
	return unionSpans(out)
}

// fastPeriodAfterStall returns the gap between the first two slow periods. It reports whether the first is short enough
// to be noise, the second is not, and the gap is long enough for a baseline.
func fastPeriodAfterStall(slow []run.Span) (gap run.Span, ok bool) {
	if len(slow) < 2 || slow[0].Length() > maxNoiseDuration || slow[1].Length() <= maxNoiseDuration {
		return run.Span{}, false
	}
	gap = run.Span{Start: slow[0].End, End: slow[1].Start}
	return gap, gap.Length() >= minStatsWindow
}

// mergeAndDropShort merges sorted spans that are less than gap apart, and then drops the short ones.
func mergeAndDropShort(all []run.Span, gap int64) (out []run.Span) {
	for _, s := range all {
		if n := len(out); n > 0 && s.Start-out[n-1].End < gap {
			out[n-1].End = s.End
		} else {
			out = append(out, s)
		}
	}
	return slices.DeleteFunc(out, func(s run.Span) bool { return s.Length() < minEpisodeLength+2*scanStep })
}

// lateCountRadius is the number of scan windows on each side of a window over which very slow requests are counted.
// They are too rare to count in a single window.
const lateCountRadius = 4

// lateThresholds returns the latencies above which a read and a write count as very late: three times the typical 95th
// percentile.
func (o *Observations) lateThresholds() (out [2]float64) {
	var p95s [2][]float64
	for at := o.start; at+2*scanWindow <= o.end; at += 2 * scanWindow {
		for c, v := range o.latencies(o.opsDue(run.Span{Start: at, End: at + 2*scanWindow})) {
			if len(v) >= minQuantileOps {
				p95s[c] = append(p95s[c], nthSmallest(v, int(0.95*float64(len(v)))))
			}
		}
	}
	for c := range out {
		out[c] = 3 * stats.UpperQuantile(p95s[c], 0.35)
		if math.IsNaN(out[c]) {
			out[c] = math.Inf(1)
		}
	}
	return out
}

// mildlySlowWindows reports, for each scan window, whether the median latency of reads or writes was higher than in
// most of the surrounding time, by more than its normal variation.
func (o *Observations) mildlySlowWindows(numWindows int) []bool {
	out := make([]bool, numWindows)
	var logs [2][]float64
	for i := range numWindows {
		from := o.start + int64(i)*scanStep
		for c, p50 := range o.medianLatencies(run.Span{Start: from - scanWindow, End: from + 2*scanWindow}) {
			logs[c] = append(logs[c], math.Log(p50))
		}
	}
	for _, typical := range logs {
		for i, current := range typical {
			near := slices.DeleteFunc(slices.Clone(typical[max(0, i-typicalLatencyRadius):min(numWindows, i+typicalLatencyRadius)]),
				math.IsNaN)
			// Use a quantile below the median, because a fault may be active for most of the time.
			usual := stats.UpperQuantile(near, 0.35)
			// Estimate the standard deviation from two quantiles, assuming a normal distribution.
			spread := (usual - stats.UpperQuantile(near, 0.1)) / 0.9
			out[i] = out[i] || current-usual > max(math.Log(1+minImpact), 4*spread)
		}
	}
	return out
}

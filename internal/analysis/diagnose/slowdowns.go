package diagnose

import (
	"math"
	"slices"

	"brownout/internal/stats"
)

// slowPeriods returns the periods in which client latency was higher than usual, regardless of node metrics. In severe
// periods the mean latency was much higher, or most requests failed. In moderate periods the median was somewhat
// higher, or unusually many requests were very late.
func (o *Observed) slowPeriods() (much, some []span) {
	looks := int((o.end-o.start-lookFor)/lookEvery) + 1
	if looks < 1 {
		return nil, nil
	}
	mean := make([]float64, looks)
	late := make([]float64, looks)
	none := make([]bool, looks)
	limit := o.lateness()
	for i := range mean {
		from := o.start + int64(i)*lookEvery
		ops := o.due(span{from, from + lookFor})
		none[i] = notServed(ops)
		for j := range ops {
			took := float64(ops[j].took())
			mean[i] += took / float64(len(ops))
			if took > limit[ops[j].class()] {
				late[i]++
			}
		}
	}
	usual := min(stats.UpperQuantile(mean, 0.35), 2*fastest(mean))
	around := make([]float64, looks) // number of late requests in and around each scan window
	for i := range late {
		for j := max(0, i-lateLooks); j <= min(looks-1, i+lateLooks); j += 2 {
			around[i] += late[j]
		}
	}
	often := stats.UpperQuantile(around, 0.5)
	mild := o.mild(looks)
	much = o.when(looks, func(i int) bool { return none[i] || mean[i] >= max(3*usual, usual+2*leastWait) })
	some = o.when(looks, func(i int) bool {
		return mild[i] || late[i] > 0 && around[i] >= often+4*math.Sqrt(often+1)+2
	})
	return o.throughout(much, mild), some
}

// fastestLevel returns the lowest median of the scan windows' mean latencies over any two seconds. It serves as the
// baseline if a run was slow for most of its time.
func fastest(means []float64) float64 {
	const n = int(2e9 / lookEvery)
	least := math.Inf(1)
	for i := 0; i+n <= len(means); i++ {
		if !slices.Contains(means[i:i+n], 0) {
			least = min(least, median(means[i:i+n]))
		}
	}
	return least
}

// driftWindows is the number of scan windows on each side of a window that define its typical latency. The reference is
// local because a host's speed drifts.
const nearLooks = 80

// extendWhileMild extends each span for as long as the following scan windows are mildly slow, and joins spans that
// then overlap.
func (o *Observed) throughout(times []span, mild []bool) []span {
	for k := range times {
		for i := int((times[k].to - o.start) / lookEvery); i < len(mild) && mild[i]; i++ {
			times[k].to += lookEvery
		}
	}
	return union(times)
}

// mostlyFailed reports whether most reads or most writes failed or got no response. Such a period never counts as a
// baseline, however long it lasts.
func notServed(ops []op) bool {
	var all, none [2]int
	for i := range ops {
		c := ops[i].class()
		all[c]++
		none[c] += btoi(!ops[i].is(isOK))
	}
	return slices.ContainsFunc([]int{0, 1}, func(c int) bool { return all[c] >= fewest/4 && none[c] > all[c]/2 })
}

// spansWhere returns the union of the scan windows whose index satisfies match.
func (o *Observed) when(looks int, so func(int) bool) (out []span) {
	for i := range looks {
		if from := o.start + int64(i)*lookEvery; so(i) {
			out = append(out, span{from, from + lookFor})
		}
	}
	return union(out)
}

// mergeAndDropShort merges sorted spans that are less than gap apart, and then drops the short ones.
func lasting(all []span, gap int64) (out []span) {
	for _, s := range all {
		if n := len(out); n > 0 && s.from-out[n-1].to < gap {
			out[n-1].to = s.to
		} else {
			out = append(out, s)
		}
	}
	return slices.DeleteFunc(out, func(s span) bool { return s.length() < shortTime+2*lookEvery })
}

// lateCountRadius is the number of scan windows on each side of a window over which late requests are counted, because
// they are rare.
const lateLooks = 4

// lateThresholds returns the latencies above which a read and a write count as very late: three times the typical 95th
// percentile.
func (o *Observed) lateness() (out [2]float64) {
	var most [2][]float64
	for at := o.start; at+2*lookFor <= o.end; at += 2 * lookFor {
		for c, v := range o.latencies(o.due(span{at, at + 2*lookFor})) {
			if len(v) >= fewest {
				most[c] = append(most[c], ranked(v, int(0.95*float64(len(v)))))
			}
		}
	}
	for c := range out {
		out[c] = 3 * stats.UpperQuantile(most[c], 0.35)
		if math.IsNaN(out[c]) {
			out[c] = math.Inf(1)
		}
	}
	return out
}

// mildlySlowWindows reports, for each scan window, whether the median latency of reads or writes was higher than in
// most of the surrounding time, by more than its normal variation.
func (o *Observed) mild(looks int) []bool {
	out := make([]bool, looks)
	var logs [2][]float64
	for i := range looks {
		from := o.start + int64(i)*lookEvery
		for c, p50 := range o.medians(span{from - lookFor, from + 2*lookFor}) {
			logs[c] = append(logs[c], math.Log(p50))
		}
	}
	for _, typical := range logs {
		for i, is := range typical {
			near := slices.DeleteFunc(slices.Clone(typical[max(0, i-nearLooks):min(looks, i+nearLooks)]), math.IsNaN)
			// below the median, because a fault may be active for most of the time
			usual := stats.UpperQuantile(near, 0.35)
			// estimates the standard deviation, assuming a normal distribution
			spread := (usual - stats.UpperQuantile(near, 0.1)) / 0.9
			out[i] = out[i] || is-usual > max(math.Log(1+leastImpact), 4*spread)
		}
	}
	return out
}

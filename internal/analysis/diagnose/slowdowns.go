package diagnose

import (
	"math"
	"slices"

	"brownout/internal/stats"
)

// slowPeriods are the times in which clients waited longer than usual, whatever the nodes say: much longer on
// average; and in others somewhat longer for a while, or more of them than usual for very long.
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
	around := make([]float64, looks) // so many were late in and around a look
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

// fastest is the lowest median of the looks' means over two seconds. It stands for the baseline if a run was slow for
// most of its time.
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

// nearLooks is how many looks on either side of one say what is usual there, since a host's speed drifts.
const nearLooks = 80

// throughout lets times go on for as long as looks are still mildly slow, and joins those that then meet.
func (o *Observed) throughout(times []span, mild []bool) []span {
	for k := range times {
		for i := int((times[k].to - o.start) / lookEvery); i < len(mild) && mild[i]; i++ {
			times[k].to += lookEvery
		}
	}
	return union(times)
}

// notServed reports whether most reads or most writes failed or got no answer: that is never usual, however long
// it lasts.
func notServed(ops []op) bool {
	var all, none [2]int
	for i := range ops {
		c := ops[i].class()
		all[c]++
		none[c] += btoi(!ops[i].is(isOK))
	}
	return slices.ContainsFunc([]int{0, 1}, func(c int) bool { return all[c] >= fewest/4 && none[c] > all[c]/2 })
}

// when returns the periods in which looks are so.
func (o *Observed) when(looks int, so func(int) bool) (out []span) {
	for i := range looks {
		if from := o.start + int64(i)*lookEvery; so(i) {
			out = append(out, span{from, from + lookFor})
		}
	}
	return union(out)
}

// lasting joins ascending periods over gaps, and drops the short ones.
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

// lateLooks is how many looks before and after one count with it for what is rare.
const lateLooks = 4

// lateness is how long a read and a write take that are very late: three times what nineteen of
// twenty usually take at most.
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

// mild reports for each look whether typical reads or writes took longer by then than in most of the time
// around it, by more than they vary.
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
			usual := stats.UpperQuantile(near, 0.35)                 // there may be a culprit at work for most of the time
			spread := (usual - stats.UpperQuantile(near, 0.1)) / 0.9 // a standard deviation, by the normal distribution
			out[i] = out[i] || is-usual > max(math.Log(1+leastImpact), 4*spread)
		}
	}
	return out
}

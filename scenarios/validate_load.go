package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/workload"
)

// combinedLoadProblem returns a problem at the given field of load entry i. It is for errors that result from the
// combination of that entry with other entries.
func combinedLoadProblem(i int, field, hint, format string, a ...any) []problem {
	return []problem{{
		path: fmt.Sprintf("timeline.load[%d].%s", i, field), msg: fmt.Sprintf(format, a...), hint: hint,
		dependsOn: []string{"timeline.load", "workload"},
	}}
}

// validateOverlappingLoad checks that the request rate stays within its limits where load entries overlap, in which
// case their rate factors multiply. It checks only the times at which an entry starts or ends, because the rate peaks
// at these times. Repetitions do not overlap.
func (s *Scenario) validateOverlappingLoad() []problem {
	entries := s.Timeline.Load
	var order []int // indexes of the entries, in the order in which they apply
	var edges []time.Duration
	for i, e := range entries {
		order = append(order, i)
		edges = append(edges, e.At, e.At+e.For)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(entries[a].At, entries[b].At) })
	slices.Sort(edges)
	for _, at := range slices.Compact(edges) {
		rate := quantity.Rate{PerS: s.Workload.Load.Rate, OfMax: s.Workload.Load.OfMax}
		var active []int
		excess := func() bool { return rate.PerS > maxRate || rate.OfMax > maxPercentOfPeak }
		// offenders lists the overlapping entries that together raise the rate above its limit. It is reset if a later
		// entry lowers the rate again.
		var offenders []int
		var reached quantity.Rate
		for _, i := range order {
			if e := &entries[i]; e.At <= at && at < e.At+e.For {
				active = append(active, i)
				rate = e.peakRate(rate)
				if !excess() {
					offenders = nil
				} else if offenders == nil {
					offenders = active
					reached = rate
				}
				// Stop at an extremely high rate, because applying further entries to it would cause rounding errors.
				if rate.PerS > maxRate*maxRate {
					break
				}
			}
		}
		if offenders != nil && len(active) > 1 {
			return excessiveRateProblem(offenders, reached)
		}
	}
	return nil
}

// peakRate returns the highest request rate during the entry. base is the rate that would apply without the entry.
func (e *LoadEntry) peakRate(base quantity.Rate) quantity.Rate {
	full := base
	switch {
	case e.Factor > 0:
		full = quantity.Rate{PerS: base.PerS * e.Factor, OfMax: base.OfMax * e.Factor}
	case e.Rate > 0 || e.OfMax > 0 || e.Idle:
		full = quantity.Rate{PerS: e.Rate, OfMax: e.OfMax}
	}
	if e.Profile != nil {
		return quantity.Rate{PerS: max(full.PerS, base.PerS), OfMax: max(full.OfMax, base.OfMax)}
	}
	return full
}

// excessiveRateProblem returns the problem for the overlapping load entries with the given indexes, which together
// reach a rate that is too high.
func excessiveRateProblem(entries []int, rate quantity.Rate) []problem {
	last := entries[len(entries)-1]
	var ids []string
	for _, i := range entries[:len(entries)-1] {
		ids = append(ids, loadEntryID(i))
	}
	subject := loadEntryID(last) + " makes"
	if ids != nil {
		subject = strings.Join(ids, ", ") + " and " + loadEntryID(last) + " overlap and make"
	}
	const hint = "factors of overlapping entries multiply; lower one, or write an absolute rate"
	if rate.PerS > maxRate {
		return combinedLoadProblem(last, "rate", hint, "%s %s; at most %s",
			subject, quantity.PerSecond(rate.PerS), quantity.PerSecond(maxRate))
	}
	return combinedLoadProblem(last, "rate", hint, "%s %s of max; at most %d%%", subject, quantity.Percent(rate.OfMax),
		maxPercentOfPeak)
}

// validateZipfTableSize limits the total size of the load generator's tables for Zipf distributions. Each distinct
// exponent needs a table with one weight for each key.
func (s *Scenario) validateZipfTableSize() []problem {
	keys := s.Workload.Keys
	base, _ := keys.distributionParams()
	seen := map[float64]bool{0: true, base: true}
	for i, e := range s.Timeline.Load {
		exponent, _ := e.Keys.distributionParams()
		seen[exponent] = true
		if tables := int64(len(seen) - 1); tables*keys.Count > workload.MaxKeys {
			return combinedLoadProblem(i, "keys", "use an exponent again, or lower workload.keys.count",
				"%d different zipf exponents over %d keys; at most %d", tables, keys.Count, workload.MaxKeys/keys.Count)
		}
	}
	return nil
}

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

// entryProblem returns a problem that the load entry i has together with others.
func entryProblem(i int, field, hint, format string, a ...any) []problem {
	return []problem{{
		path: fmt.Sprintf("timeline.load[%d].%s", i, field), msg: fmt.Sprintf(format, a...), hint: hint,
		needs: []string{"timeline.load", "workload"},
	}}
}

// overlapProblems applies the limits of a rate to overlapping entries, whose factors multiply. The rate peaks where an
// entry starts or ends. Repetitions do not overlap.
func (s *Scenario) overlapProblems() []problem {
	entries := s.Timeline.Load
	var order []int // in which the entries apply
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
		excess := func() bool { return rate.PerS > maxRate || rate.OfMax > maxOfMax }
		var culprits []int // the entries up to the one from which the rate stays too high
		var reached quantity.Rate
		for _, i := range order {
			if e := &entries[i]; e.At <= at && at < e.At+e.For {
				active = append(active, i)
				rate = e.peak(rate)
				if !excess() {
					culprits = nil
				} else if culprits == nil {
					culprits = active
					reached = rate
				}
				if rate.PerS > maxRate*maxRate { // a later entry could not replace it without a rounding error
					break
				}
			}
		}
		if culprits != nil && len(active) > 1 {
			return overlapProblem(culprits, reached)
		}
	}
	return nil
}

// peak returns the highest rate that the entry makes of the rate below it.
func (e *LoadEntry) peak(below quantity.Rate) quantity.Rate {
	full := below
	switch {
	case e.Factor > 0:
		full = quantity.Rate{PerS: below.PerS * e.Factor, OfMax: below.OfMax * e.Factor}
	case e.Rate > 0 || e.OfMax > 0 || e.Idle:
		full = quantity.Rate{PerS: e.Rate, OfMax: e.OfMax}
	}
	if e.Profile != nil {
		return quantity.Rate{PerS: max(full.PerS, below.PerS), OfMax: max(full.OfMax, below.OfMax)}
	}
	return full
}

func overlapProblem(entries []int, rate quantity.Rate) []problem {
	last := entries[len(entries)-1]
	var ids []string
	for _, i := range entries[:len(entries)-1] {
		ids = append(ids, loadID(i))
	}
	subject := loadID(last) + " makes"
	if ids != nil {
		subject = strings.Join(ids, ", ") + " and " + loadID(last) + " overlap and make"
	}
	const hint = "factors of overlapping entries multiply; lower one, or write an absolute rate"
	if rate.PerS > maxRate {
		return entryProblem(last, "rate", hint, "%s %s; at most %s",
			subject, quantity.PerSecond(rate.PerS), quantity.PerSecond(maxRate))
	}
	return entryProblem(last, "rate", hint, "%s %s of max; at most %d%%", subject, quantity.Percent(rate.OfMax), maxOfMax)
}

// zipfProblems bounds the tables of the load generator, which has one weight per key for each exponent.
func (s *Scenario) zipfProblems() []problem {
	keys := s.Workload.Keys
	base, _ := keys.parameters()
	seen := map[float64]bool{0: true, base: true}
	for i, e := range s.Timeline.Load {
		exponent, _ := e.Keys.parameters()
		seen[exponent] = true
		if tables := int64(len(seen) - 1); tables*keys.Count > workload.MaxKeys {
			return entryProblem(i, "keys", "use an exponent again, or lower workload.keys.count",
				"%d different zipf exponents over %d keys; at most %d", tables, keys.Count, workload.MaxKeys/keys.Count)
		}
	}
	return nil
}

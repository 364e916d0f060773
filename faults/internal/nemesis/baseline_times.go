package nemesis

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/selector"
)

// sortedIndexes returns the indexes of the faults, sorted by the time that key returns.
func sortedIndexes(fs []plan.Fault, key func(*plan.Fault) time.Duration) []int {
	all := make([]int, len(fs))
	for i := range all {
		all[i] = i
	}
	slices.SortStableFunc(all, func(a, b int) int { return cmp.Compare(key(&fs[a]), key(&fs[b])) })
	return all
}

// baselineTimes returns when each fault selects its nodes and takes its baseline. Normally that is shortly before the
// fault begins. The time is earlier if the baseline would otherwise include the effect of another fault that has ended
// by the fault's start.
func baselineTimes(fs []plan.Fault) []time.Duration {
	byEnd := sortedIndexes(fs, func(f *plan.Fault) time.Duration { return f.End })
	out := make([]time.Duration, len(fs))
	for i, f := range fs {
		at := f.Start - baselineLeadTime
		ended := sort.Search(len(fs), func(k int) bool { return fs[byEnd[k]].End > f.Start })
		// Visit the ended faults latest first: once the baseline has moved ahead of one fault, it may overlap an
		// earlier one.
		for _, j := range slices.Backward(byEnd[:ended]) {
			if g := &fs[j]; g.End <= at || f.When != nil {
				break
			} else if i != j && g.Start < at+baselineLeadTime && mayAffectMeter(f, *g) {
				at = g.Start - baselineLeadTime
			}
		}
		out[i] = at
	}
	return out
}

// mayAffectMeter reports whether the fault g might distort the measurement of the fault f. It compares the selectors of
// both faults, because their nodes are not selected yet.
func mayAffectMeter(f, g plan.Fault) bool {
	if plan.EffectsOf(f.Kind, nil).Any(plan.AltersPackets) {
		return false
	}
	if f.On != "" && g.On != "" && !dependsOnRoles(f) && !dependsOnRoles(g) {
		selectorF := selector.Parse(f.On)
		selectorG := selector.Parse(g.On)
		shared := slices.ContainsFunc(selectorF.Words, func(w selector.Word) bool { return selectorG.Has(w.Name) })
		if !shared && !selectorF.Has(selector.All) && !selectorG.Has(selector.All) {
			return false
		}
	}
	somewhere := fault.Site{Nodes: []string{"n"}, Links: []fault.Link{{From: "n", To: "client"}}}
	return meterIsAffectedBy(f.Kind, somewhere, g.Kind, somewhere)
}

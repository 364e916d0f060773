package html

import (
	"cmp"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// Bounds that keep the page of a long run small and legible.
const (
	maxListed = 40  // entries of a list of faults, actions, slowdowns or outages
	maxNamed  = 60  // bands and marks that have labels
	maxBands  = 500 // that are shaded separately
)

// shortlist returns at most maxListed items, those of the lowest rank, in their order, and the number of the others.
func shortlist[T any](items []T, rank func(T) int64) (kept []T, omitted int) {
	order := make([]int, len(items))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(rank(items[a]), rank(items[b])) })
	order = order[:min(len(order), maxListed)]
	slices.Sort(order)
	for _, i := range order {
		kept = append(kept, items[i])
	}
	return kept, len(items) - len(kept)
}

// entryRank puts a timeline's unverified entries first, then first repetitions, and then the slowest recoveries.
func entryRank(id string, verified bool, recovery int64) int64 {
	const first = -1 << 62
	switch {
	case !verified || recovery < 0:
		return first
	case plan.EntryID(id) == id:
		return first + 1
	}
	return -recovery
}

func faultRank(f run.Fault) int64 {
	return entryRank(f.ID, f.Bit == run.BitYes && f.Healed == run.HealedYes && !f.NotBack, f.Recovery)
}

// bands returns the periods of faults, load entries and actions. Many have no labels, and are merged where a chart
// could not separate them.
func bands(res run.Result, end int64) []Band {
	out := []Band{}
	add := func(start, end int64, text, id string) {
		if end > start {
			out = append(out, Band{seconds(start), seconds(end), text, id})
		}
	}
	for _, f := range res.Faults {
		add(f.Start, f.End, faultLabel(f), f.ID)
	}
	for _, e := range res.LoadEntries {
		add(e.Start, e.End, e.Label()+": "+e.Requested, e.ID)
	}
	for _, a := range res.Actions {
		add(a.Start, a.End, actionLabel(a), a.ID)
	}
	return thinBands(out, seconds(end))
}

func thinBands(all []Band, length float64) []Band {
	if len(all) <= maxNamed {
		return all
	}
	slices.SortFunc(all, func(a, b Band) int { return cmp.Compare(a.Start, b.Start) })
	var out []Band
	for _, b := range all {
		if k := len(out) - 1; k >= 0 && b.Start-out[k].End < length/maxBands/4 {
			out[k].End = max(out[k].End, b.End)
		} else {
			out = append(out, Band{Start: b.Start, End: b.End})
		}
	}
	return out
}

// thinMarks drops the marks that a repeated timeline causes, if there are many. The list of events has them.
func thinMarks(marks []Mark) []Mark {
	for _, kind := range []string{"exit", "leader"} {
		if len(marks) > maxNamed {
			marks = slices.DeleteFunc(marks, func(m Mark) bool { return m.Kind == kind })
		}
	}
	return marks
}

// thinLimits draws a limit that applies to many periods as one line over all of them, and drops as many deadlines.
func thinLimits(limits []bound) []bound {
	if len(limits) <= maxNamed {
		return limits
	}
	all := limits[0]
	for _, l := range limits {
		all.Start, all.End = min(all.Start, l.Start), max(all.End, l.End)
	}
	if all.Value == 0 {
		return nil
	}
	return []bound{all}
}

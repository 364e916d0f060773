package html

import (
	"cmp"
	"slices"
	"strings"

	"brownout/internal/run"
)

// Limits that keep the page of a long run small and legible.
const (
	maxListed   = 40 // maximum entries in a list of faults, actions, slowdowns or outages
	maxLabelled = 60 // the maximum number of time bands, or of marks, that get labels in a chart
	// unlabelled time bands are merged if their gap is below a quarter of the chart's length / maxBands
	maxBands = 500
)

// keepMostImportant returns the maxListed items of lowest rank in their original order, and the number of omitted
// items.
func keepMostImportant[T any](items []T, rank func(T) int64) (kept []T, omitted int) {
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

// entryBands returns a time band for each fault, scheduled load change and operator action. If there are many,
// [simplifyBands] merges them.
func entryBands(res run.Result, end int64) []Band {
	out := []Band{}
	add := func(start, end int64, text, id, name string) {
		if end > start {
			out = append(out, Band{
				Start:     seconds(start),
				End:       seconds(end),
				Text:      text,
				Name:      strings.TrimSpace(id + " " + name),
				ShortText: id,
			})
		}
	}
	for _, f := range res.Faults {
		add(f.Start, f.End, faultLabel(f), f.ID, cmp.Or(f.Name, f.Kind))
	}
	for _, e := range res.LoadEntries {
		add(e.Start, e.End, e.Label()+": "+e.Requested, e.ID, cmp.Or(e.Name, e.Requested))
	}
	for _, a := range res.Actions {
		add(a.Start, a.End, actionLabel(a), a.ID, cmp.Or(a.Name, a.Kind))
	}
	return simplifyBands(out, seconds(end))
}

// simplifyBands returns its argument unchanged if there are at most maxLabelled bands. Otherwise it drops the labels
// and merges bands that are too close to distinguish in a chart that covers length seconds.
func simplifyBands(all []Band, length float64) []Band {
	if len(all) <= maxLabelled {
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

// dropExcessMarks drops the marks of node exits, and then those of leader changes, while there are more than
// maxLabelled marks. A repeated timeline can produce that many. The list of events still shows the dropped events.
func dropExcessMarks(marks []Mark) []Mark {
	for _, kind := range []string{"exit", "leader"} {
		if len(marks) > maxLabelled {
			marks = slices.DeleteFunc(marks, func(m Mark) bool { return m.Kind == kind })
		}
	}
	return marks
}

// simplifyLimits takes the threshold lines of one expectation, one for each period. If there are more than maxLabelled,
// it replaces them with a single line that spans all periods. If the lines are recovery deadlines, it drops them
// instead.
func simplifyLimits(limits []metricLimit) []metricLimit {
	if len(limits) <= maxLabelled {
		return limits
	}
	all := limits[0]
	for _, l := range limits {
		all.Start, all.End = min(all.Start, l.Start), max(all.End, l.End)
	}
	if all.Value == 0 {
		return nil
	}
	return []metricLimit{all}
}

package text

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// groupRepetitions groups items such as faults, so that all repetitions of one entry of the scenario's timeline are in
// one group. The groups are in order of first appearance.
func groupRepetitions[T any](all []T, id func(T) string) (groups [][]T) {
	groupIndex := map[string]int{}
	for _, e := range all {
		entry := plan.EntryID(id(e))
		if _, known := groupIndex[entry]; !known {
			groupIndex[entry] = len(groups)
			groups = append(groups, nil)
		}
		groups[groupIndex[entry]] = append(groups[groupIndex[entry]], e)
	}
	return groups
}

func faultID(f run.Fault) string { return f.ID }

// mergeRepetitions replaces the repetitions of each timeline entry with a single one: the first repetition that was not
// verified, or the first repetition if all were verified.
func mergeRepetitions(all []timelineEntry) (out []timelineEntry) {
	unverified := func(e timelineEntry) bool { return !e.isVerified() }
	for _, group := range groupRepetitions(all, func(e timelineEntry) string { return e.id }) {
		e := group[max(slices.IndexFunc(group, unverified), 0)]
		if n := len(group); n > 1 {
			e.label += fmt.Sprintf(" (%d of %d verified)", len(slices.DeleteFunc(group, unverified)), n)
		}
		out = append(out, e)
	}
	return out
}

// printTimeline prints the faults and the other timeline entries, each with its verification.
func (s *shortReport) printTimeline() {
	r := s.result
	r.Resources = mergeVerifiedResources(r.Resources)
	sections := timelineSections(r)

	var titles, folded []string
	for _, section := range sections {
		titles = append(titles, section.title)
	}
	if titles != nil && s.density < densityEssentialsOnly {
		s.WriteString(capitalize(strings.Join(titles, ", ")) + "\n")
	}

	for _, section := range sections {
		for _, e := range mergeRepetitions(section.entries) {
			if e.kind == "fault" || s.density < densityVerifiedOnOneLine || e.mark != run.EffectVerified {
				s.printEntry(e)
			} else if !slices.Contains(folded, e.shortName()) {
				folded = append(folded, e.shortName())
			}
		}
	}
	if folded != nil {
		s.printItem("yes", "verified: "+strings.Join(folded, ", "), oneRow)
	}
}

func (s *shortReport) printEntry(e timelineEntry) {
	if e.mark == unreachedLimit {
		s.printItem(unreachedLimit, e.label+": "+e.notes[0], unlimitedRows)
		return
	}
	if s.density >= densityOneLineEach && e.mark == run.EffectVerified {
		s.printItem("yes", joinNonEmpty(": ", e.label, e.notes[0]), oneRow)
		return
	}
	s.printItem(string(e.mark), joinNonEmpty(" ", e.label, e.timing), s.rowLimit(densityEssentialsOnly, 2))
	for i, note := range e.notes {
		if i == 0 || s.density < densityClippedNotes || e.mark != run.EffectVerified {
			s.printClippedNote(note, 3) // a probe's raw measurements can fill the screen; --details has them
		}
	}
}

// faultLocation describes where a fault was injected: its selector, followed by the selected nodes.
func faultLocation(f run.Fault) string {
	if links := f.Site().Links; links != nil {
		ends := describeLinkEnds(links)
		namesSameNodes := slices.Equal(wordsOf(f.Selector), wordsOf(ends))
		switch {
		case f.Selector == "all → all":
			return f.Selector
		case f.Selector == "" || namesSameNodes:
			return ends
		}
		return f.Selector + inParentheses(ends)
	}

	nodes := strings.Join(f.Nodes, ", ")
	if len(f.Nodes) > 3 {
		nodes = quantity.Plural(len(f.Nodes), "node")
	}
	switch {
	case strings.ContainsAny(f.Selector, "→|"):
		return f.Selector
	case f.Selector == "" || f.Selector == strings.Join(f.Nodes, ",") || f.Selector == nodes:
		return withLabel("on ", nodes)
	}
	return "on " + f.Selector + inParentheses(nodes)
}

// wordsOf returns the sorted names in a description of links.
func wordsOf(links string) []string {
	return slices.Sorted(strings.FieldsFuncSeq(links, func(r rune) bool { return strings.ContainsRune(" ,;|→↔", r) }))
}

// describeLinkEnds names the senders and receivers of links, as in "n1 → n2,n3" or "n1 ↔ n2,n3".
func describeLinkEnds(links []run.Link) string {
	var senders, receivers, farSide []string
	for _, l := range links {
		senders, receivers = append(senders, l.From), append(receivers, l.To)
		if l.From == links[0].From {
			farSide = append(farSide, l.To)
		}
	}
	slices.Sort(senders)
	slices.Sort(receivers)
	slices.Sort(farSide)
	senders, receivers = slices.Compact(senders), slices.Compact(receivers)
	if !slices.Equal(senders, receivers) {
		if slices.Contains(senders, selector.Client) && slices.Contains(receivers, selector.Client) {
			return describeClientLinksApart(links)
		}
		return strings.Join(senders, ",") + " → " + strings.Join(receivers, ",")
	}

	isFar := func(name string) bool { return slices.Contains(farSide, name) }
	nearSide := slices.DeleteFunc(senders, isFar)
	staysOnOneSide := func(l run.Link) bool { return isFar(l.From) == isFar(l.To) }
	if len(links) == 2*len(nearSide)*len(farSide) && !slices.ContainsFunc(links, staysOnOneSide) {
		return strings.Join(nearSide, ",") + " ↔ " + strings.Join(farSide, ",")
	}
	return quantity.Plural(len(links), "link") + " among " + strings.Join(receivers, ",")
}

// describeClientLinksApart names the links from the clients last, as in "n1 → client,n2,n3; client → n2,n3".
func describeClientLinksApart(links []run.Link) string {
	var fromNodes, fromClients []run.Link
	for _, l := range links {
		if l.From == selector.Client {
			fromClients = append(fromClients, l)
		} else {
			fromNodes = append(fromNodes, l)
		}
	}
	return describeLinkEnds(fromNodes) + "; " + describeLinkEnds(fromClients)
}

// unreachedLimitsNote returns a phrase such as "limit not reached: f1", or "".
func unreachedLimitsNote(faults []run.Fault) string {
	var ids []string
	for _, repetitions := range groupRepetitions(faults, faultID) {
		if !slices.ContainsFunc(repetitions, func(f run.Fault) bool { return !f.IsUnreachedLimit() }) {
			ids = append(ids, plan.EntryID(repetitions[0].ID))
		}
	}
	return withLabel("limit not reached: ", strings.Join(ids, ", "))
}

// FormatPlannedStart returns a fault's start time as the scenario specifies it, as in "(baseline + 7s)". It returns ""
// if the scenario specifies none, or the fault starts right after the baseline.
func FormatPlannedStart(f run.Fault) string {
	if f.At == nil || *f.At == 0 {
		return ""
	}
	return formatBaselineOffset(time.Duration(*f.At))
}

// formatBaselineOffset formats a time after the baseline. It rounds, because a random time has nanoseconds.
func formatBaselineOffset(d time.Duration) string {
	offset := quantity.Duration(d.Round(time.Millisecond))
	if d < time.Second {
		offset = FormatDuration(int64(d))
	}
	return "(baseline + " + offset + ")"
}

// NonDefaultParams returns the parameters of a fault that differ from their defaults. It always keeps the parameter
// "op" of a disk fault.
func NonDefaultParams(kind string, params map[string]any) map[string]any {
	chosen := maps.Clone(params)
	k, _ := plan.LookupKind(kind)
	for _, p := range k.Params {
		value := formatParamValue(p.Key(), params[p.Key()])
		if p.Name != "op" && (value == p.Default || value+"%" == p.Default) {
			delete(chosen, p.Key())
		}
	}
	return chosen
}

// formatParamValue formats a parameter's value as it is written in a scenario.
func formatParamValue(key string, v any) string {
	_, value, _ := strings.Cut(quantity.FormatParameter(key, v), " ")
	return strings.ReplaceAll(value, " ", "")
}

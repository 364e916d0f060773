package text

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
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

// A timelineEntry is a fault, load change, action, mitigation or resource limit in the short form of a result.
type timelineEntry struct {
	id string
	// verified is whether a probe verified that the entry took effect.
	verified run.Bit
	label    string
	timing   string
	notes    []string // lines printed below the entry; the first line is the measurement
}

// mergeRepetitions replaces the repetitions of each timeline entry with a single one: the first repetition that was not
// verified, or the first repetition if all were verified.
func mergeRepetitions(all []timelineEntry) (out []timelineEntry) {
	unverified := func(e timelineEntry) bool { return e.verified != run.EffectVerified && e.verified != unreachedLimit }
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
	var faults []timelineEntry
	for _, f := range s.result.Faults {
		faults = append(faults, newFaultEntry(f))
	}
	others := nonFaultEntries(s.result)
	if heading := timelineHeading(s.result); heading != "" && s.density < densityEssentialsOnly {
		s.WriteString(heading + "\n")
	}
	for _, e := range mergeRepetitions(faults) {
		s.printEntry(e)
	}
	var folded []string
	for _, e := range others {
		if s.density < densityVerifiedOnOneLine || e.verified != run.EffectVerified {
			s.printEntry(e)
		} else if !slices.Contains(folded, e.id) {
			folded = append(folded, e.id)
		}
	}
	if folded != nil {
		s.printItem("yes", "verified: "+strings.Join(folded, ", "), oneRow)
	}
}

// timelineHeading names the kinds of timeline entry that a result has, as in "Faults, actions". It returns "" if the
// result has none.
func timelineHeading(r run.Result) string {
	var names []string
	for _, kind := range []struct {
		name  string
		count int
	}{
		{"faults", len(r.Faults)},
		{"load changes", len(r.LoadEntries)},
		{"actions", len(r.Actions)},
		{"fixes", len(r.Fixes)},
		{"resource limits", len(r.Resources)},
	} {
		if kind.count > 0 {
			names = append(names, kind.name)
		}
	}
	if names == nil {
		return ""
	}
	heading := strings.Join(names, ", ")
	return strings.ToUpper(heading[:1]) + heading[1:]
}

func (s *shortReport) printEntry(e timelineEntry) {
	if e.verified == unreachedLimit {
		s.printItem(unreachedLimit, e.label+": "+e.notes[0], unlimitedRows)
		return
	}
	if s.density >= densityOneLineEach && e.verified == run.EffectVerified {
		s.printItem("yes", joinNonEmpty(": ", e.label, e.notes[0]), oneRow)
		return
	}
	s.printItem(string(e.verified), joinNonEmpty(" ", e.label, e.timing), s.rowLimit(densityEssentialsOnly, 2))
	for i, note := range e.notes {
		if i == 0 || s.density < densityClippedNotes || e.verified != run.EffectVerified {
			s.printClippedNote(note, 3) // a probe's raw measurements can fill the screen; --details has them
		}
	}
}

func newFaultEntry(f run.Fault) timelineEntry {
	e := timelineEntry{id: f.ID, verified: f.Bit, label: joinNonEmpty(" ", f.Label(), f.Kind, faultLocation(f))}
	if !WasInjected(f) {
		e.verified = run.NotChecked
		e.timing = "was not injected"
		e.notes = []string{f.Explanation()}
		return e
	}
	e.timing = "at " + FormatRunTime(f.Start) + " for " + FormatDuration(f.End-f.Start)
	switch {
	case f.Bit != run.EffectVerified:
		e.timing += ": " + EffectLabel(f.Bit)
		e.notes = []string{RoundMeasurements(f.Why)}
	case f.Healed != run.HealedYes:
		e.verified = run.EffectUnmeasured
		e.timing += ": " + HealLabel(f.Healed)
		e.notes = []string{RoundMeasurements(f.Why)}
	case f.IsUnreachedLimit():
		e.verified = unreachedLimit
		e.notes = []string{f.DescribeUnreached()}
	default:
		measured := cmp.Or(RoundMeasurements(cmp.Or(f.Brief, f.Why)), withLabel("measured ", FormatParams(f.Measured)))
		// Append the requested parameters, except those whose values the measurement already shows.
		words := strings.FieldsFunc(measured, func(r rune) bool { return strings.ContainsRune(" +,()", r) })
		for i := range len(words) - 1 { // a unit may follow its number after a space
			words = append(words, words[i]+words[i+1])
		}
		rest := NonDefaultParams(f.Kind, f.Requested)
		maps.DeleteFunc(rest, func(key string, v any) bool {
			value := formatParamValue(key, v)
			return slices.Contains(words, value) || (key == "op" && strings.Contains(measured, value))
		})
		requested := FormatRequested(f.Kind, rest)
		unaffected := withLabel("no operation met it on ", plan.Params(f.Measured).String(run.UnaffectedKey))
		e.notes = []string{joinNonEmpty("; ", measured, requestsHit(f), unaffected, f.DescribeIdleLinks(), requested)}
	}
	if t := f.Trigger; t != nil {
		e.notes = append(e.notes, "triggered "+t.Event)
	}
	return e
}

// requestsHit says how many of the application's requests a fault on requests has hit. It is "" for other faults.
func requestsHit(f run.Fault) string {
	measured := plan.Params(f.Measured)
	if !measured.Has(run.RequestsHitKey) {
		return ""
	}
	return fmt.Sprintf("hit %.0f of %.0f matching requests", measured.Float(run.RequestsHitKey),
		measured.Float(run.RequestsMatchedKey))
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
	return slices.Sorted(strings.FieldsFuncSeq(links, func(r rune) bool { return strings.ContainsRune(" ,|→↔", r) }))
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

// nonFaultEntries returns the load changes, actions, mitigations and resource limits of a result.
func nonFaultEntries(r run.Result) (out []timelineEntry) {
	measured := func(verified run.Bit, why, brief string) []string {
		if verified == run.EffectVerified {
			why = cmp.Or(brief, why)
		}
		return []string{RoundMeasurements(why)}
	}
	for _, e := range r.LoadEntries {
		when := "at " + FormatRunTime(e.Start) + " for " + FormatDuration(e.End-e.Start)
		if e.End == e.Start {
			when = "did not start"
		}
		notes := []string{RoundMeasurements(DescribeOfferedLoad(e))}
		out = append(out, timelineEntry{e.ID, e.Verified, e.Label() + " " + e.Requested, when, notes})
	}
	for _, a := range r.Actions {
		what := joinNonEmpty(" ", a.Label(), a.Kind, withLabel("on ", abbreviateNodes(a.Nodes)))
		when := "at " + FormatRunTime(a.Start)
		notes := measured(a.Verified, describeActionEffect(a), withLabel("verified: ", a.Brief))
		if neverFired(a.Trigger) {
			when = "did not start"
		} else if a.Trigger != nil {
			notes = append(notes, "triggered "+a.Trigger.Event)
		}
		out = append(out, timelineEntry{a.ID, a.Verified, what, when, notes})
	}
	for _, f := range r.Fixes {
		what, effect := describeFix(r, f)
		if f.TookHold != run.EffectVerified {
			effect = RoundMeasurements(f.Why)
		}
		out = append(out, timelineEntry{f.ID, f.TookHold, f.ID + " " + what, "", []string{effect}})
	}
	out = mergeRepetitions(out)
	for _, x := range mergeVerifiedResources(r.Resources) {
		notes := measured(x.Verified, x.Why, x.Brief)
		out = append(out, timelineEntry{x.Name, x.Verified, ResourceName(x), "throughout", notes})
	}
	return out
}

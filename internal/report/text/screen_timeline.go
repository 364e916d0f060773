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

// groupByEntry groups items by timeline entry, so that all repetitions of an entry are in one group. The groups are in
// order of first appearance.
func byEntry[T any](all []T, id func(T) string) (groups [][]T) {
	places := map[string]int{}
	for _, e := range all {
		entry := plan.EntryID(id(e))
		if _, known := places[entry]; !known {
			places[entry] = len(groups)
			groups = append(groups, nil)
		}
		groups[places[entry]] = append(groups[places[entry]], e)
	}
	return groups
}

func faultID(f run.Fault) string { return f.ID }

// A timelineEntry is a fault, load entry, action, fix or resource in the short form of a result.
type entry struct {
	id       string
	verified run.Bit
	what     string
	when     string
	notes    []string // lines printed below the entry; the first is the measurement
}

// mergeRepetitions replaces the repetitions of each entry with one of them: the first that was not verified, or the
// first if all were.
func merged(all []entry) (out []entry) {
	unverified := func(e entry) bool { return e.verified != run.BitYes }
	for _, group := range byEntry(all, func(e entry) string { return e.id }) {
		e := group[max(slices.IndexFunc(group, unverified), 0)]
		if n := len(group); n > 1 {
			e.what += fmt.Sprintf(" (%d of %d verified)", len(slices.DeleteFunc(group, unverified)), n)
		}
		out = append(out, e)
	}
	return out
}

// printTimeline prints the faults and the other timeline entries, each with its verification.
func (s *screen) timeline() {
	var faults []entry
	for _, f := range s.r.Faults {
		faults = append(faults, faultEntry(f))
	}
	others := otherEntries(s.r)
	switch {
	case s.density == essentials:
	case len(others) > 0:
		s.WriteString("Timeline\n")
	case len(faults) > 0:
		s.WriteString("Faults\n")
	}
	for _, e := range merged(faults) {
		s.entry(e)
	}
	var folded []string
	for _, e := range others {
		if s.density < foldedEntries || e.verified != run.BitYes {
			s.entry(e)
		} else if !slices.Contains(folded, e.id) {
			folded = append(folded, e.id)
		}
	}
	if folded != nil {
		s.item("yes", "verified: "+strings.Join(folded, ", "), oneRow)
	}
}

func (s *screen) entry(e entry) {
	if s.density >= oneLineEach && e.verified == run.BitYes {
		s.item("yes", joined(": ", e.what, e.notes[0]), oneRow)
		return
	}
	s.item(string(e.verified), joined(" ", e.what, e.when), s.rowsUntil(essentials, 2))
	for i, note := range e.notes {
		if i == 0 || s.density < clippedNotes || e.verified != run.BitYes {
			s.note(note)
		}
	}
}

func faultEntry(f run.Fault) entry {
	e := entry{id: f.ID, verified: f.Bit, what: joined(" ", f.ID, f.Kind, faultPlace(f))}
	if !Injected(f) {
		e.verified = run.NotChecked
		e.when = "was not injected"
		e.notes = []string{f.Explanation()}
		return e
	}
	e.when = joined(" ", "at", At(f.Start), ScenarioTime(f), "for", Duration(f.End-f.Start))
	switch {
	case f.Bit != run.BitYes:
		e.when += ": " + Effect(f.Bit)
		e.notes = []string{Rounded(f.Why)}
	case f.Healed != run.HealedYes:
		e.verified = run.BitUnmeasured
		e.when += ": " + Heal(f.Healed)
		e.notes = []string{Rounded(f.Why)}
	default:
		measured := cmp.Or(Rounded(FirstClause(f.Why)), labelled("measured ", Params(f.Measured)))
		// Append the requested parameters, except those whose values the measurement already shows.
		words := strings.FieldsFunc(measured, func(r rune) bool { return strings.ContainsRune(" +,()", r) })
		rest := Chosen(f.Kind, f.Requested)
		maps.DeleteFunc(rest, func(key string, v any) bool {
			value := paramValue(key, v)
			return slices.Contains(words, value) || key == "op" && strings.Contains(measured, value)
		})
		e.notes = []string{joined("; ", measured, Params(rest))}
	}
	if t := f.Trigger; t != nil {
		e.notes = append(e.notes, "triggered "+t.Event)
	}
	return e
}

// faultLocation describes where a fault was injected: its selector, followed by the selected nodes unless it selected
// links.
func faultPlace(f run.Fault) string {
	nodes := strings.Join(f.Nodes, ", ")
	links := strings.Contains(nodes, ">")
	if len(f.Nodes) > 3 && links {
		nodes = counted(len(f.Nodes), "link")
	} else if len(f.Nodes) > 3 {
		nodes = counted(len(f.Nodes), "node")
	}
	switch {
	case strings.ContainsAny(f.Selector, "→|"):
		return f.Selector
	case f.Selector == "" || f.Selector == strings.Join(f.Nodes, ",") || f.Selector == nodes:
		return labelled("on ", nodes)
	case links || nodes == "":
		return "on " + f.Selector
	}
	return "on " + f.Selector + " (" + nodes + ")"
}

// ScenarioTime returns a fault's start time as the scenario specifies it, as in "(baseline + 7s)". It returns "" if the
// scenario specifies none.
func ScenarioTime(f run.Fault) string {
	if f.At == nil {
		return ""
	}
	return afterBaseline(time.Duration(*f.At))
}

func afterBaseline(d time.Duration) string { return "(baseline + " + quantity.Duration(d) + ")" }

// Chosen returns the parameters of a fault that differ from their defaults. It always keeps the parameter "op" of a
// disk fault.
func Chosen(kind string, params map[string]any) map[string]any {
	chosen := maps.Clone(params)
	k, _ := plan.KindNamed(kind)
	for _, p := range k.Params {
		value := paramValue(p.Key(), params[p.Key()])
		if p.Name != "op" && (value == p.Default || value+"%" == p.Default) {
			delete(chosen, p.Key())
		}
	}
	return chosen
}

// paramValue formats a parameter's value as it is written in a scenario.
func paramValue(key string, v any) string {
	_, value, _ := strings.Cut(quantity.Field(key, v), " ")
	return strings.ReplaceAll(value, " ", "")
}

// nonFaultEntries returns the load entries, actions, fixes and resources of a result.
func otherEntries(r run.Result) (out []entry) {
	measured := func(verified run.Bit, why string) []string {
		if verified == run.BitYes {
			why = FirstClause(why)
		}
		return []string{Rounded(why)}
	}
	for _, e := range r.LoadEntries {
		when := "at " + At(e.Start) + " for " + Duration(e.End-e.Start)
		if e.End == e.Start {
			when = "did not start"
		}
		notes := []string{Rounded(LoadMeasured(e))}
		out = append(out, entry{e.ID, e.Verified, e.Label() + " " + e.Requested, when, notes})
	}
	for _, a := range r.Actions {
		what := joined(" ", a.ID, a.Kind, labelled("on ", someNodes(a.Nodes)))
		out = append(out, entry{a.ID, a.Verified, what, "at " + At(a.Start), measured(a.Verified, ActionOutcome(a))})
	}
	for _, f := range r.Fixes {
		what, effect, _ := strings.Cut(Fixed(r, f), ": ")
		if f.TookHold != run.BitYes {
			effect = Rounded(f.Why)
		}
		out = append(out, entry{f.ID, f.TookHold, f.ID + " " + what, "", []string{effect}})
	}
	out = merged(out)
	for _, x := range mergeVerified(r.Resources) {
		out = append(out, entry{x.Name, x.Verified, ResourceName(x), "throughout", measured(x.Verified, x.Why)})
	}
	return out
}

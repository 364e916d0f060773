package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// A remedy is one way to correct an invalid fault.
type remedy = plan.Remedy

// newRemedies returns a separate remedy for each of the candidate edits.
func newRemedies(candidates ...string) (out []remedy) {
	for _, c := range candidates {
		out = append(out, remedy{c})
	}
	return out
}

// maxCombinedEdits is the maximum number of edits of a fault that one hint may combine.
const maxCombinedEdits = 3

// validateWithRemedies returns all problems of a scenario whose defaults are filled in. For each problem of a fault, it
// tries the candidate corrections, and puts the corrections that cause no new problem into the hint.
func (s *Scenario) validateWithRemedies() []problem {
	all := s.validate()
	for n := range all[:min(len(all), maxPrintedErrors)] {
		p := &all[n]
		var i int
		if _, err := fmt.Sscanf(p.path, "timeline.faults[%d]", &i); err != nil {
			continue
		}
		others := slices.Delete(slices.Clone(all), n, n+1)
		var offered []string
		for _, r := range p.remedies {
			if edit := s.tryRemedy(i, r, others, maxCombinedEdits); edit != "" && !slices.Contains(offered, edit) {
				offered = append(offered, edit)
			}
		}
		if offered != nil {
			p.hint = "write " + strings.Join(offered, ", or ")
			p.corrections = []correction{remedyCorrection(i, &s.Timeline.Faults[i], offered[0], p.hint)}
			p.hint = p.corrections[0].hint
		}
	}
	return all
}

// remedyCorrection converts the result of [Scenario.tryRemedy] for fault i to an edit of the file.
func remedyCorrection(i int, f *Fault, edits, hint string) correction {
	kind := f.Kind
	var changes []yamldoc.Entry // an entry without a value removes the field
	var names []string
	for edit := range strings.SplitSeq(edits, " and ") {
		if name, ok := strings.CutPrefix(edit, "no "); ok {
			changes = append(changes, yamldoc.Entry{Key: name})
		} else if fields, err := yamldoc.Parse("{" + edit + "}"); err == nil {
			changes = append(changes, fields.Keys...)
			for _, e := range fields.Keys {
				names = append(names, e.Key)
			}
		}
	}
	c := correction{hint: hint, example: strings.Join(names, ", "), isRemedy: true}
	c.overwrites = slices.ContainsFunc(changes,
		func(e yamldoc.Entry) bool { return e.Value == nil || f.hasField(e.Key) })
	if !c.overwrites && c.example != "provider" {
		c.hint += exampleMark
	}
	c.edit = func(root *yamldoc.Node) bool {
		entry := root.Find(fmt.Sprintf("timeline.faults[%d]", i))
		if valueOfKey(entry, kind) == nil {
			return false
		}
		for _, change := range changes {
			n := valueOfKey(entry, kind)
			if slices.Contains([]string{"at", "when", "for", "profile"}, change.Key) {
				n = entry
			}
			n.Keys = slices.DeleteFunc(n.Keys, func(e yamldoc.Entry) bool { return e.Key == change.Key })
			if change.Value != nil {
				n.Keys = append(n.Keys, yamldoc.Entry{Key: change.Key, Value: change.Value.Clone()})
			}
		}
		return true
	}
	return c
}

// hasField reports whether the fault has a value for its duration, a selector or a parameter with the given name.
func (f *Fault) hasField(name string) bool {
	k, _ := plan.LookupKind(f.Kind)
	if p, ok := k.Param(name); ok {
		return f.Params.Has(p.Key())
	}
	return map[string]bool{"for": f.For != 0, "on": f.On != "", "from": f.From != "", "to": f.To != ""}[name]
}

// exampleRemedy returns the remedy that gives the first of the named parameters an example value.
func exampleRemedy(k plan.Kind, names []string) []remedy {
	p, _ := k.Param(names[0])
	return newRemedies(p.Name + ": " + yamldoc.Quote(paramExample(p)))
}

// tryRemedy applies each edit in r to fault i, and returns the first edit that leaves no problems except those in
// known. If every edit causes a new problem, it tries to combine an edit with a remedy for that new problem, using at
// most maxEdits edits. It returns "" if nothing works.
func (s *Scenario) tryRemedy(i int, r remedy, known []problem, maxEdits int) string {
	type attempt struct {
		edit    string
		changed *Scenario
		next    problem
	}
	var failed []attempt
	for _, edit := range r {
		changed := *s
		changed.Timeline.Faults = slices.Clone(s.Timeline.Faults)
		if !changed.Timeline.Faults[i].applyEdit(edit) {
			continue
		}
		newProblems := slices.DeleteFunc(changed.validate(), func(p problem) bool {
			return slices.ContainsFunc(known, func(k problem) bool { return k.path == p.path && k.msg == p.msg })
		})
		if len(newProblems) == 0 {
			return edit
		}
		failed = append(failed, attempt{edit, &changed, newProblems[0]})
	}
	// Try to combine only the first two failed edits, because the cost of the recursion grows exponentially.
	for _, a := range failed[:min(len(failed), 2)] {
		if maxEdits == 1 || !isDescendantPath(a.next.path, fmt.Sprintf("timeline.faults[%d]", i)) {
			continue
		}
		field, _, _ := strings.Cut(strings.TrimPrefix(a.edit, "no "), ":")
		for _, next := range a.next.remedies {
			more := a.changed.tryRemedy(i, next, known, maxEdits-1)
			if more != "" && !strings.Contains(more, field+":") && !strings.Contains(more, "no "+field) {
				return a.edit + " and " + more
			}
		}
	}
	return ""
}

// applyEdit applies one edit of a [remedy] to the fault, such as "for: 5s" or "no profile". It reports whether the
// edit's values are valid.
func (f *Fault) applyEdit(edit string) bool {
	k, _ := plan.LookupKind(f.Kind)
	f.Params = f.Params.Clone()
	if f.Params == nil {
		f.Params = plan.Params{}
	}
	remove := func(name string) {
		p, _ := k.Param(name)
		delete(f.Params, p.Key())
	}
	if name, ok := strings.CutPrefix(edit, "no "); ok {
		remove(name)
		switch name {
		case "profile":
			f.Profile = nil
		case "provider":
			f.Provider = ""
		}
		return true
	}
	root, err := yamldoc.Parse("{" + edit + "}")
	if err != nil {
		return false
	}
	d := newDecoder()
	for _, e := range root.Keys {
		remove(e.Key)
		at := faultKindSpec(k, f).findField(e.Key)
		if at == nil {
			at = faultSpec(f).findField(e.Key)
		}
		if at == nil {
			return false
		}
		d.decode(e.Value, at.spec, e.Key)
	}
	return len(d.errs) == 0
}

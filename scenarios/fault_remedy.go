package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

const (
	// maxCombinedEdits is the maximum number of edits of a fault that one hint may combine.
	maxCombinedEdits = 3
	// maxRemedyWork limits the number of problems that get a remedy, times the number of faults. Each attempt at a
	// remedy validates all faults again.
	maxRemedyWork = 500
)

// validateWithRemedies returns all problems of a scenario whose defaults are filled in. For the first problems of the
// faults below the given path, it tries the candidate corrections, and puts those that cause no new problem into the
// hint.
func (s *Scenario) validateWithRemedies(below string) []spec.Problem {
	all := s.validate()
	work := 0
	for n := range all[:min(len(all), spec.MaxPrintedErrors)] {
		p := &all[n]
		var i int
		_, err := fmt.Sscanf(p.Path, "timeline.faults[%d]", &i)
		if err != nil || p.Remedies == nil || !spec.IsDescendantPath(p.Path, below) || work >= maxRemedyWork {
			continue
		}
		work += len(s.Timeline.Faults)

		others := map[problemKey]bool{}
		for _, other := range slices.Concat(all[:n], all[n+1:]) {
			others[keyOf(other)] = true
		}
		var offered []string
		for _, r := range p.Remedies {
			if edit := s.tryRemedy(i, r, others, maxCombinedEdits); edit != "" && !slices.Contains(offered, edit) {
				offered = append(offered, edit)
			}
		}
		if offered != nil {
			p.Hint = "write " + strings.Join(offered, ", or ")
			p.Corrections = []spec.Correction{remedyCorrection(i, &s.Timeline.Faults[i], offered[0], p.Hint)}
			p.Hint = p.Corrections[0].Hint
		}
	}
	return all
}

// A problemKey identifies a problem in different versions of a scenario.
type problemKey struct{ path, msg string }

func keyOf(p spec.Problem) problemKey { return problemKey{p.Path, p.Msg} }

// remedyCorrection converts the result of [Scenario.tryRemedy] for fault i to an edit of the file.
func remedyCorrection(i int, f *Fault, edits, hint string) spec.Correction {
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
	c := spec.Correction{Hint: hint, Example: strings.Join(names, ", "), IsRemedy: true}
	c.RemovesField = slices.ContainsFunc(changes, func(e yamldoc.Entry) bool { return e.Value == nil })
	c.Overwrites = c.RemovesField ||
		slices.ContainsFunc(changes, func(e yamldoc.Entry) bool { return f.hasField(e.Key) })
	if !c.Overwrites && c.Example != "provider" {
		c.Hint += spec.ExampleMark
	}
	c.Edit = func(root *yamldoc.Node) bool {
		entry := root.Find(fmt.Sprintf("timeline.faults[%d]", i))
		if spec.ValueOfKey(entry, kind) == nil {
			return false
		}
		for _, change := range changes {
			n := spec.ValueOfKey(entry, kind)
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
func exampleRemedy(k plan.Kind, names []string) []spec.Remedy {
	p, _ := k.Param(names[0])
	return spec.NewRemedies(p.Name + ": " + yamldoc.Quote(paramExample(p)))
}

// tryRemedy applies each edit in r to fault i, and returns the first edit that leaves no problems except those in
// known. If every edit causes a new problem, it tries to combine an edit with a remedy for that new problem, using at
// most maxEdits edits. It returns "" if nothing works.
func (s *Scenario) tryRemedy(i int, r spec.Remedy, known map[problemKey]bool, maxEdits int) string {
	type attempt struct {
		edit    string
		changed *Scenario
		next    spec.Problem
	}
	var failed []attempt
	for _, edit := range r {
		changed := *s
		changed.Timeline.Faults = slices.Clone(s.Timeline.Faults)
		if !changed.Timeline.Faults[i].applyEdit(edit) {
			continue
		}
		newProblems := slices.DeleteFunc(changed.validate(), func(p spec.Problem) bool { return known[keyOf(p)] })
		if len(newProblems) == 0 {
			return edit
		}
		failed = append(failed, attempt{edit, &changed, newProblems[0]})
	}
	// Try to combine only the first two failed edits, because the cost of the recursion grows exponentially.
	for _, a := range failed[:min(len(failed), 2)] {
		if maxEdits == 1 || !spec.IsDescendantPath(a.next.Path, fmt.Sprintf("timeline.faults[%d]", i)) {
			continue
		}
		field, _, _ := strings.Cut(strings.TrimPrefix(a.edit, "no "), ":")
		for _, next := range a.next.Remedies {
			more := a.changed.tryRemedy(i, next, known, maxEdits-1)
			if more != "" && !strings.Contains(more, field+":") && !strings.Contains(more, "no "+field) {
				return a.edit + " and " + more
			}
		}
	}
	return ""
}

// applyEdit applies one edit of a [spec.Remedy] to the fault, such as "for: 5s" or "no profile". It reports whether the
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
	d := spec.NewDecoder()
	for _, e := range root.Keys {
		remove(e.Key)
		at := faultKindSpec(k, f).FindField(e.Key)
		if at == nil {
			at = faultSpec(f).FindField(e.Key)
		}
		if at == nil {
			return false
		}
		d.Decode(e.Value, at.Spec, e.Key)
	}
	return len(d.Errs) == 0
}

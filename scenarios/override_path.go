package scenarios

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// itemNameRegexp matches a leading name of a list item, which is written as in faults[freeze] or faults.freeze.
var itemNameRegexp = regexp.MustCompile(`^(?:\[([^\]]+)\]|([^.\[]+))`)

// itemIDs holds, for each list whose items have IDs, the function that returns the ID for an index.
var itemIDs = map[string]func(int) string{
	"timeline.faults": faultID, "timeline.load": loadEntryID, "timeline.actions": plan.ActionID, "timeline.fixes": fixID,
}

// indexedPath replaces each name or ID of a list item in path by the item's index. It leaves other mistakes in the path
// to [spec.Spec.ParsePath]. It returns a path even if it fails.
func (doc *document) indexedPath(path string) (string, error) {
	last := spec.PathStep{Spec: scenarioSpec(new(Scenario))}
	for rest := path; rest != ""; {
		step, after, err := last.Spec.CutStep(last.Path, rest)
		if err == nil {
			last, rest = step, strings.TrimPrefix(after, ".")
			continue
		}

		m := itemNameRegexp.FindStringSubmatch(rest)
		if m == nil || last.Spec.ItemSpec == nil {
			break
		}
		name := m[1] + m[2]
		matches, known := doc.findItems(last.Path, name)
		lacksIndex := last.Spec.ItemSpec(0).MatchField(rest) != nil // as in timeline.faults.at

		switch {
		case len(matches) == 1:
			return doc.indexedPath(matches[0] + rest[len(m[0]):])
		case len(matches) > 1:
			msg := fmt.Sprintf("%s has %d entries called %s", last.Path, len(matches), name)
			return path, &spec.HintedError{Msg: msg, Hint: "write " + strings.Join(matches, " or ")}
		case known != nil && !lacksIndex:
			msg := fmt.Sprintf("%s has no entry %q", last.Path, name)
			return path, &spec.HintedError{Msg: msg, Hint: "write an index, or one of " + strings.Join(known, ", ")}
		}
		break
	}
	return path, nil
}

// findItems returns the paths of the items of a list that have the given name or ID, and all names and IDs in the list.
func (doc *document) findItems(list, name string) (matches, known []string) {
	n := doc.root.Find(list)
	if n == nil {
		return nil, nil
	}

	for i, item := range n.Items {
		names := itemNames(list, i, item)
		if slices.ContainsFunc(names, func(own string) bool { return strings.EqualFold(own, name) }) {
			matches = append(matches, spec.ItemPath(list, i))
		}
		known = append(known, names...)
	}
	return matches, known
}

// itemNames returns the words that select item i of a list.
func itemNames(list string, i int, item *yamldoc.Node) (names []string) {
	if id := itemIDs[list]; id != nil {
		names = append(names, id(i))
	}

	if name := spec.ValueOfKey(item, "name"); name != nil {
		names = append(names, name.Text)
	} else if list == "workload.requests" { // A request has a default name.
		var r Request
		d := spec.NewDecoder()
		d.Decode(item, requestSpec(&r), spec.ItemPath(list, i))
		names = append(names, r.toPlan(nil).Name)
	}
	return names
}

// An unknownPathError reports that the path of a --set override contains an unknown field.
type unknownPathError struct {
	spec.HintedError
	guesses     []pathGuess // paths that the user may have meant, the most likely first
	validFields string      // list of the valid fields, which is the hint if no guess applies
}

func (u *unknownPathError) Unwrap() error { return &u.HintedError }

// A pathGuess is an override path that the user may have meant. displayText is the part of the path that a hint prints.
// caveat states what the field means, if the guess has moved it.
type pathGuess struct{ path, displayText, caveat string }

func (g pathGuess) hint() string {
	hint := nearest.DidYouMean([]string{g.displayText})
	if g.caveat != "" {
		hint += " (" + g.caveat + ")"
	}
	return hint
}

// newUnknownPathError returns the error for an override path that starts with the valid path prefix and continues with
// the invalid remainder rest. sp is the spec at prefix. The error suggests fields of the same name elsewhere in the
// scenario, and fields of sp with a similar name.
func (doc *document) newUnknownPathError(sp *spec.Spec, rest, prefix string) *unknownPathError {
	name := rest
	if i := strings.IndexAny(rest, ".["); i > 0 {
		name = rest[:i]
	}
	after := rest[len(name):]
	schemaPath := scenarioSpec(new(Scenario)).SchemaPath(prefix)
	u := &unknownPathError{validFields: "valid fields: " + sp.SummarizeFields(schemaPath)}
	add := func(path string) {
		guess := pathGuess{path: path, displayText: path}
		if steps, err := scenarioSpec(new(Scenario)).ParsePath(path); err == nil {
			guess.caveat = steps[len(steps)-1].Spec.MeaningAt(path)
		}
		u.guesses = append(u.guesses, guess)
	}
	if n := doc.root.Find(prefix); n != nil && sp.NestedMappingWithField(n, name) != "" {
		add(spec.JoinPath(spec.JoinPath(prefix, sp.NestedMappingWithField(n, name)), rest))
	}
	d := spec.Decoder{EnclosingMappings: []spec.MappingRef{
		{Spec: scenarioSpec(new(Scenario))},
		{Spec: sp, Path: prefix},
	}}
	for _, other := range append([]string{name}, spec.FieldSynonyms[name]...) {
		for _, l := range d.NearestMappingsWithField(other) {
			add(spec.JoinPath(l.Path, other) + after)
		}
	}
	for _, w := range nearest.Matches(name, sp.FieldNames()) {
		u.guesses = append(u.guesses, pathGuess{path: spec.JoinPath(prefix, w) + after, displayText: w})
	}
	u.Msg = fmt.Sprintf("%s has no field %q", cmp.Or(prefix, "a scenario"), name)
	u.Hint = u.validFields
	if len(u.guesses) > 0 {
		u.Hint = u.guesses[0].hint()
	}
	return u
}

// hintForUnknownPath returns a hint that suggests the first path in u.guesses that can be set to value without a new
// error. If no path can, the hint names the first path and its error, or else lists the valid fields.
func (doc *document) hintForUnknownPath(u *unknownPathError, value string) string {
	errorsOf := func(doc *document) Errors {
		doc.resolveTracePaths()
		return doc.errorsWithTree(doc.root, "")
	}
	known := errorsOf(doc.clone())
	closest := ""
	for _, g := range u.guesses {
		changed := doc.clone()
		if err := changed.applyOverride(g.path + "=" + value); err != nil {
			closest = cmp.Or(closest,
				spec.ClosestCorrectionHint(g.path,
					spec.Problem{Msg: err.Error(), Suggestion: spec.ProblemAt("", err).Suggestion}.ToError()))
			continue
		}
		newErrs := slices.DeleteFunc(errorsOf(changed), func(e *Error) bool {
			return slices.ContainsFunc(known, func(k *Error) bool { return k.Path == e.Path && k.Msg == e.Msg })
		})
		if len(newErrs) == 0 {
			return g.hint()
		}
		closest = cmp.Or(closest, spec.ClosestCorrectionHint(g.path, newErrs[0]))
	}
	return cmp.Or(closest, u.validFields)
}

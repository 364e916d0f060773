package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/nearest"
)

// An unknownPathError reports that the path of a --set override contains an unknown field.
type unknownPathError struct {
	hintedError
	guesses     []pathGuess // paths that the user may have meant, the most likely first
	validFields string      // list of the valid fields, which is the hint if no guess applies
}

func (u *unknownPathError) Unwrap() error { return &u.hintedError }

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
func (doc *document) newUnknownPathError(sp *spec, rest, prefix string) *unknownPathError {
	name := rest
	if i := strings.IndexAny(rest, ".["); i > 0 {
		name = rest[:i]
	}
	after := rest[len(name):]
	u := &unknownPathError{validFields: "valid fields: " + sp.summarizeFields()}
	add := func(path string) {
		guess := pathGuess{path: path, displayText: path}
		if steps, err := scenarioSpec(new(Scenario)).parsePath(path); err == nil {
			guess.caveat = steps[len(steps)-1].spec.meaningAt(path)
		}
		u.guesses = append(u.guesses, guess)
	}
	if n := doc.root.Find(prefix); n != nil && sp.nestedMappingWithField(n, name) != "" {
		add(joinPath(joinPath(prefix, sp.nestedMappingWithField(n, name)), rest))
	}
	d := decoder{enclosingMappings: []mappingRef{{spec: scenarioSpec(new(Scenario))}, {spec: sp, path: prefix}}}
	for _, other := range append([]string{name}, fieldSynonyms[name]...) {
		for _, l := range d.nearestMappingsWithField(other) {
			add(joinPath(l.path, other) + after)
		}
	}
	for _, w := range nearest.Matches(name, sp.fieldNames()) {
		u.guesses = append(u.guesses, pathGuess{path: joinPath(prefix, w) + after, displayText: w})
	}
	u.msg = fmt.Sprintf("%s has no field %q", cmp.Or(prefix, "a scenario"), name)
	u.hint = u.validFields
	if len(u.guesses) > 0 {
		u.hint = u.guesses[0].hint()
	}
	return u
}

// hintForUnknownPath returns a hint that suggests the first path in u.guesses that can be set to value without a new
// error. If no path can, the hint names the first path and its error, or else lists the valid fields.
func (doc *document) hintForUnknownPath(u *unknownPathError, value string) string {
	errorsOf := func(doc *document) Errors {
		doc.resolveTracePaths()
		return doc.errorsWithTree(doc.root)
	}
	known := errorsOf(doc.clone())
	closest := ""
	for _, g := range u.guesses {
		changed := doc.clone()
		if err := changed.applyOverride(g.path + "=" + value); err != nil {
			closest = cmp.Or(closest,
				closestCorrectionHint(g.path, &Error{Msg: err.Error(), suggestion: problemAt("", err).suggestion}))
			continue
		}
		newErrs := slices.DeleteFunc(errorsOf(changed), func(e *Error) bool {
			return slices.ContainsFunc(known, func(k *Error) bool { return k.Path == e.Path && k.Msg == e.Msg })
		})
		if len(newErrs) == 0 {
			return g.hint()
		}
		closest = cmp.Or(closest, closestCorrectionHint(g.path, newErrs[0]))
	}
	return cmp.Or(closest, u.validFields)
}

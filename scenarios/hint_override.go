package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/nearest"
)

// An unknownPathError reports that an override's path contains an unknown field.
type unknownPath struct {
	hinted
	guesses []guess // paths that the user may have meant, the most likely first
	fields  string  // list of the valid fields, which is the hint if no guess applies
}

func (u *unknownPath) Unwrap() error { return &u.hinted }

// A pathGuess is a path that the user may have meant. shown is the part of the path that a hint prints.
type guess struct{ path, shown string }

// unknownPath returns the error for a path whose prefix done exists but whose remainder rest does not. sp is the spec
// at done. The error's guesses are fields of the same name elsewhere, and fields of sp with a similar name.
func (doc *document) unknownPath(sp *spec, rest, done string) *unknownPath {
	name := rest
	if i := strings.IndexAny(rest, ".["); i > 0 {
		name = rest[:i]
	}
	after := rest[len(name):]
	u := &unknownPath{fields: "valid fields: " + strings.Join(sp.names(), ", ")}
	add := func(path string) { u.guesses = append(u.guesses, guess{path, path}) }
	if n := doc.root.Find(done); n != nil && sp.within(n, name) != "" {
		add(join(join(done, sp.within(n, name)), rest))
	}
	d := decoder{above: []level{{spec: scenarioSpec(new(Scenario))}, {spec: sp, path: done}}}
	for _, other := range append([]string{name}, otherNames[name]...) {
		for _, l := range d.places(other) {
			add(join(l.path, other) + after)
		}
	}
	for _, w := range nearest.Words(name, sp.names()) {
		u.guesses = append(u.guesses, guess{join(done, w) + after, w})
	}
	u.msg = fmt.Sprintf("%s has no field %q", cmp.Or(done, "a scenario"), name)
	u.hint = u.fields
	if len(u.guesses) > 0 {
		u.hint = nearest.Question([]string{u.guesses[0].shown})
	}
	return u
}

// pathHint returns the hint for the first guess that accepts value without a new error.
func (doc *document) pathHint(u *unknownPath, value string) string {
	errorsOf := func(doc *document) Errors {
		doc.besideIt()
		return doc.errorsWith(doc.root)
	}
	known := errorsOf(doc.clone())
	closest := ""
	for _, g := range u.guesses {
		changed := doc.clone()
		if err := changed.override(g.path + "=" + value); err != nil {
			closest = cmp.Or(closest, notEnough(g.path, &Error{Msg: err.Error()}))
			continue
		}
		fresh := slices.DeleteFunc(errorsOf(changed), func(e *Error) bool {
			return slices.ContainsFunc(known, func(k *Error) bool { return k.Path == e.Path && k.Msg == e.Msg })
		})
		if len(fresh) == 0 {
			return nearest.Question([]string{g.shown})
		}
		closest = cmp.Or(closest, notEnough(g.path, fresh[0]))
	}
	return cmp.Or(closest, u.fields)
}

package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/nearest"
)

// An unknownPath is the error of a path with a part that is no field.
type unknownPath struct {
	hinted
	guesses []guess // the most likely first
	fields  string  // the hint if none applies
}

func (u *unknownPath) Unwrap() error { return &u.hinted }

// A guess is a path that may be meant, and the part of it that a hint names.
type guess struct{ path, shown string }

// unknownPath says which part of a path does not exist, and what may be meant: a field of that name elsewhere, or a
// neighbour. sp is the spec at done, the part that exists.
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

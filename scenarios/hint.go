package scenarios

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/scenarios/internal/yamldoc"
)

// A correction is a change to the file that might remove an error. It is offered only if it causes no new one.
type correction struct {
	hint  string        // how it is offered
	name  string        // what it introduces, for when it is not enough; "" if it is then not worth a mention
	from  location      // the entry to remove, if any
	to    location      // the entry to add, if any; with an empty key, the value to replace
	value *yamldoc.Node // nil for the value that was removed
}

// A location is a key in the mapping at a path. Keys may contain dots.
type location struct{ parent, key string }

func (l location) path() string { return strings.TrimSuffix(join(l.parent, l.key), ".") }

// An offer lists the corrections of one error, the most likely first.
type offer struct {
	corrections []correction
	unverified  string // the error's hint until they are tried
	otherwise   string // the hint if none applies
}

// offer attaches corrections to the last error.
func (d *decoder) offer(otherwise string, corrections ...correction) {
	if d.offers == nil {
		d.offers = map[string]offer{}
	}
	e := d.errs[len(d.errs)-1]
	e.Hint = otherwise
	if i := slices.IndexFunc(corrections, func(c correction) bool { return c.name != "" }); i >= 0 {
		e.Hint = corrections[i].hint
	}
	d.offers[e.Path] = offer{corrections, e.Hint, otherwise}
}

func scalar(text string) *yamldoc.Node { return &yamldoc.Node{Kind: yamldoc.Scalar, Text: text} }

// apply changes the tree, and reports whether it has the places that c names.
func (c correction) apply(root *yamldoc.Node) bool {
	entry := yamldoc.Entry{Key: c.to.key, Value: c.value}
	if c.from.key != "" {
		n := root.Find(c.from.parent)
		if n == nil || n.Entry(c.from.key) == nil {
			return false
		}
		entry.At = n.Entry(c.from.key).At
		entry.Value = cmp.Or(c.value, n.Entry(c.from.key).Value)
		n.Keys = slices.DeleteFunc(n.Keys, func(e yamldoc.Entry) bool { return e.Key == c.from.key })
	}
	if c.to == (location{}) {
		return true
	}
	n := ensure(root, c.to.parent)
	switch {
	case n == nil:
		return false
	case c.to.key == "":
		*n = *entry.Value
		return true
	}
	n.Keys = append(n.Keys, entry)
	return n.Kind == yamldoc.Mapping
}

// ensure returns the node at path, and adds the mappings that are missing. It returns nil if a value is in the way.
func ensure(root *yamldoc.Node, path string) *yamldoc.Node {
	if n := root.Find(path); n != nil {
		return n
	}
	dot := strings.LastIndexByte(path, '.')
	above := ensure(root, path[:max(dot, 0)])
	if above == nil || above.Kind != yamldoc.Mapping {
		return nil
	}
	n := &yamldoc.Node{Kind: yamldoc.Mapping, At: above.At}
	above.Keys = append(above.Keys, yamldoc.Entry{Key: path[dot+1:], At: above.At, Value: n})
	return n
}

// Each trial validates the whole file again, so their number is bounded, and lower for a large file.
const (
	mostTrials     = 60
	mostTrialBytes = 256 << 10
)

// A verifier tries corrections on copies of a tree.
type verifier struct {
	root   *yamldoc.Node
	errs   Errors // of root
	check  func(root *yamldoc.Node) Errors
	trials int // that are left
}

// verifyHints replaces each hint of errs that causes a new error, and drops the errors that a working hint for an
// unknown field also removes. check returns the errors of a tree.
func verifyHints(root *yamldoc.Node, errs Errors, offers map[string]offer, check func(*yamldoc.Node) Errors) Errors {
	if len(errs) == 0 {
		return nil
	}
	v := verifier{root: root, check: check, trials: min(mostTrials, mostTrialBytes/len(root.Inline()))}
	for _, e := range errs {
		v.errs = append(v.errs, new(*e))
	}
	follows := map[*Error]bool{}
	for i, e := range errs[:min(len(errs), maxErrors)] {
		o, ok := offers[e.Path]
		if follows[e] {
			continue
		}
		if !ok {
			v.values(e)
			continue
		}
		hint, left, works := v.choose(o)
		e.Hint = strings.TrimSuffix(e.Hint, o.unverified) + hint
		for k, other := range v.errs {
			stays := func(l *Error) bool { return l.Msg == other.Msg }
			if works && k != i && !slices.ContainsFunc(left, stays) {
				follows[errs[k]] = true
			}
		}
	}
	return slices.DeleteFunc(errs, func(e *Error) bool { return follows[e] })
}

// try returns the errors after a correction, and those of them that are new. ok is false if it was not tried.
func (v *verifier) try(c correction) (left, fresh Errors, ok bool) {
	if v.trials == 0 {
		return nil, nil, false
	}
	v.trials--
	root := v.root.Clone()
	if !c.apply(root) {
		return nil, nil, false
	}
	left = v.check(root)
	for _, e := range left {
		known := slices.ContainsFunc(v.errs, func(k *Error) bool { return k.Msg == e.Msg })
		if to := c.to.path(); !known || to != "" && (e.Path == to || under(e.Path, to)) {
			fresh = append(fresh, e)
		}
	}
	return left, fresh, true
}

// choose returns the hint of the first correction that works, and the errors that it leaves. If none works, the hint
// says what is wrong with the closest.
func (v *verifier) choose(o offer) (hint string, left Errors, works bool) {
	hint = o.otherwise
	least := 0
	for _, c := range o.corrections {
		left, fresh, ok := v.try(c)
		switch {
		case !ok:
		case len(fresh) == 0:
			return c.hint, left, true
		case c.name == "" || fresh[0].Path == c.to.path() && fresh[0].Code == UnknownField:
		case least == 0 || distance(fresh) < least:
			least = distance(fresh)
			hint = notEnough(c.name, fresh[0])
		}
	}
	return hint, nil, false
}

// distance weighs the errors that a correction causes. An unknown field shows that another thing was meant.
func distance(errs Errors) int {
	n := len(errs)
	for _, e := range errs {
		if e.Code == UnknownField {
			n++
		}
	}
	return n
}

// notEnough names a correction together with the error that it leads to.
func notEnough(name string, then *Error) string {
	if then.Code == DuplicateField {
		return "the closest is " + name + ", which is set already; merge the two, or remove one"
	}
	msg, _, _ := strings.Cut(then.Msg, "; write ") // that remedy was not tried
	return "the closest is " + name + ", but then: " + msg
}

// The parsers of values, in several packages, word their suggestions alike.
var (
	suggestedWords  = regexp.MustCompile(`^did you mean "(.+)"\?$`)
	suggestedValues = regexp.MustCompile(`^((.+) (?:has no unit|is ambiguous)); write (.+)$`)
	quotedWord      = regexp.MustCompile(`"([^"]+)"`)
	alternatives    = regexp.MustCompile(`, | or `)
)

// values removes the values that do not work from those that e suggests.
func (v *verifier) values(e *Error) {
	if m := suggestedValues.FindStringSubmatch(e.Msg); m != nil {
		good, why := v.replacements(e.Path, m[2], alternatives.Split(m[3], -1))
		if len(good) == 0 {
			e.Msg = m[1]
			e.Hint = why
			return
		}
		last := len(good) - 1
		e.Msg = m[1] + "; write " + strings.TrimPrefix(strings.Join(good[:last], ", ")+" or "+good[last], " or ")
	}
	wrong := quotedWord.FindStringSubmatch(e.Msg)
	if m := suggestedWords.FindStringSubmatch(e.Hint); m != nil && wrong != nil {
		good, why := v.replacements(e.Path, wrong[1], strings.Split(m[1], `" or "`))
		e.Hint = cmp.Or(nearest.Question(good), why)
	}
}

// replacements returns the words that work in place of wrong in the value at path, and why the first of the others
// does not. A word that cannot be tried is kept: its parser has accepted it.
func (v *verifier) replacements(path, wrong string, words []string) (good []string, why string) {
	n := v.root.Find(path)
	if n == nil || strings.Count(n.Text, wrong) != 1 {
		return words, ""
	}
	for _, w := range words {
		value := scalar(strings.Replace(n.Text, wrong, w, 1))
		_, fresh, _ := v.try(correction{to: location{parent: path}, value: value})
		if len(fresh) == 0 {
			good = append(good, w)
		} else if why == "" {
			why = notEnough(w, fresh[0])
		}
	}
	return good, why
}

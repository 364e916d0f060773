package scenarios

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/scenarios/internal/yamldoc"
)

// A correction is a change to the file that might remove an error. It is suggested only if it causes no new error.
type correction struct {
	hint string // text of the suggestion
	// what the correction introduces, for the hint "the closest is NAME" when it causes another error; "" to omit that
	// hint
	name  string
	from  location      // the entry to remove, if any
	to    location      // the entry to add, if any; with an empty key, the node to replace
	value *yamldoc.Node // the new value; nil to reuse the value of the removed entry
}

// A location is a key in the mapping at a path. Keys may contain dots.
type location struct{ parent, key string }

func (l location) path() string { return strings.TrimSuffix(join(l.parent, l.key), ".") }

// A correctionSet lists the candidate corrections of one error, the most likely first.
type offer struct {
	corrections []correction
	unverified  string // the error's hint until the corrections have been tried
	otherwise   string // the hint if no correction applies
}

// offerCorrections attaches candidate corrections to the most recent error. fallback is the hint if none of them
// applies.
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

// apply applies the correction to the tree. It returns false if the tree lacks a location that c refers to.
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

// ensurePath returns the node at path, and creates any missing mappings on the way. It returns nil if an ancestor is
// not a mapping.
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

// Each attempt to verify a hint validates the whole file again, so the attempts are limited both in number and in total
// bytes.
const (
	mostTrials     = 60
	mostTrialBytes = 256 << 10
)

// A hintVerifier tries corrections on copies of a tree.
type verifier struct {
	root   *yamldoc.Node
	errs   Errors // errors of the unchanged tree
	check  func(root *yamldoc.Node) Errors
	trials int
}

// verifyHints replaces each hint in errs that would cause a new error. If a working correction also removes other
// errors, those errors are dropped. check returns the errors of a tree.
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

// try applies c to a copy of the tree and returns all remaining errors and the subset that is new. ok is false if c
// does not apply or no attempts are left.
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

// choose returns the hint of the first correction that works, and the errors that remain after it. If no correction
// works, the hint names the closest one and the error that it causes.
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

// errorScore rates the errors that a correction causes; lower is better. An unknown field counts twice, because it
// indicates that the user meant something else.
func distance(errs Errors) int {
	n := len(errs)
	for _, e := range errs {
		if e.Code == UnknownField {
			n++
		}
	}
	return n
}

// notEnough returns a hint that names the closest correction and the error that it would cause.
func notEnough(name string, then *Error) string {
	if then.Code == DuplicateField {
		return "the closest is " + name + ", which is set already; merge the two, or remove one"
	}
	msg, _, _ := strings.Cut(then.Msg, "; write ") // drop the error's own suggestion, which has not been verified
	return "the closest is " + name + ", but then: " + msg
}

// These patterns match the suggestions in error messages. The value parsers of several packages use the same wording.
var (
	suggestedWords  = regexp.MustCompile(`^did you mean "(.+)"\?$`)
	suggestedValues = regexp.MustCompile(`^((.+) (?:has no unit|is ambiguous)); write (.+)$`)
	quotedWord      = regexp.MustCompile(`"([^"]+)"`)
	alternatives    = regexp.MustCompile(`, | or `)
)

// values tries each value that e suggests, and removes those that cause a new error from its message or hint.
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

// workingReplacements returns the words that cause no new error in place of wrong in the value at path. why describes
// the error of the first rejected word. A word that cannot be tried is kept, because its parser has accepted it.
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

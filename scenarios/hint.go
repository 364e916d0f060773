package scenarios

import (
	"cmp"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A correction is an edit of a scenario file that might remove an error. It is suggested to the user only if it causes
// no new error.
type correction struct {
	hint string // the text that suggests this correction to the user
	// name is the field or value that the correction introduces. If the correction causes another error, the hint
	// becomes "the closest is NAME". An empty name suppresses that hint.
	name     string
	removeAt keyLocation   // the entry to remove, if any
	addAt    keyLocation   // the entry to add, if any; with an empty key, the node to replace
	value    *yamldoc.Node // the new value; nil to reuse the value of the removed entry
}

// A keyLocation identifies an entry of a YAML mapping: parent is the path of the mapping, and key is the entry's key. A
// key may contain dots.
type keyLocation struct{ parent, key string }

func (l keyLocation) path() string { return strings.TrimSuffix(joinPath(l.parent, l.key), ".") }

// A correctionSet lists the candidate corrections of one error, the most likely first.
type correctionSet struct {
	corrections    []correction
	unverifiedHint string // the error's hint until the corrections have been tried
	fallbackHint   string // the hint if no correction applies
}

// offerCorrections attaches candidate corrections to the most recent error. fallback is the hint if none of them
// applies.
func (d *decoder) offerCorrections(fallback string, corrections ...correction) {
	if d.corrections == nil {
		d.corrections = map[string]correctionSet{}
	}
	e := d.errs[len(d.errs)-1]
	e.Hint = fallback
	if i := slices.IndexFunc(corrections, func(c correction) bool { return c.name != "" }); i >= 0 {
		e.Hint = corrections[i].hint
	}
	d.corrections[e.Path] = correctionSet{corrections, e.Hint, fallback}
}

func scalarNode(text string) *yamldoc.Node { return &yamldoc.Node{Kind: yamldoc.Scalar, Text: text} }

// apply applies the correction to the tree. It returns false if the tree lacks a location that c refers to.
func (c correction) apply(root *yamldoc.Node) bool {
	entry := yamldoc.Entry{Key: c.addAt.key, Value: c.value}
	if c.removeAt.key != "" {
		n := root.Find(c.removeAt.parent)
		if n == nil || n.Entry(c.removeAt.key) == nil {
			return false
		}
		entry.At = n.Entry(c.removeAt.key).At
		entry.Value = cmp.Or(c.value, n.Entry(c.removeAt.key).Value)
		n.Keys = slices.DeleteFunc(n.Keys, func(e yamldoc.Entry) bool { return e.Key == c.removeAt.key })
	}
	if c.addAt == (keyLocation{}) {
		return true
	}
	n := ensurePath(root, c.addAt.parent)
	switch {
	case n == nil:
		return false
	case c.addAt.key == "":
		*n = *entry.Value
		return true
	}
	n.Keys = append(n.Keys, entry)
	return n.Kind == yamldoc.Mapping
}

// ensurePath returns the node at path, and creates any missing mappings on the way. It returns nil if an ancestor is
// not a mapping.
func ensurePath(root *yamldoc.Node, path string) *yamldoc.Node {
	if n := root.Find(path); n != nil {
		return n
	}
	dot := strings.LastIndexByte(path, '.')
	parentNode := ensurePath(root, path[:max(dot, 0)])
	if parentNode == nil || parentNode.Kind != yamldoc.Mapping {
		return nil
	}
	n := &yamldoc.Node{Kind: yamldoc.Mapping, At: parentNode.At}
	parentNode.Keys = append(parentNode.Keys, yamldoc.Entry{Key: path[dot+1:], At: parentNode.At, Value: n})
	return n
}

// Each attempt to verify a hint validates the whole file again, so both the number of attempts and the total number of
// bytes that they validate are limited.
const (
	maxHintAttempts     = 60
	maxHintAttemptBytes = 256 << 10
)

// A hintVerifier tests whether suggested corrections work, by applying each to a copy of the YAML tree and validating
// the copy.
type hintVerifier struct {
	root *yamldoc.Node
	errs Errors // errors of the unchanged tree
	// check returns the errors of a tree.
	check        func(root *yamldoc.Node) Errors
	attemptsLeft int
}

// verifyHints replaces each hint in errs that would cause a new error if the user followed it. If a working correction
// also removes other errors, those errors are dropped. check returns the errors of a YAML tree.
func verifyHints(
	root *yamldoc.Node, errs Errors, corrections map[string]correctionSet, check func(*yamldoc.Node) Errors,
) Errors {
	if len(errs) == 0 {
		return nil
	}
	v := hintVerifier{
		root: root, check: check,
		attemptsLeft: min(maxHintAttempts, maxHintAttemptBytes/len(root.FormatInline())),
	}
	for _, e := range errs {
		v.errs = append(v.errs, new(*e))
	}
	redundant := map[*Error]bool{}
	for i, e := range errs[:min(len(errs), maxPrintedErrors)] {
		o, ok := corrections[e.Path]
		if redundant[e] {
			continue
		}
		if !ok {
			v.verifySuggestion(e)
			continue
		}
		hint, remaining, works := v.chooseCorrection(o)
		e.Hint = strings.TrimSuffix(e.Hint, o.unverifiedHint) + hint
		for k, other := range v.errs {
			stays := func(l *Error) bool { return l.Msg == other.Msg }
			if works && k != i && !slices.ContainsFunc(remaining, stays) {
				redundant[errs[k]] = true
			}
		}
	}
	return slices.DeleteFunc(errs, func(e *Error) bool { return redundant[e] })
}

// tryCorrection applies c to a copy of the tree and returns all remaining errors and the subset that is new. ok is
// false if c does not apply or no attempts are left.
func (v *hintVerifier) tryCorrection(c correction) (remaining, newErrs Errors, ok bool) {
	if v.attemptsLeft == 0 {
		return nil, nil, false
	}
	v.attemptsLeft--
	root := v.root.Clone()
	if !c.apply(root) {
		return nil, nil, false
	}
	remaining = v.check(root)
	for _, e := range remaining {
		known := slices.ContainsFunc(v.errs, func(k *Error) bool { return k.Msg == e.Msg })
		if to := c.addAt.path(); !known || (to != "" && (e.Path == to || isDescendantPath(e.Path, to))) {
			newErrs = append(newErrs, e)
		}
	}
	return remaining, newErrs, true
}

// chooseCorrection returns the hint of the first correction that causes no new error, and the errors that remain after
// that correction. If no correction works, the hint names the best candidate and the error that it causes.
func (v *hintVerifier) chooseCorrection(o correctionSet) (hint string, remaining Errors, works bool) {
	hint = o.fallbackHint
	bestScore := 0
	for _, c := range o.corrections {
		remaining, newErrs, ok := v.tryCorrection(c)
		switch {
		case !ok:
		case len(newErrs) == 0:
			return c.hint, remaining, true
		case c.name == "" || (newErrs[0].Path == c.addAt.path() && newErrs[0].Code == UnknownField):
		case bestScore == 0 || errorScore(newErrs) < bestScore:
			bestScore = errorScore(newErrs)
			hint = closestCorrectionHint(c.name, newErrs[0])
		}
	}
	return hint, nil, false
}

// errorScore rates the errors that a correction causes; lower is better. An unknown field counts twice, because it
// indicates that the user meant something else.
func errorScore(errs Errors) int {
	n := len(errs)
	for _, e := range errs {
		if e.Code == UnknownField {
			n++
		}
	}
	return n
}

// closestCorrectionHint returns the hint for a correction that is the best candidate but would cause another error. The
// hint names both the correction and that error.
func closestCorrectionHint(name string, caused *Error) string {
	if caused.Code == DuplicateField {
		return "the closest is " + name + ", which is set already; merge the two, or remove one"
	}
	msg := caused.Msg
	if s := caused.suggestion; s != nil && s.msgWithoutChoices != "" {
		msg = s.msgWithoutChoices // drop the error's own suggestion, which has not been verified
	}
	return "the closest is " + name + ", but then: " + msg
}

// A suggestion holds the replacements that an error message proposes for the wrong part of a value.
type suggestion struct {
	wrongText    string
	replacements []string
	// msgWithoutChoices is the error's message without the list of replacements. It is "" if the replacements are
	// listed in the error's hint instead of its message.
	msgWithoutChoices string
}

// newSpellingSuggestion converts the result of a "did you mean" lookup to a suggestion. It returns nil if no word is
// similar.
func newSpellingSuggestion(s nearest.Suggestion) *suggestion {
	if len(s.Replacements) == 0 {
		return nil
	}
	return &suggestion{wrongText: s.Wrong, replacements: s.Replacements}
}

// verifySuggestion tries each replacement that e suggests, and removes those that cause a new error from its message
// or hint.
func (v *hintVerifier) verifySuggestion(e *Error) {
	s := e.suggestion
	if s == nil {
		return
	}
	good, why := v.workingReplacements(e.Path, s.wrongText, s.replacements)
	switch {
	case s.msgWithoutChoices == "":
		e.Hint = cmp.Or(nearest.DidYouMean(good), why)
	case len(good) > 0:
		e.Msg = quantity.MessageWithChoices(s.msgWithoutChoices, good)
	default:
		e.Msg = s.msgWithoutChoices
		e.Hint = why
	}
}

// workingReplacements substitutes each of words for the text wrong in the value at path, and returns the words that
// cause no new error. why describes the error that the first rejected word causes. A word that cannot be tried is kept,
// because the parser that suggested the word has accepted it.
func (v *hintVerifier) workingReplacements(path, wrong string, words []string) (good []string, why string) {
	n := v.root.Find(path)
	if n == nil || strings.Count(n.Text, wrong) != 1 {
		return words, ""
	}
	for _, w := range words {
		value := scalarNode(strings.Replace(n.Text, wrong, w, 1))
		_, newErrs, _ := v.tryCorrection(correction{addAt: keyLocation{parent: path}, value: value})
		if len(newErrs) == 0 {
			good = append(good, w)
		} else if why == "" {
			why = closestCorrectionHint(w, newErrs[0])
		}
	}
	return good, why
}

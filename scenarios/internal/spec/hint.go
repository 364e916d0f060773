package spec

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// Each attempt to verify a correction validates the whole file again, so both the number of attempts and their total
// work are limited. The unit of work is the validation of one byte.
const (
	maxHintAttempts = 400
	maxHintWork     = 384 << 10
	workPerError    = 150
	maxRepairSteps  = 12
)

// A hintVerifier searches for corrections that work, by applying them to copies of the YAML tree and validating the
// copies.
type hintVerifier struct {
	// root is the tree with the repairs that have been found so far, and errs are its errors.
	root *yamldoc.Node
	errs errorSet
	// check is the argument of [VerifyHints].
	check        func(root *yamldoc.Node, entry string) Errors
	attemptsLeft int
}

// VerifyHints rewrites errs so that one mistake has one error, whose advice is known to work. It repairs each invalid
// entry of the file, such as a fault, on a copy of the tree. It sets [Error.Corrected] to the result, and drops the
// errors that had the same cause. check returns the errors of a YAML tree. Only those below the path entry
// need their corrections.
func VerifyHints(root *yamldoc.Node, errs Errors, check func(root *yamldoc.Node, entry string) Errors) Errors {
	if len(errs) == 0 {
		return nil
	}
	workPerAttempt := len(root.FormatInline()) + workPerError*len(errs)
	v := hintVerifier{
		root:         root,
		errs:         newErrorSet(addValueCorrections(root, errs)),
		check:        check,
		attemptsLeft: min(maxHintAttempts, maxHintWork/workPerAttempt),
	}

	redundant := map[*Error]bool{}
	visited := map[*Error]bool{}
	for _, first := range errs[:min(len(errs), MaxPrintedErrors)] {
		if visited[first] || redundant[first] {
			continue
		}
		var group Errors
		for _, e := range errs {
			if !redundant[e] && entryPath(e.Path) == entryPath(first.Path) {
				visited[e] = true
				group = append(group, e)
			}
		}
		before := v.errs
		kept := v.explainEntry(group)
		for _, e := range errs {
			removed := before.contains(e) && !v.errs.contains(e)
			if !slices.Contains(kept, e) && (slices.Contains(group, e) || removed) {
				redundant[e] = true
			}
		}
	}
	errs = slices.DeleteFunc(errs, func(e *Error) bool { return redundant[e] })
	dropRepeatedLists(errs)
	return errs
}

// entryPath returns the path of the entry that contains path. An entry is an item of a list, such as a fault or an
// expectation, or else a top-level field.
func entryPath(path string) string {
	if i := strings.IndexByte(path, ']'); i >= 0 {
		return path[:i+1]
	}
	field, _, _ := strings.Cut(path, ".")
	return field
}

// contains reports whether the list has an error with the path and message of other.
func (e Errors) contains(other *Error) bool {
	return slices.ContainsFunc(e, func(one *Error) bool { return one.Path == other.Path && one.Msg == other.Msg })
}

// An errorSet holds the paths and messages of errors.
type errorSet map[[2]string]bool

func newErrorSet(errs Errors) errorSet {
	set := errorSet{}
	for _, e := range errs {
		set[[2]string{e.Path, e.Msg}] = true
	}
	return set
}

func (s errorSet) contains(e *Error) bool { return s[[2]string{e.Path, e.Msg}] }

// dropRepeatedLists removes a hint that lists choices, such as the valid fields, if an earlier error has the same hint.
func dropRepeatedLists(errs Errors) {
	seen := map[string]bool{}
	for _, e := range errs {
		if seen[e.Hint] && strings.Count(e.Hint, ", ") >= 2 {
			e.Hint = ""
		}
		seen[e.Hint] = true
	}
}

// explainEntry sets the hints of the errors of one entry, and returns the errors that are worth reporting.
func (v *hintVerifier) explainEntry(group Errors) (kept Errors) {
	needsSearch := func(e *Error) bool {
		return e.Line > 0 || e.corrections == nil || !e.possibleCorrections()[0].IsRemedy
	}
	if !slices.ContainsFunc(group, needsSearch) {
		return group // The hints have been verified, and there is no entry in a file to show.
	}
	r, ok := v.search(group)
	if !ok {
		return v.explainSeparately(group, r)
	}
	kept = r.distinctMistakes(group)
	last := kept[len(kept)-1]
	isInFile := last.Line > 0 // An error in an override or in a command line has no entry in a file.
	if isInFile && !r.removesField() {
		last.Corrected = formatChanges(v.root, r.root)
	}
	switch {
	case len(r.steps) == len(kept):
		for _, e := range kept {
			own := *r
			own.steps = slices.DeleteFunc(slices.Clone(r.steps),
				func(s step) bool { return !(Errors{s.err}).contains(e) })
			v.setHint(e, &own, true)
		}
	case last.Corrected == "":
		v.setHint(kept[0], r, true)
	default:
		for _, e := range kept {
			if e.isCorrectable() {
				e.Hint = ""
			}
			if e.suggestion != nil {
				e.shortMsg = e.suggestion.msgWithoutChoices
			}
		}
		last.Hint = cmp.Or(r.caveats(), last.Hint)
		nameUnknownFields(kept[0], slices.DeleteFunc(slices.Clone(group), kept.contains))
	}
	if last.Corrected != "" {
		kept[0].Msg = cmp.Or(kept[0].shortMsg, kept[0].Msg)
	}
	v.root, v.errs = r.root, r.errs
	return kept
}

// explainSeparately is like explainEntry for an entry that cannot be made valid. Some of its errors may still have a
// correction. closest is the most promising correction of the whole entry, or nil.
func (v *hintVerifier) explainSeparately(group Errors, closest *repair) (kept Errors) {
	if closest != nil {
		// If that correction removes several errors, they are one mistake.
		if removed := slices.DeleteFunc(slices.Clone(group), closest.errs.contains); len(removed) > 1 {
			v.setHint(removed[0], closest, false)
			nameUnknownFields(removed[0], removed[1:])
			return removed[:1]
		}
	}
	var unknown Errors
	for _, e := range group {
		if !v.errs.contains(e) {
			continue
		}
		r, ok := closest, false
		if len(group) > 1 {
			r, ok = v.search(Errors{e})
		}
		v.setHint(e, r, ok)
		if ok {
			v.root, v.errs = r.root, r.errs
		}
		// Unknown fields of one mapping that have no correction share a message.
		isPlain := e.Code == UnknownField && r == nil && e.Hint != ""
		if isPlain && unknown != nil && unknown[0].Hint == e.Hint {
			unknown = append(unknown, e)
			nameUnknownFields(unknown[0], unknown[1:])
			continue
		}
		if isPlain {
			unknown = Errors{e}
		}
		kept = append(kept, e)
	}
	return kept
}

// nameUnknownFields extends the message of e, if e reports an unknown field, by the unknown fields among dropped.
func nameUnknownFields(e *Error, dropped Errors) {
	names := []string{strconv.Quote(e.unknownField)}
	for _, other := range dropped {
		if other.Code == UnknownField {
			names = append(names, strconv.Quote(other.unknownField))
		}
	}
	if e.Code == UnknownField && len(names) > 1 {
		e.Msg = "unknown fields " + strings.Join(names, ", ")
	}
}

// setHint sets the hint of e from the result of a search for its repair.
func (v *hintVerifier) setHint(e *Error, r *repair, works bool) {
	switch {
	case e.suggestion != nil && (!works || (len(r.steps) == 1 && r.steps[0].isSuggestion)):
		v.verifySuggestion(e)
	case works:
		var hints []string
		for _, s := range r.steps {
			hint := cmp.Or(s.note, s.Hint)
			if s.Caveat != "" {
				hint += " (" + s.Caveat + ")"
			}
			if hint != "" {
				hints = append(hints, hint)
			}
		}
		if hints != nil || e.isCorrectable() {
			e.Hint = strings.Join(hints, "; then ")
		}
	case r != nil:
		e.Msg = cmp.Or(e.shortMsg, e.Msg)
		e.Hint = ClosestCorrectionHint(r.name(), r.obstacle())
	case e.corrections != nil:
		e.Hint = e.fallbackHint
	}
}

// ClosestCorrectionHint returns the hint for a correction that is the best candidate but would cause an error that has
// no correction. The hint names both the correction and that error.
func ClosestCorrectionHint(name string, caused *Error) string {
	if caused.Code == DuplicateField {
		return "the closest is " + name + ", which is set already; merge the two, or remove one"
	}
	msg := caused.Msg
	if s := caused.suggestion; s != nil {
		msg = cmp.Or(s.msgWithoutChoices, msg) // drop the error's own suggestion, which has not been verified
	} else if caused.corrections == nil && caused.Hint != "" {
		msg += "; " + caused.Hint
	} else if caused.fallbackHint != "" {
		msg += "; " + caused.fallbackHint
	}
	return "if you mean " + name + ": " + msg
}

// A Suggestion holds the replacements that an error message proposes for the wrong part of a value.
type Suggestion struct {
	wrongText    string
	replacements []string
	// msgWithoutChoices is the error's message without the list of replacements. It is "" if the replacements are
	// listed in the error's hint instead of its message.
	msgWithoutChoices string
}

// NewSpellingSuggestion converts the result of a "did you mean" lookup to a suggestion. It returns nil if no word is
// similar.
func NewSpellingSuggestion(s nearest.Suggestion) *Suggestion {
	if len(s.Replacements) == 0 {
		return nil
	}
	return &Suggestion{wrongText: s.Wrong, replacements: s.Replacements}
}

// suggestedCorrections returns a correction for each replacement that e suggests. It returns nil if the wrong text
// cannot be found in the tree.
func (e *Error) suggestedCorrections(root *yamldoc.Node) (out []Correction) {
	s := e.suggestion
	n := root.Find(e.Path)
	if s == nil || n == nil || strings.Count(n.Text, s.wrongText) != 1 {
		return nil
	}
	for _, word := range s.replacements {
		text := strings.Replace(n.Text, s.wrongText, word, 1)
		out = append(out, Correction{
			Hint: "write " + text, Name: word, isSuggestion: true,
			AddAt: KeyLocation{Parent: e.Path}, Value: ScalarNode(text),
		})
	}
	return out
}

// verifySuggestion tries each replacement that e suggests, and removes those that cause a new error from its message
// or hint. A replacement that cannot be tried is kept, because the parser that suggested it has accepted it.
func (v *hintVerifier) verifySuggestion(e *Error) {
	corrections := e.suggestedCorrections(v.root)
	if corrections == nil {
		return
	}
	var good []string
	why := ""
	for _, c := range corrections {
		if r := v.try(&repair{root: v.root}, step{c, e}, Errors{e}); r == nil || len(r.pending) == 0 {
			good = append(good, c.Name)
		} else if why == "" {
			why = ClosestCorrectionHint(c.Name, r.pending[0])
		}
	}
	switch s := e.suggestion; {
	case s.msgWithoutChoices == "":
		e.Hint = cmp.Or(nearest.DidYouMean(good), why)
	case len(good) > 0:
		e.Msg = quantity.MessageWithChoices(s.msgWithoutChoices, good)
	default:
		e.Msg = s.msgWithoutChoices
		e.Hint = why
	}
}

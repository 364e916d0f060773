package spec

import (
	"slices"
	"strings"

	"brownout/scenarios/internal/yamldoc"
)

// A repair is a sequence of corrections, and the tree that results from them.
type repair struct {
	steps   []step
	root    *yamldoc.Node
	errs    errorSet // all errors of root
	pending Errors   // the errors that the repair has caused, or has yet to remove
}

// A step is a correction, and the error that it was made for.
type step struct {
	Correction
	err *Error
}

// removesField reports whether the repair drops a field that the user wrote.
func (r *repair) removesField() bool {
	return slices.ContainsFunc(r.steps, func(s step) bool { return s.RemovesField })
}

// search returns a repair that removes all errors in group and causes no other. It takes the first correction that
// completes the repair, or else the one that leaves the fewest errors, and never takes a step back. If it finds no
// repair, ok is false, and the result is the most promising single correction, or nil.
func (v *hintVerifier) search(group Errors) (closest *repair, ok bool) {
	from := &repair{root: v.root, pending: group}
	for from != nil && len(from.steps) < maxRepairSteps {
		var next *repair
		for _, s := range from.nextSteps() {
			r := v.try(from, s, group)
			if r == nil {
				continue
			}
			if len(r.pending) == 0 {
				return r, true
			}

			isCloser := r.isWorthNaming() && (closest == nil || len(r.pending) < len(closest.pending))
			if isCloser || (from == closest && r.respellsName()) {
				closest = r
			}
			if !r.isDeadEnd(from) && (next == nil || len(r.pending) < len(next.pending)) {
				next = r
			}
		}
		from = next
	}
	return closest, false
}

// isDeadEnd reports whether the step from previous to r has caused an error that has no correction. An error outside
// the changed field may still disappear with the correction of an unknown field.
func (r *repair) isDeadEnd(previous *repair) bool {
	hasUnknownField := slices.ContainsFunc(r.pending, func(e *Error) bool { return e.Code == UnknownField })
	last := r.steps[len(r.steps)-1]
	changed := last.AddAt.path()
	leavesItem := strings.Contains(last.RemoveAt.Parent, "[") && !strings.Contains(changed, "[")
	return slices.ContainsFunc(r.pending, func(e *Error) bool {
		if leavesItem && e.Path == changed {
			return true // A field that must both leave its fault and change its value is a coincidence of names.
		}
		return !e.isCorrectable() && !previous.pending.contains(e) && (!hasUnknownField || e.Path == changed)
	})
}

func (e *Error) isCorrectable() bool { return e.corrections != nil || e.suggestion != nil }

// obstacle returns the pending error that best explains why the repair is incomplete.
func (r *repair) obstacle() *Error {
	i := slices.IndexFunc(r.pending, func(e *Error) bool { return !e.isCorrectable() })
	if i < 0 {
		i = slices.IndexFunc(r.pending, (*Error).isFieldWithoutEquivalent)
	}
	return r.pending[max(0, i)]
}

// isFieldWithoutEquivalent reports whether e is an unknown field whose name indicates no valid field.
func (e *Error) isFieldWithoutEquivalent() bool {
	isByName := func(c Correction) bool { return !c.IsGuess }
	return e.Code == UnknownField && !slices.ContainsFunc(e.possibleCorrections(), isByName)
}

// nextSteps returns the corrections of one pending error. An unknown field comes first, because it often causes the
// other errors.
func (r *repair) nextSteps() (out []step) {
	for _, e := range unknownFieldsFirst(r.pending) {
		for _, c := range append(e.suggestedCorrections(r.root), e.possibleCorrections()...) {
			out = append(out, step{c, e})
		}
		if out != nil {
			break
		}
	}
	return out
}

func unknownFieldsFirst(errs Errors) Errors {
	isUnknown := func(e *Error) bool { return e.Code == UnknownField }
	isOther := func(e *Error) bool { return !isUnknown(e) }
	return append(slices.DeleteFunc(slices.Clone(errs), isOther), slices.DeleteFunc(slices.Clone(errs), isUnknown)...)
}

// try returns the repair that extends from by one step. group lists the errors that the repair is to remove. It returns
// nil if the step does not apply or no attempts are left.
func (v *hintVerifier) try(from *repair, s step, group Errors) *repair {
	// A correction that can only be made valid by overwriting the user's other values is not what the user meant.
	distorts := s.Overwrites && !group.contains(s.err)
	if v.attemptsLeft == 0 || distorts || slices.ContainsFunc(from.steps, s.undoes) {
		return nil
	}
	v.attemptsLeft--
	r := &repair{steps: append(slices.Clip(from.steps), s), root: from.root.Clone()}
	if !s.apply(r.root) {
		return nil
	}
	errs := v.check(r.root, entryPath(group[0].Path))
	r.errs = newErrorSet(errs)
	for _, e := range errs {
		// An expectation is not fully validated while a fault is invalid, so its error may be new but unrelated.
		revealed := strings.HasPrefix(e.Path, "expect[") && strings.HasPrefix(group[0].Path, "timeline.faults[")
		if group.contains(e) || (!v.errs.contains(e) && !revealed) {
			r.pending = append(r.pending, e)
		}
	}
	addValueCorrections(r.root, r.pending)
	return r
}

// undoes reports whether s moves or removes the field that an earlier step has added.
func (s step) undoes(earlier step) bool { return s.RemoveAt.Key != "" && s.RemoveAt == earlier.AddAt }

// isWorthNaming reports whether an incomplete repair is a single correction that the user has probably meant.
func (r *repair) isWorthNaming() bool {
	first := r.pending[0]
	return len(r.steps) == 1 && r.steps[0].Name != "" &&
		(first.Path != r.steps[0].AddAt.path() || first.Code != UnknownField)
}

// respellsName reports whether the repair is a correction followed by the respelling of a word in that correction's
// name, as when {kind: bank} becomes {kind: txn}.
func (r *repair) respellsName() bool {
	return len(r.steps) == 2 && r.steps[1].isSuggestion &&
		strings.Contains(r.steps[0].Name, ": "+r.steps[1].err.suggestion.wrongText+"}")
}

// name returns the field or value that an incomplete repair introduces.
func (r *repair) name() string {
	if !r.respellsName() {
		return r.steps[0].Name
	}
	return strings.Replace(r.steps[0].Name, r.steps[1].err.suggestion.wrongText+"}", r.steps[1].Name+"}", 1)
}

// distinctMistakes returns the errors of group that deserve a message of their own: the one that the repair began
// with, and each wrong value that needed its own step. Unknown and missing fields of one mapping or list item count as
// one mistake.
func (r *repair) distinctMistakes(group Errors) (out Errors) {
	first := r.steps[0]
	for _, e := range group {
		i := slices.IndexFunc(r.steps, func(s step) bool { return Errors{s.err}.contains(e) })
		if i < 0 {
			continue
		}
		s := r.steps[i]
		sameMapping := strings.Contains(e.Path, "[") || s.RemoveAt.Parent == first.RemoveAt.Parent
		if i == 0 || (s.Example == "" && (e.Code != UnknownField || !sameMapping)) {
			out = append(out, e)
		}
	}
	return out
}

// caveats returns what the user should know about the repaired entry: what it assumes, and which of its values the user
// did not write.
func (r *repair) caveats() string {
	var notes, assumed, examples []string
	for _, s := range r.steps {
		if s.Caveat != "" {
			notes = append(notes, s.Caveat)
		}
		switch {
		case s.note != "":
			notes = append(notes, s.note)
		case s.Overwrites:
			notes = append(notes, s.err.Msg+", so "+s.Hint)
		case s.IsGuess && s.RemoveAt.Key != "":
			assumed = append(assumed, s.RemoveAt.Key+" means "+s.AddAt.Key)
		case s.isSuggestion && s.err.suggestion.msgWithoutChoices != "": // a number without a clear unit
			assumed = append(assumed, s.err.suggestion.wrongText+" means "+s.Name)
		case s.Example != "" && !slices.Contains(examples, s.Example):
			examples = append(examples, s.Example)
		}
	}

	if assumed != nil {
		notes = append(notes, "the correction assumes that "+strings.Join(assumed, " and "))
	}
	if examples != nil {
		notes = append(notes, "choose your own value for "+strings.Join(examples, ", "))
	}
	return strings.Join(notes, "; ")
}

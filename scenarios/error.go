package scenarios

import (
	"cmp"
	"slices"
	"strings"

	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// An Error is a problem in a scenario. File, Line, Col and Width locate it, and Path names its field. Msg describes it,
// and Hint and Corrected suggest a remedy. Programs distinguish errors by their Code.
type Error = spec.Error

// Errors lists all problems of one scenario, in file order.
type Errors = spec.Errors

// Values of an [Error]'s Code, which is "" for any other problem.
const (
	UnknownField   = spec.UnknownField
	DuplicateField = spec.DuplicateField
	UnusedField    = spec.UnusedField   // the field has no effect; see [Scenario.Warnings]
	UnknownLeader  = spec.UnknownLeader // the field needs a leader, but brownout cannot find one
)

// firstOnUnknownLeader removes all errors but the first that follow from a leader that brownout cannot find.
func firstOnUnknownLeader(errs Errors) Errors {
	first := slices.IndexFunc(errs, func(e *Error) bool { return e.Code == spec.UnknownLeader })
	if first < 0 {
		return errs
	}
	kept := errs[first]
	return slices.DeleteFunc(errs, func(e *Error) bool { return e.Code == spec.UnknownLeader && e != kept })
}

// blameUsersFile replaces the errors in a built-in parent, which the user cannot edit, with one in the user's own file.
// They are consequences of one misfit, such as too few nodes.
func (doc *document) blameUsersFile(errs Errors) (own Errors, misfit *Error) {
	for _, e := range errs {
		if e.File == doc.name || !isBuiltin(e.File) {
			own = append(own, e)
		} else if misfit == nil || (e.Code == spec.UnknownLeader && misfit.Code != spec.UnknownLeader) {
			misfit = e
		}
	}
	if misfit == nil {
		return own, nil
	}
	return own, doc.describeMisfit(misfit)
}

// describeMisfit returns the error in the user's file that stands for one in a built-in parent.
func (doc *document) describeMisfit(cause *Error) *Error {
	parent := strings.TrimPrefix(cause.File, "builtin:")
	field := "extends"
	blamed := &Error{File: doc.name, Path: cause.Path, Code: cause.Code, Hint: cause.Hint}
	blamed.Msg = parent + " does not fit this scenario: " + cause.Msg
	if cause.Code == UnknownLeader {
		field = "target"
		blamed.Msg = parent + " selects the leader, but brownout cannot find this program's leader"
		blamed.Hint = "add to target a line such as " + program.LeaderExamples
	}

	written, _ := yamldoc.Parse(doc.text) // The text was parsed before.
	if entry := cmp.Or(written.Entry(field), written.Entry("target")); entry != nil {
		at := doc.errorAt(&yamldoc.Node{At: entry.At, Raw: entry.Key}, blamed)
		blamed.Line, blamed.Col, blamed.Width = at.Line, at.Col, at.Width
		blamed.Excerpt = at.Excerpt
	}
	return blamed
}

package spec

import (
	"cmp"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
)

// A Problem is a validation error at a path of a scenario. It has no position in a file yet.
type Problem struct {
	Path        string
	Msg, Hint   string
	Code        string       // see [Error.Code]
	Suggestion  *Suggestion  // the replacement values that msg or hint proposes; nil if there are none
	Corrections []Correction // edits of the file that might remove the problem
	ShortMsg    string       // see [Error.shortMsg]
	Remedies    []Remedy     // candidate corrections of a fault; the corrections that work replace hint
	Start       int          // offset of the invalid part of the value, in characters
	Width       int          // width of the invalid part in characters; 0 if the whole value is invalid
	// DependsOn lists the paths of the fields that the problem depends on. The problem is not reported if one of these
	// fields could not be decoded.
	DependsOn []string
}

func (p Problem) Error() string { return p.Msg }

// ToError converts the problem to an [Error] without a position.
func (p Problem) ToError() *Error {
	return &Error{
		Path: p.Path, Msg: p.Msg, Hint: p.Hint, Code: p.Code,
		suggestion: p.Suggestion, corrections: pointerToCorrections(p.Corrections), fallbackHint: p.Hint,
		shortMsg: p.ShortMsg,
	}
}

// A Remedy is one way to correct an invalid fault.
type Remedy = plan.Remedy

// NewRemedies returns a separate remedy for each of the candidate edits.
func NewRemedies(candidates ...string) (out []Remedy) {
	for _, c := range candidates {
		out = append(out, Remedy{c})
	}
	return out
}

// NewUnknownWordProblem returns the problem for a word that is not in the list known. Its hint suggests similar words,
// or is fallback if no known word is similar.
func NewUnknownWordProblem(msg, word string, known []string, fallback string) Problem {
	similar := nearest.Suggest(word, known)
	return Problem{Msg: msg, Hint: cmp.Or(similar.Hint(), fallback), Suggestion: NewSpellingSuggestion(similar)}
}

// ProblemAt converts err to a problem at the given path, and keeps the error's hint and suggested replacements.
func ProblemAt(path string, err error, dependsOn ...string) Problem {
	p := Problem{Msg: err.Error()}
	switch e := err.(type) {
	case Problem:
		p = e
	case *HintedError:
		p.Hint = e.Hint
	case *selector.Error:
		p.Hint = e.Hint
		p.Suggestion = NewSpellingSuggestion(e.Suggestion)
		if e.NeedsLeader {
			p.Code = UnknownLeader
		}
	case *quantity.UnitError:
		p.Suggestion = &Suggestion{e.Number, e.Choices, e.Problem()}
	case *quantity.AmbiguousError:
		p.Suggestion = &Suggestion{e.Value, e.Choices, e.Problem()}
	}
	p.Path = path
	p.DependsOn = dependsOn
	return p
}

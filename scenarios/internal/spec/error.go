package spec

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"brownout/internal/escape/secret"
)

// MaxPrintedErrors is the maximum number of errors that are printed for one file.
const MaxPrintedErrors = 20

// An Error is a problem in a scenario, with its position.
type Error struct {
	File    string // file name; "" for a Go literal; "--set PATH=VALUE" for an override
	Path    string // field path, such as timeline.faults[0].for
	Line    int    // 1-based line number; 0 if the error has no position
	Col     int    // 1-based column, counted in characters
	Width   int    // length of the offending text in characters, at least 1
	Excerpt string // source lines with a caret under the error; may be empty
	Msg     string // description of the problem
	Code    string // [UnknownField], [DuplicateField], [UnusedField], [UnknownLeader], or "" for any other problem
	Hint    string // suggested fix; may be empty
	Err     error  // underlying error, if the cause is outside the scenario
	// Corrected is the entry that contains the error, as YAML, with corrections that are known to make it valid. It
	// may be empty, and it may span several lines.
	Corrected string

	suggestion   *Suggestion   // the replacement values that Msg or Hint proposes; nil if there are none
	corrections  *[]Correction // see [Error.possibleCorrections]; a pointer keeps Error comparable
	fallbackHint string        // the hint if none of the corrections works
	shortMsg     string        // replaces Msg if a correction is shown; may be empty
	unknownField string        // the name of the field, if Code is [UnknownField]
}

// Values of [Error.Code].
const (
	UnknownField   = "unknown_field"
	DuplicateField = "duplicate_field"
	UnusedField    = "unused_field"   // the field has no effect, which is only a warning
	UnknownLeader  = "unknown_leader" // the field needs a leader, but brownout cannot find one
)

// Error returns the position, message, hint, excerpt and corrected entry.
func (e *Error) Error() string {
	var b strings.Builder
	switch {
	case e.Line > 0:
		fmt.Fprintf(&b, "%s:%d:%d  ", e.File, e.Line, e.Col)
	case e.File != "":
		fmt.Fprintf(&b, "%s  ", secret.Mask(e.File))
	case e.Path != "":
		fmt.Fprintf(&b, "%s: ", e.Path)
	}
	b.WriteString(shortenMessage(e.Msg))
	if e.Hint != "" && e.Hint != "write "+strings.TrimPrefix(e.Corrected, "- ") {
		b.WriteString(" — " + shortenMessage(e.Hint))
	}
	if e.Excerpt != "" {
		b.WriteString("\n" + e.Excerpt)
	}
	if e.Corrected != "" {
		b.WriteString("\n  Corrected:")
		for line := range strings.SplitSeq(e.Corrected, "\n") {
			b.WriteString("\n" + correctedIndent + secret.Mask(secret.MaskSource(line)))
		}
	}
	return b.String()
}

// OneLine returns the position, message and hint, in the form of a warning. It omits the column, so that the values in
// one line of a sweep give the same warning.
func (e *Error) OneLine() string {
	place := cmp.Or(secret.Mask(e.File), e.Path)
	if e.Line > 0 {
		place += fmt.Sprintf(":%d", e.Line)
	}

	text := place + ": " + shortenMessage(e.Msg)
	if e.Hint != "" {
		text += " — " + shortenMessage(e.Hint)
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }

// maxMessageRunes is the maximum number of characters that are printed of a message. A message may quote arbitrarily
// long text from a scenario or from a trace file.
const maxMessageRunes = 1000

// shortenMessage masks the secrets in s and omits the middle of an overlong message. It keeps both ends, because the
// explanation comes before and after the quoted text.
func shortenMessage(s string) string {
	s = secret.Mask(s)
	if len(s) <= maxMessageRunes {
		return s
	}
	runes := []rune(s)
	if len(runes) <= maxMessageRunes {
		return s
	}
	return string(runes[:maxMessageRunes/2]) + " ... " + string(runes[len(runes)-maxMessageRunes/2:])
}

// Errors lists all problems of one scenario, in file order.
type Errors []*Error

func (e Errors) Error() string {
	var b strings.Builder
	for i, one := range e {
		if i == MaxPrintedErrors {
			fmt.Fprintf(&b, "\nand %d more", len(e)-i)
			break
		}
		if i > 0 {
			b.WriteString("\n")
		}
		b.WriteString(one.Error())
	}
	return b.String()
}

// Lines returns [Error.OneLine] of each entry.
func (e Errors) Lines() (lines []string) {
	for _, one := range e {
		lines = append(lines, one.OneLine())
	}
	return lines
}

// Unwrap returns the individual errors, for errors.As.
func (e Errors) Unwrap() []error {
	out := make([]error, len(e))
	for i, one := range e {
		out[i] = one
	}
	return out
}

// maxExcerptRunes is the maximum number of characters of a source line that an error message shows.
const maxExcerptRunes = 100

// FormatExcerpt returns the given source line, the line before it, and carets under the error. userLine converts a line
// number to the number that is printed.
func FormatExcerpt(lines []string, userLine func(line int) int, line, col, width int) string {
	if line < 1 || line > len(lines) || userLine(line) == 0 || strings.TrimSpace(lines[line-1]) == "" {
		return ""
	}
	from := max(0, col-1-maxExcerptRunes*3/4) // show only the part of a long line that is around the carets
	var b strings.Builder
	if line > 1 && userLine(line-1) > 0 && strings.TrimSpace(lines[line-2]) != "" {
		fmt.Fprintf(&b, "%s\n", strings.TrimRight(fmt.Sprintf("%6d | %s", userLine(line-1),
			printableSubstring(lines[line-2], from)), " "))
	}
	text := printableSubstring(lines[line-1], from)
	at := min(col-1-from, len([]rune(text)))
	width = min(max(width, 1), max(1, len([]rune(text))-at))
	fmt.Fprintf(&b, ">%5d | %s\n", userLine(line), text)
	fmt.Fprintf(&b, "%s%s", strings.Repeat(" ", 9+max(at, 0)), strings.Repeat("^", width))
	return b.String()
}

// printableSubstring returns at most maxExcerptRunes characters of line, starting at index from, with secrets masked.
// It replaces tabs and unprintable characters, which could misalign the carets or control the terminal.
func printableSubstring(line string, from int) string {
	runes := []rune(secret.MaskSource(line))
	if from >= len(runes) {
		return ""
	}
	runes = runes[from:min(len(runes), from+maxExcerptRunes)]
	for i, r := range runes {
		if r == '\t' {
			runes[i] = ' '
		} else if !unicode.IsPrint(r) {
			runes[i] = '?'
		}
	}
	return string(runes)
}

// possibleCorrections returns the edits that might remove the error, the most likely first.
func (e *Error) possibleCorrections() []Correction {
	if e.corrections == nil {
		return nil
	}
	return *e.corrections
}

// pointerToCorrections returns the value for [Error.corrections], which is nil for a nil list.
func pointerToCorrections(list []Correction) *[]Correction {
	if list == nil {
		return nil
	}
	return &list
}

// RelocatedTo returns an error with the message and the corrections of e, in a source that has no lines.
func RelocatedTo(source string, e *Error) *Error {
	return &Error{
		File: source, Path: e.Path, Msg: e.Msg, Hint: e.Hint,
		suggestion: e.suggestion, corrections: e.corrections, fallbackHint: e.fallbackHint,
	}
}

// DropCorrections makes the hint of e final.
func DropCorrections(e *Error) { e.suggestion, e.corrections = nil, nil }

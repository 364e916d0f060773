package run

import (
	"errors"
	"strings"
)

// An Excerpt is the end of a log or of a command's output, which an error quotes after its summary.
type Excerpt struct {
	Source string // where the text comes from: [ExcerptFromLog] or [ExcerptFromOutput]
	Tail   string // the last lines of the log or output; "" if there are none
}

// Sources of an [Excerpt].
const (
	ExcerptFromLog    = "log"
	ExcerptFromOutput = "output"
)

// String returns the text that an error appends to its message in order to quote the excerpt.
func (e Excerpt) String() string {
	switch {
	case e.Tail != "":
		return "; the end of its " + e.Source + ":\n" + e.Tail
	case e.Source == ExcerptFromLog:
		return "; its log is empty"
	}
	return "; it printed nothing"
}

// A quotingError is an error whose message contains an excerpt.
type quotingError interface {
	error
	Excerpt() Excerpt
}

// An OutputError is an error together with an excerpt of the log or the command output that may explain it.
type OutputError struct {
	Err    error
	Quoted Excerpt
}

func (e *OutputError) Error() string { return e.Err.Error() + e.Quoted.String() }
func (e *OutputError) Unwrap() error { return e.Err }

// Excerpt returns the log or output that the error quotes.
func (e *OutputError) Excerpt() Excerpt { return e.Quoted }

// collectExcerpts returns the non-empty excerpts in an error's tree, the outermost first.
func collectExcerpts(err error) (all []Excerpt) {
	if q, ok := err.(quotingError); ok && q.Excerpt().Tail != "" {
		all = append(all, q.Excerpt())
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, inner := range joined.Unwrap() {
			all = append(all, collectExcerpts(inner)...)
		}
	} else if inner := errors.Unwrap(err); inner != nil {
		all = append(all, collectExcerpts(inner)...)
	}
	return all
}

// ErrorSummary returns the message of an error without the logs and output that it quotes.
func ErrorSummary(err error) string {
	message := err.Error()
	for _, e := range collectExcerpts(err) {
		message = strings.Replace(message, e.String(), "", 1)
	}
	return message
}

// QuotedLines returns the lines of the first excerpt that err quotes from source, or from any source if source is "".
func QuotedLines(err error, source string) []string {
	for _, e := range collectExcerpts(err) {
		if source == "" || e.Source == source {
			return Lines(e.Tail)
		}
	}
	return nil
}

// Lines returns the non-empty lines of text.
func Lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// FirstLine returns a text up to its first line break. [errors.Join] puts each further error on a line of its own.
func FirstLine(text string) string {
	first, _, _ := strings.Cut(text, "\n")
	return first
}

// WithError returns a copy of the event whose Text is the [ErrorSummary] of err, and whose Tail is the log or output
// that err quotes.
func (e Event) WithError(err error) Event {
	e.Text = ErrorSummary(err)
	e.Tail = QuotedLines(err, "")
	return e
}

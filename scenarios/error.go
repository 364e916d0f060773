package scenarios

import (
	"fmt"
	"strings"
	"unicode"

	"brownout/internal/escape/secret"
	"brownout/internal/testbed"
)

// maxErrors bounds how many mistakes of one file are told.
const maxErrors = 20

// An Error is a problem in a scenario, with its position.
type Error struct {
	File    string // file name; "" for a Go literal; "--set PATH=VALUE" for an override
	Path    string // field path, such as timeline.faults[0].for
	Line    int    // line number from 1; 0 if the error has no position
	Col     int    // column from 1, in characters
	Width   int    // length of the offending text in characters, at least 1
	Excerpt string // source lines with a caret under the error; may be empty
	Msg     string // description of the problem
	Code    string // [UnknownField], [DuplicateField], or "" for any other problem
	Hint    string // suggested fix; may be empty
	Err     error  // underlying error, if the cause is outside the scenario
}

// Values of [Error.Code].
const (
	UnknownField   = "unknown_field"
	DuplicateField = "duplicate_field"
)

// Error returns the position, message, hint and excerpt.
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
	b.WriteString(shortened(e.Msg))
	if e.Hint != "" {
		b.WriteString(" — " + shortened(e.Hint))
	}
	if e.Excerpt != "" {
		b.WriteString("\n" + e.Excerpt)
	}
	return b.String()
}

func (e *Error) Unwrap() error { return e.Err }

// maxMessage is how many characters of a message are told. It may quote what a file
// has in place of a word, or what a file of recorded delays is in truth.
const maxMessage = 1000

// shortened leaves out the middle of a text that nobody could read: what is said of a
// quotation stands before and behind it.
func shortened(s string) string {
	s = secret.Mask(s)
	if len(s) <= maxMessage {
		return s
	}
	runes := []rune(s)
	if len(runes) <= maxMessage {
		return s
	}
	return string(runes[:maxMessage/2]) + " ... " + string(runes[len(runes)-maxMessage/2:])
}

// Errors lists all problems of one scenario, in file order.
type Errors []*Error

func (e Errors) Error() string {
	var b strings.Builder
	for i, one := range e {
		if i == maxErrors {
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

// Unwrap returns the individual errors, for errors.As.
func (e Errors) Unwrap() []error {
	out := make([]error, len(e))
	for i, one := range e {
		out[i] = one
	}
	return out
}

// excerptWidth is how many characters of a line an excerpt shows.
const excerptWidth = 100

// excerpt prints the line before a place, its line, and a caret.
func excerpt(lines []string, shown func(line int) int, line, col, width int) string {
	if line < 1 || line > len(lines) || strings.TrimSpace(lines[line-1]) == "" {
		return ""
	}
	from := max(0, col-1-excerptWidth*3/4) // of long lines, the part around the caret
	var b strings.Builder
	if line > 1 && shown(line-1) > 0 && strings.TrimSpace(lines[line-2]) != "" {
		fmt.Fprintf(&b, "%s\n", strings.TrimRight(fmt.Sprintf("%6d | %s", shown(line-1), window(lines[line-2], from)), " "))
	}
	text := window(lines[line-1], from)
	at := min(col-1-from, len([]rune(text)))
	width = min(max(width, 1), max(1, len([]rune(text))-at))
	fmt.Fprintf(&b, ">%5d | %s\n", shown(line), text)
	fmt.Fprintf(&b, "%s%s", strings.Repeat(" ", 9+max(at, 0)), strings.Repeat("^", width))
	return b.String()
}

// window returns a line's characters from one on, one cell each and none that
// could play with a terminal.
func window(line string, from int) string {
	runes := []rune(secret.MaskSource(line))
	if from >= len(runes) {
		return ""
	}
	runes = runes[from:min(len(runes), from+excerptWidth)]
	for i, r := range runes {
		if r == '\t' {
			runes[i] = ' '
		} else if !unicode.IsPrint(r) {
			runes[i] = '?'
		}
	}
	return string(runes)
}

// A TargetError reports that a target cannot be run. Nothing has been created yet.
type TargetError = testbed.TargetError

package text

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"reflect"
	"strings"

	"brownout/internal/escape"
)

// A printer builds a report in one format. It escapes every string that it formats, so a new field
// of a result cannot reach a report as markup.
type printer struct {
	bytes.Buffer
	escape func(string) string
	Terminal
}

func markdown() *printer { return &printer{escape: escape.Markdown} }

// escaped is text that is already in the printer's format.
type escaped string

func (p *printer) printf(format string, args ...any) {
	safe := make([]any, len(args))
	for i, a := range args {
		safe[i] = a
		if _, done := a.(escaped); !done && reflect.ValueOf(a).Kind() == reflect.String {
			safe[i] = p.escape(fmt.Sprint(a))
		}
	}
	fmt.Fprintf(&p.Buffer, format, safe...)
}

// labelWidth is the width of the label column of [printer.field].
const labelWidth = 11

// field writes a line with a label, which may be empty to continue the previous field.
func (p *printer) field(label, format string, args ...any) {
	start := p.Len()
	p.printf("%-*s"+format, append([]any{labelWidth, label}, args...)...)
	line := Wrap(p.String()[start:], p.Width, labelWidth+2)
	p.Truncate(start)
	p.WriteString(line + "\n")
}

// verbatim writes a field that a user may copy, so it is not wrapped. It skips an empty one.
func (p *printer) verbatim(label, text string) {
	if text != "" {
		p.printf("%-*s%s\n", labelWidth, label, text)
	}
}

// list writes a field with one line per item.
func (p *printer) list(label string, items []string) {
	for _, item := range items {
		p.field(label, "%s", item)
		label = ""
	}
}

func (p *printer) paint(code string, text escaped) escaped {
	if !p.Colour {
		return text
	}
	return "\x1b[" + escaped(code) + "m" + text + "\x1b[0m"
}

// verdict returns text in the colour of a verdict.
func (p *printer) verdict(word, text string) escaped {
	code := "33"
	switch Mark(word) {
	case "✓":
		code = "32"
	case "✗":
		code = "31"
	}
	return p.paint(code, escaped(p.escape(text)))
}

// check returns the result of one check, as in "✓ durable: ok".
func (p *printer) check(what, verdict string) escaped {
	return p.marked(verdict, what+": "+Word(verdict))
}

// marked returns text after the symbol of a verdict, in its colour.
func (p *printer) marked(verdict, text string) escaped {
	return p.verdict(verdict, Mark(verdict)+" "+text)
}

// show wraps the report and writes it to a terminal.
func (p *printer) show(w io.Writer) error {
	lines := strings.Split(p.String(), "\n")
	for i, line := range lines {
		lines[i] = Wrap(line, p.Width, len(line)-len(strings.TrimLeft(line, " "))+2)
	}
	p.Reset()
	p.WriteString(strings.Join(lines, "\n"))
	return p.write(w)
}

// write writes the report as it is. Every ESC in it starts one of the printer's own colours.
func (p *printer) write(w io.Writer) error {
	parts := strings.Split(p.String(), "\x1b")
	for i := range parts {
		parts[i] = escape.Terminal(parts[i])
	}
	_, err := io.WriteString(escape.Raw(w), strings.Join(parts, "\x1b"))
	return err
}

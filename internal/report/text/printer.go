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
	escape     func(string) string
	isMarkdown bool
	Terminal
}

func newMarkdownPrinter() *printer { return &printer{escape: escape.Markdown, isMarkdown: true} }

// escapedText is text that has already been escaped for the printer's format.
type escapedText string

// printf appends formatted text. It escapes every string argument that is not of type [escapedText].
func (p *printer) printf(format string, args ...any) {
	safe := make([]any, len(args))
	for i, a := range args {
		safe[i] = a
		if _, done := a.(escapedText); !done && reflect.ValueOf(a).Kind() == reflect.String {
			safe[i] = p.escape(fmt.Sprint(a))
		}
	}
	fmt.Fprintf(&p.Buffer, format, safe...)
}

// labelWidth is the width of the label column of [printer.printField].
const labelWidth = 11

// printField writes a line with a label, which may be empty to continue the previous field.
func (p *printer) printField(label, format string, args ...any) {
	start := p.Len()
	p.printf("%-*s"+format, append([]any{labelWidth, label}, args...)...)
	line := Wrap(p.String()[start:], p.Width, labelWidth+2)
	p.Truncate(start)
	p.WriteString(line + "\n")
}

// printVerbatimField writes a field without wrapping it, so that a user can copy it. It writes nothing if text is
// empty.
func (p *printer) printVerbatimField(label, text string) {
	if text != "" {
		p.printf("%-*s%s\n", labelWidth, label, text)
	}
}

// printList writes a label followed by one line per item. It writes nothing if there are no items.
func (p *printer) printList(label string, items []string) {
	for _, item := range items {
		p.printField(label, "%s", item)
		label = ""
	}
}

// withANSIStyle wraps text in the ANSI style with the given code, if colour is enabled.
func (p *printer) withANSIStyle(code string, text escapedText) escapedText {
	if !p.Colour {
		return text
	}
	return "\x1b[" + escapedText(code) + "m" + text + "\x1b[0m"
}

// colourByVerdict returns text in the colour of a verdict: green for a pass, red for a failure and yellow otherwise.
func (p *printer) colourByVerdict(verdict, text string) escapedText {
	code := "33"
	switch VerdictSymbol(verdict) {
	case "✓":
		code = "32"
	case "✗":
		code = "31"
	}
	return p.withANSIStyle(code, escapedText(p.escape(text)))
}

// formatCheck formats the result of one check, as in "✓ durable: ok".
func (p *printer) formatCheck(what, verdict string) escapedText {
	return p.withVerdictSymbol(verdict, what+": "+VerdictLabel(verdict))
}

// withVerdictSymbol returns the verdict's symbol followed by text, both in the verdict's colour.
func (p *printer) withVerdictSymbol(verdict, text string) escapedText {
	return p.colourByVerdict(verdict, VerdictSymbol(verdict)+" "+text)
}

// writeWrapped wraps each line of the report to the terminal's width and writes the report to w.
func (p *printer) writeWrapped(w io.Writer) error {
	lines := strings.Split(p.String(), "\n")
	for i, line := range lines {
		lines[i] = Wrap(line, p.Width, len(line)-len(strings.TrimLeft(line, " "))+2)
	}
	p.Reset()
	p.WriteString(strings.Join(lines, "\n"))
	return p.write(w)
}

// write writes the report without wrapping it. It escapes all control characters except ESC, because every ESC in the
// buffer starts one of the printer's own colour codes.
func (p *printer) write(w io.Writer) error {
	parts := strings.Split(p.String(), "\x1b")
	for i := range parts {
		parts[i] = escape.Terminal(parts[i])
	}
	_, err := io.WriteString(escape.RawWriter(w), strings.Join(parts, "\x1b"))
	return err
}

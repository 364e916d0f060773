package console

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"brownout/internal/escape"
	"brownout/internal/escape/secret"
	"brownout/internal/report/text"
)

// DefaultWidth is the number of columns of output that does not go to a terminal.
const DefaultWidth = 80

// OutputWidth returns the column at which text written to f wraps. That is the width of the terminal, or else the value
// of COLUMNS, or else DefaultWidth. COLUMNS=0 disables wrapping, for scripts that search for whole sentences.
func OutputWidth(f *os.File) int {
	if width := terminalWidth(f); width > 0 {
		return width
	}
	if width, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && width >= 0 {
		return width
	}
	return DefaultWidth
}

// A wrappingWriter applies [WrapRows] to each write, which must consist of whole lines of text without colour.
type wrappingWriter struct {
	w     io.Writer
	width int
}

func (w wrappingWriter) Write(b []byte) (int, error) {
	if _, err := io.WriteString(w.w, WrapRows(string(b), w.width)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// WrappedOut returns the writer for results that people read. Data, such as JSON or YAML, goes to o.out.
func (o *Output) WrappedOut() io.Writer { return wrappingWriter{o.Out, o.Term.Width} }

// ListOut returns the writer for a listing. Only a terminal gets wrapped rows: in a pipe, each record is one line.
func (o *Output) ListOut() io.Writer {
	if o.OnTerminal {
		return o.WrappedOut()
	}
	return wrappingWriter{o.Out, 0}
}

// WrappedErrOut returns the writer for progress messages and warnings.
func (o *Output) WrappedErrOut() io.Writer { return wrappingWriter{o.ErrOut, o.ErrOutWidth} }

// PrintError prints an error message or a warning after the program's name.
func (o *Output) PrintError(message string) {
	fmt.Fprintln(o.ErrOut, WrapMessage("brownout: "+message, o.ErrOutWidth))
}

// PrintError is like [Output.PrintError] for code that has no output.
func PrintError(message string) {
	(&Output{ErrOut: Stderr, ErrOutWidth: OutputWidth(os.Stderr)}).PrintError(message)
}

// WrapMessage wraps the sentences of a message. It leaves indented lines whole, because they quote a log or a file.
func WrapMessage(message string, width int) string {
	lines := strings.Split(secret.Mask(message), "\n")
	for i, line := range lines {
		if width > 0 && utf8.RuneCountInString(line) > width && !strings.HasPrefix(line, " ") {
			lines[i] = WrapRows(line, width)
		}
	}
	return strings.Join(lines, "\n")
}

var (
	// columnGapPattern matches the text that precedes a column: two or more spaces, or a ten-character heading and the
	// spaces after it.
	columnGapPattern = regexp.MustCompile(`^[A-Z][a-z ]{9} +| {2,}`)

	// verbatimRowPattern matches a row that consists of a label and a path or a command.
	verbatimRowPattern = regexp.MustCompile(`^(Reproduce|Report|Page|JUnit|Table|Run)  |^ +in production: `)

	// CommandPattern matches the start of a brownout command that is a row or a column of its own, or follows a colon
	// or a comma. It names the commands, because a sentence may also begin with "brownout".
	CommandPattern = regexp.MustCompile(`(?:^\s*|[:, ] )((?:sudo )?\S*brownout (?:calibrate|check|clean|compare|` +
		`completion|crashtest|demo|diagnose|doctor|down|enter|export|fault|help|hunt|init|learn|list|ls|man|merge|pcap|` +
		`probe|profile|report|run|schema|serve|show|sweep|target|test|trace|try|up|version|whatif)(?: |$))`)
)

// WrapRows wraps each row of a report. Paths and commands stay on one line, so that they can be copied. A width of 0
// disables wrapping.
func WrapRows(report string, width int) string {
	// Escaping comes first: it changes the width of a row, and could not mask a secret that spans two lines.
	rows := strings.Split(escape.NonGraphic(report), "\n")
	for i, row := range rows {
		if width == 0 || utf8.RuneCountInString(row) <= width || verbatimRowPattern.MatchString(row) {
			continue
		}
		const unbreakableSpace = "\x00" // escaped text cannot contain this character
		start := commandStart(row)
		joined := row[:start] + strings.ReplaceAll(row[start:], " ", unbreakableSpace)
		rows[i] = strings.ReplaceAll(text.Wrap(joined, width, continuationIndent(row, width)), unbreakableSpace, " ")
	}
	return strings.Join(rows, "\n")
}

// continuationIndent returns the column at which a wrapped row continues. That is the last column of the row that
// starts in the left half of the screen. A row without columns continues two spaces to the right of its start.
func continuationIndent(row string, width int) int {
	indent := len(row) - len(strings.TrimLeft(row, " ")) + 2
	for _, gap := range columnGapPattern.FindAllStringIndex(row, -1) {
		if column := utf8.RuneCountInString(row[:gap[1]]); column <= width/2 {
			indent = max(indent, column)
		}
	}
	return indent
}

// commandStart returns the offset of the brownout command with which row ends, or len(row) if there is none.
func commandStart(row string) int {
	if match := CommandPattern.FindStringSubmatchIndex(row); match != nil {
		return match[2]
	}
	return len(row)
}

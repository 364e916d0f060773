package console

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"brownout/internal/escape"
	"brownout/internal/escape/secret"
	"brownout/internal/report/text"
)

// An Output holds a command's output streams: results go to out, and progress messages and errors go to ErrOut.
type Output struct {
	Out, ErrOut io.Writer
	ErrOutWidth int // column at which progress lines wrap; 0 disables wrapping
	JSON        bool
	OnTerminal  bool          // whether out is a terminal
	Term        text.Terminal // colour, width and detail settings for the results on out
	CanRedraw   bool          // whether ErrOut is a terminal on which lines can be redrawn
	FullScreen  bool          // whether a run may show its progress in a full-screen display
}

// NewOutput parses the value of --output, and detects terminal and colour support.
func NewOutput(format string) (*Output, error) {
	o := &Output{Out: Stdout, ErrOut: Stderr, OnTerminal: IsTerminal(os.Stdout)}
	switch format {
	case "text", "":
	case "json":
		o.JSON = true
	default:
		return nil, &UsageError{fmt.Errorf("--output %q: want text or json", format)}
	}
	dumb := os.Getenv("TERM") == "dumb" || os.Getenv("CI") != ""
	o.Term = text.Terminal{
		Colour: o.OnTerminal && !dumb && os.Getenv("NO_COLOR") == "",
		Width:  OutputWidth(os.Stdout),
	}
	o.CanRedraw = IsTerminal(os.Stderr) && !dumb
	o.ErrOutWidth = OutputWidth(os.Stderr)
	return o, nil
}

// WithOutputFlag adds the --output flag to cmd and makes run its body. jsonNote is appended to the flag's help. It
// describes what -o json prints, if that differs from the text.
func WithOutputFlag(
	cmd *cobra.Command, jsonNote string, run func(context.Context, *Output, []string) error,
) *cobra.Command {
	format := cmd.Flags().StringP("output", "o", "text", strings.TrimSpace("output format: text or json "+jsonNote))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := NewOutput(*format)
		if err != nil {
			return err
		}
		return run(cmd.Context(), o, args)
	}
	return cmd
}

// AllowFullScreen enables the full-screen display of a run's progress if the process runs in the foreground of an
// interactive terminal.
func (o *Output) AllowFullScreen() {
	o.FullScreen = o.CanRedraw && os.Getenv("TERM") != "" && IsTerminal(os.Stdout) && IsTerminal(os.Stdin) &&
		isForeground(os.Stdin)
}

// QuoteLog masks secrets in text and prefixes each line after the first with "|". In a run's errors and events, those
// lines are log excerpts.
func QuoteLog(text string) string {
	return strings.ReplaceAll(strings.TrimRight(secret.Mask(text), "\n"), "\n", "\n    | ")
}

// Redraw replaces the last line of the terminal with text.
func (o *Output) Redraw(text string) {
	fmt.Fprint(escape.RawWriter(o.ErrOut), "\r\x1b[K"+escape.SingleLine(text))
}

// Commands print only through stdout and stderr. Both escape the sequences that a terminal or a CI runner would
// interpret, so that callers need not know which parts of their text came from a store or a user.
var (
	Stdout = escape.NewWriter(TrackedStdout)
	Stderr = escape.NewWriter(os.Stderr)
)

// TrackedStdout records the first failed write to stdout, so that a command does not exit with 0 when the disk is full.
var TrackedStdout = &trackingWriter{w: os.Stdout}

// A trackingWriter records whether it has been written to, and its first write error.
type trackingWriter struct {
	w          io.Writer
	Err        error // the first write error
	HasWritten atomic.Bool
}

func (t *trackingWriter) Write(b []byte) (int, error) {
	t.HasWritten.Store(true)
	n, err := t.w.Write(b)
	if err != nil && t.Err == nil {
		t.Err = err
	}
	return n, err
}

// PrintJSON writes v as indented JSON.
func (o *Output) PrintJSON(v any) error {
	enc := json.NewEncoder(o.Out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func IsTerminal(f *os.File) bool { return isatty.IsTerminal(f.Fd()) }

package main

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

// An output holds a command's output streams: results go to out, and progress messages and errors go to errOut.
type output struct {
	out, errOut io.Writer
	errOutWidth int // column at which progress lines wrap; 0 disables wrapping
	json        bool
	onTerminal  bool          // whether out is a terminal
	term        text.Terminal // colour, width and detail settings for the results on out
	canRedraw   bool          // whether errOut is a terminal on which lines can be redrawn
	fullScreen  bool          // whether a run may show its progress in a full-screen display
}

// newOutput parses the value of --output, and detects terminal and colour support.
func newOutput(format string) (*output, error) {
	o := &output{out: stdout, errOut: stderr, onTerminal: isTerminal(os.Stdout)}
	switch format {
	case "text", "":
	case "json":
		o.json = true
	default:
		return nil, &usageError{fmt.Errorf("--output %q: want text or json", format)}
	}
	dumb := os.Getenv("TERM") == "dumb" || os.Getenv("CI") != ""
	o.term = text.Terminal{
		Colour: o.onTerminal && !dumb && os.Getenv("NO_COLOR") == "",
		Width:  outputWidth(os.Stdout),
	}
	o.canRedraw = isTerminal(os.Stderr) && !dumb
	o.errOutWidth = outputWidth(os.Stderr)
	return o, nil
}

// withOutputFlag adds the --output flag to cmd and makes run its body. jsonNote is appended to the flag's help. It
// describes what -o json prints, if that differs from the text.
func withOutputFlag(
	cmd *cobra.Command, jsonNote string, run func(context.Context, *output, []string) error,
) *cobra.Command {
	format := cmd.Flags().StringP("output", "o", "text", strings.TrimSpace("output format: text or json "+jsonNote))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := newOutput(*format)
		if err != nil {
			return err
		}
		return run(cmd.Context(), o, args)
	}
	return cmd
}

// allowFullScreen enables the full-screen display of a run's progress if the process runs in the foreground of an
// interactive terminal.
func (o *output) allowFullScreen() {
	o.fullScreen = o.canRedraw && os.Getenv("TERM") != "" && isTerminal(os.Stdout) && isTerminal(os.Stdin) &&
		isForeground(os.Stdin)
}

// quoteLog masks secrets in text and prefixes each line after the first with "|". In a run's errors and events, those
// lines are log excerpts.
func quoteLog(text string) string {
	return strings.ReplaceAll(strings.TrimRight(secret.Mask(text), "\n"), "\n", "\n    | ")
}

// redraw replaces the last line of the terminal with text.
func (o *output) redraw(text string) {
	fmt.Fprint(escape.RawWriter(o.errOut), "\r\x1b[K"+escape.SingleLine(text))
}

// Commands print only through stdout and stderr. Both escape the sequences that a terminal or a CI runner would
// interpret, so that callers need not know which parts of their text came from a store or a user.
var (
	stdout = escape.NewWriter(trackedStdout)
	stderr = escape.NewWriter(os.Stderr)
)

// trackedStdout records the first failed write to stdout, so that a command does not exit with 0 when the disk is full.
var trackedStdout = &trackingWriter{w: os.Stdout}

// A trackingWriter records whether it has been written to, and its first write error.
type trackingWriter struct {
	w          io.Writer
	err        error // the first write error
	hasWritten atomic.Bool
}

func (t *trackingWriter) Write(b []byte) (int, error) {
	t.hasWritten.Store(true)
	n, err := t.w.Write(b)
	if err != nil && t.err == nil {
		t.err = err
	}
	return n, err
}

// printJSON writes v as indented JSON.
func (o *output) printJSON(v any) error {
	enc := json.NewEncoder(o.out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func isTerminal(f *os.File) bool { return isatty.IsTerminal(f.Fd()) }

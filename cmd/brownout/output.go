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

// An output is where a command prints: results go to out, progress and errors to talk.
type output struct {
	out, talk io.Writer
	talkWidth int // columns at which progress lines wrap; 0 for no wrapping
	json      bool
	term      text.Terminal // how results are printed to out
	tty       bool          // talk can be redrawn
	screen    bool          // a run may have the whole terminal while it goes on
}

// newOutput parses the value of --output, and detects terminal and colour support.
func newOutput(format string) (*output, error) {
	o := &output{out: stdout, talk: stderr}
	switch format {
	case "text", "":
	case "json":
		o.json = true
	default:
		return nil, &usageError{fmt.Errorf("--output %q: want text or json", format)}
	}
	dumb := os.Getenv("TERM") == "dumb" || os.Getenv("CI") != ""
	if isTerminal(os.Stdout) && !dumb {
		o.term = text.Terminal{Colour: os.Getenv("NO_COLOR") == "", Width: terminalWidth(os.Stdout)}
	}
	o.tty = isTerminal(os.Stderr) && !dumb
	if o.tty {
		o.talkWidth = terminalWidth(os.Stderr)
	}
	return o, nil
}

// withOutput gives cmd the flag --output and makes run its body. jsonIs names what -o json prints, if that is not
// the same information as the text.
func withOutput(cmd *cobra.Command, jsonIs string, run func(context.Context, *output, []string) error) *cobra.Command {
	format := cmd.Flags().StringP("output", "o", "text", strings.TrimSpace("output format: text or json "+jsonIs))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := newOutput(*format)
		if err != nil {
			return err
		}
		return run(cmd.Context(), o, args)
	}
	return cmd
}

// allowScreen lets runs have the whole terminal, if it is one for people.
func (o *output) allowScreen() {
	o.screen = o.tty && os.Getenv("TERM") != "" && isTerminal(os.Stdout) && isTerminal(os.Stdin) && foreground(os.Stdin)
}

// quoteLog marks the lines after the first, which in the errors and events of a run quote a log.
func quoteLog(text string) string {
	return strings.ReplaceAll(strings.TrimRight(secret.Mask(text), "\n"), "\n", "\n    | ")
}

// redraw replaces the last line of the terminal with text.
func (o *output) redraw(text string) {
	fmt.Fprint(escape.Raw(o.talk), "\r\x1b[K"+escape.Line(text))
}

// Commands print only through stdout and stderr. Both escape what a terminal or a CI runner would
// obey, so no call site has to know which part of its text came from a store or a user.
var (
	stdout = escape.NewWriter(stdoutFile)
	stderr = escape.NewWriter(os.Stderr)
)

// stdoutFile remembers a failed write: a full disk must not look like success.
var stdoutFile = &checked{w: os.Stdout}

type checked struct {
	w    io.Writer
	err  error // the first
	used atomic.Bool
}

func (c *checked) Write(b []byte) (int, error) {
	c.used.Store(true)
	n, err := c.w.Write(b)
	if err != nil && c.err == nil {
		c.err = err
	}
	return n, err
}

// print writes v as indented JSON.
func (o *output) print(v any) error {
	enc := json.NewEncoder(o.out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func isTerminal(f *os.File) bool { return isatty.IsTerminal(f.Fd()) }

package summary

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"brownout/internal/escape"
	"brownout/internal/escape/secret"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

const (
	// maxWidth is the width of the screen, unless the terminal is narrower.
	maxWidth = 80
	// labelWidth is the width of the column of labels.
	labelWidth = 11
	// maxTextLength is the number of characters after which the screen cuts a text, unless details are requested.
	maxTextLength = 260
)

// A Screen prints summaries as text. The zero value prints the short form without colour.
type Screen struct {
	Terminal text.Terminal
	// CommandLine formats the arguments of a brownout command for a shell; optional.
	CommandLine func(args []string, needsRoot bool) string
}

// Print prints the verdict and the headline, and then the sections. It wraps every text, but never a command.
func (s Screen) Print(w io.Writer, summary Summary) error {
	s.Terminal.Width = min(cmp.Or(s.Terminal.Width, maxWidth), maxWidth)
	var head, out strings.Builder
	verdict := summary.Verdict
	err := s.Terminal.PrintConclusion(&head, string(verdict), secret.Mask(summary.Headline), verdict.ExitCode(),
		s.shorten(summary.Reason))
	if err != nil {
		return err
	}
	out.WriteString(strings.TrimSpace(head.String()) + "\n")

	var lastStory *run.Story
	var lastRows []Row
	for _, section := range summary.Sections {
		rows := section.Rows
		endsScreen := section.Story != nil && lastStory == nil
		if endsScreen {
			lastStory = section.Story
			lastRows = slices.DeleteFunc(slices.Clone(rows), func(row Row) bool { return !row.IsNextStep })
			rows = slices.DeleteFunc(slices.Clone(rows), func(row Row) bool { return row.IsNextStep })
		}

		out.WriteString(asParagraph(s.formatRows(rows)))
		if section.Story != nil && !endsScreen && s.Terminal.Details {
			out.WriteString(s.formatStory(section.Story, ""))
		}
	}

	end := s.formatRows(append(lastRows, summary.Footer...))
	if lastStory != nil {
		end = s.formatStory(lastStory, end) + end
	}
	out.WriteString(asParagraph(end))

	_, err = io.WriteString(escape.RawWriter(w), out.String()) // All text is escaped, and the verdict may have a colour.
	return err
}

func asParagraph(lines string) string {
	if lines == "" {
		return ""
	}
	return "\n" + lines
}

func (s Screen) formatStory(story *run.Story, following string) string {
	return secret.Mask(s.Terminal.FormatStory(story, following))
}

func (s Screen) formatRows(rows []Row) (lines string) {
	for _, row := range rows {
		if !row.IsDetail || s.Terminal.Details {
			lines += s.formatRow(row) + "\n"
		}
	}
	return lines
}

func (s Screen) formatRow(row Row) string {
	label := fmt.Sprintf("%-*s", labelWidth, escape.SingleLine(row.Label))
	if row.Command == nil {
		shown := s.shorten(row.Text)
		if row.IsUncut {
			shown = secret.Mask(row.Text)
		}
		return text.Wrap(label+escape.SingleLine(shown), s.Terminal.Width, labelWidth+2)
	}
	format := s.CommandLine
	if format == nil {
		format = defaultCommandLine
	}
	return label + escape.SingleLine(format(row.Command, row.NeedsRoot))
}

// shorten masks the secrets in message and, unless details are requested, cuts it after maxTextLength characters.
func (s Screen) shorten(message string) string {
	message = secret.Mask(message)
	if s.Terminal.Details || utf8.RuneCountInString(message) <= maxTextLength {
		return message
	}
	message = string([]rune(message)[:maxTextLength])
	if lastSpace := strings.LastIndexByte(message, ' '); lastSpace > 0 {
		message = message[:lastSpace]
	}
	return message + " …"
}

// defaultCommandLine formats a command for an installed brownout and a user who is not root.
func defaultCommandLine(args []string, needsRoot bool) string {
	line := "brownout " + text.QuoteCommand(args...)
	if needsRoot {
		return "sudo " + line
	}
	return line
}

package text

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
)

const (
	// screenRows is the height of a small terminal, without the row of the shell's prompt.
	screenRows = 23
	// minStoryRows is the height that a story gets even if what follows it fills the screen.
	minStoryRows = 10
)

// FormatStory returns a story for the terminal. It omits the least important steps until the story fits on one screen
// together with the text that follows it.
func (t Terminal) FormatStory(s *run.Story, following string) string {
	t = t.withScreenWidth()
	steps := slices.Clone(s.Steps)
	if t.Details {
		return t.formatSteps(s, steps, 0)
	}

	sized := t // A narrow terminal gets the same steps as one of the usual width.
	sized.Width = max(t.Width, screenColumns)
	maxRows := max(screenRows-wrappedHeight(following, sized.Width), minStoryRows)

	dropped := 0
	for wrappedHeight(sized.formatSteps(s, steps, dropped), sized.Width) > maxRows {
		i := leastImportant(steps)
		if i < 0 {
			break
		}
		if steps[i].Fault != nil || steps[i].Election != nil {
			dropped++
		}
		steps = slices.Delete(steps, i, i+1)
	}
	return t.formatSteps(s, steps, dropped)
}

// leastImportant returns the index of the first step of the highest rank, or -1 if only the evidence is left.
func leastImportant(steps []run.StoryStep) int {
	worst := -1
	for i, step := range steps {
		if step.Rank > 0 && (worst < 0 || step.Rank > steps[worst].Rank) {
			worst = i
		}
	}
	return worst
}

func (t Terminal) formatSteps(s *run.Story, steps []run.StoryStep, dropped int) string {
	var rows []StoryRow
	timeWidth, nodeWidth := 0, 0
	for _, step := range steps {
		row := NewStoryRow(step)
		rows = append(rows, row)
		timeWidth = max(timeWidth, visibleWidth(row.Time))
		nodeWidth = max(nodeWidth, visibleWidth(row.Node))
	}

	out := &shortReport{printer: t.newPrinter()}
	out.printClippedField("Story", StoryTitle(s), unlimitedRows)
	for _, row := range rows {
		mark := escapedText(" ")
		maxRows := 3
		if row.IsEvidence {
			mark = out.colourByVerdict(string(run.Violation), "✗")
			maxRows = 4
		}
		if row.IsLog {
			row.Text = "| " + row.Text
			maxRows = 2
		}
		if t.Details {
			maxRows = unlimitedRows
		}

		columns := fmt.Sprintf(" %*s %-*s ", timeWidth, row.Time, nodeWidth, escape.SingleLine(row.Node))
		out.printLine(mark+escapedText(columns), row.Text, maxRows)
	}

	if notes := storyNotes(s, dropped); notes != nil {
		out.printLine("  ", strings.Join(notes, " "), unlimitedRows)
	}
	return out.String()
}

// storyAsText returns the whole story without colour, for a CI system. It is "" if the result has none.
func storyAsText(r run.Result) string {
	if r.Story == nil {
		return ""
	}
	return Terminal{Details: true, Width: 100}.FormatStory(r.Story, "")
}

// AdviseOnStory names the place in the run's logs at which a reader should go on, or returns "".
func AdviseOnStory(s *run.Story) string {
	if s == nil || s.FirstLog == nil {
		return ""
	}
	return fmt.Sprintf("read %s from line %d", s.FirstLog.File, s.FirstLog.Line)
}

package suite

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"brownout/internal/campaign/shard"
	htmlpage "brownout/internal/report/html"
	"brownout/internal/report/summary"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// ReadOutcomes returns the runs of the suite in dir. If dir has no [StateFile], it returns the runs with a result in
// dir's subdirectories.
func ReadOutcomes(dir string) (all []text.Outcome, err error) {
	if _, err := os.Lstat(filepath.Join(dir, StateFile)); err == nil {
		state, _, err := Read(dir)
		return Merge(shard.Set[State]{Parts: []shard.Part[State]{{Dir: dir, State: state}}}), err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		runDir := filepath.Join(dir, e.Name())
		if !e.IsDir() || !run.IsRunDir(run.FS(runDir)) {
			continue
		}
		o := text.Outcome{Scenario: e.Name(), Dir: runDir, ExitCode: run.Inconclusive.ExitCode()}
		if r, err := run.ReadResult(run.FS(runDir)); err != nil {
			o.Err = err
		} else {
			o = text.Outcome{
				Scenario: r.Scenario, Number: r.Number, Seed: r.Seed, Dir: runDir, ExitCode: r.ExitCode, Result: r,
			}
		}
		all = append(all, o)
	}
	return all, err
}

// verdictsWorstFirst is the order of the runs in a summary. label marks each run, and title the whole group.
var verdictsWorstFirst = []struct {
	verdict      run.Verdict
	label, title string
}{
	{run.Violation, "VIOLATION", "Violations"},
	{run.Fail, "FAIL", "Failed runs"},
	{run.Inconclusive, "No verdict", "Inconclusive runs"},
	{run.Pass, "ok", "Passed runs"},
}

// Summary returns the result of a suite for the screen and the page. It omits the runs that were retried.
func Summary(name string, all []text.Outcome) summary.Summary {
	all = slices.DeleteFunc(text.WorstFirst(all), func(o text.Outcome) bool { return o.Again })
	s := summary.Summary{Command: "test", Name: name, Headline: text.FormatVerdictCounts(all)}
	for _, group := range verdictsWorstFirst {
		section := summary.Section{Title: group.title}
		for _, o := range all {
			if verdictOf(o) == group.verdict {
				section.Rows = append(section.Rows, outcomeRows(group.label, o)...)
			}
		}
		if s.Verdict == "" && section.Rows != nil {
			s.Verdict = group.verdict
		}
		s.Sections = append(s.Sections, section)
	}
	if len(all) == 0 {
		s.Verdict, s.Headline = run.Inconclusive, "no runs"
	}
	return s
}

// verdictOf returns the verdict that a run's exit code stands for. A run that did not start is inconclusive.
func verdictOf(o text.Outcome) run.Verdict {
	for _, group := range verdictsWorstFirst {
		if group.verdict.ExitCode() == o.ExitCode {
			return group.verdict
		}
	}
	return run.Inconclusive
}

// outcomeRows returns the rows for a run and its notes. A run that did not pass also gets its reason, and the
// command that shows it.
func outcomeRows(label string, o text.Outcome) []summary.Row {
	row := summary.Row{Label: label, Text: o.Scenario, IsUncut: true}
	if o.Dir != "" && !errors.Is(o.Err, text.ErrUnfinished) {
		row.Link = filepath.Join(o.Dir, htmlpage.FileName)
	}
	if o.ExitCode != 0 {
		row.Text += ": " + o.Reason()
	}

	rows := []summary.Row{row}
	for _, note := range slices.Concat(o.RestOfError(), text.VerdictNotes(o.Result)) {
		rows = append(rows, summary.Row{Text: note, IsUncut: true})
	}
	if o.ExitCode == 0 || o.Result.Schema == "" {
		return rows
	}
	return append(rows, summary.Row{Command: []string{"show", o.Dir}})
}

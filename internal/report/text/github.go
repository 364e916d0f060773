package text

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"brownout/internal/report/ci"
	"brownout/internal/run"
)

// A Remark is a message about a run, such as a failed or inconclusive check, with its position in the scenario file.
type Remark struct {
	Broken bool   // true if the check failed, false if it was inconclusive
	File   string // scenario file
	Line   int    // 0 if the remark is about the whole scenario
	Text   string
}

// Place returns the remark's position as FILE:LINE.
func (r Remark) Place() string {
	if r.Line == 0 {
		return r.File
	}
	return fmt.Sprintf("%s:%d", r.File, r.Line)
}

// Remarks returns one remark for each unmet expectation of a run, preceded by the verdict's reason if no expectation
// covers it. The run's [VerdictNotes] follow.
func Remarks(o Outcome) []Remark {
	all := problemRemarks(o)
	for _, note := range append(scopeNotes(o.Result), o.Result.Warnings...) {
		all = append(all, Remark{File: o.File, Text: note})
	}
	return all
}

// problemRemarks returns the remarks that explain why a run did not pass, or nil if it passed.
func problemRemarks(o Outcome) (all []Remark) {
	if !o.hasResult() {
		return []Remark{{Broken: o.status() == "not run", File: o.File, Text: o.Reason()}}
	}
	if o.Result.Verdict == run.Pass {
		return nil
	}
	failed := o.Result.Verdict != run.Inconclusive
	verdictCovered := false
	for _, e := range o.Result.Expectations {
		if e.Verdict == run.Pass {
			continue
		}
		text := joinNonEmpty(": ", e.Text, cmp.Or(e.Why, FormatObserved(e)))
		r := Remark{e.Verdict != run.Inconclusive, e.File, e.Line, text}
		all = append(all, r)
		verdictCovered = verdictCovered || r.Broken == failed
	}
	if !verdictCovered {
		all = append([]Remark{{Broken: failed, File: o.File, Text: o.Result.Why}}, all...)
	}
	return all
}

// WriteGitHubAnnotations writes a run's remarks as GitHub Actions annotations on the scenario's lines: errors for
// failed checks, warnings for inconclusive ones. root is the repository's directory.
func WriteGitHubAnnotations(w io.Writer, o Outcome, root string) error {
	var annotations []ci.Annotation
	for _, r := range Remarks(o) {
		a := ci.Annotation{IsError: r.Broken, Line: r.Line, Title: "brownout: " + o.Scenario, Text: r.Text}
		if r.File != "" && !strings.HasPrefix(r.File, "builtin:") {
			a.File = relativeToRoot(root, r.File)
		}
		annotations = append(annotations, a)
	}
	return ci.WriteAnnotations(w, annotations)
}

// WriteGitHubStepSummary writes a GitHub Actions step summary of several runs. existingBytes is the summary's current
// size, which matters because GitHub drops a summary that is too long.
func WriteGitHubStepSummary(w io.Writer, all []Outcome, existingBytes int64) error {
	const minUsefulBytes = 1000 // less space than this cannot hold a useful summary
	if available := maxSummaryBytes - existingBytes; available > minUsefulBytes {
		return writeCombinedSummary(w, all, int(available))
	}
	return nil
}

// relativeToRoot returns a file's path relative to the directory root, which is the form that GitHub expects. It
// returns file unchanged if the file is outside root.
func relativeToRoot(root, file string) string {
	path, err := filepath.Abs(file)
	if err != nil || root == "" {
		return file
	}
	if path, err = filepath.Rel(root, path); err != nil || !filepath.IsLocal(path) {
		return file
	}
	return filepath.ToSlash(path)
}

package text

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// A Remark is something that a run showed to be broken, or did not show, and where the
// scenario asks for it.
type Remark struct {
	Broken bool   // else it is not known
	File   string // of the scenario
	Line   int    // 0: none in particular
	Text   string
}

// Place is the remark's line, as compilers name one.
func (r Remark) Place() string {
	if r.Line == 0 {
		return r.File
	}
	return fmt.Sprintf("%s:%d", r.File, r.Line)
}

// Remarks returns one remark for each expectation that was not met. What the verdict is about
// comes first if no expectation asks for it. The [Notes] and the checks that were not made
// follow; a run that passed has only these.
func Remarks(o Outcome) []Remark {
	all := unmet(o)
	for _, note := range append(Notes(o.Result), Unchecked(o.Result)) {
		if note != "" {
			all = append(all, Remark{File: o.File, Text: strings.TrimPrefix(note, "warning: ")})
		}
	}
	return all
}

func unmet(o Outcome) (all []Remark) {
	if !o.judged() {
		return []Remark{{Broken: o.word() == "not run", File: o.File, Text: o.Reason()}}
	}
	if o.Result.Verdict == run.Pass {
		return nil
	}
	broken, told := o.Result.Verdict != run.Inconclusive, false
	for _, e := range o.Result.Expectations {
		if e.Verdict == run.Pass {
			continue
		}
		r := Remark{Broken: e.Verdict != run.Inconclusive, File: e.File, Line: e.Line, Text: strings.TrimSuffix(e.Text+": "+cmpWhy(e), ": ")}
		all = append(all, r)
		told = told || r.Broken == broken
	}
	if !told {
		all = append([]Remark{{Broken: broken, File: o.File, Text: o.Result.Why}}, all...)
	}
	return all
}

// GitHub writes the remarks of a run as commands that have GitHub Actions show each of them
// at its line of the scenario: as an error what is broken, as a warning what is not known.
// root is the folder of the repository.
func GitHub(w io.Writer, o Outcome, root string) error {
	var b bytes.Buffer
	for _, r := range Remarks(o) {
		command := "warning"
		if r.Broken {
			command = "error"
		}
		b.WriteString("::" + command + " ")
		if r.File != "" && !strings.HasPrefix(r.File, "builtin:") {
			fmt.Fprintf(&b, "file=%s,", escape.GitHubProperty(within(root, r.File)))
			if r.Line > 0 {
				fmt.Fprintf(&b, "line=%d,", r.Line)
			}
		}
		fmt.Fprintf(&b, "title=%s::%s\n", escape.GitHubProperty("brownout: "+o.Scenario), escape.GitHub(r.Text))
	}
	_, err := escape.Raw(w).Write(b.Bytes())
	return err
}

// StepSummary writes a page about several runs for the summary of a step of GitHub Actions,
// which holds so many bytes before. GitHub shows nothing of one that is too long.
func StepSummary(w io.Writer, all []Outcome, before int64) error {
	const little = 1000 // there is no point in less
	if room := maxSummary - before; room > little {
		return summaryOfAll(w, all, int(room))
	}
	return nil
}

// within returns a file's path in the folder root, in which GitHub looks for it; as it is if
// it lies elsewhere.
func within(root, file string) string {
	path, err := filepath.Abs(file)
	if err != nil || root == "" {
		return file
	}
	if path, err = filepath.Rel(root, path); err != nil || !filepath.IsLocal(path) {
		return file
	}
	return filepath.ToSlash(path)
}

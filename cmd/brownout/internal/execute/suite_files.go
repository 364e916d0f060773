package execute

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
	"brownout/internal/report/ci"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// suiteFiles keeps the state and the combined reports of several runs up to date, so that they are right whenever the
// command is killed.
type suiteFiles struct {
	dir     string // the output directory; "" if there is none
	id      shard.Identity
	hasPage bool   // whether dir gets the suite's page
	junit   string // path of another JUnit file; "" if there is none

	// These fields describe the latest call of saveProgress.
	unfinished          []text.Outcome
	stateErr, reportErr error
}

// begin writes the files before the first run, which also replaces those of an earlier command.
func (f *suiteFiles) begin(unfinished []text.Outcome) error {
	if err := cmp.Or(CheckSuiteDir(f.dir), owner.CheckReplaceable(f.junit, ci.JUnitMarks...)); err != nil {
		return err
	}

	for _, dir := range []string{f.dir, filepath.Dir(f.junit)} {
		if dir == "" {
			continue
		}
		if err := owner.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("create the report directory: %w", err)
		}
	}

	f.saveProgress(nil, unfinished)
	return f.stateErr
}

// CheckSuiteDir returns an error if the combined reports of a suite would replace a user's file in dir.
func CheckSuiteDir(dir string) error {
	if owner.HasMark(filepath.Join(dir, run.JUnitFile), ci.JUnitMarks...) {
		return nil
	}
	return owner.CheckUnused(dir, run.JUnitFile, run.SummaryFile, suite.StateFile, SummaryPageFile("test"))
}

// saveProgress implements [suite.Runner.OnProgress]. An error does not stop the runs, because a later call may succeed.
// A file that can only be appended to, such as a pipe or GitHub's step summary, is written once, at the end.
func (f *suiteFiles) saveProgress(done, unfinished []text.Outcome) {
	f.unfinished = unfinished
	all := slices.Concat(done, unfinished)

	var errs []error
	if f.junit != "" && !owner.IsStream(f.junit) {
		errs = append(errs, writeJUnit(f.junit, all))
	}
	if f.dir != "" {
		errs = append(errs, text.WriteCombinedReports(f.dir, all))
		f.stateErr = suite.Save(f.dir, f.id, done, unfinished)
	}
	if f.dir != "" && f.hasPage {
		errs = append(errs, suite.Summary(f.dir, all).WritePage(filepath.Join(f.dir, SummaryPageFile("test"))))
	}
	f.reportErr = errors.Join(errs...)
}

// writeJUnit replaces the JUnit file at a path that the user has chosen.
func writeJUnit(path string, all []text.Outcome) error {
	var xml bytes.Buffer
	if err := text.WriteCombinedJUnit(&xml, all); err != nil {
		return err
	}
	return owner.ReplaceFile(path, xml.Bytes())
}

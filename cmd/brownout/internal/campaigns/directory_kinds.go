package campaigns

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/crashtest"
	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/profile"
	profilereport "brownout/internal/campaign/profile/report"
	"brownout/internal/campaign/suite"
	"brownout/internal/campaign/sweep"
	sweeppage "brownout/internal/campaign/sweep/page"
	htmlpage "brownout/internal/report/html"
	"brownout/internal/run"
)

// A directoryKind is a kind of output directory, with what "brownout show", "report" and "merge" do with it.
type directoryKind struct {
	command    string // the command that writes such a directory
	markerFile string // the name of the file that identifies the directory
	// matches identifies the directory instead, if the kind has no marker file.
	matches  func(dir string) bool
	pageFile string // the name of the directory's report
	// show prints the stored result and changes no file. It may return the result's exit code as a
	// [console.SilentError].
	show      func(ctx context.Context, o *console.Output, dir string) error
	writePage func(dir, path string) error
	// merge merges the directories of a command whose work was split across machines. It is nil for other commands.
	merge func(o *console.Output, dirs []string, opt mergeOptions) error
}

// directoryKinds returns all kinds of output directory. A directory has the first kind that matches it.
func directoryKinds() []directoryKind {
	return []directoryKind{
		{
			command: "whatif", markerFile: run.WhatIfFile, pageFile: htmlpage.FileName,
			show: showWhatif, writePage: htmlpage.Write,
		},
		runKind,
		{
			command: "sweep", markerFile: sweep.StateFile, pageFile: sweeppage.File,
			show: showSweep, writePage: writeSweepPage, merge: mergeSweeps,
		},
		{
			command: "profile", markerFile: profile.StateFile, pageFile: profilereport.PageFile,
			show: showProfile, writePage: writeProfilePage, merge: mergeProfiles,
		},
		searchKind("hunt", hunt.ReportFile, hunt.Read, mergeHunts),
		searchKind("crashtest", crashtest.ReportFile, crashtest.Read, mergeCrashtests),
		{
			command: "compare", markerFile: compare.File, pageFile: compare.PageFile,
			show: showComparison, writePage: writeComparisonPage,
		},
		{
			command: "test", markerFile: suite.StateFile, pageFile: execute.SummaryPageFile("test"),
			show: showSuite, writePage: execute.WriteSuitePage, merge: mergeTests,
		},
		{
			command: "merge", matches: execute.IsMergeOf("sweep"), pageFile: sweeppage.File,
			show: showSweep, writePage: writeSweepPage,
		},
		{
			command: "merge", matches: execute.IsMergeOf("profile"), pageFile: profilereport.PageFile,
			show: showProfile, writePage: writeProfilePage,
		},
		{
			command: "merge", matches: execute.IsMergeOf("test"), pageFile: execute.SummaryPageFile("test"),
			show: showSuite, writePage: execute.WriteSuitePage,
		},
		// Only a report is left of a merge whose shards are unknown or gone, and of a comparison of two stored runs.
		reportOnlyKind("merge", sweeppage.File),
		reportOnlyKind("compare", compare.PageFile),
		reportOnlyKind("profile", profilereport.PageFile), // several profiles side by side
		// A directory of runs comes from "brownout run --repeat", or from a suite without --out or of an older version.
		{
			command: "run", matches: holdsRuns, pageFile: execute.SummaryPageFile("test"),
			show: showSuite, writePage: execute.WriteSuitePage,
		},
		reportOnlyKind("merge", run.SummaryFile), // the merged shards of a suite
	}
}

var runKind = directoryKind{
	command: "run", matches: func(dir string) bool { return run.IsRunDir(run.FS(dir)) }, pageFile: htmlpage.FileName,
	show: showRun, writePage: htmlpage.Write,
}

// mergeableKinds returns the kinds of directory that "brownout merge" takes.
func mergeableKinds() []directoryKind {
	return slices.DeleteFunc(directoryKinds(), func(kind directoryKind) bool { return kind.merge == nil })
}

// kindOfDirectory returns the kind of dir. ok is false if dir is not a directory that brownout wrote.
func kindOfDirectory(dir string) (_ directoryKind, ok bool) {
	if st, err := os.Stat(dir); err != nil || !st.IsDir() {
		return directoryKind{}, false
	}
	for _, kind := range directoryKinds() {
		if kind.matches != nil {
			ok = kind.matches(dir)
		} else {
			_, err := fs.Lstat(run.FS(dir), kind.markerFile)
			ok = err == nil
		}
		if ok {
			return kind, true
		}
	}
	return directoryKind{}, false
}

// holdsRuns reports whether a subdirectory of dir is a run.
func holdsRuns(dir string) bool { return slices.ContainsFunc(Subdirectories(dir), runKind.matches) }

// Subdirectories returns the paths of the directories in dir, sorted by name. It returns none if dir is unreadable.
func Subdirectories(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// findDirectory resolves ref to an output directory and its kind. ref is a path, the name of a directory in ./runs, or
// anything that [execute.FindRun] accepts.
func findDirectory(ref string) (directoryKind, string, error) {
	if kind, ok := kindOfDirectory(ref); ok && ref != "latest" {
		return kind, ref, nil
	}
	dir, err := execute.FindRun(ref)
	if err == nil {
		if kind, ok := kindOfDirectory(dir); ok {
			return kind, dir, nil
		}
		return runKind, dir, nil
	}
	if stored := filepath.Join(run.StoreDir, ref); filepath.Base(stored) == ref {
		if kind, ok := kindOfDirectory(stored); ok {
			return kind, stored, nil
		}
	}
	if st, statErr := os.Stat(ref); statErr != nil || !st.IsDir() {
		return directoryKind{}, "", err
	}
	problem := fmt.Sprintf("%s holds no result of run, hunt, crashtest, sweep, profile, compare, whatif or test", ref)
	for _, below := range slices.Backward(Subdirectories(ref)) {
		if _, ok := kindOfDirectory(below); ok {
			return directoryKind{}, "", usage.ErrorWithHint(problem, usage.SuggestedCommand("show", below))
		}
	}
	return directoryKind{}, "", usage.ErrorWithHint(problem, usage.SuggestedCommand("ls"))
}

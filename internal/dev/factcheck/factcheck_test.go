// Package factcheck tests that what brownout says about a violation or a failure is true. It has only tests.
//
// It judges a stored run, takes the sentences of the verdict and the rows of the stories as they are printed, and
// verifies each clause against the run's raw files. A clause that no rule can read fails the test, so new wording needs
// a rule.
package factcheck

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/dev/recordtest"
)

func TestMain(m *testing.M) {
	needs.DefaultTier()
	m.Run()
}

// archives are the patterns of the repository's recorded runs that may have a violation or a failure.
var archives = []string{
	"testdata/*.tar.zst",
	"../brokenstore/testdata/recordings/*_violation_*.tar.zst",
	"../brokenstore/testdata/recordings/*_fail_*.tar.zst",
	"../../../cmd/brownout/testdata/frozen/*.tar.zst",
}

func TestRecordedStatementsAreTrue(t *testing.T) {
	runs := findRuns(t, "judge", os.DirFS("../../analysis/judge/testdata"))
	for _, pattern := range archives {
		maps.Copy(runs, readArchives(t, pattern))
	}
	checkRuns(t, runs)
}

func TestStatementsOfOtherRunsAreTrue(t *testing.T) {
	dirs := filepath.SplitList(os.Getenv("BROWNOUT_FACTCHECK"))
	if len(dirs) == 0 {
		t.Skip("BROWNOUT_FACTCHECK names no directory of runs")
	}

	runs := map[string]fs.FS{}
	for _, dir := range dirs {
		maps.Copy(runs, findRuns(t, dir, os.DirFS(dir)))
	}

	maps.DeleteFunc(runs, func(_ string, fsys fs.FS) bool {
		_, err := fs.Stat(fsys, "result.json")
		return err != nil // An interrupted hunt leaves its last run unfinished.
	})
	checkRuns(t, runs)
}

func checkRuns(t *testing.T, runs map[string]fs.FS) {
	if len(runs) == 0 {
		t.Fatal("found no run")
	}

	var numFindings, numTrue, numFalse, numUnread, numForeign int
	for _, name := range slices.Sorted(maps.Keys(runs)) {
		t.Run(name, func(t *testing.T) {
			res := judgeRun(t, runs[name])
			outcome := checkAll(mustRead(t, runs[name]), statementsOf(t, res))
			for _, clause := range outcome.untrue {
				t.Error("false:", clause)
			}
			for _, clause := range outcome.unread {
				t.Error("no rule reads", clause)
			}

			if res.Story != nil {
				numFindings++
			}
			numTrue += outcome.numTrue
			numFalse += len(outcome.untrue)
			numUnread += len(outcome.unread)
			numForeign += outcome.numForeign
		})
	}

	t.Logf("%d findings in %d runs: %d clauses are true, %d false and %d unread; %d statements were checked in part",
		numFindings, len(runs), numTrue, numFalse, numUnread, numForeign)
}

func checkAll(r *rawRun, statements []statement) (outcome tally) {
	for _, st := range statements {
		outcome.check(r, st)
	}
	return outcome
}

func mustRead(t *testing.T, fsys fs.FS) *rawRun {
	r, err := readRawRun(fsys)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func readArchives(t *testing.T, pattern string) map[string]fs.FS {
	paths, _ := filepath.Glob(pattern)
	if paths == nil {
		t.Fatalf("no file matches %s", pattern)
	}

	runs := map[string]fs.FS{}
	for _, file := range paths {
		maps.Copy(runs, findRuns(t, filepath.Base(file), recordtest.Read(t, file)))
	}
	return runs
}

// findRuns returns each directory of fsys that has a history, by its path below name.
func findRuns(t *testing.T, name string, fsys fs.FS) map[string]fs.FS {
	runs := map[string]fs.FS{}
	err := fs.WalkDir(fsys, ".", func(file string, _ fs.DirEntry, err error) error {
		if dir := path.Dir(file); err == nil && path.Base(file) == "history.jsonl" {
			runs[path.Join(name, dir)], err = fs.Sub(fsys, dir)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return runs
}

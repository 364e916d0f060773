package text

import (
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/run"
)

// TestJUnitCaseNamesAreUniqueAcrossRuns guards against lost results: CI systems keep only one of two test cases with
// the same class and name.
func TestJUnitCaseNamesAreUniqueAcrossRuns(t *testing.T) {
	folder := t.TempDir()
	var all []Outcome
	for n := 1; n <= 3; n++ {
		r := passingResult()
		r.Number = n
		r.Expectations = append(r.Expectations, r.Expectations[0]) // a scenario may list the same expectation twice
		dir := filepath.Join(folder, fmt.Sprint("run-", n))
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := WriteReports(dir, os.DirFS(dir), r); err != nil {
			t.Fatal(err)
		}
		if n > 1 { // leave out run 1, which stands for an earlier run that [WriteCombinedReports] must find on disk
			all = append(all, Outcome{Scenario: r.Scenario, Number: n, Dir: dir, Result: r})
		}
	}
	all = append(all, Outcome{Scenario: "other", Number: 1, Dir: filepath.Join(folder, "other-1"), ExitCode: 5, Err: errors.ErrUnsupported})
	if err := WriteCombinedReports(folder, all); err != nil {
		t.Fatal(err)
	}
	each, err := filepath.Glob(filepath.Join(folder, "*", run.JUnitFile))
	if err != nil || len(each) != 3 {
		t.Fatalf("%d reports of single runs, %v", len(each), err)
	}
	single := countJUnitCases(t, each...)
	together := countJUnitCases(t, filepath.Join(folder, run.JUnitFile))
	for name, times := range together {
		if times != 1 {
			t.Errorf("%s is there %d times", name, times)
		}
	}
	for name, times := range single {
		if times != 1 || together[name] != 1 {
			t.Errorf("%s: %d times in the runs' reports, %d times in the one of all", name, times, together[name])
		}
	}
	if together["brownout.other verdict"] != 1 || len(together) != len(single)+1 {
		t.Errorf("%d test cases of %d and the run that this host could not do: %v", len(together),
			len(single), together)
	}
}

// countJUnitCases counts the test cases in JUnit files by class and name.
func countJUnitCases(t *testing.T, files ...string) map[string]int {
	t.Helper()
	out := map[string]int{}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		for d := xml.NewDecoder(strings.NewReader(string(b))); ; {
			tok, err := d.Token()
			if err != nil {
				break
			}
			if e, ok := tok.(xml.StartElement); ok && e.Name.Local == "testcase" {
				out[e.Attr[0].Value+" "+e.Attr[1].Value]++
			}
		}
	}
	return out
}

func TestRunListCountsRunsPerVerdictAndShowsEachReason(t *testing.T) {
	missed := sampleResults["fail"]
	all := []Outcome{
		{Scenario: "a", Dir: "runs/a", Seed: 1, Result: passingResult()},
		{Scenario: "b", Dir: "runs/b", Seed: 2, ExitCode: 1, Result: missed},
		{Scenario: "c", Dir: "runs/c", Seed: 3, ExitCode: 5, Err: fmt.Errorf("disk.delay: %w", errors.ErrUnsupported)},
		{Scenario: "d", Dir: "runs/d", Seed: 4, ExitCode: 4, Err: errors.New("nothing to judge")},
	}
	var b strings.Builder
	if err := WriteRunList(&b, all); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"4 runs: 1 fail, 1 inconclusive, 1 unsupported, 1 pass",
		"fail          runs/b  seed 2       " + missed.Why,
		"unsupported   runs/c  seed 3       disk.delay",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
}

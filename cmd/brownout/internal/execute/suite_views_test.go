package execute

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/suite"
	"brownout/internal/report/summary"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// concludeSuite returns what "brownout test" prints for the runs.
func concludeSuite(all []text.Outcome) string {
	var out strings.Builder
	r := SuiteReporter{Output: &console.Output{Out: &out, ErrOut: io.Discard}, Out: &out}
	_ = r.Conclude(all, 0, 0) // the error only carries the exit code
	return out.String()
}

func TestEveryViewOfASuiteBeginsWithItsFailuresAndKeepsEachRemedy(t *testing.T) {
	ended := func(name string, verdict run.Verdict) text.Outcome {
		r := run.Result{Schema: "1", Scenario: name, Verdict: verdict, Why: strings.Repeat("word ", 20)}
		return text.Outcome{Scenario: name, Dir: name, ExitCode: verdict.ExitCode(), Result: r}
	}
	cannotStart := errors.New(strings.Repeat("word ", 80) + "reason-ends\nremedy-ends")
	all := []text.Outcome{
		ended("rank5", run.Pass),
		ended("rank4", run.Inconclusive),
		{Scenario: "rank3", Dir: "rank3", ExitCode: console.ExitUsage, Err: cannotStart},
		ended("rank2", run.Fail),
		ended("rank1", run.Violation),
	}

	dir := t.TempDir()
	var runList, screen strings.Builder
	err := errors.Join(
		text.Terminal{}.PrintOverallVerdict(&runList, all, 0, 1),
		summary.Screen{}.Print(&screen, suite.Summary("", all)),
		text.WriteCombinedReports(dir, all),
		suite.Summary("", all).WritePage(filepath.Join(dir, "test.html")),
	)
	markdown, markdownErr := os.ReadFile(filepath.Join(dir, run.SummaryFile))
	page, pageErr := os.ReadFile(filepath.Join(dir, "test.html"))
	if err := errors.Join(err, markdownErr, pageErr); err != nil {
		t.Fatal(err)
	}

	_, sections, _ := strings.Cut(string(markdown), "\n# ")
	for view, shown := range map[string]string{
		"test":                   concludeSuite(all),
		"run":                    runList.String() + cannotStart.Error(), // it prints each error when it occurs
		"show":                   screen.String(),
		"page":                   string(page),
		"summary.md":             string(markdown),
		"sections of summary.md": sections,
	} {
		order := ""
		for _, name := range regexp.MustCompile(`rank\d`).FindAllString(shown, -1) {
			if !strings.Contains(order, name) {
				order += name
			}
		}
		if order != "rank1rank2rank3rank4rank5" {
			t.Errorf("%s has the order %s", view, order)
		}
		if !strings.Contains(shown, "reason-ends") || !strings.Contains(shown, "remedy-ends") {
			t.Errorf("%s cuts the error:\n%s", view, shown)
		}
	}
}

func TestLastLineOfASuiteCountsTheRunsWithAnUnreachedLimit(t *testing.T) {
	reached := qualifiedPass(t)
	reached.Faults[0].Measured = nil

	for want, r := range map[string]run.Result{
		"1 run: 1 pass; 1 with a limit not reached, in 0s\n": qualifiedPass(t),
		"1 run: 1 pass, in 0s\n":                             reached,
	} {
		if got := concludeSuite([]text.Outcome{{Result: r}}); !strings.HasSuffix(got, want) {
			t.Errorf("want the last line %q, got\n%s", want, got)
		}
	}
}

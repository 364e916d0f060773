package text

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestGitHubAnnotationSeverityMatchesVerdict(t *testing.T) {
	t.Chdir(t.TempDir())
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	here := filepath.Base(mustString(filepath.Abs(".")))
	result := func(v run.Verdict, all ...run.Expectation) Outcome {
		return Outcome{Scenario: "s", File: "a.yaml", Result: run.Result{Schema: run.ResultSchema, Verdict: v, Why: "why", Expectations: all}}
	}
	expected := func(v run.Verdict, file string) run.Expectation {
		return run.Expectation{Text: "errors = 0", File: file, Line: 7, Verdict: v, Why: "100%\nof them"}
	}
	for _, tt := range []struct {
		name string
		one  Outcome
		want string
	}{
		{"a pass", result(run.Pass, expected(run.Pass, "a.yaml")), ""},
		{"a missed expectation", result(run.Fail, expected(run.Fail, "a.yaml")), "::error file=" + here + "/a.yaml,line=7,title=brownout%3A s::errors = 0: 100%25%0Aof them\n"},
		{"a missed expectation of a built-in scenario", result(run.Fail, expected(run.Fail, "builtin:s")), "::error title=brownout%3A s::errors = 0: 100%25%0Aof them\n"},
		{"a file name that must be escaped", result(run.Fail, expected(run.Fail, "/x/a:b,c.yaml")), "::error file=/x/a%3Ab%2Cc.yaml,line=7,title=brownout%3A s::errors = 0: 100%25%0Aof them\n"},
		{"an inconclusive expectation", result(run.Inconclusive, expected(run.Inconclusive, "a.yaml")), "::warning file=" + here + "/a.yaml,line=7,title=brownout%3A s::errors = 0: 100%25%0Aof them\n"},
		{
			"a violation that no expectation covers", result(run.Violation, expected(run.Inconclusive, "builtin:s")),
			"::error file=" + here +
				"/a.yaml,title=brownout%3A s::why\n::warning title=brownout%3A s::errors = 0: 100%25%0Aof them\n",
		},
		{"an unsupported host", Outcome{Scenario: "s", ExitCode: 5, Err: errors.ErrUnsupported}, "::warning title=brownout%3A s::unsupported operation\n"},
		{"a directory that is not empty", Outcome{Scenario: "s", ExitCode: 2, Err: errors.New("not empty")}, "::error title=brownout%3A s::not empty\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var b strings.Builder
			if err := WriteGitHubAnnotations(&b, tt.one, root); err != nil || b.String() != tt.want {
				t.Errorf("%v, got\n%s\nwant\n%s", err, b.String(), tt.want)
			}
		})
	}
}

func mustString(s string, err error) string {
	if err != nil {
		panic(err)
	}
	return s
}

func TestGitHubStepSummaryStaysWithinSizeLimit(t *testing.T) {
	all := []Outcome{{Scenario: "a", Result: passingResult()}, {Scenario: "b", Again: true, Result: sampleResults["inconclusive"]}, {Scenario: "b", Result: sampleResults["fail"]}}
	for _, tt := range []struct {
		before     int64
		some, tail bool
	}{{0, true, false}, {maxSummaryBytes - 1500, true, true}, {maxSummaryBytes, false, false}} {
		var b strings.Builder
		if err := WriteGitHubStepSummary(&b, all, tt.before); err != nil {
			t.Fatal(err)
		}
		if (b.Len() > 0) != tt.some || strings.Contains(b.String(), "(truncated;") != tt.tail ||
			tt.before+int64(b.Len()) > maxSummaryBytes {
			t.Errorf("after %d bytes: %d more", tt.before, b.Len())
		}
		if tt.some && !strings.Contains(b.String(), "2 runs: 1 fail, 1 pass; inconclusive and retried: 1") {
			t.Errorf("the count is missing in\n%.300s", b.String())
		}
	}
}

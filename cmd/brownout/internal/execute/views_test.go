package execute

import (
	"errors"
	"html"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/suite"
	htmlreport "brownout/internal/report/html"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// qualifiedPass returns a pass with an unreached limit, a lower bound, a check without data and a warning.
func qualifiedPass(t *testing.T) run.Result {
	r, err := run.ReadResult(run.FS("../../testdata/tutorial/pass"))
	if err != nil {
		t.Fatal(err)
	}

	r.Faults[0].Measured = map[string]any{run.LimitReachedKey: false, run.LimitUsageKey: "n1 used 11% of 50%"}
	r.Expectations = []run.Expectation{{Text: "max > 1s", Verdict: run.Pass, Observed: new(2e9), Unit: "ns", AtLeast: true}}
	r.Durability.Acknowledged = 0
	r.Warnings = []string{"the kernel is old"}
	return r
}

func TestEveryViewShowsWhatQualifiesAVerdict(t *testing.T) {
	r := qualifiedPass(t)
	dir := t.TempDir()
	outcomes := []text.Outcome{{Scenario: r.Scenario, Dir: dir, Result: r}}
	stored := compare.LoadRun(dir, r)
	comparison := compare.NewRunComparison(stored, stored, [][]run.Result{nil, nil}).Report()
	pairs := &compare.Experiment{Pairs: []compare.Pair{{B: compare.TargetRun{Notes: text.VerdictNotes(r)}}}}

	page := filepath.Join(dir, "page.html")
	copyPage := func(w io.Writer, writeErr error) error {
		content, readErr := os.ReadFile(page)
		_, err := w.Write(content)
		return errors.Join(writeErr, readErr, err)
	}

	for name, write := range map[string]func(io.Writer) error{
		"screen":    func(w io.Writer) error { return text.Terminal{}.PrintResult(w, r) },
		"--details": func(w io.Writer) error { return text.Terminal{Details: true}.PrintResult(w, r) },
		"Markdown":  func(w io.Writer) error { return text.WriteMarkdownSummary(w, nil, r) },
		"JUnit":     func(w io.Writer) error { return text.WriteJUnit(w, nil, r) },
		"report": func(w io.Writer) error {
			return copyPage(w, errors.Join(run.WriteResult(dir, r), htmlreport.Write(dir, page)))
		},
		"annotations": func(w io.Writer) error { return text.WriteGitHubAnnotations(w, outcomes[0], "") },

		"list of runs": func(w io.Writer) error { return text.WriteRunList(w, outcomes) },
		"suite": func(w io.Writer) error {
			_, err := io.WriteString(w, formatOutcome(outcomes[0], 0))
			return err
		},
		"suite's JUnit": func(w io.Writer) error { return text.WriteCombinedJUnit(w, outcomes) },
		"suite's page":  func(w io.Writer) error { return copyPage(w, suite.Summary("", outcomes).WritePage(page)) },

		"comparison of two runs": func(w io.Writer) error { return comparison.Text(w) },
		"comparison":             func(w io.Writer) error { return pairs.Report(dir).Text(w) },
		"comparison's JUnit":     func(w io.Writer) error { return pairs.Report(dir).JUnit(w) },
		"comparison's page":      func(w io.Writer) error { return pairs.Report(dir).HTML(w, dir) },
	} {
		var b strings.Builder
		if err := write(&b); err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		shown := strings.Join(strings.Fields(html.UnescapeString(b.String())), " ")
		for _, want := range []string{"limit not reached: f1", "only a lower bound: max > 1s (>2s)", "not checked", "the kernel is old"} {
			if !strings.Contains(shown, want) {
				t.Errorf("%s does not show %q", name, want)
			}
		}
		if isOfOneRun := name == "screen" || name == "--details" || name == "Markdown"; isOfOneRun && !strings.Contains(shown, "○") {
			t.Errorf("%s does not mark the unreached limit", name)
		}
	}
}

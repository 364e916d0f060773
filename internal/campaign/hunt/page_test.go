package hunt

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// storeAndRender writes a report into dir, and returns it and its page as they are read back.
func storeAndRender(t *testing.T, dir string, r Report) (Report, string) {
	t.Helper()
	path := filepath.Join(dir, "hunt.html")
	errStore := run.WriteDocument(filepath.Join(dir, ReportFile), r)
	r, _, errRead := Read(dir)
	errRender := r.Summary().WritePage(path)

	page, err := os.ReadFile(path)
	if err := errors.Join(errStore, errRead, errRender, err); err != nil {
		t.Fatal(err)
	}
	return r, string(page)
}

func writeFailedRun(t *testing.T, dir string) {
	t.Helper()
	result := run.Result{
		Schema: run.ResultSchema, Verdict: run.Violation,
		Consistency: run.Consistency{Violations: []run.Conflict{{Label: "stale read", At: 4e9}}},
		Partitions:  []run.Partition{{Span: run.Span{End: 4e9}}},
	}
	events := `{"t_ns":2000000000,"type":"fault.fired","fault":"f1","kind":"power.loss","nodes":["<n2"]}` + "\n"

	err := errors.Join(os.Mkdir(dir, 0o755), run.WriteDocument(filepath.Join(dir, run.ResultFile), result),
		run.WriteFile(filepath.Join(dir, run.EventsFile), []byte(events)))
	if err != nil {
		t.Fatal(err)
	}
}

func TestPageHasTimelineThenCoverageThenFoldedGaps(t *testing.T) {
	found := search.Finding{Kind: "stale read", Run: "run-1"}

	for name, r := range map[string]Report{
		"violation":   {Findings: search.Findings{Violations: []search.Finding{found}}},
		"unconfirmed": {Findings: search.Findings{Unconfirmed: []search.Finding{found}}},
		"pending":     {Findings: search.Findings{Pending: []search.Failure{{Finding: found}}}},
		"stuck":       {Findings: search.Findings{FailedRecoveries: []search.FailedRecovery{{Run: "run-1"}}}},
		"stall":       {Graphs: &GraphCoverage{}, Stalls: []Stall{{Run: "run-1"}}},
	} {
		r.UncoveredCells = []Cell{{Family: "clock", Role: "leader", ClusterState: "election"}}
		dir := t.TempDir()
		writeFailedRun(t, filepath.Join(dir, "run-1"))

		// The report lacks timelines, like that of an older version. Once it has them, it no longer needs the run.
		restored, withRun := storeAndRender(t, dir, r)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		_, withoutRun := storeAndRender(t, t.TempDir(), restored)

		for _, page := range []string{withRun, withoutRun} {
			last := 0
			for _, part := range []string{
				"&lt;n2: power.loss from 2s", ", at 4s", "<h2>Coverage", `<details class="untried">`, "election",
			} {
				at := strings.Index(page, part)
				if at < last {
					t.Errorf("%s: %q is missing or too early", name, part)
				}
				last = max(last, at)
			}
		}
	}
}

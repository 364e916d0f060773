package text

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"brownout/internal/run"
)

// renderAllFormats renders a result in every output format, and returns the outputs by format name.
func renderAllFormats(t *testing.T, r run.Result) map[string]string {
	t.Helper()
	var text, md, junit, github bytes.Buffer
	err := errors.Join(Terminal{Details: true}.PrintResult(&text, r), WriteMarkdownSummary(&md, nil, r),
		WriteJUnit(&junit, nil, r),
		WriteGitHubAnnotations(&github, Outcome{Result: r}, ""))
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{"text": text.String(), "md": md.String(), "junit": junit.String(), "github": github.String()}
}

func TestChecksWithoutDataAreNotShownAsPassed(t *testing.T) {
	// Stored results can have "ok" for a check that had no data, so test that value too.
	for word, host := range map[string]string{"ok": "quiet", run.NotChecked: "unknown"} {
		all := renderAllFormats(t, run.Result{
			Schema: run.ResultSchema, Verdict: run.Fail, Why: "n1 exited",
			FailedNodes: []run.FailedNode{{Node: "n1", State: "exited", LogTail: []string{"starting", "no such file"}}},
			Faults:      []run.Fault{{ID: "f1", Kind: "disk.delay", Bit: run.EffectUnmeasured, Healed: run.HealedYes}},
			Consistency: run.Consistency{Verdict: word}, Durability: run.Durability{Verdict: word},
			Load: run.Load{Verdict: word}, Host: run.Noise{Noise: host},
			Diagnosis: run.Diagnosis{Answer: run.AnswerNoSlowdown, Text: "nothing was slow"},
		})
		for format, text := range all {
			want := []string{"not checked", "not injected", "no such file"}
			if format == "github" {
				want = []string{"not checked: linearizability, durability"}
			}
			for _, s := range want {
				if !strings.Contains(text, s) {
					t.Errorf("%s as %s lacks %q:\n%s", word, format, s, text)
				}
			}
			for _, s := range []string{"✓", "nothing was slow", "p99", "0 %", run.NotChecked} {
				if strings.Contains(text, s) {
					t.Errorf("%s as %s has %q:\n%s", word, format, s, text)
				}
			}
		}
		if text := all["junit"]; strings.Count(text, "<skipped ") != 2 || strings.Contains(text, `"></testcase>`) {
			t.Errorf("%s: want two skipped cases and none that passed:\n%s", word, text)
		}
	}
}

func TestReportListsSkippedChecks(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*run.Result)
		want   string
	}{
		{"all checks ran", func(*run.Result) {}, ""},
		{"no read", func(r *run.Result) { r.Consistency.Why = "nothing observed" }, "not checked: linearizability"},
		{"only writes", func(r *run.Result) { r.Consistency.Counts.Writes = 9 }, "not checked: linearizability"},
		{"every write refused", func(r *run.Result) {
			r.Consistency.Counts, r.Durability.Acknowledged = run.Counts{Reads: 9, Failed: 9}, 0
		}, "not checked: linearizability, durability"},
		{"no write", func(r *run.Result) { r.Durability.Acknowledged = 0 }, "not checked: durability"},
		{"linearizability check ran out of time", func(r *run.Result) { r.Consistency.Verdict, r.Consistency.Why = "unknown", "no time" }, ""},
	} {
		r := passingResult()
		tt.change(&r)
		if got := skippedChecksNote(r); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestWarningsAndTheStoresConsistencyGuaranteeArePrintedNextToTheVerdict(t *testing.T) {
	r := passingResult()
	r.Warnings, r.Guarantee = []string{"the store refused most writes"}, &run.Breach{Text: "reads can be stale"}
	for format, text := range renderAllFormats(t, r) {
		switch format {
		case "text":
			text, _, _ = strings.Cut(text, "\n\n")
		case "md":
			text, _, _ = strings.Cut(text, "Expectations")
		}
		if !strings.Contains(text, r.Warnings[0]) || !strings.Contains(text, r.Guarantee.Text) {
			t.Errorf("%s has no warning and guarantee next to the verdict:\n%s", format, text)
		}
	}
}

func TestFaultThatNeverStartedIsReportedAsNotInjectedOnlyOnce(t *testing.T) {
	r := passingResult()
	r.Faults = []run.Fault{{ID: "f1", Kind: "disk.delay", Why: run.NeverInjected}}
	for format, text := range renderAllFormats(t, r) {
		if strings.Contains(text, run.NeverInjected) || (format != "github" && !strings.Contains(text, "not injected")) {
			t.Errorf("%s should say only that the fault was not injected:\n%s", format, text)
		}
	}
}

package text

import (
	"errors"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestResultBeginsWithVerdictAndReasonAndEndsWithVerdictAlone(t *testing.T) {
	for name, r := range sampleResults {
		word := strings.ToUpper(string(r.Verdict)) + "  "
		for reason, text := range map[string]string{r.Why: renderAllFormats(t, r)["text"], briefReason(r): renderShortForm(t, r)} {
			head, _, _ := strings.Cut(text, "\n\n")
			if !strings.HasPrefix(head, word) || !strings.Contains(strings.Join(strings.Fields(head), " "), reason) {
				t.Errorf("%s begins with:\n%s", name, head)
			}
			lines := strings.Split(strings.TrimSpace(text), "\n")
			if last := lines[len(lines)-1]; !strings.HasPrefix(last, word) || !strings.HasSuffix(last, ")") {
				t.Errorf("%s ends with:\n%s", name, last)
			}
		}
	}
}

func TestClosingLineOmitsASubjectThatDoesNotFit(t *testing.T) {
	var b strings.Builder
	err := Terminal{}.PrintClosingLine(&b, "fail", strings.Repeat("long/", 20), 1)
	if want := "\nFAIL  (exit 1)\n"; err != nil || b.String() != want {
		t.Errorf("got %q, %v; want %q", &b, err, want)
	}
}

func TestPlannedStartOfAFaultIsRounded(t *testing.T) {
	for at, want := range map[int64]string{59_642: "59.6µs", 1_125_000_321: "1.125s", 90e9: "1m30s"} {
		if got := FormatPlannedStart(run.Fault{At: &at}); got != "(baseline + "+want+")" {
			t.Errorf("%d ns: got %s, want %s", at, got, want)
		}
	}
}

func TestTimelineHeadingNamesTheKindsOfEntry(t *testing.T) {
	for want, r := range map[string]run.Result{
		"":                {},
		"Faults, actions": {Faults: make([]run.Fault, 1), Actions: make([]run.Action, 1)},
		"Load changes":    {LoadEntries: make([]run.LoadEntry, 2)},
	} {
		s := shortReport{printer: Terminal{}.newPrinter(), result: r}
		s.printTimeline()
		if got, _, _ := strings.Cut(s.String(), "\n"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOverallVerdictGivesReasonOfWorstRun(t *testing.T) {
	pass, fail := Outcome{Scenario: "a", Result: passingResult()}, Outcome{Scenario: "b", Result: sampleResults["fail"]}
	for _, tt := range []struct {
		all           []Outcome
		missing, code int
		want          string
	}{
		{[]Outcome{pass, pass}, 0, 0, "PASS  2 runs: 2 pass  (exit 0)\n  every run passed\n"},
		{[]Outcome{fail, pass}, 0, 1, "FAIL  2 runs: 1 fail, 1 pass  (exit 1)\n  b: " + fail.Result.Why + "\n"},
		{
			[]Outcome{pass},
			2, 4,
			"INCONCLUSIVE  1 run: 1 pass; 2 runs not started  (exit 4)\n  the command did not complete\n",
		},
		{[]Outcome{pass, {Scenario: "c", Err: errors.ErrUnsupported}}, 0, 5, "(exit 5)\n  c: unsupported operation\n"},
	} {
		var b strings.Builder
		if err := (Terminal{}).PrintOverallVerdict(&b, tt.all, tt.missing, tt.code); err != nil ||
			!strings.HasSuffix(b.String(), tt.want) {
			t.Errorf("got %v:\n%s\nwant the end:\n%s", err, &b, tt.want)
		}
	}
}

func TestViolatedWorkloadInvariantIsShownInEachReportFormat(t *testing.T) {
	r := passingResult()
	r.Checks = []run.Check{{Name: "set", Verdict: run.Violation, Why: "element 7 is missing"}}
	for format, text := range renderAllFormats(t, r) {
		if format != "github" && !strings.Contains(text, "element 7 is missing") {
			t.Errorf("%s lacks the check:\n%s", format, text)
		}
	}
}

func TestWrapBreaksLinesAtSpacesAndIgnoresColourCodes(t *testing.T) {
	for _, tt := range []struct {
		line  string
		width int
		want  string
	}{
		{"a  b c", 0, "a  b c"},
		{"ab  cd ef", 6, "ab  cd\n  ef"},
		{"  a-long-word x", 6, "  a-long-word\n  x"},
		{"\x1b[32m✓ ok\x1b[0m µs", 7, "\x1b[32m✓ ok\x1b[0m µs"},
		{"abc 97 %, x", 7, "abc\n  97 %,\n  x"},
		{"abc def", 1, "abc def"},
	} {
		if got := Wrap(tt.line, tt.width, 2); got != tt.want {
			t.Errorf("Wrap(%q, %d) = %q, want %q", tt.line, tt.width, got, tt.want)
		}
	}
}

func TestPlanIsPrintedWithClusterLoadFaultsAndExpectations(t *testing.T) {
	const s = time.Second
	p := &plan.Plan{
		Scenario: "a", File: "a.yaml", Seed: 7,
		Target:  plan.Target{Kind: "exec", Nodes: 3},
		Network: plan.Network{Delay: time.Millisecond},
		Load: plan.Load{
			OfMax: 0.5, Clients: 1, Endpoints: "any", Timeout: s, Keys: 10, Dist: "zipf", ValueSize: 64,
			Mix: []plan.Share{{Kind: "put", P: 1}},
		},
		Phases: []plan.Phase{
			{Name: "warmup"},
			{Name: "baseline", End: 2 * s},
			{Name: "fault", Start: 2 * s, End: 5 * s},
		},
		Faults: []plan.Fault{{
			ID: "f1", Kind: "net.delay", Start: 2 * s, End: 5 * s, From: "leader", Params: plan.Params{"add_ns": 5e6},
		}},
		Fixes:  []plan.Fix{{ID: "fix1", Kind: "fault.heal", At: 4 * s, Fault: "f1"}},
		Expect: []plan.Expectation{{Text: "linearizable"}},
	}
	var b strings.Builder
	err := Terminal{}.PrintPlan(&b, p, []NodeCommand{
		{Node: "n1", Argv: []string{"db", "it's"}},
		{Node: "n2", Argv: []string{"db"}},
		{Node: "n3", Argv: []string{"db"}},
	})
	const want = `Scenario   a (a.yaml), seed 7
Cluster    3 nodes of exec
Network    delay 1ms
Commands   n1: db 'it'\''s'
           n2, n3: db
Load       open loop at 50% of the measured maximum, 1 client, endpoints any, timeout 1s
           put 100%; 10 keys (zipf), 64B values
Phases     baseline 2s → fault 3s
Faults     f1  at 2s (baseline + 0s) for 3s  net.delay from leader: add 5ms
Fixes      fix1  at 4s  fault.heal f1
Expect     linearizable
Duration   5s, plus cluster start and checks
Disk       at least 226MiB (history 453KiB, telemetry 659KiB, nodes' data 193MiB)
`
	if err != nil || b.String() != want {
		t.Errorf("got %v:\n%s\nwant:\n%s", err, &b, want)
	}
}

func TestLongCommandsAreShortenedUnlessFullOutputIsRequested(t *testing.T) {
	long := []NodeCommand{{Node: "n1", Argv: strings.Fields(strings.Repeat("--flag ", 40) + "end")}}
	if got := formatNodeCommands(long, false); len(got) != 2 || !strings.HasSuffix(got[0], "--flag …") {
		t.Errorf("shortened: %q", got)
	}
	if got := formatNodeCommands(long, true); len(got) != 1 || !strings.HasSuffix(got[0], " end") {
		t.Errorf("full: %q", got)
	}
}

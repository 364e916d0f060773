package text

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	hist "brownout/internal/history"
	"brownout/internal/run"
)

func renderShortForm(t *testing.T, r run.Result) string {
	t.Helper()
	dir := "runs/" + r.Run
	term := Terminal{Width: 80, ReportLocation: dir + "/report.html", DetailsCommand: "brownout show --details " + dir}
	var b strings.Builder
	if err := term.PrintResult(&b, r); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// twoFaultResult returns a passing result with two faults and five expectations.
func twoFaultResult() run.Result {
	r := passingResult()
	r.Phases = append(r.Phases, run.Phase{Name: "recovery", Ops: r.Phases[0].Ops})
	r.Faults = append(r.Faults, run.Fault{
		ID: "f2", Kind: "net.delay", Selector: "leader → followers", At: new(int64(7e9)), Start: 20_001e6,
		End:       25_001e6,
		Requested: map[string]any{"add_ns": 1e7, "order": "free"}, Bit: run.EffectVerified, Healed: run.HealedYes,
		Why: "one-way latency +10.13ms (requested +10ms); p99 +10.98ms, sd 277.9µs",
	})
	for i, f := range r.Faults {
		during := newOpStats(99, int64(i+1)*7e6, 3e7, 4e7, 500, 0, 0)
		r.Periods = append(r.Periods, run.Period{ID: f.ID, Kind: f.Kind, Ops: during})
	}
	for _, text := range []string{"no acknowledged write is lost", "errors < 1%"} {
		r.Expectations = append(r.Expectations, run.Expectation{Text: text, Verdict: run.Pass})
	}
	r.Diagnosis = run.Diagnosis{Answer: run.AnswerNoSlowdown}
	r.Recovery = &run.Recovery{Class: run.Recovered}
	return r
}

// addLostWrites turns r into a violation in which 710 acknowledged writes were lost.
func addLostWrites(r *run.Result) {
	v := run.Conflict{
		Key: "k0", Label: "lost acknowledged write", Ops: []int64{441, 1719}, Again: "brownout run a.yaml --seed 42",
		Text: `k0: client 33's get (op 1719, n2, 19.205968 to 19.212388 s) found "v2" at least 14.398883249s after ` +
			`client 9's put (op 441, n1, 4.806803 to 4.807085 s) of "v441" had been acknowledged; the older value's write`,
	}
	for _, o := range []hist.Op{
		{ID: 441, Kind: hist.Put, Value: new("v441"), Node: "n1", Call: 4_806_803e3, Return: 4_807_085e3},
		{ID: 1719, Kind: hist.Get, Result: new("v2"), Node: "n2", Call: 19_205_968e3, Return: 19_212_388e3},
	} {
		o.Key = "k0"
		o.Outcome = hist.OK
		v.Core = append(v.Core, hist.AppendJSON(nil, &o))
	}
	r.Verdict = run.Violation
	r.Why = "not linearizable, 710 of 851 acknowledged writes lost: " + v.Label + ": " + v.Text
	r.Guarantee = &run.Breach{Text: "not guaranteed by the store: " + strings.Repeat("it replicates later ", 5)}
	r.Consistency.Verdict = "illegal"
	r.Consistency.Violations = []run.Conflict{v, v}
	r.Durability = run.Durability{
		Verdict: "lost", Acknowledged: 851,
		Losses: []run.Loss{{Node: "n1", Writes: 700, First: 3_011e6, Last: 16_982e6}},
	}
	for i := range 710 {
		r.Durability.Lost = append(r.Durability.Lost, run.LostWrite{Key: fmt.Sprint("k", i%100), Text: v.Text})
	}
	for i := range r.Expectations {
		r.Expectations[i].Verdict = run.Fail
		r.Expectations[i].Why = strings.Repeat("why not ", 20)
	}
}

// TestRunSummaryFitsOnOneTerminalScreen tries every combination of the additions that make a result longer.
func TestRunSummaryFitsOnOneTerminalScreen(t *testing.T) {
	long := strings.Repeat("many words ", 14)
	additions := []func(*run.Result){
		addLostWrites,
		func(r *run.Result) {
			r.Load = run.Load{Verdict: "waited", Tool: &run.Tool{Restarts: 2}}
			r.ClientErrors = []run.ClientError{{Text: long, Count: 9}, {Text: long, Count: 2}}
		},
		func(r *run.Result) {
			for _, name := range []string{"complete", "unique", "ordered", "authentic", "checks[0]"} {
				r.Checks = append(r.Checks, run.Check{Name: name, Verdict: run.Pass, Why: long})
			}
			r.LoadEntries = []run.LoadEntry{{ID: "l1", End: 1, Verified: run.EffectVerified, Why: long}}
			r.Actions = []run.Action{{ID: "a1", Verified: run.EffectVerified, Why: long}}
			r.Fixes = []run.Fix{{ID: "fix1", TookHold: run.EffectVerified}}
			r.Resources = []run.Resource{{Name: "cpu", Verified: run.EffectVerified, Why: long}}
			r.Periods = append(r.Periods, run.Period{ID: "l1"}, run.Period{ID: "a1"})
		},
		func(r *run.Result) {
			for i := range r.Expectations {
				r.Expectations[i].Text += " " + long
			}
			r.Faults[0].Why = long
			r.Diagnosis = run.Diagnosis{Answer: run.AnswerSingleCause, Text: long}
		},
		func(r *run.Result) {
			r.Warnings = []string{long}
			r.Recovery = &run.Recovery{Class: run.Draining, Why: long}
		},
	}
	for chosen := range 1 << len(additions) {
		r := twoFaultResult()
		r.Reproduce = "sudo brownout run runs/" + r.Run
		for i, add := range additions {
			if chosen>>i&1 == 1 {
				add(&r)
			}
		}
		text := renderShortForm(t, r)
		if got, maxLines := wrappedHeight(text,
			80), map[run.Verdict]int{run.Pass: 24, run.Violation: 40}[r.Verdict]; got > maxLines {
			t.Errorf("%d lines, want at most %d:\n%s", got, maxLines, text)
		}
		if strings.Count(text, "f2 net.delay") != 2 || strings.Count(text, "warning:") != len(r.Warnings) {
			t.Errorf("a fault, its latency or a warning is missing:\n%s", text)
		}
	}
}

// TestRunSummaryStatesEachFactOnlyOnce counts how often each finding appears in the short form of a result.
func TestRunSummaryStatesEachFactOnlyOnce(t *testing.T) {
	r := twoFaultResult()
	addLostWrites(&r)
	r.Upgrade()
	text := renderShortForm(t, r)
	for fact, want := range map[string]int{
		"f2 net.delay leader → followers at 20s for 5s":                                       1,
		`k0: put "v441" acknowledged by n1 at 4.81s; n2 returned the older "v2" at 19.2s not`: 1,
		"710 of 851 acknowledged writes lost, on 100 keys":                                    1,
		"700 acknowledged by n1 from 3.01s to 17s; 10 others":                                 1,

		"+10.1ms": 1, "f2 net.delay +f1 99 14ms": 1, "v441": 1, "710": 1, "linearizable": 1, "during f2: unknown": 1,
		"order free": 0, "add 10ms": 0, "277": 0, "durable": 0, "recovered": 0, "Testbed": 0,
	} {
		if got := strings.Count(strings.Join(strings.Fields(text), " "), fact); got != want {
			t.Errorf("%q appears %d times, want %d:\n%s", fact, got, want, text)
		}
	}
}

func TestRowOfACheckNamesEachKindOfViolationOnce(t *testing.T) {
	twice := run.Conflict{Label: "duplicate effect", Text: "order 2 has a count of 2"}
	check := run.Check{
		Why:        "7 of 90 requests took effect more than once: " + twice.Text,
		Violations: []run.Conflict{twice, twice},
	}
	for name, want := range map[string]string{
		"at-most-once": "7 of 90 requests took effect more than once",
		"authentic":    "duplicate effect",
	} {
		check.Name = name
		older := run.Result{Checks: []run.Check{check}}
		older.Upgrade()
		if got := new(shortReport).anomalyRow(older.Checks[0]).value; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestEveryViolationGetsAnHTMLPage(t *testing.T) {
	r := twoFaultResult()
	addLostWrites(&r)
	steps := []run.ConflictStep{{At: 4_001e6, Text: "<b> published"}, {At: 4_003e6, Text: "consumed"}}
	r.Checks = []run.Check{{Violations: []run.Conflict{{Label: "lost message", Text: "it is gone", Steps: steps}}}}
	dir := t.TempDir()
	if err := errors.Join(writeViolations(dir, r), writeViolations(dir, r)); err != nil {
		t.Fatal(err)
	}
	for name, texts := range map[string][]string{
		"1.html": {"<h1>k0: lost acknowledged write</h1>", ">4.81s<", `href="../report.html"`, "Shaded: f1 disk.delay"},
		"3.html": {"<h1>lost message</h1>", "&lt;b&gt; published", ">4.003s<"},
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		for _, want := range texts {
			if !strings.Contains(string(page), want) {
				t.Errorf("%s lacks %q (%v):\n%s", name, want, err, page)
			}
		}
	}
}

func TestMeasurementsInTextAreRoundedToThreeSignificantDigits(t *testing.T) {
	for in, want := range map[string]string{
		"14.838065366s after 4.806766 s":        "14.8s after 4.81s",
		"at 1234.567s, 912.7µs, 29.87%":         "at 1234.6s, 913µs, 29.9%",
		`"1.2345s" from 10.77.0.12 sent 99.97%`: `"1.2345s" from 10.77.0.12 sent 99.97%`,
		"+12.31ms (requested +12.25ms)":         "+12.3ms (requested +12.25ms)",
	} {
		if got := RoundMeasurements(in); got != want {
			t.Errorf("Rounded(%q) = %q, want %q", in, got, want)
		}
	}
}

// TestVerdictRoundsMeasuredValuesButNotTheUsersThreshold checks that the verdict's reason has rounded measurements, but
// quotes the limit of an expectation with all its digits.
func TestVerdictRoundsMeasuredValuesButNotTheUsersThreshold(t *testing.T) {
	r := run.Result{
		Verdict:      run.Inconclusive,
		Expectations: []run.Expectation{{Text: "p99 < 1.125s", Brief: "2s", Caveat: "the host was busy at 2.509s"}},
		WhyParts:     run.WhyParts{Expectation: 1},
	}
	if got := briefReason(r); got != "p99 < 1.125s: 2s; but the host was busy at 2.51s" {
		t.Error(got)
	}
}

// TestClusterDescriptionGivesNodeCountProgramAndVersion also checks that a shell is not named as the cluster's program.
func TestClusterDescriptionGivesNodeCountProgramAndVersion(t *testing.T) {
	for want, target := range map[string]run.Target{
		"3 nodes":             {Kind: "exec", Nodes: 3, Program: "sh"},
		"2 nodes of postgres": {Kind: "exec", Nodes: 2, Program: "postgres"},
		"1 node of etcd 3.7":  {Kind: "etcd", Nodes: 1, Version: "3.7"},
	} {
		if got := DescribeCluster(target); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUnreachedLimitHasItsOwnMarkAndEndsTheResult(t *testing.T) {
	r := run.Result{Verdict: run.Pass, Faults: []run.Fault{{
		ID: "f1", Kind: "net.rate", Provider: "wire", Bit: run.EffectVerified, Healed: run.HealedYes, End: 1,
		Selector: "leader → followers", Nodes: []string{"n1>n2", "n1>n3"},
		Measured: map[string]any{run.LimitReachedKey: false, run.LimitUsageKey: "1 of 5"},
	}}}

	got := Terminal{Width: 200}.fitToScreen(r).String()
	const line = "○ f1 net.rate leader → followers (n1 → n2,n3): not reached: 1 of 5"
	if !strings.Contains(got, line) || !strings.HasSuffix(got, "limit not reached: f1\n") {
		t.Error(got)
	}
}

func TestNoDensityCutsOffARemedy(t *testing.T) {
	const remedy = "change this setting"
	advice := strings.Repeat("many words ", 30) + remedy
	missed := run.Expectation{Text: "p99 < 1s", Verdict: run.Fail}
	missed.AddCaveat(advice)

	for name, r := range map[string]run.Result{
		"stale reads of followers": {
			Consistency: run.Consistency{Verdict: "ok", Ops: 2},
			Unclaimed:   []run.Unclaimed{{Check: run.LinearizableCheck, Count: 1, Text: advice}},
		},
		"a check without a verdict": {Checks: []run.Check{{Name: "unique", Verdict: run.Inconclusive, Why: advice}}},
		"the caveat of a limit":     {Expectations: []run.Expectation{missed}},
		"the verdict's own caveat": {
			Verdict:      run.Fail,
			Expectations: []run.Expectation{missed},
			WhyParts:     run.WhyParts{Expectation: 1},
		},
	} {
		for d := range densityEssentialsOnly {
			screen := strings.Join(strings.Fields(Terminal{Width: screenColumns}.renderShortReport(r, d).String()), " ")
			if !strings.Contains(screen, remedy) || strings.Contains(screen, "…") {
				t.Errorf("%s at density %d: the remedy is cut off:\n%s", name, d, screen)
			}
		}
	}
}

package hunt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/run"
)

func TestFailureUnderStrictPowerLossModelIsRetriedUnderTheDefaultModel(t *testing.T) {
	lossOnAllNodes := func(f Fault) bool { return f.Kind == "power.loss" && strings.Contains(f.Params, "on: all") }
	for _, tt := range []struct {
		name     string
		loses    func(Fault) bool
		noStrict bool
		needs    string // the power-loss model that the finding needs; "" if no finding is expected
		text     string
	}{
		{"a directory that is never synced", Fault.UsesStrictModel, false, "synced", "a POSIX compliance gap"},
		{"a log that is never synced", lossOnAllNodes, false, "ordered", "also reproduces"},
		{"the strict model is disabled", Fault.UsesStrictModel, true, "", "no failure found"},
	} {
		for _, shrink := range []time.Duration{0, 10 * time.Minute} {
			t.Run(fmt.Sprint(tt.name, ", shrink ", shrink), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					testbed := fakeTestbed(func(r Round) (run.Result, []run.Event, error) {
						if slices.ContainsFunc(r.Faults,
							func(f Fault) bool { return tt.loses(f) && (r.Again || f.UsesStrictModel()) }) {
							return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
						}
						return cleanResult, nil, nil
					})
					h := Hunter{Generator: NewGenerator(1, NumberedLayout(3), supportsAll), Lab: Lab{
						Options: Options{Dir: t.TempDir(), TimeLimit: 10 * time.Minute, ShrinkTimeout: shrink, Tries: 3, Jobs: 2},
						Testbed: testbed, Like: Case{Load: builtinLoad, Expect: keyValueExpect, Nodes: NumberedLayout(3)},
						Log: func(time.Duration, string) {},
					}}
					h.Generator.NoStrictNames = tt.noStrict
					r, err := h.Run(t.Context())
					text := screenOf(t, r)
					needs := ""
					if len(r.Violations) > 0 && r.Violations[0].Model != nil {
						needs = r.Violations[0].Model.RequiredModel
					}
					if err != nil || needs != tt.needs || !strings.Contains(text, tt.text) {
						t.Errorf("needs %q, %v; want %q and %q in:\n%s", needs, err, tt.needs, tt.text, text)
					}
				})
			})
		}
	}
}

func TestRarerPowerLossFailuresGetMoreRetries(t *testing.T) {
	c := Case{Faults: []Fault{{Kind: "power.loss", Params: "on: all, " + strictModelParam}}}
	for _, tt := range []struct {
		strict FailureRate
		needs  string
		tries  int
	}{
		{FailureRate{Hits: 10, N: 10}, "synced", triesPerCase},
		{FailureRate{Hits: 2, N: 10}, "synced", 15},
		{FailureRate{Hits: 1, N: 20}, "unknown", maxTriesPerStep},
		{FailureRate{N: 3}, "unknown", triesPerCase},
	} {
		m, err := retryWithDefaultModel(c, tt.strict, func(Case) (bool, error) { return false, nil })
		if err != nil || m.RequiredModel != tt.needs || m.DefaultRuns.Tries != tt.tries {
			t.Errorf("after %v: %+v, %v; want %s after %d runs", tt.strict, m, err, tt.needs, tt.tries)
		}
	}
}

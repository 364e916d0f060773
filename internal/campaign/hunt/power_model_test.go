package hunt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

func TestFailureUnderStrictPowerLossModelIsRetriedUnderTheDefaultModel(t *testing.T) {
	lossOnAllNodes := func(f search.Fault) bool { return f.Kind == "power.loss" && f.Params.Get("on") == "all" }
	for _, tt := range []struct {
		name     string
		loses    func(search.Fault) bool
		noStrict bool
		needs    string // the power-loss model that the finding needs; "" if no finding is expected
		text     string
	}{
		{"a directory that is never synced", search.Fault.UsesStrictModel, false, "synced", "a POSIX compliance gap"},
		{"a log that is never synced", lossOnAllNodes, false, "ordered", "also reproduces"},
		{"the strict model is disabled", search.Fault.UsesStrictModel, true, "", "no failure found"},
	} {
		for _, shrink := range []time.Duration{0, 10 * time.Minute} {
			t.Run(fmt.Sprint(tt.name, ", shrink ", shrink), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					testbed := fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
						if slices.ContainsFunc(r.Faults,
							func(f search.Fault) bool { return tt.loses(f) && (r.Again || f.UsesStrictModel()) }) {
							return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
						}
						return cleanResult, nil, nil
					})
					h := Hunter{Generator: NewGenerator(1, threeNodes, supportsAll), Lab: search.Lab{
						Options: search.Options{Dir: t.TempDir(), TimeLimit: 10 * time.Minute, ShrinkTimeout: shrink, Tries: 3, Jobs: 2},
						Testbed: testbed, Like: search.Case{Load: builtinLoad, Expect: keyValueExpect, Nodes: threeNodes},
						Log: func(time.Duration, string) {},
					}}
					h.Generator.NoStrictNames = tt.noStrict
					h.CountsStrictNames = !tt.noStrict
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

package scenariotest

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// A recordingTB is a [testing.TB] that records whether the test was skipped or failed.
type recorder struct {
	testing.TB
	end string
}

func (r *recorder) Skipf(string, ...any)  { r.end = "skipped" }
func (r *recorder) Fatalf(string, ...any) { r.end = "failed" }

func TestOnlyTheWantedVerdictPasses(t *testing.T) {
	for i, tt := range []struct {
		verdict Verdict
		opts    []Option
		end     string
	}{
		{Pass, nil, "passed"},
		{Fail, nil, "failed"},
		{Violation, nil, "failed"},
		{Inconclusive, nil, "failed"},
		{Inconclusive, []Option{SkipInconclusive()}, "skipped"},
		{Violation, []Option{SkipInconclusive()}, "failed"},
		{Violation, []Option{Want(Violation)}, "passed"},
		{Pass, []Option{Want(Violation)}, "failed"},
		{Inconclusive, []Option{Want(Violation)}, "failed"},
	} {
		r := &recorder{TB: t, end: "passed"}
		newOptions(tt.opts).require(r, Result{Verdict: tt.verdict})
		if r.end != tt.end {
			t.Errorf("case %d: after the verdict %s the test %s, want %s", i, tt.verdict, r.end, tt.end)
		}
	}
}

func TestErrorsInTextHaveTheLineOfTheGoFile(t *testing.T) {
	_, _, line, _ := runtime.Caller(0)
	const scenario = `
		version: 1
		name: inline
		timeline:
		  baseline: soon
	`
	_, _, err := load(scenario, nil)
	if want := fmt.Sprintf("check_test.go:%d:", line+5); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("error %v, want one at %s", err, want)
	}
	_, _, err = load(strings.Replace(scenario, "soon", "later", 1), nil)
	if err == nil || !strings.HasPrefix(err.Error(), "scenario text:5:") {
		t.Errorf("computed text: error %v, want one at line 5 of the text", err)
	}
	if _, _, err := load(scenario, []string{"timeline.baseline=2s"}); err != nil {
		t.Errorf("with an override: %v", err)
	}
}

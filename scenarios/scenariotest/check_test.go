package scenariotest

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// A recordingTB is a [testing.TB] that records whether the test was skipped or failed.
type recordingTB struct {
	testing.TB
	outcome string
}

func (r *recordingTB) Skipf(string, ...any)  { r.outcome = "skipped" }
func (r *recordingTB) Fatalf(string, ...any) { r.outcome = "failed" }

func TestCheckFailsTheTestUnlessTheRunHasTheExpectedVerdict(t *testing.T) {
	for i, tt := range []struct {
		verdict Verdict
		opts    []Option
		outcome string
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
		r := &recordingTB{TB: t, outcome: "passed"}
		newOptions(tt.opts).requireVerdict(r, Result{Verdict: tt.verdict})
		if r.outcome != tt.outcome {
			t.Errorf("case %d: after the verdict %s the test %s, want %s", i, tt.verdict, r.outcome, tt.outcome)
		}
	}
}

func TestErrorInAnInlineScenarioReportsItsLineInTheGoFile(t *testing.T) {
	_, _, line, _ := runtime.Caller(0)
	const scenario = `
		version: 1
		name: inline
		timeline:
		  baseline: soon
	`
	_, _, err := loadScenario(scenario, nil)
	if want := fmt.Sprintf("check_test.go:%d:", line+5); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("error %v, want one at %s", err, want)
	}
	_, _, err = loadScenario(strings.Replace(scenario, "soon", "later", 1), nil)
	if err == nil || !strings.HasPrefix(err.Error(), "scenario text:5:") {
		t.Errorf("computed text: error %v, want one at line 5 of the text", err)
	}
	if _, _, err := loadScenario(scenario, []string{"timeline.baseline=2s"}); err != nil {
		t.Errorf("with an override: %v", err)
	}
}

func TestUnsupportedScenarioFailsOnlyIfRootIsRequired(t *testing.T) {
	for required, want := range map[string]string{"": "skipped", "netem": "skipped", "netem, root": "failed"} {
		t.Setenv("BROWNOUT_REQUIRE", required)
		r := &recordingTB{TB: t}
		skipUnlessRequired(r, errors.ErrUnsupported)
		if r.outcome != want {
			t.Errorf("BROWNOUT_REQUIRE=%s: the test %s, want %s", required, r.outcome, want)
		}
	}
}

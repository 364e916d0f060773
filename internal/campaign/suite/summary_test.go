package suite

import (
	"errors"
	"testing"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

func TestSummaryHasTheVerdictOfTheWorstRun(t *testing.T) {
	ended := func(verdict run.Verdict) text.Outcome { return text.Outcome{ExitCode: verdict.ExitCode()} }
	retried := ended(run.Inconclusive)
	retried.Again = true
	notStarted := text.Outcome{ExitCode: 2, Err: errors.New("no root")}
	for _, tt := range []struct {
		name string
		runs []text.Outcome
		want run.Verdict
	}{
		{"no runs", nil, run.Inconclusive},
		{"a pass after a retry", []text.Outcome{retried, ended(run.Pass)}, run.Pass},
		{"a run that could not start", []text.Outcome{ended(run.Pass), notStarted}, run.Inconclusive},
		{"a failure and a violation", []text.Outcome{ended(run.Fail), ended(run.Violation)}, run.Violation},
	} {
		if got := Summary("suite", tt.runs).Verdict; got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

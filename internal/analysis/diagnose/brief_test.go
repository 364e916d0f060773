package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestBriefSummaryNamesNoCauseWithoutClientImpact(t *testing.T) {
	slowdown := run.SlowTime{Answer: run.AnswerNoClientImpact, Suspects: []run.Suspect{{}}}
	if got := briefSummary(slowdown); got != "" {
		t.Errorf("the summary is %q, want none", got)
	}
}

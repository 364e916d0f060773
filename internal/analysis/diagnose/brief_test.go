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

func TestBriefSummarySaysIfMostTimeIsUnattributed(t *testing.T) {
	for share, want := range map[float64]string{0.5: "disk: slow", 0.6: "disk: slow, but 60 % of the time is unattributed"} {
		slow := run.SlowTime{
			Suspects: []run.Suspect{{Culprit: run.CulpritDisk, Evidence: []string{"slow"}}},
			Table:    []run.Row{{Part: run.Part{State: run.Unexplained, Share: share}}},
		}
		assertEqual(t, "summary", briefSummary(slow), want)
	}
}

package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestBriefSummaryNamesNoCauseWithoutClientImpact(t *testing.T) {
	slowdown := run.SlowTime{Answer: run.AnswerNoClientImpact, Suspects: []run.Suspect{{}}}
	if got := briefSummary(slowdown, ""); got != "" {
		t.Errorf("the summary is %q, want none", got)
	}
}

func TestBriefSummarySaysWhatAShareIsOf(t *testing.T) {
	disk := run.Suspect{Culprit: run.CulpritDisk, Evidence: []string{"slow"}}
	gc := run.Suspect{Culprit: run.CulpritGC, Share: new(0.12)}
	for _, tt := range []struct {
		baseline     *timeBreakdown
		suspects     []run.Suspect
		unattributed float64
		want         string
	}{
		{&timeBreakdown{}, []run.Suspect{disk}, 0.5, "disk: slow"},
		{&timeBreakdown{}, []run.Suspect{disk}, 0.6, "disk: slow, but 60 % of the added latency is unattributed"},
		{&timeBreakdown{}, []run.Suspect{disk, gc}, 0, "disk: slow; also gc, 12 % of the added latency"},
		{nil, []run.Suspect{disk, gc}, 0, "disk: slow; also gc, 12 % of a request's time"},
	} {
		slow := run.SlowTime{
			Suspects: tt.suspects,
			Table:    []run.Row{{Part: run.Part{State: run.Unexplained, Share: tt.unattributed}}},
		}
		f := &finding{before: tt.baseline}
		assertEqual(t, "summary", briefSummary(slow, f.dividedTime()), tt.want)
	}
}

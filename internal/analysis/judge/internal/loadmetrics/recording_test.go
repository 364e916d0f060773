package loadmetrics

import (
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestInterleavedRunIsNotMeasuredAtTheStartOfEachTimeSlice(t *testing.T) {
	rec := &record.Record{Plan: plan.Plan{Load: plan.Load{Turns: &plan.Turns{Slice: time.Second, Second: true}}}}
	for _, tt := range []struct {
		name   string
		period run.Span
		want   []run.Span
	}{
		{
			"a whole cycle",
			run.Span{End: 4 * s},
			[]run.Span{{Start: 1050 * ms, End: 2 * s}, {Start: 2050 * ms, End: 3 * s}},
		},
		{
			"within a slice",
			run.Span{Start: 1200 * ms, End: 1300 * ms},
			[]run.Span{{Start: 1200 * ms, End: 1300 * ms}},
		},
		{"up to the end of the handover", run.Span{End: 1050 * ms}, nil},
	} {
		judgetest.AssertEqual(t, tt.name, ownTimeSlices(rec, []run.Span{tt.period}), tt.want)
	}
}

package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// If a load is constant within its own time slices, the gaps between the slices must count neither as variation nor as
// lost throughput.
func TestGapsBetweenLoadTimeSlicesDoNotAffectBaselineOrThroughput(t *testing.T) {
	turns := &plan.Turns{Slice: 500 * time.Millisecond}
	rec := &record{plan: plan.Plan{Load: plan.Load{Turns: turns}, Phases: []plan.Phase{{Name: "baseline", End: 8 * time.Second}}}}
	rec.measuredOps = &history.Table{}
	for i := range 400 {
		due := int64(turns.When(time.Duration(i) * 10 * time.Millisecond))
		rec.measuredOps.Add(&history.Op{ID: int64(i + 1), Key: "k1", Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + 1e6})
	}
	base := run.Phase{Name: "baseline", End: 8e9}
	j := &judgement{rec: rec, res: &run.Result{Phases: []run.Phase{base}}}
	if why := j.unsteadyBaselineReason(); why != "" {
		t.Errorf("not steady: %s", why)
	}
	if ops, _ := rec.opMetrics(0, 8e9); ops["put"].Rate < 99 || ops["put"].Rate > 101 {
		t.Errorf("%v/s, want 100/s", ops["put"].Rate)
	}
	if got := rec.measurableTime([]metric.Span{{Start: 0, End: 1e9}, {Start: 2e9, End: 3e9}}); got != 1e9 {
		t.Errorf("%v of two seconds count, want one", time.Duration(got))
	}
	got := int64(-1)
	if rec.setRecoveryTimes([]recoveryTimeTarget{{4e9, &got}}, []run.Phase{{Name: "baseline", End: 4e9}}); got != 0 {
		t.Errorf("recovered %v after a fault that did nothing", time.Duration(got))
	}
}

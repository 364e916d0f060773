package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// If a load is constant within its own time slices, the gaps between the slices must count neither as variation nor as
// lost throughput.
func TestPausesOfAnInterleavedRunDoNotAffectItsBaselineOrThroughput(t *testing.T) {
	turns := &plan.Turns{Slice: 500 * time.Millisecond}
	rec := &record.Record{Plan: plan.Plan{
		Load:   plan.Load{Turns: turns},
		Phases: []plan.Phase{{Name: "baseline", End: 8 * time.Second}},
	}}
	rec.MeasuredOps = &history.Table{}
	for i := range 400 {
		due := int64(turns.When(time.Duration(i) * 10 * time.Millisecond))
		rec.MeasuredOps.Add(&history.Op{
			ID: int64(i + 1), Key: "k1", Kind: history.Put, Outcome: history.OK, Due: due,
			Call: due, Return: due + 1e6,
		})
	}
	base := run.Phase{Name: "baseline", End: 8e9}
	j := &judgement{rec: rec, res: &run.Result{Phases: []run.Phase{base}}}
	if why := j.unsteadyBaselineReason(); why != "" {
		t.Errorf("not steady: %s", why)
	}
	if ops := loadmetrics.WithMetrics(rec, base).Ops; ops["put"].Rate < 99 || ops["put"].Rate > 101 {
		t.Errorf("%v/s, want 100/s", ops["put"].Rate)
	}
	if got := loadmetrics.MeasurableTime(rec, []run.Span{{Start: 0, End: 1e9}, {Start: 2e9, End: 3e9}}); got != 1e9 {
		t.Errorf("%v of two seconds count, want one", time.Duration(got))
	}
	got := int64(-1)
	if loadmetrics.SetRecoveryTimes(rec, []loadmetrics.PendingRecoveryTime{{End: 4e9, RecoveryTime: &got}},
		[]run.Phase{{Name: "baseline", End: 4e9}}); got != 0 {
		t.Errorf("recovered %v after a fault that did nothing", time.Duration(got))
	}
}

func TestBaselineOfOneSecondWithoutWarmupCanBeSteady(t *testing.T) {
	rec := &record.Record{MeasuredOps: &history.Table{}}
	for id := int64(1); id < 100; id++ {
		due := id * 10e6
		rec.MeasuredOps.Add(&history.Op{
			ID: id, Key: "k1", Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + 1e6,
		})
	}

	j := &judgement{rec: rec, res: &run.Result{Phases: []run.Phase{{Name: "baseline", Start: 1, End: 1e9}}}}
	judgetest.AssertEqual(t, "reason", j.unsteadyBaselineReason(), "")
}

package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestFailedRecoveryIsPassedOnToMetricEvaluation(t *testing.T) {
	rec := judgetest.RecordEndingAt(10 * s)
	rec.Events = append(rec.Events, run.Event{T: s, Type: run.FaultFired, Fault: "f1"})
	rec.Testbed.StoreFailure = &run.FailureData{}
	res := &run.Result{Faults: []run.Fault{{ID: "f1", Start: s, End: 2 * s}}, Recovery: &run.Recovery{Class: run.Stuck}}
	src := (&judgement{rec: rec, res: res}).metricSource()
	judgetest.AssertEqual(t, "faults", src.Faults,
		[]metric.Fault{{Fault: run.Fault{ID: "f1", Start: s, End: 2 * s, NotBack: true, Recovery: -1}, Fired: true}})
	judgetest.AssertEqual(t, "recovery", src.Recovery, res.Recovery)
	judgetest.AssertEqual(t, "load", src.Load,
		plan.Source{Scheduled: true, Keyed: true, Adjustable: true, PerRequest: true})
}

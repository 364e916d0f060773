package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestUnverifiedResourceLimitMakesRunInconclusive(t *testing.T) {
	for _, tt := range []struct {
		name string
		bits []run.Bit
		want run.Verdict
	}{
		{"verified", []run.Bit{run.EffectVerified}, run.Pass},
		{"not measured", []run.Bit{run.EffectUnmeasured}, run.Inconclusive},
		{"removed during the run", []run.Bit{run.EffectVerified, run.EffectAbsent}, run.Inconclusive},
		{"no event", nil, run.Inconclusive},
	} {
		st := newHealthyRun()
		st.plan.Target.Resources = plan.ResourceMap{"n1": {CPU: 50}}
		for i, bit := range tt.bits {
			st.addEvent(run.Event{
				T: int64(i) * ms, Type: run.ResourceMeasured, Kind: "cpu", Nodes: []string{"n1"}, Bit: bit,
			})
		}
		res := mustJudge(t, st.files(t))
		if res.Verdict != tt.want || (res.Reason == run.ResourceUnverified) != (tt.want != run.Pass) ||
			len(res.Resources) != min(1, len(tt.bits)) {
			t.Errorf("%s: %s (%s), resources %+v", tt.name, res.Verdict, res.Why, res.Resources)
		}
	}
}

func TestResourceLimitIsReportedWithItsLatestVerificationResult(t *testing.T) {
	measured := func(kind, node string, bit run.Bit) run.Event {
		return run.Event{Type: run.ResourceMeasured, Kind: kind, Nodes: []string{node}, Bit: bit, Text: "details"}
	}
	rec := &record.Record{Events: []run.Event{
		measured("cpu", "n1", run.EffectAbsent), measured("cpu", "n2", ""), measured("memory", "n1", run.EffectAbsent),
		measured("cpu", "n1", run.EffectVerified),
	}}
	judgetest.AssertEqual(t, "resources", resourceResults(rec), []run.Resource{
		{Name: "cpu", Nodes: []string{"n1"}, Verified: run.EffectVerified, Why: "details"},
		{Name: "cpu", Nodes: []string{"n2"}, Verified: run.EffectUnmeasured, Why: "details"},
		{Name: "memory", Nodes: []string{"n1"}, Verified: run.EffectAbsent, Why: "details"},
	})
	judgetest.AssertEqual(t, "finding", findUnverifiedResource(rec),
		findings.Finding{Reason: run.ResourceUnverified, Why: "resource cpu of n2 was not verified: details"})
}

func TestUnmeasuredLinkDelayIsReported(t *testing.T) {
	rec := &record.Record{}
	rec.Plan.Network.Topology = &plan.Topology{}
	judgetest.AssertEqual(t, "a topology without delays", findUnverifiedResource(rec), findings.Finding{})
	rec.Plan.Network.Topology.Delays = []plan.LinkDelay{{Between: []string{"all"}}}
	judgetest.AssertEqual(t, "a delay", findUnverifiedResource(rec),
		findings.Finding{
			Reason: run.ResourceUnverified,
			Why:    "the scenario's resources and link delays were never measured",
		})
}

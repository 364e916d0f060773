package judge

import (
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestUnverifiedResourceLimitMakesRunInconclusive(t *testing.T) {
	for _, tt := range []struct {
		name string
		bits []run.Bit
		want run.Verdict
	}{
		{"verified", []run.Bit{run.BitYes}, run.Pass},
		{"not measured", []run.Bit{run.BitUnmeasured}, run.Inconclusive},
		{"removed during the run", []run.Bit{run.BitYes, run.BitNo}, run.Inconclusive},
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
		if res.Verdict != tt.want || (res.Reason == run.ResourceNotSeen) != (tt.want != run.Pass) ||
			len(res.Resources) != min(1, len(tt.bits)) {
			t.Errorf("%s: %s (%s), resources %+v", tt.name, res.Verdict, res.Why, res.Resources)
		}
	}
}

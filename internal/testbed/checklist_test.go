package testbed

import (
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestChecklistLeavesOutWhatTheSettingsRuleOut(t *testing.T) {
	lease := func(ttl, abandon string) plan.Load {
		return plan.Load{Kind: "lease", Settings: map[string]string{"ttl": ttl, "hold": "2s", "abandon": abandon}}
	}
	for _, tt := range []struct {
		load plan.Load
		want string
	}{
		{plan.Load{}, "linearizable; durable"},
		{plan.Load{Kind: "stream"}, "complete; delivered"},
		{plan.Load{Kind: "stream", Settings: map[string]string{"consumers": "0"}}, "complete"},
		{lease("2s", "30%"), "exclusive; expires"},
		{lease("2s", "0%"), "exclusive"},
		{lease("3s", "30%"), "exclusive"},
		{plan.Load{Kind: "http", HTTP: &plan.HTTPLoad{}}, ""},
	} {
		p := &plan.Plan{Load: tt.load, Phases: []plan.Phase{{End: 12 * time.Second}}}
		if got := PlannedChecks(p, false).String(); got != tt.want {
			t.Errorf("%s %v: %q, want %q", tt.load.Kind, tt.load.Settings, got, tt.want)
		}
	}
}

func TestOnlyAPromiseForAllReplicasMakesTheirReadsCount(t *testing.T) {
	promised := &run.Guarantees{Consistency: run.Claim{Promised: run.PromisedYes}}
	limited := &plan.Plan{Load: plan.Load{LimitsGuarantee: true}}
	if !PromisesLinearizableReplicas(&plan.Plan{}, promised) {
		t.Error("a promise does not count")
	}
	if PromisesLinearizableReplicas(limited, promised) || PromisesLinearizableReplicas(&plan.Plan{}, &run.Guarantees{}) {
		t.Error("a limited or missing promise counts")
	}
}

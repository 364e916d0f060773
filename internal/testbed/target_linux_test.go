package testbed

import (
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/internal/plan"
)

func TestUnsupportedScenarioFieldsAreRejected(t *testing.T) {
	bare := struct{ cluster.Target }{}
	err := checkCapabilities(plan.Target{Kind: "bare", Config: map[string]string{"shards": "3"}, Downstream: map[string]string{}}, bare)
	for _, want := range []string{
		"workload: the target bare lacks a client port", "target.config: ", "target.config.shards: ",
		"target.downstream: ",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: says nothing of %q", err, want)
		}
	}
	kv := plan.Target{Kind: "kvserver", Config: map[string]string{"shards": "3"}, Downstream: map[string]string{"retries": "1"}}
	cfg, err := ClusterConfig(&plan.Plan{Target: kv})
	if err != nil {
		t.Fatal(err)
	}
	if n := NumShards(cfg.Groups[0].Target); n != kv.Shards() {
		t.Errorf("%d shards, the plan has %d", n, kv.Shards())
	}
}

func TestOnlyATimelineOfFailoversLimitsTheTCPBackoff(t *testing.T) {
	for _, needsFailover := range []bool{true, false} {
		cfg, err := ClusterConfig(&plan.Plan{Target: plan.Target{Kind: "kvserver"}, NeedsFailover: needsFailover})
		if err != nil || cfg.LimitsBackoff != needsFailover {
			t.Errorf("with NeedsFailover %t: LimitsBackoff = %t, %v", needsFailover, cfg.LimitsBackoff, err)
		}
	}
}

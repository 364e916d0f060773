package blindtest

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/scenarios"
)

func TestBlindTestScenariosAreValidAndCoverEveryFault(t *testing.T) {
	o := Options{Seed: 1, Faults: 280, MaxFaultsPerRun: 8, PairShare: 0.1, Causes: len(targetSetups(DefaultTargets)), Targets: DefaultTargets}
	trials := Generate(o)
	if !reflect.DeepEqual(trials, Generate(o)) {
		t.Error("the same seed drew different trials")
	}
	trials = append(trials, Generate(Options{Seed: 2, Faults: 24, MaxFaultsPerRun: 8, Causes: 6, Targets: []string{"redis", "nats", "zookeeper"}})...)
	drawn := map[string]bool{}
	for _, trial := range trials {
		s, err := scenarios.Parse(trial.Source, filepath.Join("../../..", ExampleDir, "blindtest.yaml"))
		if err != nil {
			t.Errorf("%v\n%s", err, trial.Source)
			continue
		}
		if trial.Cause != nil {
			drawn[trial.Cause.Name] = true
			continue
		}
		for _, f := range s.Timeline.Faults {
			drawn[f.Kind] = true
		}
	}
	for _, k := range plan.Kinds {
		if strings.HasPrefix(k.Name, "dns.") { // the stores in a blind test make no DNS lookups
			continue
		}
		if plan.IsRequestFault(k.Name) { // the proxy reports these faults itself, so the test would not be blind
			continue
		}
		if k.Name == plan.CodeDelay { // its root cause depends on the function, and each store has other functions
			continue
		}
		if !drawn[k.Name] {
			t.Errorf("the fault %s was never drawn; add it to templates", k.Name)
		}
	}
	for _, s := range causeSetups {
		if !drawn[s.Name] {
			t.Errorf("the cause %q was never drawn", s.Name)
		}
	}
}

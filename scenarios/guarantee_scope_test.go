package scenarios

import "testing"

func TestEndpointsOfTheScenarioLimitItsGuarantee(t *testing.T) {
	const head = `version: 1
name: scope
target: {kind: exec, port: 1, client: redis, command: /bin/true, guarantees: {consistency: linearizable}}
timeline: {baseline: 1s}
workload: `
	for workload, want := range map[string]bool{"{timeout: 1s}": false, "{endpoints: any}": false, "{endpoints: leader}": true} {
		s, err := Parse([]byte(head+workload), "scope.yaml")
		if err != nil {
			t.Fatal(err)
		}
		p, err := ResolveBrief(s, 1, "test")
		if err != nil || p.Load.LimitsGuarantee != want {
			t.Errorf("%s: want the limit %v: %v", workload, want, err)
		}
	}
}

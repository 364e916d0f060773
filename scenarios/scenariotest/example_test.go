package scenariotest_test

import (
	"testing"

	"brownout/scenarios/scenariotest"
)

// A test runs a scenario with Check. Its TestMain must call [scenariotest.Main], and it needs root:
// go test -exec sudo.
func Example() {
	testLeaderKill := func(t *testing.T) {
		result := scenariotest.Check(t, `
version: 1
name: leader-kill
target: {kind: kvserver, nodes: 3}
timeline:
  baseline: 2s
  faults: [{at: 0s, process.kill: {on: leader, restart: 1s}}]
  recovery: 3s
expect: [linearizable, no acknowledged write is lost]
`, scenariotest.SkipInconclusive())
		t.Log(result.Why)
	}
	_ = testLeaderKill // in a test file, this is func TestLeaderKill
}

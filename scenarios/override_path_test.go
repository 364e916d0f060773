package scenarios

import (
	"strings"
	"testing"
)

const scenarioWithNamedItems = `version: 1
name: x
target: {kind: exec, port: 80, command: sleep 9}
workload: {requests: [{path: /items}, {name: order, path: /order}]}
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 1s, process.pause: {on: n1}}
    - {at: 5s, for: 1s, name: freeze, process.pause: {on: n2}}
  load: [{name: burst, at: 0s, for: 1s, rate: 2x}, {name: burst, at: 2s, for: 1s, rate: 2x}]
`

func TestOverrideSelectsAnItemByNameOrID(t *testing.T) {
	for set, want := range map[string]string{
		"timeline.faults[freeze].for=2s":      "at: 5s, for: 2s",
		"timeline.faults.f1.for=2s":           "at: 0s, for: 2s",
		"workload.requests.order.path=/x":     "name: order, path: /x",
		"workload.requests.get_items.path=/x": "[{path: /x}",
		"timeline.faults.frieze.for=2s":       "one of f1, f2, freeze",
		"timeline.load.burst.for=2s":          "timeline.load[0] or timeline.load[1]",
	} {
		_, source, err := parse([]byte(scenarioWithNamedItems), "x.yaml", []string{set})
		got := strings.ReplaceAll(string(source), `"`, "")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: want %q in\n%s", set, want, got)
		}
	}
}

func TestSweepSeesTheIndexOfANamedItem(t *testing.T) {
	for _, vary := range []string{
		"{timeline.faults.freeze.for: [1s, 2s]}", "[{timeline.faults.freeze.for: 1s}, {timeline.faults.f2.for: 2s}]",
	} {
		source := []byte(scenarioWithNamedItems + "vary: " + vary)
		s, err := parseSweep(source, "x.yaml", nil, MaxSettings)
		if err != nil || len(s.Factors) != 1 || s.Factors[0].Path != "timeline.faults[1].for" {
			t.Errorf("%s: %v, %+v", vary, err, s)
		}
		if _, err := parseSweep(source, "x.yaml", []string{"timeline.faults.f2.for=3s"}, MaxSettings); err == nil {
			t.Errorf("%s: an override of the varying field was accepted", vary)
		}
	}
}

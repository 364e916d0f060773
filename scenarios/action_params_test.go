package scenarios

import (
	"reflect"
	"testing"
)

// TestActionParamsRoundTripThroughYAML writes the parameters that ActionParams returns back into a timeline, and
// expects to get the same actions.
func TestActionParamsRoundTripThroughYAML(t *testing.T) {
	s, source, err := Load(Hunted, []string{`timeline={baseline: 1s, actions: [{at: 0s, store.snapshot: {}}, ` +
		`{at: 1s, node.restart: {on: n1, pause: 1s, config: {election: 2s}}}, ` +
		`{at: 2s, exec: {command: "echo 'a, b'"}}]}`})
	if err != nil {
		t.Fatal(err)
	}
	params, err := ActionParams(s, source)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range s.Timeline.Actions {
		again, _, err := Load(Hunted,
			[]string{"timeline={baseline: 1s, actions: [{at: 0s, " + want.Kind + ": {" + params[i] + "}}]}"})
		if err != nil {
			t.Fatal(err)
		}
		got := again.Timeline.Actions[0]
		if got.At, got.Line = want.At, want.Line; !reflect.DeepEqual(got, want) {
			t.Errorf("%s gives %+v, want %+v", params[i], got, want)
		}
	}
}

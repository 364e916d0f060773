package text

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestClientErrorsAddUpToThoseOfThePhases(t *testing.T) {
	r := run.Result{
		Phases: []run.Phase{
			{Name: "warmup", Ops: map[string]run.Ops{"all": {Fail: 2}}},
			{Name: "fault", Ops: map[string]run.Ops{"all": {Fail: 20, Unknown: 6, Late: 11}}},
		},
		ClientErrors: []run.ClientError{{Outcome: "fail", Text: "no leader", Count: 19, InWarmup: 2}},
	}

	want := []string{
		"19 × no leader (fail), 2 of them in the warm-up",
		"9 × other errors",
		"11 × succeeded only after the timeout (late)",
	}
	if got := DescribeClientErrors(r); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

package search

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestMissedExpectationOnCallersIsAFindingOfItsOwnKind(t *testing.T) {
	c := Case{Expect: []string{Durable}}
	for text, kind := range map[string]string{"every call times out within 1m5s": noTimeout, "no retry storm": retryStorm} {
		o := c.OutcomeOf(run.Result{
			Verdict: run.Fail, Reason: run.ExpectationMissed,
			Expectations: []run.Expectation{{Text: text, Verdict: run.Fail, Since: 7}},
		}, nil)
		if o.Broken != Restraint || o.Kind != kind || o.At != 7 {
			t.Errorf("%s: %+v", text, o)
		}
		if got := c.ExpectationsToReproduce(kind); !slices.Equal(got, []string{Durable, text}) {
			t.Errorf("%s is reproduced with the expectations %q", kind, got)
		}
	}
	if got := c.ExpectationsToReproduce("lost write"); !slices.Equal(got, c.Expect) {
		t.Errorf("a lost write is reproduced with the expectations %q", got)
	}
}

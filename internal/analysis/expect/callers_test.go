package expect

import (
	"testing"
	"time"

	"brownout/internal/plan"
)

func TestLimitOfCallsIsPositiveAndAtMostAnHour(t *testing.T) {
	for limit, isValid := range map[string]bool{"0s": false, "1ms": true, "1h": true, "61m": false, "soon": false} {
		if _, err := Parse("every call times out within " + limit); (err == nil) != isValid {
			t.Errorf("%s: error %v", limit, err)
		}
	}
}

func TestRunWaitsForTheHighestLimitOfCalls(t *testing.T) {
	p := &plan.Plan{Expect: []plan.Expectation{
		{Text: "every call times out within 9s"}, {Text: "every call times out within 2s"}, {Text: "linearizable"},
	}}
	if got := LongestCallTimeout(p); got != 9*time.Second {
		t.Errorf("got %v, want 9s", got)
	}
}

package hunt

import (
	"slices"
	"testing"

	"brownout/internal/plan"
)

func TestSearchKeepsTheScenariosExpectedIsolationLevel(t *testing.T) {
	p := &plan.Plan{Load: plan.Load{Kind: "txn"}, Expect: []plan.Expectation{
		{Text: "aborts < 5%"}, {Text: "snapshot isolation"}, {Text: Durable},
	}}
	if got := NewBaseCase(p, 0).Expect; !slices.Equal(got, []string{"snapshot isolation"}) {
		t.Errorf("the case expects %q", got)
	}
}

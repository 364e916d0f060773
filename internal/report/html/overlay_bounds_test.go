package html

import (
	"math"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestOverlayKeepsLowerBoundsAndHasNoRateForAPartOfASlice(t *testing.T) {
	const second = 1e9
	a := alignAtFirstFault(&runData{
		load:   plan.Load{Timeout: second},
		result: run.Result{Phases: []run.Phase{{Name: "fault", End: 1.5 * second}}},
	})
	a.timeline.width = second
	a.timeline.add(&history.Op{Kind: history.Put, Outcome: history.Unknown, Due: 1, Call: 1, Return: 1 + second})
	a.timeline.add(&history.Op{Kind: history.Put, Outcome: history.OK, Due: second, Call: second, Return: second + 9})
	a.timeline.computeTotals()

	charts := overlayCharts([]*alignedRun{a}, 0)
	for _, c := range charts[:2] {
		if bounds := c.Lines[0].Bounds; len(bounds) != 1 || bounds[0] != 0 {
			t.Errorf("%s has the bounds %v, want the first slice", c.ID, bounds)
		}
	}
	if rates := charts[2].Lines[0].Values; rates[0] != 0 || !math.IsNaN(rates[1]) {
		t.Errorf("rates %v, want 0 and none", rates)
	}
}

package main

import (
	"slices"
	"testing"
)

func TestTableCellShowsThroughputRecoveryTimeAndLeaderChanges(t *testing.T) {
	steps := func(n int, ops float64) []float64 { return slices.Repeat([]float64{ops}, n) }
	for want, completed := range map[string][]float64{
		"100 %, 0.0 s, 1": steps(40, 10),
		"100 %, 1.2 s, 1": slices.Concat(steps(12, 0), steps(1, 100), steps(27, 10)),
		"30 %, never, 1":  slices.Concat(steps(5, 10), steps(35, 3)),
	} {
		if got := formatCell(completed, 10, 1); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

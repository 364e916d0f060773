package html

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestCauseLinksToTheFlameGraphOfItsNodeAndPeriod(t *testing.T) {
	graphs := &flameGraphs{Nodes: []string{"n1", "n2"}, periods: []flamePeriod{
		{"baseline", [][2]int64{{0, 10}}},
		{"fault", [][2]int64{{10, 50}}},
		{"f1", [][2]int64{{10, 20}}},
		{"f2", [][2]int64{{40, 50}}},
	}}
	suspects := []run.Suspect{{Node: "n2"}, {Node: "n2"}, {Node: "n9"}}

	for span, want := range map[run.Span][]flameLink{
		{Start: 41, End: 52}: {{"n2", "f2"}},
		{Start: 12, End: 48}: {{"n2", "fault"}},
		{Start: 2, End: 8}:   nil,
	} {
		got := graphs.LinksTo(run.SlowTime{Start: span.Start, End: span.End, Suspects: suspects})
		if !slices.Equal(got, want) {
			t.Errorf("%v: %v, want %v", span, got, want)
		}
	}
}

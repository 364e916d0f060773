package metric

import (
	"slices"
	"testing"

	"brownout/internal/analysis/opstats"
	"brownout/internal/run"
)

func TestOutageBelongsToTheFaultsThatStartedLastBeforeIt(t *testing.T) {
	faults := []run.Span{{Start: 2e9, End: 20e9}, {Start: 4e9, End: 6e9}, {Start: 4.01e9, End: 5e9}}
	for _, tt := range []struct {
		name     string
		start    int64
		requests int
		want     []int
	}{
		{"before any fault", 1e9, 1000, nil},
		{"before the next faults", 3.8e9, 1000, []int{0}},
		{"the same in a light load", 3.8e9, 100, []int{1, 2}},
		{"just after a heal", 6.05e9, 1000, []int{1}},
		{"long after a heal", 7e9, 1000, []int{0}},
	} {
		outage := opstats.Outage{Span: run.Span{Start: tt.start, End: tt.start + 5e9}, Requests: tt.requests}
		if got := CausesOf(outage, faults); !slices.Equal(got, tt.want) {
			t.Errorf("%s: faults %v, want %v", tt.name, got, tt.want)
		}
	}
}

package stacks

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestPausesAreStreaksOfGCSamplesThatChanceDoesNotExplain(t *testing.T) {
	const period = 20e6
	stacks := map[rune]*stack{'G': {frames: "render;v8::internal::Heap::CollectGarbage"}, '.': {frames: "render"}}
	calm := strings.Repeat(".", 50)
	for _, tt := range []struct {
		name    string
		samples string // one character for each period; a space stands for no sample
		want    run.Pauses
	}{
		{"two pauses", calm + "GGGGGG" + calm + "GGGG.", run.Pauses{Count: 2, NS: 200e6, Max: 120e6}},
		{"a short gap", calm + "GGG GG.", run.Pauses{Count: 1, NS: 120e6, Max: 120e6}},
		{"single samples of a mostly idle thread", calm + strings.Repeat("G    ", 9) + ".", run.Pauses{}},
		{"many short collections", strings.Repeat("G.GG..", 20) + "GGGGGG.", run.Pauses{}},
	} {
		var samples []timedSample
		for i, letter := range tt.samples {
			if stacks[letter] != nil {
				samples = append(samples, timedSample{int64(i) * period, 1, stacks[letter]})
			}
		}
		var finder pauseFinder
		var got run.Pauses
		finder.addPauses(&got, samples[:53], period) // a pause may span two intervals
		finder.addPauses(&got, samples[53:], period)
		if got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

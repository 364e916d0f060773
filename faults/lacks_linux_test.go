package faults

import (
	"slices"
	"testing"
)

// TestWhatPingsNeedsATargetThatAnswers: a kind whose meter pings, or that only the
// program itself can give, says what it cannot do without.
func TestWhatPingsNeedsATargetThatAnswers(t *testing.T) {
	var lacking []string
	for _, m := range table {
		if m.Lacks != nil && m.Lacks(nil) != "" {
			lacking = append(lacking, m.Kind)
		}
	}
	for _, kind := range []string{"process.pause", "power.loss", "memory.oom"} {
		if !slices.Contains(lacking, kind) {
			t.Errorf("%s is given to a target that cannot be asked for anything", kind)
		}
	}
	for _, kind := range []string{"net.delay", "cpu.quota", "disk.delay", "clock.offset"} {
		if slices.Contains(lacking, kind) {
			t.Errorf("%s is refused for a target that cannot be asked for anything", kind)
		}
	}
}

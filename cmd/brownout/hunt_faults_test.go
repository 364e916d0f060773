package main

import (
	"slices"
	"testing"

	"brownout/internal/campaign/hunt"
)

func TestRandomFaultsIncludeOnlyKindsThatSuitTheScenario(t *testing.T) {
	for _, tt := range []struct {
		set              string
		clock, processes bool
	}{
		{"target.kind=etcd", true, false},
		{"target.kind=redis", false, false},
		{"target.config.reads=lease", false, false},
		{"timeline.faults[0].process.kill.process=brownout", true, true},
	} {
		opt := searchOptions{Options: hunt.Options{Tries: 1, Jobs: 1}, dryRun: true, overrides: []string{tt.set}}
		s, err := newFaultSearch(t.Context(), &output{}, "hunt", "kill-leader", opt)
		if err != nil {
			t.Fatal(err)
		}
		cells := s.newFaultGenerator(1, &hunt.Report{}).Cells()
		for family, want := range map[string]bool{"wall clock": tt.clock, "one process": tt.processes, "zeros": true} {
			if got := slices.ContainsFunc(cells, func(c hunt.Cell) bool { return c.Family == family }); got != want {
				t.Errorf("%s: draws %s: %v, want %v", tt.set, family, got, want)
			}
		}
	}
}

package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestSchedule(t *testing.T) {
	const seed, wire, faults = "brownout/internal/seed", "brownout/internal/wire", "brownout/internal/faultfs"
	all, err := listTested([]string{faults, seed, wire, "brownout/internal/run/runtest"}) // the last has no tests
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name     string
		packages []testedPackage
		race     bool
		want     [][]string
	}{
		{"exclusive packages run last and alone", all, false, [][]string{{"-p", "3", seed, wire}, {"-p", "1", faults}}},
		{"the race detector skips sequential packages", all, true, [][]string{{faults, wire}}},
		{"no call without packages", all[:1], false, [][]string{{"-p", "1", faults}}},
	} {
		if diff := cmp.Diff(tt.want, schedule(tt.packages, tt.race)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

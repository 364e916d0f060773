package main

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestSchedule(t *testing.T) {
	all := []testedPackage{
		{path: "pure"},
		{path: "kernel", usesHost: true, concurrent: true},
		{path: "pool", concurrent: true},
	}
	for _, tt := range []struct {
		name     string
		packages []testedPackage
		race     bool
		want     [][]string
	}{
		{
			"packages that use the host run last and alone", all, false,
			[][]string{{"pure", "pool"}, {"-p", "1", "kernel"}},
		},
		{"the race detector skips sequential packages", all, true, [][]string{{"kernel", "pool"}}},
		{"no call without packages", all[:1], false, [][]string{{"pure"}}},
	} {
		if diff := cmp.Diff(tt.want, schedule(tt.packages, tt.race)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestListTested(t *testing.T) {
	got, err := listTested([]string{
		"brownout/internal/seed", "brownout/internal/faultfs",
		"brownout/internal/dev/needs",
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []testedPackage{
		{path: "brownout/internal/seed"},
		{path: "brownout/internal/faultfs", usesHost: true, concurrent: true},
		{path: "brownout/internal/dev/needs", usesHost: true},
	} {
		if !slices.Contains(got, want) {
			t.Errorf("listTested = %+v, want %+v among them", got, want)
		}
	}
}

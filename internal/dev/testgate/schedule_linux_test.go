package main

import (
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestScheduleGroupsPackagesIntoGoTestInvocations(t *testing.T) {
	const (
		seed, etcd, faults = "brownout/internal/seed", "brownout/internal/target/etcd", "brownout/faults"
		untested           = "brownout/internal/run/runtest"
		command            = "brownout/cmd/brownout"
		special            = "^TestExternal|^TestExclusive"
	)
	all, err := listTestedPackages([]string{faults, seed, etcd, command, untested})
	if err != nil {
		t.Fatal(err)
	}
	jobs := strconv.Itoa(ordinaryJobs())
	for _, tt := range []struct {
		name     string
		packages []testedPackage
		suite    suite
		want     []goTestCall
	}{
		{"exclusive tests run last and alone", all, defaultSuite, []goTestCall{
			{"-p", jobs, "-skip", special, seed, etcd},
			{"-p", "2", "-skip", special, command},
			{"-skip", "^TestExternal", faults},
			{"-p", "1", "-run", "^TestExclusive", command},
		}},
		{"no go test invocation for an empty group of packages", all[1:2], defaultSuite, []goTestCall{{"-p", jobs, "-skip", special, seed}}},
		{"only packages with external tests", all[:3], storesSuite, []goTestCall{{"-p", "3", "-run", "^TestExternal", etcd}}},
		{"the race detector skips sequential packages", all[1:3], raceSuite, []goTestCall{
			{"-race", "-short", "-skip", "^TestExternal", etcd},
		}},
	} {
		if diff := cmp.Diff(tt.want, scheduleTests(tt.packages, tt.suite)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

package main

import (
	"slices"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEachTestRunsInTheSuiteOfItsPrefix(t *testing.T) {
	packages := []testedPackage{
		{path: "internal/logic", tests: testNames([]byte("func FuzzParse(f *testing.F) {}"))},
		{path: "store", tests: testNames([]byte("func TestMain(m *testing.M) {}\nfunc TestExternalA(t *testing.T) {}"))},
		{path: "faults", concurrent: true, tests: []string{"TestA", "TestLiveA", "TestAccuracyA", "TestAccuracyB"}},
		{path: "cluster", concurrent: true, tests: []string{"TestLiveA", "TestExclusiveA"}},
	}
	for s, want := range map[suite][]goTestCall{
		defaultSuite: {{"-p", strconv.Itoa(defaultJobs()), "faults", "internal/logic"}},
		liveSuite: {
			{"-p", "2", "-run", "^TestLive", "faults", "cluster"},
			{"-p", "1", "-run", "^TestExclusive", "cluster"},
		},
		storesSuite:   {{"-p", "3", "-run", "^TestExternal", "store"}},
		raceSuite:     {{"-race", "-short", "-gcflags=all=-N -l -dwarf=false -c=1", "faults"}},
		accuracySuite: {{"-run", "^TestAccuracyA$", "faults"}, {"-run", "^TestAccuracyB$", "faults"}},
	} {
		if diff := cmp.Diff(want, scheduleTests(packages, s)); diff != "" {
			t.Errorf("suite %d (-want +got):\n%s", s, diff)
		}
	}
	if calls := scheduleTests(packages[:2], liveSuite); calls != nil {
		t.Errorf("calls %q for packages without live tests, want none", calls)
	}
}

func TestListingFindsTestsAndConcurrency(t *testing.T) {
	packages, err := listTestedPackages([]string{".", "brownout/internal/seed", "brownout/internal/sys/unsupported"})
	if err != nil || len(packages) != 2 {
		t.Fatalf("packages %+v, %v; want the two that have tests", packages, err)
	}
	own, seed := packages[0], packages[1]
	if !slices.Contains(own.tests, t.Name()) || !own.concurrent || seed.concurrent {
		t.Errorf("packages %+v, want this test, and concurrency only in its package", packages)
	}
}

func TestPatternSelectsTestsOfAnySuite(t *testing.T) {
	packages := []testedPackage{
		{path: "faults", tests: []string{"TestA", "TestLiveDisk"}},
		{path: "cluster", tests: []string{"TestB"}},
	}
	for pattern, want := range map[string][]goTestCall{
		"LiveDisk/slow": {{"-p", "1", "-run", "LiveDisk/slow", "faults"}},
		"TestA|TestB":   {{"-p", "1", "-run", "TestA|TestB", "faults", "cluster"}},
		"Missing":       nil,
	} {
		if diff := cmp.Diff(want, callForPattern(packages, pattern)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", pattern, diff)
		}
	}
}

package main

import (
	"runtime"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/dev/needs"
)

// A suite is a set of tests that one make target runs.
type suite int

const (
	defaultSuite suite = iota // make test: the tests that need no third-party program
	storesSuite               // make test-stores: the tests that need a third-party program
	raceSuite                 // make race: the short tests of concurrent packages
)

// A goTestCall holds the arguments of one `go test`.
type goTestCall []string

// clusterPackages are the packages whose tests run several clusters at once. They run apart from the other packages,
// because their nodes would starve other tests of CPU time. The two can run together: brokenstore's tests finish while
// cmd/brownout runs its sequential tests.
var clusterPackages = []string{"brownout/cmd/brownout", "brownout/internal/dev/brokenstore"}

// probesPackage tests the probes that verify faults. Saturated CPUs distort the probes' measurements, so the whole
// package runs alone.
const probesPackage = "brownout/faults"

// scheduleTests returns the `go test` calls that together run each test of a suite once, in the order in which to make
// them.
func scheduleTests(packages []testedPackage, s suite) []goTestCall {
	// Top-level packages have the longest tests, so they start first.
	packages = slices.SortedStableFunc(slices.Values(packages), func(a, b testedPackage) int {
		return strings.Count(a.path, "/") - strings.Count(b.path, "/")
	})
	// calls returns one `go test` call for the packages that match, or nil if no package matches.
	calls := func(match func(testedPackage) bool, flags ...string) []goTestCall {
		args := slices.Clone(flags)
		for _, p := range packages {
			if match(p) {
				args = append(args, p.path)
			}
		}
		if len(args) == len(flags) {
			return nil
		}
		return []goTestCall{args}
	}
	external, exclusive := "^"+needs.ExternalPrefix, "^"+needs.ExclusivePrefix
	switch s {
	case raceSuite:
		concurrent := func(p testedPackage) bool { return p.concurrent }
		return calls(concurrent, "-race", "-short", "-skip", external)
	case storesSuite:
		hasExternal := func(p testedPackage) bool { return p.hasExternal }
		return calls(hasExternal, "-p", "3", "-run", external)
	}
	runsClusters := func(p testedPackage) bool { return slices.Contains(clusterPackages, p.path) }
	testsProbes := func(p testedPackage) bool { return p.path == probesPackage }
	isOrdinary := func(p testedPackage) bool { return !runsClusters(p) && !testsProbes(p) }
	hasExclusive := func(p testedPackage) bool { return p.hasExclusive && !testsProbes(p) }
	return slices.Concat(
		calls(isOrdinary, "-p", strconv.Itoa(ordinaryJobs()), "-skip", external+"|"+exclusive),
		calls(runsClusters, "-p", "2", "-skip", external+"|"+exclusive),
		calls(testsProbes, "-skip", external),
		calls(hasExclusive, "-p", "1", "-run", exclusive),
	)
}

// ordinaryJobs returns how many packages are tested at once, among those that need not run alone. Many of their tests
// mostly wait, so the number exceeds the CPU count of a small host.
func ordinaryJobs() int { return max(4, runtime.GOMAXPROCS(0)/2) }

package main

import (
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/dev/needs"
)

// A suite is a set of tests that one make target runs.
type suite int

const (
	defaultSuite  suite = iota // make test
	liveSuite                  // make test-live
	storesSuite                // make test-stores
	raceSuite                  // make race: the short tests of the default suite, in concurrent packages
	accuracySuite              // make accuracy
)

// A goTestCall holds the arguments of one `go test`.
type goTestCall []string

// scheduleTests returns the `go test` calls that together run each test of a suite once, in the order in which to make
// them.
func scheduleTests(packages []testedPackage, s suite) []goTestCall {
	// Top-level packages have the longest tests, so they start first.
	packages = slices.SortedStableFunc(slices.Values(packages), func(a, b testedPackage) int {
		return strings.Count(a.path, "/") - strings.Count(b.path, "/")
	})

	switch s {
	case liveSuite:
		shared := callFor(packages, needs.LivePrefix, "-p", "2")
		return append(shared, callFor(packages, needs.ExclusivePrefix, "-p", "1")...)
	case storesSuite:
		return callFor(packages, needs.ExternalPrefix, "-p", "3")
	case raceSuite:
		concurrent := slices.DeleteFunc(packages, func(p testedPackage) bool { return !p.concurrent })
		// Optimizing the code would take longer than it saves in these tests.
		return callFor(concurrent, "", "-race", "-short", "-gcflags=all=-N -l -dwarf=false -c=1")
	case accuracySuite:
		return callForEachTest(packages, needs.AccuracyPrefix)
	}
	return callFor(packages, "", "-p", strconv.Itoa(defaultJobs()))
}

// callFor returns the call that runs the tests with a prefix, or nil if there are none. It leaves out the other
// packages, since linking their tests takes time.
func callFor(packages []testedPackage, prefix string, flags ...string) []goTestCall {
	var paths []string
	for _, p := range packages {
		if len(p.testsWithPrefix(prefix)) > 0 {
			paths = append(paths, p.path)
		}
	}
	if paths == nil {
		return nil
	}

	if prefix != "" { // without -run, [needs.DefaultTier] selects the tests
		flags = append(flags, "-run", "^"+prefix)
	}
	return []goTestCall{slices.Concat(flags, paths)}
}

// callForPattern returns the call that runs the tests which match a pattern of go test -run, or nil if there are none.
func callForPattern(packages []testedPackage, pattern string) []goTestCall {
	topLevel, _, _ := strings.Cut(pattern, "/")
	name, err := regexp.Compile(topLevel)

	var paths []string
	for _, p := range packages {
		if err != nil || slices.ContainsFunc(p.tests, name.MatchString) { // go test explains a wrong pattern
			paths = append(paths, p.path)
		}
	}
	if paths == nil {
		return nil
	}
	return []goTestCall{slices.Concat([]string{"-p", "1", "-run", pattern}, paths)}
}

// callForEachTest returns one call for each test with a prefix.
func callForEachTest(packages []testedPackage, prefix string) (calls []goTestCall) {
	for _, p := range packages {
		for _, name := range p.testsWithPrefix(prefix) {
			calls = append(calls, goTestCall{"-run", "^" + name + "$", p.path})
		}
	}
	return calls
}

// defaultJobs returns how many packages the default suite tests at once. Many of their tests mostly wait, so the number
// exceeds the CPU count of a small host.
func defaultJobs() int { return max(4, runtime.GOMAXPROCS(0)/2) }

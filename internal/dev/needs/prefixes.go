package needs

import (
	"flag"
	"os"
	"slices"
	"strings"
)

// The prefix of a test's name decides which make target runs the test. `make test` runs the tests without one.
const (
	// LivePrefix marks a test that runs a real cluster or builds a program. `make test-live` runs these tests.
	LivePrefix = "TestLive"
	// ExclusivePrefix marks a live test that cannot share the host with other tests, because it inspects or cleans the
	// whole host. `make test-live` runs these tests last, one package at a time.
	ExclusivePrefix = "TestExclusive"
	// ExternalPrefix marks a test that needs a third-party program, such as a store, a browser or a C compiler.
	// `make test-stores` runs these tests.
	ExternalPrefix = "TestExternal"
	// AccuracyPrefix marks a test that compares a measurement with a tolerance, and so begins with [QuietHost].
	// `make accuracy` runs these tests, one at a time.
	AccuracyPrefix = "TestAccuracy"
)

// Prefixes lists all prefixes that take a test out of `make test`.
var Prefixes = []string{LivePrefix, ExclusivePrefix, ExternalPrefix, AccuracyPrefix}

// PrefixOf returns the one of [Prefixes] with which a test's name begins, or "".
func PrefixOf(testName string) string {
	for _, prefix := range Prefixes {
		if strings.HasPrefix(testName, prefix) {
			return prefix
		}
	}
	return ""
}

// DefaultTier makes a plain `go test` run only the tests of `make test`. With -run, it has no effect. A package that has
// a test with one of [Prefixes] calls it at the start of its TestMain.
//
// It does not parse the flags, because many test binaries also serve as helper processes with other arguments.
func DefaultTier() {
	selectsTests := func(arg string) bool { return strings.HasPrefix(arg, "-test.run") }
	if slices.ContainsFunc(os.Args, selectsTests) {
		return
	}

	otherTiers := "^" + strings.Join(Prefixes, "|^")
	_ = flag.Set("test.skip", otherTiers) // package testing defines this flag before it calls TestMain
	for i, arg := range os.Args {
		if pattern, ok := strings.CutPrefix(arg, "-test.skip="); ok {
			os.Args[i] = strings.TrimSuffix("-test.skip="+otherTiers+"|"+pattern, "|")
		}
	}
}

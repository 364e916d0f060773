package needs

import "strings"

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

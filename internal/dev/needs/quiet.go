package needs

import (
	"os"
	"testing"
)

// AccuracyVariable is the environment variable with which `make accuracy` enables its tests.
const AccuracyVariable = "BROWNOUT_ACCURACY"

// QuietHost begins a test that compares a measurement with a tolerance. It skips the test unless [AccuracyVariable] is
// set: `make accuracy` sets it, and discards the result if the host was not quiet.
func QuietHost(t *testing.T) {
	t.Helper()
	if PrefixOf(t.Name()) != AccuracyPrefix {
		t.Fatalf("this test needs a quiet host: rename it to %s…, so that make accuracy runs it", AccuracyPrefix)
	}
	if os.Getenv(AccuracyVariable) == "" {
		t.Skip("needs a quiet host: run make accuracy")
	}
}

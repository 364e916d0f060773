// Package evidencetest compares a meter's verdict with a row of a test table.
package evidencetest

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// A Verdict is what a meter concludes about a fault or its heal.
type Verdict string

// These are the verdicts of a meter.
const (
	Yes     Verdict = "yes"
	No      Verdict = "no"
	Unknown Verdict = "unknown"
)

// A Want is the expected result of a function that judges samples.
type Want struct {
	Verdict Verdict
	Cause   run.Cause      // the cause that the reading names; "" if it must name none
	Why     string         // a part of the explanation
	Values  map[string]any // some of the reading's values; nil for a key that must be absent
}

// Check fails the test unless the results of a function that judges samples are the expected ones.
func (w Want) Check(t *testing.T, reading fault.Reading, answer fault.Answer, err error) {
	t.Helper()
	verdict, why := No, answer.Why
	if inconclusive, ok := errors.AsType[*fault.InconclusiveError](err); ok {
		verdict, why = Unknown, inconclusive.Why
	} else if err != nil {
		t.Fatalf("error %q, want the verdict %s", err, w.Verdict)
	} else if answer.Yes {
		verdict = Yes
	}

	if verdict != w.Verdict {
		t.Errorf("verdict %s, want %s: %s", verdict, w.Verdict, why)
	}
	if cause := run.CauseOf(reading.Values); cause != w.Cause {
		t.Errorf("cause %q, want %q: %s", cause, w.Cause, why)
	}
	if !strings.Contains(why, w.Why) {
		t.Errorf("explanation %q lacks %q", why, w.Why)
	}
	for key, want := range w.Values {
		if diff := cmp.Diff(want, reading.Values[key]); diff != "" {
			t.Errorf("value of %s (-want +got):\n%s", key, diff)
		}
	}
}

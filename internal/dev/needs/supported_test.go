package needs

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
)

// An outcomeRecorder is a testing.TB that records whether a test skipped or failed, without affecting the real test.
type outcomeRecorder struct {
	testing.TB
	outcome string
}

func (r *outcomeRecorder) finishWithOutcome(how string) {
	r.outcome = how
	runtime.Goexit()
}

func (r *outcomeRecorder) Skipf(string, ...any)  { r.finishWithOutcome("skipped") }
func (r *outcomeRecorder) Fatal(...any)          { r.finishWithOutcome("failed") }
func (r *outcomeRecorder) Fatalf(string, ...any) { r.finishWithOutcome("failed") }

// runAndRecordOutcome runs test and returns "ran", "skipped" or "failed".
func runAndRecordOutcome(t *testing.T, test func(testing.TB)) string {
	r := &outcomeRecorder{TB: t, outcome: "ran"}
	done := make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return r.outcome
}

func TestMissingCapabilitySkipsATestButOtherErrorsFailIt(t *testing.T) {
	missing, bug := fmt.Errorf("no netem: %w", errors.ErrUnsupported), errors.New("parse the kernel's answer")
	for _, tt := range []struct {
		err                 error
		optional, mandatory string
	}{
		{nil, "ran", "ran"},
		{missing, "skipped", "failed"},
		{bug, "failed", "failed"},
	} {
		need := Need{Name: "netem", Probe: func() error { return tt.err }}
		if got := runAndRecordOutcome(t, func(tb testing.TB) { Supported(tb, tt.err) }); got != tt.optional {
			t.Errorf("Supported(%v): the test %s, want %s", tt.err, got, tt.optional)
		}
		for require, want := range map[string]string{"root": tt.optional, "root,netem": tt.mandatory} {
			t.Setenv("BROWNOUT_REQUIRE", require)
			if got := runAndRecordOutcome(t, func(tb testing.TB) { Host(tb, need) }); got != want {
				t.Errorf("Host with %v and BROWNOUT_REQUIRE=%s: the test %s, want %s", tt.err, require, got, want)
			}
		}
	}
}

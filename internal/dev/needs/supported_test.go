package needs

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
)

// An outcomeRecorder is a testing.TB that records whether a test skipped or failed, without affecting the real test.
type recorder struct {
	testing.TB
	ended string
}

func (r *recorder) end(how string) {
	r.ended = how
	runtime.Goexit()
}

func (r *recorder) Skipf(string, ...any)  { r.end("skipped") }
func (r *recorder) Fatal(...any)          { r.end("failed") }
func (r *recorder) Fatalf(string, ...any) { r.end("failed") }

// outcome runs test and returns "ran", "skipped" or "failed".
func outcome(t *testing.T, test func(testing.TB)) string {
	r := &recorder{TB: t, ended: "ran"}
	done := make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return r.ended
}

func TestOnlyAMissingCapabilitySkips(t *testing.T) {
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
		if got := outcome(t, func(tb testing.TB) { Supported(tb, tt.err) }); got != tt.optional {
			t.Errorf("Supported(%v): the test %s, want %s", tt.err, got, tt.optional)
		}
		for require, want := range map[string]string{"root": tt.optional, "root,netem": tt.mandatory} {
			t.Setenv("BROWNOUT_REQUIRE", require)
			if got := outcome(t, func(tb testing.TB) { Host(tb, need) }); got != want {
				t.Errorf("Host with %v and BROWNOUT_REQUIRE=%s: the test %s, want %s", tt.err, require, got, want)
			}
		}
	}
}

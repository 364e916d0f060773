package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestLockIsUncertainIfNoThreadIsSeenToHoldIt(t *testing.T) {
	for _, tt := range []struct {
		name        string
		holder      run.RequestState
		holderWhy   string
		isAmbiguous bool
	}{
		{"the holder computes", run.StateCPU, "", false},
		{"the holder sleeps on a timer", run.StateBlocked, run.WhyTimer, false},
		{"the holder waits for its client", run.StateBlocked, run.WhyClient, false},
		{"an idle thread ends the wait", run.StateBlocked, "", true},
	} {
		wait := run.RequestWait{
			State: run.StateBlocked, Why: run.WhyRequest, Syscall: "epoll",
			WakerState: tt.holder, WakerWhy: tt.holderWhy,
		}
		if got := hasUnknownHolder(wait); got != tt.isAmbiguous {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.isAmbiguous)
		}
	}
}

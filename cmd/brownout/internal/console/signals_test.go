package console

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestSecondInterruptAbortsTheProgramButDuplicateSignalsDoNot(t *testing.T) {
	for _, tt := range []struct {
		name   string
		after  time.Duration
		sig    os.Signal
		aborts bool
	}{
		{"timeout(1) also signals the process group", 0, syscall.SIGTERM, false},
		{"sudo relays an interrupt on a busy host", 900 * time.Millisecond, os.Interrupt, false},
		{"the terminal closes", time.Minute, syscall.SIGHUP, false},
		{"a second Ctrl-C", time.Second, os.Interrupt, true},
		{"a second SIGTERM", time.Minute, syscall.SIGTERM, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				signals := make(chan os.Signal)
				defer close(signals)
				aborted := false
				go func() {
					awaitAbort(signals)
					aborted = true
				}()
				time.Sleep(tt.after)
				signals <- tt.sig
				synctest.Wait()
				if aborted != tt.aborts {
					t.Errorf("aborted = %v, want %v", aborted, tt.aborts)
				}
			})
		})
	}
}

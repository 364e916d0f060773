package scenariotest

import (
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"syscall"
	"testing"
	"time"

	"brownout/internal/run/gocover"
)

// isInstrumented reports whether the tests were built with -cover or -race.
func isInstrumented() bool {
	hasRaceDetector := slices.Contains(ownBuild().Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	return hasRaceDetector || testing.CoverMode() != ""
}

// exitOnRequest makes a registered server exit normally at the end of the run, so that Go writes its coverage. During
// the run, SIGTERM keeps the effect that the server gives it.
func exitOnRequest() {
	const shutdownTimeout = time.Second // for a server that handles SIGTERM

	requests := make(chan os.Signal, 1)
	signal.Notify(requests, gocover.ExitSignal)
	go func() {
		<-requests
		signal.Notify(requests, syscall.SIGTERM) // without a handler, the signal would kill the process
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Signal(syscall.SIGTERM) // the process exits in any case
		}
		time.AfterFunc(shutdownTimeout, func() { os.Exit(0) })
	}()
}

// exitChild ends a process that a run has started from the test binary. If the process has no directory for its
// coverage, it skips Go's warning about that, which would appear in the run's logs.
func exitChild(code int) {
	if testing.CoverMode() != "" && os.Getenv(gocover.DirVariable) == "" {
		syscall.Exit(code)
	}
	os.Exit(code)
}

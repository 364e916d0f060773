package console

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/internal/runner"
)

// duplicateSignalWindow is the time after the first signal in which further signals count as the same request.
// Duplicates are common: timeout(1) signals its child and then its process group, and sudo relays the signals that it
// receives.
const duplicateSignalWindow = time.Second

// OnlyKeepingNodesUp is set while the command does nothing but keep nodes running, so that an interrupt only has to
// stop them.
var OnlyKeepingNodesUp atomic.Bool

// OnlyCheckingFiles is set by a command that only reads files, so that an interrupt has no faults to heal.
var OnlyCheckingFiles atomic.Bool

// NothingToCleanUp is set by a command that has no faults to heal or results to save, such as a command that observes a
// cluster until it is interrupted.
var NothingToCleanUp atomic.Bool

// An InterruptError is the cause of a context that a signal has cancelled.
type InterruptError struct{ sig os.Signal }

func (i *InterruptError) Error() string { return i.sig.String() }

// InterruptibleContext returns a context that the first SIGINT, SIGTERM or SIGHUP cancels. The command then heals its
// faults and saves its results. A later signal aborts the process immediately, and the kernel and brownout's separate
// cleanup process (the reaper) remove the remaining resources.
//
// The handlers stay installed until the process exits, so that a duplicate signal cannot change the exit code.
func InterruptibleContext() context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	endWithCIStep()
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // nohup makes the process ignore SIGHUP, and a handler would undo that
		signal.Notify(signals, syscall.SIGHUP)
	}
	go func() {
		sig := <-signals
		SurviveClosedPipes() // a signal to the process group also ends the tee in "brownout hunt | tee log"
		announceInterrupt(sig)
		cancel(&InterruptError{sig})
		awaitAbort(signals)
		fmt.Fprintln(Stderr, "brownout: aborted")
		runner.Abort()
	}()
	return ctx
}

// SurviveClosedPipes turns SIGPIPE into a write error. It catches the signal instead of ignoring it, because child
// processes would inherit an ignored signal.
func SurviveClosedPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

func announceInterrupt(sig os.Signal) {
	doing := "healing faults and saving results"
	switch {
	case OnlyKeepingNodesUp.Load():
		doing = "stopping the nodes"
	case OnlyCheckingFiles.Load():
		doing = "exiting without a verdict"
	case NothingToCleanUp.Load():
		doing = "exiting"
	}
	if v := activeView.Load(); v != nil {
		v.Close() // closing the display restores the terminal, which an abort would not do
	}
	fmt.Fprintln(Stderr)
	PrintError(fmt.Sprintf("%v: %s; Ctrl-C again to abort", sig, doing))
}

// awaitAbort returns at the first signal that arrives after duplicateSignalWindow. SIGHUP never counts, because it only
// means that the terminal has closed.
func awaitAbort(signals <-chan os.Signal) {
	first := time.Now()
	for sig := range signals {
		if sig != syscall.SIGHUP && time.Since(first) >= duplicateSignalWindow {
			return
		}
	}
}

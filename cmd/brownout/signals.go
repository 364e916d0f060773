package main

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

// duplicateWindow is the time after the first signal in which further ones count as the same request. timeout(1)
// signals its child and then its process group, and sudo relays what it receives.
const duplicateWindow = time.Second

// keeping is set while nothing is left to do but to hold the nodes of a run.
var keeping atomic.Bool

// checking is set by a command that only reads files: there is nothing to heal.
var checking atomic.Bool

// following is set by a command that only watches, until it is told to end.
var following atomic.Bool

// interrupted is the cause of a context that a signal cancelled.
type interrupted struct{ sig os.Signal }

func (i *interrupted) Error() string { return i.sig.String() }

// interruptible returns a context that the first SIGINT, SIGTERM or SIGHUP cancels: the command then heals its faults
// and saves its results. A later signal aborts at once, and the kernel and the reaper remove what is left.
//
// The handlers stay until the process exits, so that a duplicate cannot replace the exit code.
func interruptible() context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // by nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	go func() {
		sig := <-signals
		surviveClosedPipes() // a signal to the process group also ends the tee in "brownout hunt | tee log"
		announceInterrupt(sig)
		cancel(&interrupted{sig})
		awaitAbort(signals)
		fmt.Fprintln(stderr, "brownout: aborted")
		runner.Abort()
	}()
	return ctx
}

// surviveClosedPipes turns SIGPIPE into a write error. It catches the signal, because child processes would inherit
// an ignored one.
func surviveClosedPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

func announceInterrupt(sig os.Signal) {
	doing := "healing faults and saving results"
	switch {
	case keeping.Load():
		doing = "stopping the nodes"
	case checking.Load():
		doing = "exiting without a verdict"
	case following.Load():
		doing = "exiting"
	}
	if v := showing.Load(); v != nil {
		v.close() // restores the terminal, which an abort would not do
	}
	fmt.Fprintf(stderr, "\nbrownout: %v: %s; press Ctrl-C again to abort\n", sig, doing)
}

// awaitAbort returns at the first signal that is a new request. A hangup never is one: the terminal is gone.
func awaitAbort(signals <-chan os.Signal) {
	first := time.Now()
	for sig := range signals {
		if sig != syscall.SIGHUP && time.Since(first) >= duplicateWindow {
			return
		}
	}
}

//go:build !linux

package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"brownout/internal/livecluster"
)

// ErrNeedsLinux is the error of every operation that needs a cluster.
var ErrNeedsLinux = fmt.Errorf("needs Linux, this is %s; check, show and ls work here: %w", runtime.GOOS,
	errors.ErrUnsupported)

func (a *activeRun) execute(context.Context) error { return ErrNeedsLinux }

// Abort ends this process immediately.
func Abort() { os.Exit(ExitInterrupted) }

// RequireClusterPrivileges always returns [ErrNeedsLinux].
func RequireClusterPrivileges() error { return ErrNeedsLinux }

// RequireCluster always returns [ErrNeedsLinux].
func RequireCluster(context.Context) error { return ErrNeedsLinux }

// RunHelperProcess always returns false, because helper processes exist only on Linux.
func RunHelperProcess([]string, livecluster.EntryParser) (int, bool) { return 0, false }

// HandleCrashes does nothing, because runs start only on Linux.
func HandleCrashes() {}

func (a *activeRun) registerWithCrashHandler() (done func()) { return func() {} }

func savedDisksKey(Options) string { return "" }

func saveDisks(context.Context, Options) (first, copied time.Duration, err error) {
	return 0, 0, ErrNeedsLinux
}

// WarmUp does nothing, because runs start only on Linux.
func WarmUp() {}

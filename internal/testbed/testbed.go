// Package testbed holds the code that a run and a long-running cluster share. It creates the run directory and its
// event log, derives the target and the cluster configuration from a plan, and describes the cluster's nodes for
// monitoring by package observe.
package testbed

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// StopTimeout bounds each step of a shutdown.
const StopTimeout = 10 * time.Second

// A TargetError reports that a target cannot be run as the scenario asks. The load has not begun.
type TargetError struct{ Err error }

func (e *TargetError) Error() string { return e.Err.Error() }
func (e *TargetError) Unwrap() error { return e.Err }

// WrapStepError prefixes err with the name of the step that failed. It returns nil if err is nil or a context
// cancellation.
func WrapStepError(step string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return nil
	}
	return fmt.Errorf("%s: %w", step, err)
}

package testbed

import (
	"errors"
	"fmt"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// StepFailureEvent returns the event for an error that is due to the scenario's configuration. ok is false unless err
// is one of these:
//   - a refused login
//   - a failed init or setup command
//   - a probe that cannot run, or whose reply does not match
//   - an auxiliary node, such as a proxy, that is not ready
func StepFailureEvent(t plan.Target, err error) (_ run.Event, ok bool) {
	if e, ok := RefusalEvent(err); ok {
		return e, true
	}
	if e, ok := errors.AsType[*cluster.StepError](err); ok {
		return run.Event{Type: run.StepFailed, Node: e.Node, Kind: e.Step}.WithError(e), true
	}
	e, ok := errors.AsType[*cluster.NotReadyError](err)
	if ok && e.Unmatched {
		text := "a probe did not match: " + run.ErrorSummary(e)
		return run.Event{Type: run.StepFailed, Node: e.Node, Kind: run.ProbeStep, Text: text}, true
	}
	if !ok || !e.Auxiliary || (t.Downstream != nil && e.Node == cluster.CacheName) {
		return run.Event{}, false
	}
	return run.Event{Type: run.StepFailed, Node: e.Node, Kind: "ready"}.WithError(fmt.Errorf("the non-replica %w",
		e)), true
}

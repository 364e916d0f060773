package session

import (
	"context"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/analysis/expect"
	"brownout/internal/run"
)

// waitPollInterval is the time between two checks of whether callers still wait for dropped replies.
const waitPollInterval = 100 * time.Millisecond

// awaitCallTimeouts waits until all services have given up on their dropped replies, or one has waited for longer than
// the plan expects. It records the longest waits. It does nothing unless the plan expects calls to time out.
func (s *session) awaitCallTimeouts(ctx context.Context) {
	limit := expect.LongestCallTimeout(s.Plan)
	if limit == 0 {
		return
	}
	defer cluster.StartWait(s.events.Emit, "callers to give up on dropped replies").End()
	tick := time.NewTicker(waitPollInterval)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		waits, anyWaiting := s.cluster.LongestWaits(s.clock.Time(0))
		isTooLong := func(w run.Wait) bool { return time.Duration(w.Until-w.Since) >= limit }
		if !anyWaiting || slices.ContainsFunc(waits, isTooLong) {
			s.events.Emit(run.Event{Type: run.WaitsReport, Data: run.Pack(run.WaitsData{Longest: waits})})
			return
		}
	}
}

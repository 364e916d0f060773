package session

import (
	"context"
	"time"

	"brownout/internal/testbed"
)

// shouldRecheckAccess reports whether a refused login after the start of the load indicates a mistake in the scenario.
// That does not hold for an HTTP load, where a fault in the application's user store can cause a 401.
func (s *session) shouldRecheckAccess() bool {
	return (s.Plan.Target.Auth != nil || s.Plan.Target.TLS != nil) && s.Plan.Load.HTTP == nil
}

// watchAccess checks the login in each second in which operations have failed, and returns the error if the login is
// refused. A changed password or an expired certificate would otherwise look like an outage of the store.
func (s *session) watchAccess(ctx context.Context) error {
	if !s.shouldRecheckAccess() {
		return nil
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for seen := s.load.Progress().Failed; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if failed := s.load.Progress().Failed; failed != seen {
			seen = failed
			if err := testbed.CheckAccess(ctx, s.Plan, s.cluster); err != nil {
				return err
			}
		}
	}
}

// recheckAccess returns an error if the store would refuse the new connections of the final reads.
func (s *session) recheckAccess(ctx context.Context) error {
	if !s.shouldRecheckAccess() {
		return nil
	}
	return testbed.CheckAccess(ctx, s.Plan, s.cluster)
}

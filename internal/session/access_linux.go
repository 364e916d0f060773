package session

import (
	"context"
	"time"

	"brownout/internal/testbed"
)

// shouldRecheckAccess reports whether to check the login again once the load has started, in order to detect a mistake
// in the scenario. It is false for an HTTP load, where an injected fault in the application's user store can cause a
// 401.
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

package session

import (
	"context"
	"time"

	"brownout/internal/testbed"
)

// rechecksAccess reports whether a refusal after the start of the load is the scenario's mistake. An application's 401
// is not: a fault of its user store can cause one.
func (s *session) rechecksAccess() bool {
	return (s.Plan.Target.Auth != nil || s.Plan.Target.TLS != nil) && s.Plan.Load.HTTP == nil
}

// watchAccess checks the login each second in which operations have failed, and returns a refusal. A password that
// changes, or a certificate that expires, would otherwise look like an outage of the store.
func (s *session) watchAccess(ctx context.Context) error {
	if !s.rechecksAccess() {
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

// recheckAccess returns the refusal that the new connections of the final reads would meet.
func (s *session) recheckAccess(ctx context.Context) error {
	if !s.rechecksAccess() {
		return nil
	}
	return testbed.CheckAccess(ctx, s.Plan, s.cluster)
}

package program

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"brownout/cluster"
)

func TestPositionQueryIsPacedByItsCostAndNeverDelaysAStatus(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		cost, fixedInterval time.Duration
		err                 error
		wantCalls           uint64 // in 128 polls, 100 ms apart
	}{
		{cost: ms, wantCalls: 128},
		{cost: 10 * ms, wantCalls: 64},
		{cost: 11 * ms, wantCalls: 32},
		{cost: 990 * ms, wantCalls: 2},
		{cost: 11 * ms, fixedInterval: 1600 * ms, wantCalls: 8},
		{cost: ms, err: errors.New("denied"), wantCalls: 32},
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls uint64
			query := func(context.Context) (uint64, cluster.Replication, error) {
				calls++
				time.Sleep(tt.cost)
				return calls, cluster.Replication{Known: true}, tt.err
			}

			var poller positionPoller
			var status cluster.Status
			for range 128 {
				began := time.Now()
				status.Applied, status.Replication = poller.latest(t.Context(), query, tt.fixedInterval)
				if waited := time.Since(began); waited > 50*ms {
					t.Errorf("%+v: a status waited %v", tt, waited)
				}
				time.Sleep(time.Until(began.Add(100 * ms)))
			}

			if _, known := status.Position(); calls != tt.wantCalls || known != (tt.err == nil) {
				t.Errorf("%+v: %d calls, status %+v", tt, calls, status)
			}
		})
	}
}

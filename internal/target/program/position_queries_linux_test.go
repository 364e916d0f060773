package program

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"brownout/cluster"
)

func TestSlowPositionQueryLeavesTimeForTheStatusAndIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queries positionQueries
		var calls uint64
		slow := func(ctx context.Context) (uint64, cluster.Replication, error) {
			calls++
			time.Sleep(time.Second)
			return calls, cluster.Replication{Known: true}, ctx.Err()
		}

		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		if _, r := queries.run(ctx, "n1", slow); r.Known || r.Problem == "" || ctx.Err() != nil {
			t.Errorf("%+v, %v; want a problem before the deadline", r, ctx.Err())
		}
		for want := uint64(1); want <= 2; want++ {
			if got, r := queries.run(t.Context(), "n1", slow); got != want {
				t.Errorf("%d, %+v; want the result of call %d", got, r, want)
			}
		}
	})
}

func TestFailedPositionQueryIsRetriedEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queries positionQueries
		calls := 0
		denied := func(context.Context) (uint64, cluster.Replication, error) {
			calls++
			return 0, cluster.Replication{}, errors.New("denied")
		}

		for range 25 {
			if _, r := queries.run(t.Context(), "n1", denied); r.Known || r.Problem != "denied" {
				t.Errorf("%+v, want the query's error", r)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if calls != 3 {
			t.Errorf("%d calls in 2.5 s, want 3", calls)
		}
	})
}

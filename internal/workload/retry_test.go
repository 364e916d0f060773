package workload

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestRetryJitterIsDeterministicAndBounded(t *testing.T) {
	l := plan.Load{Backoff: 100 * time.Millisecond, Jitter: 0.5}
	a, same, other := newRetryPolicy(l, 1), newRetryPolicy(l, 1), newRetryPolicy(l, 2)
	const n = 4000
	var quarters [4]int
	for id := range int64(n) {
		pause := a.backoffAfter(id, 1)
		if pause != same.backoffAfter(id, 1) || pause == other.backoffAfter(id, 1) {
			t.Fatalf("operation %d: the pause %v is not a function of the seed", id, pause)
		}
		if pause < 100*time.Millisecond || pause >= 300*time.Millisecond {
			t.Fatalf("operation %d: pause %v, want 200ms ± 50 %%", id, pause)
		}
		quarters[pause/(50*time.Millisecond)-2]++
	}
	for _, got := range quarters {
		if got < n/5 {
			t.Errorf("pauses by quarter of their range: %v, want them even", quarters)
		}
	}
	if pause := a.backoffAfter(1, 100); pause <= 0 {
		t.Errorf("pause after 100 retries: %v", pause)
	}
}

func TestRetryBudgetBoundsTheRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := testLoad
		l.Clients, l.Retries, l.Backoff, l.RetryBudget = 100, 3, time.Millisecond, 0.1
		s := &store{intercept: func(int, history.Request) (history.Reply, bool) {
			return history.Reply{Outcome: history.Fail, Err: errors.New("busy")}, true
		}}
		rep, _ := runLoad(t, s, l, time.Second)
		pool := rep.Pool
		if pool.Retries != rep.Offered/10 || rep.Sent != rep.Offered+pool.Retries ||
			pool.RetriesDenied < rep.Offered*9/10 {
			t.Errorf("%d operations: %d sent, %d retries, %d denied", rep.Offered, rep.Sent, pool.Retries,
				pool.RetriesDenied)
		}
	})
}

func TestUnusedRetryBudgetAccumulatesOnlyUpToALimit(t *testing.T) {
	r := newRetryPolicy(plan.Load{RetryBudget: 0.5}, 1)
	for range 10_000 {
		r.depositForOp()
	}
	n := 0
	for r.takeToken() {
		n++
	}
	if n != retryBucketSize/retryToken {
		t.Errorf("%d retries after a long healthy period", n)
	}
}

func TestDispatcherRecordsHowLongAllClientsWereBusy(t *testing.T) {
	for _, start := range []time.Duration{time.Second, time.Hour} {
		d := newDispatcher(poolSizes{base: 2, start: 2, max: 2}, 1)
		for range 5 {
			d.offer(plannedOp{}, 0, start)
		}
		end := start + start/2
		for range 4 {
			d.release(0, end)
		}
		u := &d.usage
		u.advance(2 * start)
		during := int64(start+end) / 2 / u.IntervalNS
		if u.AllBusyNS != int64(end-start) || u.Queued[during] != 3 || u.Busy[during] != 2 ||
			len(u.Busy) > maxUsageIntervals {
			t.Errorf("full for %v, want %v; %d steps", time.Duration(u.AllBusyNS), end-start, len(u.Busy))
		}
		if share := u.AllBusyFraction(int64(start), int64(2*start)); share < 0.49 || share > 0.51 || u.Busy[0] != 0 {
			t.Errorf("full for %v of the second half, want 0.5", share)
		}
	}
}

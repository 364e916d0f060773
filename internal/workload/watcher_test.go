package workload

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
)

// A failingChecker reports a violation for the nth operation and for every later one.
type failingChecker struct{ n int }

func (c *failingChecker) Add(*history.Op) (string, bool) {
	c.n--
	return "because", c.n <= 0
}

// The violation must be reported immediately, while another operation is still in flight.
func TestConsistencyViolationIsReportedAtOnceAndStopsTheLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stuck = 700 * time.Millisecond
		s := &store{intercept: func(n int, _ history.Request) (history.Reply, bool) {
			if n == 1 {
				time.Sleep(stuck)
			}
			return history.Reply{}, false
		}}
		spec := Spec{ClockZero: clock.MonotonicNow(), Load: testLoad, Seed: 1, End: time.Hour, Endpoints: []Endpoint{{}}, CheckOnline: true}
		p, err := newPool(t.Context(), spec, s, history.NewRecorder(io.Discard))
		if err != nil {
			t.Fatal(err)
		}
		p.watcher.online = &failingChecker{n: 10}
		var violations []Violation
		var at time.Time
		rep, err := p.run(t.Context(), sleepUntil, func(n LoadUpdate) {
			if n.Violation != nil {
				violations, at = append(violations, *n.Violation), time.Now()
			}
		})
		if err != nil || len(violations) != 1 || violations[0].Text != "because" ||
			violations[0].FoundAt < violations[0].ReturnedAt {
			t.Fatalf("told of %+v, %v", violations, err)
		}
		if waited := time.Since(at); waited < stuck/2 {
			t.Errorf("told only %v before the last answer", waited)
		}
		if rep.Sent < 10 || rep.Sent > 10+int64(testLoad.Clients) {
			t.Errorf("%d operations sent, want 10 and what was in flight", rep.Sent)
		}
	})
}

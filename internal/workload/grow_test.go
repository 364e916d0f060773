package workload

import (
	"context"
	"io"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A limitedServer is a fake target with a fixed latency, whose clients connect with their first request.
type limitedServer struct {
	latency, connectTime time.Duration
	workers              chan struct{} // limits the concurrent requests, unless it is nil
	maxConns             int64         // 0 for no limit
	refuse               func() history.Reply
	isDown               atomic.Bool
	conns                atomic.Int64
}

func (s *limitedServer) Dial(context.Context, Cluster) (Client, error) {
	return &limitedClient{server: s}, nil
}

type limitedClient struct {
	server    *limitedServer
	connected bool
}

func (c *limitedClient) Close() error {
	if c.connected {
		c.server.conns.Add(-1)
	}
	c.connected = false
	return nil
}

func (c *limitedClient) Do(context.Context, history.Request) history.Reply {
	s := c.server
	if s.isDown.Load() {
		return ignoreConnection()
	}
	if !c.connected {
		time.Sleep(s.connectTime)
		if s.conns.Add(1) > s.maxConns && s.maxConns > 0 {
			s.conns.Add(-1)
			return s.refuse()
		}
		c.connected = true
	}

	if s.workers != nil {
		s.workers <- struct{}{}
		defer func() { <-s.workers }()
	}
	time.Sleep(s.latency)
	return history.Reply{Outcome: history.OK}
}

func rejectConnection() history.Reply {
	return history.Reply{Outcome: history.Fail, Err: ErrConnectionLimit}
}

func closeConnection() history.Reply { return history.Reply{Outcome: history.Fail, Err: ErrNoResponse} }

func ignoreConnection() history.Reply {
	time.Sleep(time.Second)
	return closeConnection()
}

var waysToRefuse = map[string]func() history.Reply{
	"reject": rejectConnection, "close": closeConnection, "ignore": ignoreConnection,
}

// newGrowingPool returns a pool that starts with 16 clients, for a load of puts.
func newGrowingPool(t *testing.T, s *limitedServer, rate float64) *pool {
	load := testLoad
	load.Mix = []plan.Share{{Kind: "put", P: 1}}
	load.Rate = rate
	load.Timeout = time.Second
	load.Clients = 16
	load.MaxClients = 2000
	spec := Spec{ClockZero: clock.MonotonicNow(), Load: load, Rate: rate}
	p, err := newPool(t.Context(), spec, s, history.NewRecorder(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func runPoolFor(t *testing.T, p *pool, length time.Duration) Report {
	p.spec.Start = p.clock.Now()
	p.spec.End = p.spec.Start + length
	rep, err := p.run(t.Context(), sleepUntil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return rep
}

func TestPoolGrowsAsFastAsOperationsBecomeDueEvenIfConnectingIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &limitedServer{latency: 400 * time.Millisecond, connectTime: 400 * time.Millisecond}
		rep := runPoolFor(t, newGrowingPool(t, s, 1000), time.Second)
		if rep.OK != rep.Offered || rep.MaxInFlight < 700 || rep.MaxQueued > 20 || rep.Pool.Bound != "" {
			t.Errorf("report %+v, bound %q", rep, rep.Pool.Bound)
		}
		if n := s.conns.Load(); n != 16 {
			t.Errorf("%d connections after the load, want 16", n)
		}
	})
}

func TestPoolStaysBelowConnectionLimitAndRecordsNoRefusal(t *testing.T) {
	for name, refuse := range waysToRefuse {
		synctest.Test(t, func(t *testing.T) {
			s := &limitedServer{latency: 100 * time.Millisecond, maxConns: 40, refuse: refuse}
			p := newGrowingPool(t, s, 100)
			p.spec.Load.Entries = []plan.LoadEntry{
				{Start: time.Second, End: 5 * time.Second, LoadChange: plan.LoadChange{Factor: 5}},
			}
			var held atomic.Int64
			time.AfterFunc(4900*time.Millisecond, func() { held.Store(s.conns.Load()) })

			rep := runPoolFor(t, p, 10*time.Second)
			if rep.OK != rep.Offered || rep.Sent != rep.Offered {
				t.Errorf("%s: report %+v", name, rep)
			}
			if n := held.Load(); rep.Pool.Bound != run.LimitConnections || n < 25 || n > 36 {
				t.Errorf("%s: bound %q with %d of 40 connections", name, rep.Pool.Bound, n)
			}
		})
	}
}

func TestOutageIsNoConnectionLimitAndIdleClientsCloseAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &limitedServer{latency: 10 * time.Millisecond}
		p := newGrowingPool(t, s, 300)
		time.AfterFunc(time.Second, func() { s.isDown.Store(true) })
		time.AfterFunc(3*time.Second, func() { s.isDown.Store(false) })
		var held atomic.Int64
		time.AfterFunc(14500*time.Millisecond, func() { held.Store(s.conns.Load()) })

		rep := runPoolFor(t, p, 15*time.Second)
		if rep.Fail < 540 || rep.MaxInFlight < 280 || rep.Pool.Bound != "" || held.Load() != 16 {
			t.Errorf("report %+v, bound %q, %d connections at the end", rep, rep.Pool.Bound, held.Load())
		}
	})
}

func TestTimeoutsOfNewClientsAreNoConnectionLimitIfTheNodeIsSlowForAll(t *testing.T) {
	for latency, wantLimit := range map[time.Duration]bool{330 * time.Millisecond: true, 340 * time.Millisecond: false} {
		synctest.Test(t, func(t *testing.T) {
			s := &limitedServer{latency: latency, maxConns: 40, refuse: ignoreConnection}
			rep := runPoolFor(t, newGrowingPool(t, s, 200), 3*time.Second)
			if foundLimit := rep.Pool.Bound == run.LimitConnections; foundLimit != wantLimit {
				t.Errorf("at a latency of %v, the bound is %q", latency, rep.Pool.Bound)
			}
		})
	}
}

func TestOneSlowConnectDoesNotCloseTheIdleClients(t *testing.T) {
	for _, tt := range []struct {
		timedOut bool
		limit    int
		bound    run.ClientLimit
	}{{true, 199, ""}, {false, 16, run.LimitConnections}} {
		d := newDispatcher(poolSizes{base: 16, start: 200, max: 1000}, 1)
		d.noteRefusal(0, tt.timedOut)
		if d.limit.clients != tt.limit || d.usage.Bound != tt.bound {
			t.Errorf("a limit of %d clients and the bound %q, want %+v", d.limit.clients, d.usage.Bound, tt)
		}
	}
}

func TestUnusedClientsLeaveOneAtATime(t *testing.T) {
	d := newDispatcher(poolSizes{base: 1, start: 1, max: 3}, 1)
	for range 2 {
		d.add(d.takeVacantSlot(), 0)
	}

	for _, step := range []struct {
		now  time.Duration
		want int
	}{{4 * time.Second, 0}, {5 * time.Second, 1}, {5 * time.Second, 1}, {time.Minute, 0}} {
		if got := d.takeSurplus(step.now); len(got) != step.want {
			t.Errorf("at %v, the clients %v leave, want %d", step.now, got, step.want)
		}
	}
}

func TestPoolDoesNotAddAClientForEachOperationOfAnOldBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newGrowingPool(t, &limitedServer{latency: 100 * time.Millisecond}, 500)
		time.Sleep(3 * time.Second) // The load begins with 1500 overdue operations.
		p.spec.End = 8 * time.Second

		rep, err := p.run(t.Context(), sleepUntil, nil)
		if err != nil || rep.OK != rep.Offered || rep.MaxInFlight > 350 {
			t.Errorf("report %+v, %v", rep, err)
		}
	})
}

func TestSpareClientsConnectBeforeTheLoadAndLeaveHeadroom(t *testing.T) {
	for maxConns, want := range map[int64]int{0: 300, 80: 70} {
		synctest.Test(t, func(t *testing.T) {
			s := &limitedServer{maxConns: maxConns, refuse: rejectConnection}
			p := newGrowingPool(t, s, 1000)
			p.connectSpares(t.Context(), 300*time.Millisecond)
			if conns := int(s.conns.Load()); p.size != want || conns != want {
				t.Errorf("limit %d: %d clients with %d connections, want %d", maxConns, p.size, conns, want)
			}
		})
	}
}

func TestCalibrationFindsCapacityOrConnectionLimit(t *testing.T) {
	check := func(name string, s *limitedServer, perS float64, bound run.ClientLimit) {
		synctest.Test(t, func(t *testing.T) {
			s.latency = 200 * time.Millisecond
			s.workers = make(chan struct{}, 300)
			got, err := newGrowingPool(t, s, 0).calibrate(t.Context())
			if err != nil || math.Abs(got.PerS/perS-1) > 0.05 || got.Bound != bound || s.conns.Load() != 16 {
				t.Errorf("%s: %+v, %v, %d connections left; want %v/s", name, got, err, s.conns.Load(), perS)
			}
		})
	}

	check("no limit", &limitedServer{}, 1500, "")
	for name, refuse := range waysToRefuse {
		check(name, &limitedServer{maxConns: 80, refuse: refuse}, 350, run.LimitConnections)
	}
}

// A shard that never replies may occupy only its share of the clients, so that another shard's operations do not wait.
func TestUnresponsiveShardCannotOccupyAllClients(t *testing.T) {
	const dead, healthy = 0, 1
	d := newDispatcher(poolSizes{base: 4, start: 4, max: 5}, 2)
	for i := range 10 {
		if _, free := d.offer(plannedOp{}, dead, 0); free != (i < 2) {
			t.Fatalf("operation %d of the dead shard got a client: %t", i, free)
		}
	}
	if _, needed := d.needsClient(0); needed {
		t.Error("the pool would grow for a shard that has its share")
	}
	for range 3 {
		slot, free := d.offer(plannedOp{}, healthy, 0)
		if !free {
			t.Fatal("an operation of the healthy shard waits")
		}
		if _, queued := d.release(slot, 0); queued {
			t.Fatal("its client went on to the dead shard")
		}
	}
	if _, queued := d.release(0, 0); !queued {
		t.Error("a client of the dead shard left its queue waiting")
	}
}

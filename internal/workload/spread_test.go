package workload

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// A queueingCluster is a fake target whose nodes leave the connections beyond a limit waiting in a listen queue.
type queueingCluster struct {
	latency  func(node int) time.Duration
	accepted chan struct{} // holds a value for each open connection
	dialed   atomic.Int64
	served   [3]atomic.Int64
}

type queueingClient struct {
	cluster   *queueingCluster
	home      int
	connected bool
}

func (q *queueingCluster) Dial(context.Context, Cluster) (Client, error) {
	return &queueingClient{cluster: q, home: int(q.dialed.Add(1)) % len(q.served)}, nil
}

func (c *queueingClient) Home() int            { return c.home }
func (c *queueingClient) SetHome(endpoint int) { c.home = endpoint }

func (c *queueingClient) Close() error {
	if c.connected {
		<-c.cluster.accepted
	}
	return nil
}

func (c *queueingClient) Do(ctx context.Context, _ history.Request) history.Reply {
	if !c.connected {
		select {
		case c.cluster.accepted <- struct{}{}:
			c.connected = true
		case <-ctx.Done():
			return history.Reply{Outcome: history.Unknown, Err: ErrNoResponse}
		}
	}
	time.Sleep(c.cluster.latency(c.home))
	c.cluster.served[c.home].Add(1)
	return history.Reply{Outcome: history.OK}
}

// runPutsOn sends 300 puts a second for 4 s. maxClients is 0 for a fixed pool.
func runPutsOn(t *testing.T, q *queueingCluster, routing string, clients, maxClients int) Report {
	load := testLoad
	load.Mix = []plan.Share{{Kind: "put", P: 1}}
	load.Rate, load.Timeout, load.Endpoints = 300, time.Second, routing
	load.Clients, load.MaxClients = clients, maxClients
	spec := Spec{
		ClockZero: clock.MonotonicNow(), Load: load, Rate: load.Rate,
		Endpoints: []Endpoint{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}},
	}

	p, err := newPool(t.Context(), spec, q, history.NewRecorder(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	return runPoolFor(t, p, 4*time.Second)
}

func TestSlowNodeKeepsItsShareOfAnOpenLoop(t *testing.T) {
	for _, tt := range []struct {
		clients, maxClients int
		slow                time.Duration
	}{{16, 2000, 400 * time.Millisecond}, {16, 0, 30 * time.Millisecond}, {1, 0, 2 * time.Millisecond}} {
		synctest.Test(t, func(t *testing.T) {
			latencies := []time.Duration{time.Millisecond, tt.slow, time.Millisecond}
			q := &queueingCluster{
				accepted: make(chan struct{}, 2000), latency: func(node int) time.Duration { return latencies[node] },
			}

			third := runPutsOn(t, q, plan.RouteAny, tt.clients, tt.maxClients).Offered / 3
			for node := range q.served {
				if n := q.served[node].Load(); n < third-3 || n > third+3 {
					t.Errorf("%+v: node %d served %d requests, want %d", tt, node, n, third)
				}
			}
		})
	}
}

func TestRotationSkipsNodesThatAreNoMembers(t *testing.T) {
	r := nodeRotation{
		endpoints: []Endpoint{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}}, turns: map[string]int{},
		members: func() []Node { return []Node{{Name: "n1"}, {Name: "n3"}} },
	}
	var puts [3]int
	for range 10 {
		puts[r.next("put")]++
		r.next("get")
	}
	if puts != [3]int{5, 0, 5} {
		t.Errorf("the nodes got %v puts", puts)
	}
}

func TestIdleClientsDoNotBlockRequestsAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 700 * time.Millisecond
		resumesAt := time.Now().Add(2 * time.Second)
		q := &queueingCluster{accepted: make(chan struct{}, 100), latency: func(int) time.Duration {
			if left := time.Until(resumesAt); left > 0 && left < pause {
				return left
			}
			return time.Millisecond
		}}

		if rep := runPutsOn(t, q, "n1", 16, 2000); rep.OK != rep.Offered || rep.MaxInFlight < 150 {
			t.Errorf("%d of %d succeeded, with up to %d in flight", rep.OK, rep.Offered, rep.MaxInFlight)
		}
	})
}

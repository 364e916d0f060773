package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// A store is a fake cluster of three nodes in memory. Followers serve stale reads and redirect writes. The tests run in
// virtual time.
type store struct {
	mu                sync.Mutex
	leader            string          // the node that claims to lead
	partitionedLeader string          // a partitioned node that also claims to lead; it serves reads but commits no writes
	reportedLeader    string          // the leader that the followers report
	down              map[string]bool // nodes that refuse connections
	unresponsive      map[string]bool // nodes that never reply to the requests that they receive while listed here
	slow              bool            // if set, leader queries take 100 ms and operations never get a reply
	ignoresQueries    bool            // if set, the leader never answers a leader query
	hungOps           int             // number of operations that got no reply from a slow or partitioned leader
	restarts          map[string]int  // number of restarts of each node; a restart closes the node's connections
	followerOps       int             // number of operations that followers received
	dials             int
	leaderQueries     int
}

var testEndpoints = []workload.Endpoint{{Node: "n1", Addr: "n1"}, {Node: "n2", Addr: "n2"}, {Node: "n3", Addr: "n3"}}

func newFakeStore(leader string) *store {
	return &store{
		leader: leader, reportedLeader: leader, down: map[string]bool{}, unresponsive: map[string]bool{},
		restarts: map[string]int{},
	}
}

func (s *store) withLock(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// contact increments *count and simulates contacting a node. It returns an error if the node cannot be reached.
func (s *store) contact(ctx context.Context, addr string, count *int) error {
	var down, silent bool
	s.withLock(func() { *count++; down, silent = s.down[addr], s.unresponsive[addr] })
	switch {
	case silent:
		<-ctx.Done()
		return ctx.Err()
	case down:
		return errors.New("connection refused")
	}
	return nil
}

func (s *store) leaderOf(ctx context.Context, node string) (leader string, err error) {
	if err := s.contact(ctx, node, &s.leaderQueries); err != nil {
		return "", err
	}
	if s.ignoresQueries && node == s.leader {
		<-ctx.Done()
		return "", ctx.Err()
	}
	if s.slow {
		time.Sleep(100 * time.Millisecond)
	}
	s.withLock(func() {
		if node == s.leader || node == s.partitionedLeader {
			leader = node
		} else if node != s.reportedLeader {
			leader = s.reportedLeader
		}
	})
	return leader, nil
}

// An fakeProgramCaller is a fake caller that manages its own connections, like a user-supplied client program.
type fakeProgramCaller struct{ *store }

func (fakeProgramCaller) Close() error { return nil }

func (c fakeProgramCaller) Call(ctx context.Context, addr string, _ time.Time, req history.Request) (a Attempt) {
	if err := c.contact(ctx, addr, new(int)); err != nil && ctx.Err() != nil {
		return Attempt{Result: OutcomeUnknown, Err: err, Broken: true}
	} else if err != nil {
		return Attempt{Result: NotApplied, Err: err}
	}
	if c.slow || (addr == c.partitionedLeader && req.Kind != history.Get) {
		c.withLock(func() { c.hungOps++ })
		<-ctx.Done()
		return Attempt{Result: OutcomeUnknown, Err: ctx.Err(), Broken: true}
	}
	a.Reply.Outcome = history.OK
	c.withLock(func() {
		if addr == c.leader {
			return
		}
		if c.followerOps++; req.Kind != history.Get {
			a = Attempt{Result: Redirected, To: c.reportedLeader, Err: errors.New("read-only")}
		}
	})
	return a
}

// A fakeBuiltInCaller is a fake caller that also implements [Opener] and [LeaderQuerier], like a built-in client.
type fakeBuiltInCaller struct {
	fakeProgramCaller
	connGeneration map[string]int
}

func (n fakeBuiltInCaller) IsOpen(addr string) (open bool) {
	n.withLock(func() { open = n.connGeneration[addr] == n.restarts[addr]+1 })
	return open
}

func (n fakeBuiltInCaller) Open(ctx context.Context, addr string, _ time.Time) error {
	err := n.contact(ctx, addr, &n.dials)
	if err == nil {
		n.withLock(func() { n.connGeneration[addr] = n.restarts[addr] + 1 })
	}
	return err
}

func (n fakeBuiltInCaller) Leaders(ctx context.Context, addr string, _ time.Time) ([]string, error) {
	leader, err := n.leaderOf(ctx, addr)
	return []string{leader}, err
}

// dial returns n clients that have been warmed up. leaderSource selects the component that queries the leader:
// "client", "supervisor" or "none".
func (s *store) dial(t *testing.T, leaderSource, prefer string, n int) (clients []workload.Client) {
	d := &Dialer{New: func(workload.Cluster) (Caller, error) {
		if leaderSource == "client" {
			return fakeBuiltInCaller{fakeProgramCaller{s}, map[string]int{}}, nil
		}
		return fakeProgramCaller{s}, nil
	}}
	to := workload.Cluster{Endpoints: testEndpoints, Routing: prefer}
	if leaderSource == "supervisor" {
		to.LeaderOf = s.leaderOf
	}
	for range n {
		c, err := d.Dial(t.Context(), to)
		if err == nil {
			err = c.(workload.Warmer).Warm(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		clients = append(clients, c)
	}
	synctest.Wait()
	return clients
}

// doOnAll runs one operation on each client, with a timeout of 1 s. It counts the results by outcome, as in "ok", and
// the successes also by node, as in "ok n1".
func doOnAll(clients []workload.Client, kind history.Kind) map[string]int {
	var mu sync.Mutex
	var wg sync.WaitGroup
	got := map[string]int{}
	for _, c := range clients {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			rep := c.Do(ctx, history.Request{Kind: kind, Key: "k"})
			mu.Lock()
			defer mu.Unlock()
			if got[string(rep.Outcome)]++; rep.Outcome == history.OK {
				got[fmt.Sprint("ok ", rep.Node)]++
			}
		})
	}
	wg.Wait()
	return got
}

func forEachLeaderSource(t *testing.T, test func(t *testing.T, leaderSource string)) {
	for _, leaderSource := range []string{"client", "supervisor"} {
		t.Run(leaderSource, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, leaderSource) }) })
	}
}

func TestNoOperationGoesToAFollowerWhileTheLeaderIsDown(t *testing.T) {
	forEachLeaderSource(t, func(t *testing.T, leaderSource string) {
		s := newFakeStore("n2")
		clients := s.dial(t, leaderSource, "leader", 200)
		s.withLock(func() { s.down["n2"], s.leaderQueries = true, 0; s.restarts["n2"]++ })
		for _, kind := range []history.Kind{history.Get, history.Put} {
			if got := doOnAll(clients, kind); got["fail"] != len(clients) {
				t.Errorf("%s without a leader: %v, want that all fail", kind, got)
			}
		}
		s.withLock(func() {
			if maxQueries := 2 * len(testEndpoints) * int(2*time.Second/queryInterval); s.leaderQueries > maxQueries {
				t.Errorf("%d questions for the leader in 2 s, want at most %d", s.leaderQueries, maxQueries)
			}
			// n2 is back as a follower, but the other nodes still name it as the leader.
			s.down["n2"], s.leader = false, ""
		})
		time.AfterFunc(500*time.Millisecond, func() { s.withLock(func() { s.leader = "n3" }) })
		began := time.Now()
		got := doOnAll(clients, history.Get)
		if took := time.Since(began); got["ok n3"] != len(clients) || took > 500*time.Millisecond+queryInterval {
			t.Errorf("%v after %v, want all at n3 within %v of its election", got, took, queryInterval)
		}
		if s.followerOps > 0 {
			t.Errorf("%d operations went to a follower", s.followerOps)
		}
	})
}

// After a request to the leader has timed out, the idle clients must reach the next leader soon after it is up.
func TestClientsRecoverFromUnresponsiveLeader(t *testing.T) {
	for _, next := range []string{"n1", "n3"} { // The leader either restarts or is replaced.
		forEachLeaderSource(t, func(t *testing.T, leaderSource string) {
			s := newFakeStore("n1")
			clients := s.dial(t, leaderSource, "leader", 10)
			s.withLock(func() { s.unresponsive["n1"] = true })
			if got := doOnAll(clients[:1], history.Put); got["unknown"] != 1 {
				t.Fatalf("a put to a silent leader: %v", got)
			}
			const outage = 400 * time.Millisecond
			time.AfterFunc(outage, func() { s.withLock(func() { s.leader, s.unresponsive[next] = next, false }) })

			var stillWaiting sync.WaitGroup
			defer stillWaiting.Wait()
			stillWaiting.Go(func() { doOnAll(clients[:1], history.Put) })

			time.Sleep(outage + queryOverlapDelay + queryInterval)
			if got := doOnAll(clients[1:], history.Put); got["ok "+next] != len(clients[1:]) {
				t.Errorf("%v, want all at %s", got, next)
			}
		})
	}
}

func TestRequestThatCannotConnectToTheLeaderGoesToItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("n1")
		clients := s.dial(t, "client", "leader", 10)
		s.unresponsive["n1"] = true
		s.restarts["n1"]++
		time.Sleep(time.Second)

		const outage = 400 * time.Millisecond
		time.AfterFunc(outage, func() { s.withLock(func() { s.leader = "n3" }) })
		began := time.Now()
		got := doOnAll(clients, history.Put)
		if took := time.Since(began); got["ok n3"] != len(clients) || took > outage+queryInterval+minBackoff {
			t.Errorf("%v after %v, want all at n3 soon after %v", got, took, outage)
		}
	})
}

func TestLeaderThatAnswersNoQueryStillGetsEveryRequest(t *testing.T) {
	forEachLeaderSource(t, func(t *testing.T, leaderSource string) {
		s := newFakeStore("n1")
		clients := s.dial(t, leaderSource, "leader", 10)
		s.slow = true
		s.ignoresQueries = true

		const rounds = 8 // longer than queryTimeout
		for range rounds {
			doOnAll(clients, history.Put)
		}
		if s.hungOps != rounds*len(clients) {
			t.Errorf("the leader got %d of %d operations", s.hungOps, rounds*len(clients))
		}
	})
}

func TestClientsKeepSendingToSlowLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("n1")
		clients := s.dial(t, "client", "leader", 200)
		s.slow = true
		const opsPerClient = 5
		var wg sync.WaitGroup
		for i := range clients {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * 5 * time.Millisecond)
				for range opsPerClient {
					doOnAll(clients[i:i+1], history.Put)
				}
			})
		}
		wg.Wait()
		if s.hungOps != opsPerClient*len(clients) {
			t.Errorf("the leader got %d of %d operations", s.hungOps, opsPerClient*len(clients))
		}
	})
}

// After a failover, some clients must still read from the partitioned old leader. After one more timeout, all clients
// must use the new leader.
func TestSomeClientsKeepReadingFromAPartitionedLeaderUntilASecondTimeout(t *testing.T) {
	forEachLeaderSource(t, func(t *testing.T, leaderSource string) {
		s := newFakeStore("n1")
		clients := s.dial(t, leaderSource, "leader", 10)
		s.withLock(func() { s.partitionedLeader, s.leader, s.reportedLeader = "n1", "n2", "n2" })
		doOnAll(clients, history.Put)
		synctest.Wait()
		if got := doOnAll(clients, history.Get); got["ok n1"] == 0 || got["ok n2"] == 0 {
			t.Errorf("after one timeout: %v, want reads at both leaders", got)
		}
		doOnAll(clients, history.Put)
		synctest.Wait()
		if got := doOnAll(clients, history.Put); got["ok n2"] != len(clients) {
			t.Errorf("after two: %v, want all at n2", got)
		}
	})
}

func TestIdleClientDetectsLeaderChange(t *testing.T) {
	forEachLeaderSource(t, func(t *testing.T, leaderSource string) {
		s := newFakeStore("n1")
		clients := s.dial(t, leaderSource, "leader", 1)
		s.withLock(func() { s.leader, s.reportedLeader = "n2", "n2"; s.restarts["n1"]++ })
		time.Sleep(time.Second)
		if got := doOnAll(clients, history.Get); got["ok n2"] != 1 {
			t.Errorf("%v, want the new leader n2", got)
		}
	})
}

// If the leader cannot be queried, reads must go to the leader that a redirected write has found.
func TestReadsGoToTheLeaderLearnedFromARedirectedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("n2")
		clients := s.dial(t, "none", "leader", 5)
		doOnAll(clients[:1], history.Put)
		if got := doOnAll(clients, history.Get); got["ok n2"] != len(clients) {
			t.Errorf("after a redirect: %v, want all at n2", got)
		}
		s.withLock(func() { s.down["n2"] = true })
		if got := doOnAll(clients, history.Get); got["fail"] != len(clients) {
			t.Errorf("without a leader: %v, want that all fail", got)
		}
		s.withLock(func() { s.leader, s.reportedLeader = "n3", "n3" })
		doOnAll(clients[:1], history.Put)
		if got := doOnAll(clients, history.Get); got["ok n3"] != len(clients) {
			t.Errorf("after a failover: %v, want all at n3", got)
		}
	})
}

func TestClientsConnectBeforeTheFirstOperation(t *testing.T) {
	for _, prefer := range []string{"leader", "any", "n3"} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeStore("n2")
			clients := s.dial(t, "client", prefer, 100)
			queries := s.leaderQueries
			time.Sleep(time.Second)
			got := doOnAll(clients, history.Get)
			if got["ok"] != 100 || s.dials != 100 || s.leaderQueries != queries || queries > len(testEndpoints) {
				t.Errorf("%s: %v; %d connections; %d, then %d questions", prefer, got, s.dials, queries,
					s.leaderQueries)
			}
		})
	}
}

func TestClientsShareReconnectRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("n1")
		clients := s.dial(t, "client", "n1", 300)
		s.withLock(func() { s.down["n1"] = true; s.restarts["n1"]++ })
		doOnAll(clients[:1], history.Get)
		const outage = 600 * time.Millisecond
		s.dials = 0
		time.AfterFunc(outage, func() {
			s.withLock(func() {
				if s.down["n1"] = false; s.dials > int(outage/redialInterval)+1 {
					t.Errorf("%d attempts to connect in %v", s.dials, outage)
				}
			})
		})
		began := time.Now()
		got := doOnAll(clients, history.Get)
		if took := time.Since(began); got["ok n1"] != len(clients) || took > outage+2*maxBackoff {
			t.Errorf("%v after %v, want all served soon after %v", got, took, outage)
		}
	})
}

func TestClientReturnsToItsAssignedNodeAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("n1")
		clients := s.dial(t, "client", "any", 3)
		s.withLock(func() { s.down["n2"] = true; s.restarts["n2"]++ })
		if got := doOnAll(clients, history.Get); got["ok"] != 3 || got["ok n2"] != 0 {
			t.Errorf("while n2 is down: %v, want 3 reads from the other nodes", got)
		}
		s.withLock(func() { s.down["n2"] = false })
		time.Sleep(avoidDuration)
		if got := doOnAll(clients, history.Get); got["ok n1"] != 1 || got["ok n2"] != 1 || got["ok n3"] != 1 {
			t.Errorf("after n2 is back: %v, want one read from each node", got)
		}
	})
}

func TestRoundRobinSkipsUnreachableNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("n1")
		clients := s.dial(t, "client", "round_robin", 1)
		served := func() (got []string) {
			for range 6 {
				got = append(got, clients[0].Do(t.Context(), history.Request{Kind: history.Get, Key: "k"}).Node)
			}
			return got
		}
		if got := fmt.Sprint(served()); got != "[n1 n2 n3 n1 n2 n3]" {
			t.Errorf("reads went to %s", got)
		}
		s.withLock(func() { s.followerOps = 0 })
		for range 6 {
			doOnAll(clients, history.Put)
		}
		if s.followerOps != 4 {
			t.Errorf("followers redirected %d of 6 writes, want 4", s.followerOps)
		}
		s.withLock(func() { s.down["n2"] = true; s.restarts["n2"]++ })
		if got := fmt.Sprint(served()); got != "[n1 n3 n1 n3 n1 n3]" {
			t.Errorf("while n2 is down, reads went to %s", got)
		}
	})
}

// The reply to a retried request must include how often it was sent, and the first error.
func TestResultOfARetriedRequestIncludesAttemptCountAndFirstError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("n1")
		c := s.dial(t, "program", "n1", 1)[0]
		get := history.Request{Kind: history.Get, Key: "k"}
		if rep := c.Do(t.Context(), get); rep.Refusal != nil || rep.SendCount != 0 {
			t.Errorf("a request that was sent once: %+v", rep)
		}
		s.withLock(func() { s.down["n1"] = true })
		began := time.Now()
		time.AfterFunc(12*time.Millisecond, func() { s.withLock(func() { s.down["n1"] = false }) })
		rep := c.Do(t.Context(), get) // The client sends at 0, 5 and 15 ms.
		if rep.Outcome != history.OK || rep.SendCount != 3 || !rep.RefusedAt.Equal(began) || rep.Refusal == nil {
			t.Errorf("%+v, want success at the third send, and a refusal at once", rep)
		}
	})
}

func TestOfTwoClaimantsClientsChooseTheLeaderOnRecord(t *testing.T) {
	for _, recorded := range []string{"n1", "n2"} {
		synctest.Test(t, func(t *testing.T) {
			to := workload.Cluster{Endpoints: testEndpoints}
			to.Nodes = func() []workload.Node { return []workload.Node{{Name: recorded, Role: "leader"}} }

			d := newLeaderDiscovery(to, func(_ context.Context, node workload.Endpoint) ([]string, error) {
				if node.Node == recorded {
					time.Sleep(queryInterval)
				}
				if node.Node == "n3" {
					return nil, nil
				}
				return []string{node.Addr}, nil
			})
			defer d.close()

			got, err := d.findLeader(t.Context(), time.Now().Add(time.Second), 0, suspectLeader{})
			if got != recorded {
				t.Errorf("chose %q, %v; want %s, although it answers later", got, err, recorded)
			}
		})
	}
}

func TestClientsTryEveryClaimantInTurn(t *testing.T) {
	d := newLeaderDiscovery(workload.Cluster{Endpoints: testEndpoints}, nil)
	for i := range d.nodes {
		d.recordReply(&d.nodes[i], time.Now(), []string{d.nodes[i].Addr}, nil)
		d.nodes[i].repliedAt = time.Now().Add(time.Hour)
	}

	var tried []string
	for suspect := ""; len(tried) < len(d.nodes); tried = append(tried, suspect) {
		suspect = d.bestLeader(0, suspect).Addr
		d.noteRefusal(0, suspect)
	}
	if !slices.Equal(tried, []string{"n1", "n2", "n3"}) {
		t.Errorf("tried %v", tried)
	}
}

func TestClientLeavesARefusingLeaderOnlyIfAnotherNodeClaimsToLead(t *testing.T) {
	for rival, want := range map[string]string{"": "n1", "n2": ""} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeStore("n1")
			s.partitionedLeader = rival
			c := s.dial(t, "supervisor", "leader", 1)[0].(*Client)
			c.leaders[0] = "n1"

			c.updateRouting(0, "n1", time.Now(), history.Request{}, Attempt{Result: Refused, Err: errors.New("HTTP 503")})
			if c.leaders[0] != want {
				t.Errorf("rival %q: the client keeps %q, want %q", rival, c.leaders[0], want)
			}
		})
	}
}

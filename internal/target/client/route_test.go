package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// A fakeStore simulates three nodes in memory. Followers serve stale reads and redirect writes. The tests run in
// virtual time.
type store struct {
	mu         sync.Mutex
	leader     string          // the node that claims to lead
	cutOff     string          // a partitioned node that also claims to lead; it serves reads but commits no writes
	named      string          // the leader that the followers report
	down       map[string]bool // nodes that refuse connections
	silent     map[string]bool // nodes that never reply to the requests that they receive while listed here
	slow       bool            // if set, leader queries take 100 ms and operations never get a reply
	sent       int             // number of operations that a slow or partitioned leader received
	life       map[string]int  // number of restarts of each node; a restart closes the node's connections
	atFollower int             // number of operations that followers received
	dials      int
	questions  int
}

var nodes = []workload.Endpoint{{Node: "n1", Addr: "n1"}, {Node: "n2", Addr: "n2"}, {Node: "n3", Addr: "n3"}}

func newStore(leader string) *store {
	return &store{
		leader: leader, named: leader, down: map[string]bool{}, silent: map[string]bool{}, life: map[string]int{},
	}
}

func (s *store) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// contact increments *count and simulates contacting a node. It returns an error if the node cannot be reached.
func (s *store) reach(ctx context.Context, addr string, count *int) error {
	var down, silent bool
	s.with(func() { *count++; down, silent = s.down[addr], s.silent[addr] })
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
	if err := s.reach(ctx, node, &s.questions); err != nil {
		return "", err
	}
	if s.slow {
		time.Sleep(100 * time.Millisecond)
	}
	s.with(func() {
		if node == s.leader || node == s.cutOff {
			leader = node
		} else if node != s.named {
			leader = s.named
		}
	})
	return leader, nil
}

// An execCaller is a caller that manages its connections itself, as an exec client does.
type program struct{ *store }

func (program) Close() error { return nil }

func (p program) Call(ctx context.Context, addr string, _ time.Time, req history.Request) (a Attempt) {
	if err := p.reach(ctx, addr, new(int)); err != nil && ctx.Err() != nil {
		return Attempt{Result: Maybe, Err: err, Broken: true}
	} else if err != nil {
		return Attempt{Result: Never, Err: err}
	}
	if p.slow || addr == p.cutOff && req.Kind != history.Get {
		p.with(func() { p.sent++ })
		<-ctx.Done()
		return Attempt{Result: Maybe, Err: ctx.Err(), Broken: true}
	}
	a.Reply.Outcome = history.OK
	p.with(func() {
		if addr == p.leader {
			return
		}
		if p.atFollower++; req.Kind != history.Get {
			a = Attempt{Result: Moved, To: p.named, Err: errors.New("read-only")}
		}
	})
	return a
}

// A nativeCaller is a caller that also implements [Opener] and [Asker].
type native struct {
	program
	open map[string]int
}

func (n native) IsOpen(addr string) (open bool) {
	n.with(func() { open = n.open[addr] == n.life[addr]+1 })
	return open
}

func (n native) Open(ctx context.Context, addr string, _ time.Time) error {
	err := n.reach(ctx, addr, &n.dials)
	if err == nil {
		n.with(func() { n.open[addr] = n.life[addr] + 1 })
	}
	return err
}

func (n native) Leaders(ctx context.Context, addr string, _ time.Time) ([]string, error) {
	leader, err := n.leaderOf(ctx, addr)
	return []string{leader}, err
}

// dial returns n clients that have been warmed up. leaderSource selects the component that queries the leader:
// "client", "supervisor" or "none".
func (s *store) dial(t *testing.T, how, prefer string, n int) (clients []workload.Client) {
	d := &Dialer{New: func(workload.Cluster) (Caller, error) {
		if how == "client" {
			return native{program{s}, map[string]int{}}, nil
		}
		return program{s}, nil
	}}
	to := workload.Cluster{Endpoints: nodes, Prefer: prefer}
	if how == "supervisor" {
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
func all(clients []workload.Client, kind history.Kind) map[string]int {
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

func eachWayToAsk(t *testing.T, test func(t *testing.T, how string)) {
	for _, how := range []string{"client", "supervisor"} {
		t.Run(how, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, how) }) })
	}
}

func TestNoOperationGoesToAFollowerWhileTheLeaderIsDown(t *testing.T) {
	eachWayToAsk(t, func(t *testing.T, how string) {
		s := newStore("n2")
		clients := s.dial(t, how, "leader", 200)
		s.with(func() { s.down["n2"], s.questions = true, 0; s.life["n2"]++ })
		for _, kind := range []history.Kind{history.Get, history.Put} {
			if got := all(clients, kind); got["fail"] != len(clients) {
				t.Errorf("%s without a leader: %v, want that all fail", kind, got)
			}
		}
		s.with(func() {
			if most := 2 * len(nodes) * int(2*time.Second/askEvery); s.questions > most {
				t.Errorf("%d questions for the leader in 2 s, want at most %d", s.questions, most)
			}
			// n2 is back as a follower, but the other nodes still name it as the leader.
			s.down["n2"], s.leader = false, ""
		})
		time.AfterFunc(500*time.Millisecond, func() { s.with(func() { s.leader = "n3" }) })
		began := time.Now()
		got := all(clients, history.Get)
		if took := time.Since(began); got["ok n3"] != len(clients) || took > 500*time.Millisecond+askEvery {
			t.Errorf("%v after %v, want all at n3 within %v of its election", got, took, askEvery)
		}
		if s.atFollower > 0 {
			t.Errorf("%d operations went to a follower", s.atFollower)
		}
	})
}

func TestASilentLeaderCostsOneTimeout(t *testing.T) {
	for _, next := range []string{"n1", "n3"} { // The leader either restarts or is replaced.
		eachWayToAsk(t, func(t *testing.T, how string) {
			s := newStore("n1")
			clients := s.dial(t, how, "leader", 10)
			s.with(func() { s.silent["n1"] = true })
			if got := all(clients[:1], history.Put); got["unknown"] != 1 {
				t.Fatalf("a put to a silent leader: %v", got)
			}
			const outage = 400 * time.Millisecond
			time.AfterFunc(outage, func() { s.with(func() { s.leader, s.silent[next] = next, false }) })
			began := time.Now()
			all(clients[:1], history.Put)
			got := all(clients, history.Put) // The idle clients must not try the dead connection.
			if took := time.Since(began); got["ok "+next] != len(clients) || took > outage+askOverlap+askEvery {
				t.Errorf("%v after %v, want all at %s soon after %v", got, took, next, outage)
			}
		})
	}
}

func TestASlowLeaderStillGetsTheLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore("n1")
		clients := s.dial(t, "client", "leader", 200)
		s.slow = true
		const each = 5
		var wg sync.WaitGroup
		for i := range clients {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * 5 * time.Millisecond)
				for range each {
					all(clients[i:i+1], history.Put)
				}
			})
		}
		wg.Wait()
		if s.sent != each*len(clients) {
			t.Errorf("the leader got %d of %d operations", s.sent, each*len(clients))
		}
	})
}

func TestSomeClientsSeeASplitBrainAndAllLeaveIt(t *testing.T) {
	eachWayToAsk(t, func(t *testing.T, how string) {
		s := newStore("n1")
		clients := s.dial(t, how, "leader", 10)
		s.with(func() { s.cutOff, s.leader, s.named = "n1", "n2", "n2" })
		all(clients, history.Put)
		synctest.Wait()
		if got := all(clients, history.Get); got["ok n1"] == 0 || got["ok n2"] == 0 {
			t.Errorf("after one timeout: %v, want reads at both leaders", got)
		}
		all(clients, history.Put)
		synctest.Wait()
		if got := all(clients, history.Put); got["ok n2"] != len(clients) {
			t.Errorf("after two: %v, want all at n2", got)
		}
	})
}

func TestAnIdleClientNoticesADemotion(t *testing.T) {
	eachWayToAsk(t, func(t *testing.T, how string) {
		s := newStore("n1")
		clients := s.dial(t, how, "leader", 1)
		s.with(func() { s.leader, s.named = "n2", "n2"; s.life["n1"]++ })
		time.Sleep(time.Second)
		if got := all(clients, history.Get); got["ok n2"] != 1 {
			t.Errorf("%v, want the new leader n2", got)
		}
	})
}

func TestReadsFollowWritesOnceAStoreHasRedirected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore("n2")
		clients := s.dial(t, "none", "leader", 5)
		all(clients[:1], history.Put)
		if got := all(clients, history.Get); got["ok n2"] != len(clients) {
			t.Errorf("after a redirect: %v, want all at n2", got)
		}
		s.with(func() { s.down["n2"] = true })
		if got := all(clients, history.Get); got["fail"] != len(clients) {
			t.Errorf("without a leader: %v, want that all fail", got)
		}
		s.with(func() { s.leader, s.named = "n3", "n3" })
		all(clients[:1], history.Put)
		if got := all(clients, history.Get); got["ok n3"] != len(clients) {
			t.Errorf("after a failover: %v, want all at n3", got)
		}
	})
}

func TestClientsConnectBeforeTheLoad(t *testing.T) {
	for _, prefer := range []string{"leader", "any", "n3"} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore("n2")
			clients := s.dial(t, "client", prefer, 100)
			questions := s.questions
			time.Sleep(time.Second)
			got := all(clients, history.Get)
			if got["ok"] != 100 || s.dials != 100 || s.questions != questions || questions > len(nodes) {
				t.Errorf("%s: %v; %d connections; %d, then %d questions", prefer, got, s.dials, questions, s.questions)
			}
		})
	}
}

func TestReconnectsBackOffTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore("n1")
		clients := s.dial(t, "client", "n1", 300)
		s.with(func() { s.down["n1"] = true; s.life["n1"]++ })
		all(clients[:1], history.Get)
		const outage = 600 * time.Millisecond
		s.dials = 0
		time.AfterFunc(outage, func() {
			s.with(func() {
				if s.down["n1"] = false; s.dials > int(outage/redialEvery)+1 {
					t.Errorf("%d attempts to connect in %v", s.dials, outage)
				}
			})
		})
		began := time.Now()
		got := all(clients, history.Get)
		if took := time.Since(began); got["ok n1"] != len(clients) || took > outage+2*maxBackoff {
			t.Errorf("%v after %v, want all served soon after %v", got, took, outage)
		}
	})
}

func TestAnyClientsReturnToTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore("n1")
		clients := s.dial(t, "client", "any", 3)
		s.with(func() { s.down["n2"] = true; s.life["n2"]++ })
		if got := all(clients, history.Get); got["ok"] != 3 || got["ok n2"] != 0 {
			t.Errorf("while n2 is down: %v, want 3 reads from the other nodes", got)
		}
		s.with(func() { s.down["n2"] = false })
		time.Sleep(avoidFor)
		if got := all(clients, history.Get); got["ok n1"] != 1 || got["ok n2"] != 1 || got["ok n3"] != 1 {
			t.Errorf("after n2 is back: %v, want one read from each node", got)
		}
	})
}

func TestRoundRobinRotatesOverTheNodesThatReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore("n1")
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
		s.with(func() { s.atFollower = 0 })
		for range 6 {
			all(clients, history.Put)
		}
		if s.atFollower != 4 {
			t.Errorf("followers redirected %d of 6 writes, want 4", s.atFollower)
		}
		s.with(func() { s.down["n2"] = true; s.life["n2"]++ })
		if got := fmt.Sprint(served()); got != "[n1 n3 n1 n3 n1 n3]" {
			t.Errorf("while n2 is down, reads went to %s", got)
		}
	})
}

func TestARepeatedRequestReportsItsSendsAndFirstRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore("n1")
		c := s.dial(t, "program", "n1", 1)[0]
		get := history.Request{Kind: history.Get, Key: "k"}
		if rep := c.Do(t.Context(), get); rep.Refusal != nil || rep.Sends != 0 {
			t.Errorf("a request that was sent once: %+v", rep)
		}
		s.with(func() { s.down["n1"] = true })
		began := time.Now()
		time.AfterFunc(12*time.Millisecond, func() { s.with(func() { s.down["n1"] = false }) })
		rep := c.Do(t.Context(), get) // The client sends at 0, 5 and 15 ms.
		if rep.Outcome != history.OK || rep.Sends != 3 || !rep.RefusedAt.Equal(began) || rep.Refusal == nil {
			t.Errorf("%+v, want success at the third send, and a refusal at once", rep)
		}
	})
}

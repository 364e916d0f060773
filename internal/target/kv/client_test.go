package kv

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
	"brownout/internal/target/resp"
	"brownout/internal/workload"
	"brownout/kvserver/slots"
)

// A fakeKV is a fake kvserver that stores its values in a map. If intercept is set, it may override the reply to a
// command. The reply "" closes the connection, and "…" sends nothing.
type fakeKV struct {
	ln        net.Listener
	intercept func(args []string) (string, bool)

	mu               sync.Mutex
	values           map[string]string
	receivedCommands []string
	conns            []net.Conn
	wg               sync.WaitGroup
}

// serveFakeKV runs a fake kvserver on ln until the test ends.
func serveFakeKV(t *testing.T, ln net.Listener) *fakeKV {
	t.Helper()
	s := &fakeKV{ln: ln, values: map[string]string{}}
	s.wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			s.mu.Lock()
			s.conns = append(s.conns, conn)
			s.mu.Unlock()
			s.wg.Go(func() { s.serve(conn) })
		}
	})
	t.Cleanup(s.close)
	return s
}

func newFakeKV(t *testing.T) *fakeKV {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveFakeKV(t, ln)
}

func (k *fakeKV) addr() string { return k.ln.Addr().String() }

func (k *fakeKV) close() {
	k.ln.Close()
	k.closeConns()
	k.wg.Wait()
}

func (k *fakeKV) closeConns() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.conns {
		c.Close()
	}
	k.conns = nil
}

func (k *fakeKV) commands() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return append([]string(nil), k.receivedCommands...)
}

func (k *fakeKV) serve(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		r, err := resp.Read(in) // resp.Read can parse a command too, because a command is an array of strings.
		if err != nil {
			return
		}
		args := make([]string, len(r.List))
		for i, a := range r.List {
			args[i] = a.Text
		}
		out := k.replyTo(args)
		switch out {
		case "":
			return
		case "…":
			continue
		}
		if _, err := conn.Write([]byte(out)); err != nil {
			return
		}
	}
}

func bulkReply(v string, exists bool) string {
	if !exists {
		return "$-1\r\n"
	}
	return fmt.Sprintf("$%d\r\n%s\r\n", len(v), v)
}

func (k *fakeKV) replyTo(args []string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.receivedCommands = append(k.receivedCommands, strings.Join(args, " "))
	if k.intercept != nil {
		if out, ok := k.intercept(args); ok {
			return out
		}
	}
	old, exists := k.values[args[1]]
	switch args[0] {
	case "GET":
		return bulkReply(old, exists)
	case "SET":
		k.values[args[1]] = args[2]
		return "+OK\r\n"
	case "APPEND":
		k.values[args[1]] = old + args[2]
		return ":" + strconv.Itoa(len(old)+len(args[2])) + "\r\n"
	case "DEL":
		delete(k.values, args[1])
		return ":1\r\n"
	case "CAS":
		if exists && old == args[2] {
			k.values[args[1]] = args[3]
			return "*2\r\n:1\r\n" + bulkReply(old, exists)
		}
		return "*2\r\n:0\r\n" + bulkReply(old, exists)
	}
	return "-ERR unknown command\r\n"
}

func newClientFor(t *testing.T, prefer string, servers ...*fakeKV) workload.Client {
	t.Helper()
	var endpoints []workload.Endpoint
	for i, s := range servers {
		endpoints = append(endpoints, workload.Endpoint{Node: "n" + strconv.Itoa(i+1), Addr: s.addr()})
	}
	c, err := NewDialer().Dial(t.Context(), workload.Cluster{Endpoints: endpoints, Routing: prefer})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// inMemoryAddr is the address of the server of newInMemoryClient.
const inMemoryAddr = "n1:6379"

// newInMemoryClient returns a fake server and a client that reaches it without a socket, for use with synctest.
func newInMemoryClient(t *testing.T) (*fakeKV, workload.Client) {
	t.Helper()
	s := &fakeKV{values: map[string]string{}}
	c, err := NewDialer().Dial(t.Context(), workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: inMemoryAddr}},
		Routing:   "leader",
		Connect: func(_ context.Context, _, addr string) (net.Conn, error) {
			if addr != inMemoryAddr {
				t.Errorf("the client connects to %s, which is not a node", addr)
			}
			clientEnd, serverEnd := net.Pipe()
			go s.serve(serverEnd)
			return clientEnd, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return s, c
}

func doWithTimeout(t *testing.T, c workload.Client, timeout time.Duration, req history.Request) history.Reply {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	rep := c.Do(ctx, req)
	if (rep.Outcome == history.OK) != (rep.Err == nil) {
		t.Errorf("%s: outcome %s with error %v", req.Kind, rep.Outcome, rep.Err)
	}
	return rep
}

func stringPtr(s string) *string { return &s }

var putRequest = history.Request{Kind: history.Put, Key: "k", Value: "v"}

func TestClientExecutesEachKeyValueOperation(t *testing.T) {
	s := newFakeKV(t)
	c := newClientFor(t, "leader", s)
	ok := history.Reply{Outcome: history.OK, Node: "n1"}
	for _, step := range []struct {
		name string
		req  history.Request
		want history.Reply
	}{
		{"get of an absent key", history.Request{Kind: history.Get, Key: "k"}, ok},
		{"a put", history.Request{Kind: history.Put, Key: "k", Value: "v1\r\n"}, ok},
		{"get after the put", history.Request{Kind: history.Get, Key: "k"}, history.Reply{Outcome: "ok", Node: "n1", Found: stringPtr("v1\r\n")}},
		{"compare-and-swap with a wrong expected value", history.Request{Kind: history.CAS, Key: "k", Expect: "x", Value: "y"}, history.Reply{Outcome: "ok", Node: "n1", Found: stringPtr("v1\r\n")}},
		{"compare-and-swap with the current value", history.Request{Kind: history.CAS, Key: "k", Expect: "v1\r\n", Value: "v2"}, history.Reply{Outcome: "ok", Node: "n1", Found: stringPtr("v1\r\n"), Swapped: true}},
		{"an append", history.Request{Kind: history.Append, Key: "k", Value: "+a3"}, ok},
		{"get after the append", history.Request{Kind: history.Get, Key: "k"}, history.Reply{Outcome: "ok", Node: "n1", Found: stringPtr("v2+a3")}},
		{"a delete with a tombstone", history.Request{Kind: history.Delete, Key: "k", Value: "x4"}, ok},
		{"a get finds the tombstone", history.Request{Kind: history.Get, Key: "k"}, history.Reply{Outcome: "ok", Node: "n1", Found: stringPtr("x4")}},
		{"delete without a tombstone", history.Request{Kind: history.Delete, Key: "k"}, ok},
		{"compare-and-swap of an absent key", history.Request{Kind: history.CAS, Key: "k", Expect: "x", Value: "y"}, ok},
	} {
		if diff := cmp.Diff(step.want, doWithTimeout(t, c, time.Minute, step.req)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step.name, diff)
		}
	}
}

func TestClientReportsErrorRepliesAsFailedOrUnknown(t *testing.T) {
	for _, tt := range []struct {
		name   string
		answer string
		want   history.Outcome
		asked  string // expected number of sends: "1" or "more"
	}{
		{"UNAVAIL is retried and then fails", "-UNAVAIL no leader is known\r\n", history.Fail, "more"},
		{"UNKNOWN is not retried and has an unknown outcome", "-UNKNOWN no answer from a quorum\r\n", history.Unknown, "1"},
		{"ERR fails without a retry", "-ERR string exceeds maximum allowed size\r\n", history.Fail, "1"},
		{"unrecognized error code has an unknown outcome", "-LOADING the data set\r\n", history.Unknown, "1"},
		{"reply of the wrong type has an unknown outcome", ":7\r\n", history.Unknown, "1"},
		{"reply in another protocol has an unknown outcome", "HTTP/1.1 400 Bad Request\r\n", history.Unknown, "1"},
		{"closed connection has an unknown outcome", "", history.Unknown, "1"},
		{"missing reply has an unknown outcome", "…", history.Unknown, "1"},
		{"endless redirect to the same node fails", "-MOVED 0 " + inMemoryAddr + "\r\n", history.Fail, "more"},
		{"redirect to an unknown address fails", "-MOVED 0 192.0.2.1:6379\r\n", history.Fail, "more"},
		{"redirect without an address fails", "-MOVED\r\n", history.Fail, "more"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, c := newInMemoryClient(t)
				asked := 0
				s.intercept = func([]string) (string, bool) {
					asked++
					// End the retries here, because a deadline could end them in the middle of an attempt.
					if asked > 7 {
						return "-ERR enough\r\n", true
					}
					return tt.answer, true
				}

				rep := doWithTimeout(t, c, time.Minute, putRequest)
				n := len(s.commands())
				if rep.Outcome != tt.want || rep.Node != "n1" || (n == 1) != (tt.asked == "1") {
					t.Errorf("outcome %s of %s after %d tries (%v), want %s after %s", rep.Outcome, rep.Node, n, rep.Err,
						tt.want, tt.asked)
				}
			})
		})
	}
}

func TestPutFailsDefinitelyWhenConnectionIsRefused(t *testing.T) {
	s := newFakeKV(t)
	s.close()
	if rep := doWithTimeout(t, newClientFor(t, "leader", s), 100*time.Millisecond,
		putRequest); rep.Outcome != history.Fail {
		t.Errorf("outcome %s (%v), want fail: nothing was sent", rep.Outcome, rep.Err)
	}
}

// The client must remember a redirect for the key's shard, and for no other shard.
func TestClientTracksLeaderPerShard(t *testing.T) {
	const shards = 2
	servers := []*fakeKV{newFakeKV(t), newFakeKV(t)}
	for i, s := range servers {
		s.intercept = func(args []string) (string, bool) {
			if to := slots.ShardOf(args[1], shards); to != i {
				return fmt.Sprintf("-MOVED %d %s\r\n", slots.Of(args[1]), servers[to].addr()), true
			}
			return "", false
		}
	}
	var endpoints []workload.Endpoint
	for i, s := range servers {
		endpoints = append(endpoints, workload.Endpoint{Node: "n" + strconv.Itoa(i+1), Addr: s.addr()})
	}
	c, err := NewDialer().Dial(t.Context(), workload.Cluster{Endpoints: endpoints, Shards: shards, Routing: "leader"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range 20 {
		key := "k" + strconv.Itoa(i)
		want := endpoints[slots.ShardOf(key, shards)].Node
		if rep := doWithTimeout(t, c, time.Minute,
			history.Request{Kind: history.Put, Key: key, Value: "v"}); rep.Outcome != history.OK || rep.Node != want {
			t.Errorf("put %s: %s by %s (%v), want ok by %s", key, rep.Outcome, rep.Node, rep.Err, want)
		}
	}
	if n := len(servers[0].commands()) + len(servers[1].commands()); n != 21 {
		t.Errorf("%d commands for 20 operations, want one redirect", n)
	}
}

// With local reads, a follower does not redirect reads. The client must still read from the leader, because the final
// reads of a run must find all acknowledged writes.
func TestClientReadsFromLeaderEvenIfFollowersServeReads(t *testing.T) {
	behind, leader := newFakeKV(t), newFakeKV(t)
	host, port, _ := net.SplitHostPort(leader.addr())
	behind.intercept = func(args []string) (string, bool) {
		if args[0] != "CLUSTER" {
			return "", false
		}
		return fmt.Sprintf("*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n$%d\r\n%s\r\n:%s\r\n$2\r\nid\r\n", len(host),
			host, port), true
	}
	endpoints := []workload.Endpoint{{Node: "n1", Addr: behind.addr()}, {Node: "n2", Addr: leader.addr()}}
	for reads, want := range map[string]string{"local": "n2", "": "n1"} {
		c, err := NewDialer().Dial(t.Context(),
			workload.Cluster{Endpoints: endpoints, Routing: "leader", Options: map[string]string{"reads": reads}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if rep := doWithTimeout(t, c, time.Minute, history.Request{Kind: history.Get, Key: "k1"}); rep.Node != want ||
			rep.Outcome != history.OK {
			t.Errorf("reads %q: %s by %s (%v), want ok by %s", reads, rep.Outcome, rep.Node, rep.Err, want)
		}
	}
}

func TestClientFollowsRedirectsInEachRoutingMode(t *testing.T) {
	a, b, leader := newFakeKV(t), newFakeKV(t), newFakeKV(t)
	redirectToLeader := func([]string) (string, bool) { return "-MOVED 0 " + leader.addr() + "\r\n", true }
	a.intercept, b.intercept = redirectToLeader, redirectToLeader
	for _, tt := range []struct {
		prefer        string
		wantA, wantB  int
		wantLeaderGot int
	}{
		{"leader", 1, 0, 4}, // The client is redirected only once.
		{"n2", 0, 4, 4},     // The client tries n2 first every time.
		{"any", 4, 0, 4},
		{"n3", 0, 0, 4},
	} {
		a.receivedCommands, b.receivedCommands, leader.receivedCommands = nil, nil, nil
		c := newClientFor(t, tt.prefer, a, b, leader)
		for range 4 {
			if rep := doWithTimeout(t, c, time.Minute, putRequest); rep.Outcome != history.OK || rep.Node != "n3" {
				t.Fatalf("%s: %+v", tt.prefer, rep)
			}
		}
		got := []int{len(a.commands()), len(b.commands()), len(leader.commands())}
		if want := []int{tt.wantA, tt.wantB, tt.wantLeaderGot}; !cmp.Equal(got, want) {
			t.Errorf("%s: nodes were asked %v times, want %v", tt.prefer, got, want)
		}
	}
}

func TestClientSwitchesNodeWhenLeaderDies(t *testing.T) {
	a, b := newFakeKV(t), newFakeKV(t)
	c := newClientFor(t, "leader", a, b)
	if rep := doWithTimeout(t, c, time.Minute, putRequest); rep.Node != "n1" {
		t.Fatalf("first operation: %+v", rep)
	}
	a.close()
	time.Sleep(50 * time.Millisecond) // The client checks a connection before use only if it has been idle.
	if rep := doWithTimeout(t, c, time.Minute, putRequest); rep.Outcome != history.OK || rep.Node != "n2" {
		t.Errorf("after the leader's end: %+v", rep)
	}
	if rep := doWithTimeout(t, c, time.Minute, putRequest); rep.Outcome != history.OK || rep.Node != "n2" {
		t.Errorf("once more: %+v", rep)
	}
}

func TestClientIsUsableAfterARequestTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newInMemoryClient(t)
		n := 0
		s.intercept = func([]string) (string, bool) {
			n++
			return "…", n == 1
		}

		began := time.Now()
		if rep := doWithTimeout(t, c, time.Second, putRequest); rep.Outcome != history.Unknown {
			t.Fatalf("silence: %+v", rep)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("a request with a timeout of 1s returned after %v", took)
		}

		// A late reply to the first request must not be mistaken for the reply to the second.
		if rep := doWithTimeout(t, c, time.Minute,
			history.Request{Kind: history.Get, Key: "k"}); rep.Outcome != history.OK || rep.Found != nil {
			t.Errorf("after it: %+v", rep)
		}
	})
}

func TestDialValidatesRoutingModeAndEndpoints(t *testing.T) {
	e := []workload.Endpoint{{Node: "n1", Addr: "127.0.0.1:1"}}
	for _, tt := range []struct {
		prefer string
		bad    bool
	}{{"leader", false}, {"any", false}, {"nearest", false}, {"n1", false}, {"", false}, {"n9", true}, {"follower", true}} {
		if _, err := NewDialer().Dial(t.Context(),
			workload.Cluster{Endpoints: e, Routing: tt.prefer}); (err != nil) != tt.bad {
			t.Errorf("Dial %q: %v", tt.prefer, err)
		}
	}
	if _, err := NewDialer().Dial(t.Context(), workload.Cluster{Endpoints: nil, Routing: "leader"}); err == nil {
		t.Error("Dial without endpoints succeeded")
	}
}

func BenchmarkPut(b *testing.B) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer ln.Close()
	s := &fakeKV{ln: ln, values: map[string]string{}}
	go func() {
		if conn, err := ln.Accept(); err == nil {
			s.serve(conn)
		}
	}()
	c, err := NewDialer().Dial(b.Context(),
		workload.Cluster{Endpoints: []workload.Endpoint{{Node: "n1", Addr: s.addr()}}, Routing: "leader"})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	b.ReportAllocs()
	for b.Loop() {
		if rep := c.Do(ctx, putRequest); rep.Err != nil {
			b.Fatal(rep.Err)
		}
	}
}

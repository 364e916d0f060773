package redis

import (
	"bufio"
	"context"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/target/resp"
	"brownout/internal/workload"
)

// A fakeServer replies to each command with the raw protocol text in replies. An empty text closes the connection.
type fakeServer struct {
	ln      net.Listener
	replies map[string]string

	mu            sync.Mutex
	requestCounts map[string]int
	// refuseAfter is the number of requests after which a command is rejected. Zero means that it is never rejected.
	refuseAfter int
}

func newFakeServer(t *testing.T, answers map[string]string) *fakeServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeServer{ln: ln, replies: answers, requestCounts: map[string]int{}}
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(ctx, func() { conn.Close() })
			wg.Go(func() { f.serve(conn) })
		}
	})
	t.Cleanup(func() { ln.Close(); cancel(); wg.Wait() })
	return f
}

func (f *fakeServer) serve(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		r, err := resp.Read(in) // A command is an array of strings, so the reply parser can read it.
		if err != nil || len(r.List) == 0 {
			return
		}
		name := r.List[0].Text
		f.mu.Lock()
		f.requestCounts[name]++
		answer, ok := f.replies[name]
		ok = ok && (f.refuseAfter == 0 || f.requestCounts[name] <= f.refuseAfter)
		f.mu.Unlock()
		if !ok {
			answer = "-ERR unknown command '" + name + "'"
		}
		if answer == "" {
			return
		}
		if _, err := conn.Write([]byte(answer + "\r\n")); err != nil {
			return
		}
	}
}

func (f *fakeServer) requestCount(name string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.requestCounts[name]
}

func (f *fakeServer) addr() string { return f.ln.Addr().String() }

func (f *fakeServer) port() string {
	_, port, _ := net.SplitHostPort(f.addr())
	return port
}

func (f *fakeServer) sentinelAddrReply() string {
	return "*2\r\n$9\r\n127.0.0.1\r\n$" + strconv.Itoa(len(f.port())) + "\r\n" + f.port()
}

func dial(t *testing.T, to workload.Cluster, addrs ...string) workload.Client {
	t.Helper()
	for i, a := range addrs {
		to.Endpoints = append(to.Endpoints, workload.Endpoint{Node: "n" + strconv.Itoa(i+1), Addr: a})
	}
	c, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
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

var (
	putRequest = history.Request{Kind: history.Put, Key: "k", Value: "v"}
	getRequest = history.Request{Kind: history.Get, Key: "k"}
	casRequest = history.Request{Kind: history.CAS, Key: "k", Expect: "v", Value: "w"}
)

// Each error reply must yield the right outcome, and the client may retry only if the command was not applied.
func TestClientClassifiesErrorReplies(t *testing.T) {
	for _, tt := range []struct {
		answer string
		want   history.Outcome
		again  bool // whether the client should retry
	}{
		{"+OK", history.OK, false},
		{"-LOADING Redis is loading the dataset in memory", history.Fail, true},
		{"-NOREPLICAS Not enough good replicas to write.", history.Fail, true},
		{"-MISCONF Errors writing to the AOF file: No space left on device", history.Fail, true},
		{"-OOM command not allowed when used memory > 'maxmemory'.", history.Fail, true},
		{"-READONLY You can't write against a read only replica.", history.Fail, true},
		{"-ERR Error running script (call to f_1): @user_script:1: @user_script: 1: -READONLY You can't", history.Fail, true},
		{"-CLUSTERDOWN Hash slot not served", history.Fail, true},
		{"-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.", history.Fail, true},
		{"-WRONGTYPE Operation against a key holding the wrong kind of value", history.Fail, false},
		{"-NOAUTH Authentication required.", history.Fail, false},
		{"-ERR unknown command 'SET'", history.Fail, false},
		// Another server that speaks this protocol might return the following error.
		{"-ERR the commit timed out", history.Unknown, false},
		{"-OOPS", history.Unknown, false},
		{":7", history.Unknown, false},
		{"HTTP/1.1 400 Bad Request", history.Unknown, false},
		{"", history.Unknown, false},
	} {
		f := newFakeServer(t, map[string]string{"SET": tt.answer})
		f.mu.Lock()
		f.refuseAfter = 2 // End the retries here, because a deadline could end them in the middle of an attempt.
		f.mu.Unlock()
		rep := doWithTimeout(t, dial(t, workload.Cluster{}, f.addr()), time.Minute, putRequest)
		if n := f.requestCount("SET"); rep.Outcome != tt.want || n > 1 != tt.again {
			t.Errorf("%q: outcome %s after %d tries (%v), want %s", tt.answer, rep.Outcome, n, rep.Err, tt.want)
		}
	}
}

// On a server without EVAL, compare-and-set must fail with a hint, and the other operations must work.
func TestCompareAndSetRequiresLuaScripting(t *testing.T) {
	f := newFakeServer(t, map[string]string{"SET": "+OK", "GET": "$1\r\nv", "APPEND": ":2", "DEL": ":1"})
	c := dial(t, workload.Cluster{}, f.addr())
	for _, req := range []history.Request{putRequest, getRequest, {Kind: history.Append, Key: "k", Value: "+a"}, {Kind: history.Delete, Key: "k"}, {Kind: history.Delete, Key: "k", Value: "x"}} {
		if rep := doWithTimeout(t, c, time.Minute, req); rep.Outcome != history.OK {
			t.Errorf("%s: %+v", req.Kind, rep)
		}
	}
	if rep := doWithTimeout(t, c, time.Minute, casRequest); rep.Outcome != history.Fail ||
		!strings.Contains(rep.Err.Error(), "remove cas") {
		t.Errorf("cas: %+v", rep)
	}
}

func TestWriteAckedByTooFewReplicasHasUnknownOutcome(t *testing.T) {
	const found = "*2\r\n:0\r\n$1\r\nx"
	for _, tt := range []struct {
		req     history.Request
		answers map[string]string
		want    history.Outcome
	}{
		{putRequest, map[string]string{"SET": "+OK", "WAIT": ":2"}, history.OK},
		{putRequest, map[string]string{"SET": "+OK", "WAIT": ":1"}, history.Unknown},
		{putRequest, map[string]string{"SET": "+OK", "WAIT": "-UNBLOCKED force unblock from blocking operation"}, history.Unknown},
		{putRequest, map[string]string{"SET": "-WRONGTYPE no", "WAIT": ":0"}, history.Fail},
		{getRequest, map[string]string{"GET": "$1\r\nv"}, history.OK},            // A read sends no WAIT.
		{casRequest, map[string]string{"EVAL": found, "WAIT": ":0"}, history.OK}, // The compare-and-set wrote nothing.
		{casRequest, map[string]string{"EVAL": "*2\r\n:1\r\n$1\r\nv", "WAIT": ":0"}, history.Unknown},
	} {
		f := newFakeServer(t, tt.answers)
		c := dial(t, workload.Cluster{Options: map[string]string{"wait": "2", "wait_timeout": "10ms"}}, f.addr())
		if rep := doWithTimeout(t, c, time.Minute, tt.req); rep.Outcome != tt.want {
			t.Errorf("%s with %v: outcome %s (%v), want %s", tt.req.Kind, tt.answers, rep.Outcome, rep.Err, tt.want)
		}
	}
}

// Without a Sentinel, the client finds the primary by asking the replica for its role.
func TestWriteToReplicaIsRedirectedToPrimary(t *testing.T) {
	primary := newFakeServer(t, map[string]string{"SET": "+OK"})
	replica := newFakeServer(t, map[string]string{
		"SET":  "-READONLY You can't write against a read only replica.",
		"ROLE": "*5\r\n$5\r\nslave\r\n$9\r\n127.0.0.1\r\n:" + primary.port() + "\r\n$9\r\nconnected\r\n:7",
	})
	for _, prefer := range []string{"leader", "n1"} {
		c := dial(t, workload.Cluster{Routing: prefer}, replica.addr(), primary.addr())
		for range 3 {
			if rep := doWithTimeout(t, c, time.Minute, putRequest); rep.Outcome != history.OK || rep.Node != "n2" {
				t.Errorf("%s: %+v", prefer, rep)
			}
		}
	}
	if n := replica.requestCount("SET"); n != 1 {
		t.Errorf("the replica got %d writes, want one of the client that names it", n)
	}
}

// Clients must follow the Sentinel, because a former primary accepts writes until it learns that it was replaced.
func TestClientUsesPrimaryThatSentinelReports(t *testing.T) {
	old, primary := newFakeServer(t, map[string]string{"SET": "+OK", "GET": "$3\r\nold"}), newFakeServer(t,
		map[string]string{"SET": "+OK", "GET": "$3\r\nnew"})
	sentinel := newFakeServer(t, map[string]string{"SENTINEL": primary.sentinelAddrReply()})
	options := map[string]string{"sentinel": sentinel.port()}
	c := dial(t, workload.Cluster{Options: options}, old.addr(), primary.addr())
	const puts = 30
	for range puts {
		if rep := doWithTimeout(t, c, time.Minute, putRequest); rep.Outcome != history.OK || rep.Node != "n2" {
			t.Errorf("put: %+v", rep)
		}
	}
	// The number of Sentinel queries varies, because the first write repeats its query if the reply is slow.
	if writes, queries := old.requestCount("SET"), sentinel.requestCount("SENTINEL"); writes != 0 || queries >= puts {
		t.Errorf("the old primary got %d writes and the sentinel %d queries; want 0 and fewer than %d", writes,
			queries, puts)
	}
	// Use a new map, because the first client still reads the old map.
	options = map[string]string{"sentinel": sentinel.port(), "reads": "replica"}
	c = dial(t, workload.Cluster{Options: options}, old.addr(), primary.addr())
	doWithTimeout(t, c, time.Minute, putRequest)
	if rep := doWithTimeout(t, c, time.Minute, getRequest); rep.Node != "n1" || rep.Found == nil ||
		*rep.Found != "old" {
		t.Errorf("a read from a replica: %+v", rep)
	}
	if rep := doWithTimeout(t, c, time.Minute, putRequest); rep.Node != "n2" {
		t.Errorf("a write after it: %+v", rep)
	}
}

func TestOnlyTheClusterDownOfRedisItselfMeansNotApplied(t *testing.T) {
	thirdParty := workload.Cluster{Options: map[string]string{client.OptionThirdParty: "true"}}
	for answer, want := range map[string]history.Outcome{
		"-CLUSTERDOWN The cluster is down":                  history.Fail,
		"-CLUSTERDOWN leadership lost while committing log": history.Unknown,
	} {
		f := newFakeServer(t, map[string]string{"SET": answer})
		f.mu.Lock()
		f.refuseAfter = 2
		f.mu.Unlock()

		if reply := doWithTimeout(t, dial(t, thirdParty, f.addr()), time.Minute, putRequest); reply.Outcome != want {
			t.Errorf("%q: outcome %s, want %s", answer, reply.Outcome, want)
		}
	}
}

func TestAThirdPartyServerGetsNoSilentConnection(t *testing.T) {
	for thirdParty, wantDials := range map[string]int{"true": 0, "": 1} {
		f := newFakeServer(t, nil)
		dials := 0
		to := workload.Cluster{Options: map[string]string{client.OptionThirdParty: thirdParty}}
		to.Connect = func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials++
			return new(net.Dialer).DialContext(ctx, network, addr)
		}

		if err := dial(t, to, f.addr()).(workload.Warmer).Warm(t.Context()); err != nil || dials != wantDials {
			t.Errorf("third party %q: %d connections before the first request, want %d: %v", thirdParty, dials, wantDials, err)
		}
	}
}

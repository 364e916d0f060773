package zookeeper

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

const testKey = "k7"

func newTestCluster(prefer, reads string, nodes ...*fakeNode) workload.Cluster {
	to := workload.Cluster{Routing: prefer, Options: map[string]string{optionReads: reads}}
	for i, n := range nodes {
		to.Endpoints = append(to.Endpoints, workload.Endpoint{Node: "n" + string(rune('1'+i)), Addr: n.addr()})
	}
	return to
}

func newCaller(t *testing.T, to workload.Cluster) client.Caller {
	t.Helper()
	c, err := NewDialer().New(to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func call(t *testing.T, c client.Caller, addr string, req history.Request) client.Attempt {
	t.Helper()
	return c.Call(t.Context(), addr, time.Now().Add(time.Minute), req)
}

func stringPtr(s string) *string { return &s }

func equalPtr(a, b *string) bool { return (a == nil) == (b == nil) && (a == nil || *a == *b) }

func TestKeyValueOperationsReturnExpectedResults(t *testing.T) {
	for _, reads := range []string{readsSync, readsLocal} {
		n := newEnsemble().startNode(t, "standalone")
		c := newCaller(t, newTestCluster("any", reads, n))
		for i, step := range []struct {
			req     history.Request
			found   *string
			swapped bool
		}{
			{req: history.Request{Kind: history.Get}},
			{req: history.Request{Kind: history.CAS, Expect: "a", Value: "b"}},
			{req: history.Request{Kind: history.Delete}},
			{req: history.Request{Kind: history.Append, Value: "a"}},
			{req: history.Request{Kind: history.Append, Value: "+b"}},
			{req: history.Request{Kind: history.Get}, found: stringPtr("a+b")},
			{req: history.Request{Kind: history.CAS, Expect: "a", Value: "c"}, found: stringPtr("a+b")},
			{req: history.Request{Kind: history.CAS, Expect: "a+b", Value: "c"}, found: stringPtr("a+b"), swapped: true},
			{req: history.Request{Kind: history.Put, Value: ""}},
			{req: history.Request{Kind: history.Get}, found: stringPtr("")},
			{req: history.Request{Kind: history.Delete, Value: "gone"}},
			{req: history.Request{Kind: history.Get}, found: stringPtr("gone")},
			{req: history.Request{Kind: history.Delete}},
			{req: history.Request{Kind: history.Get}},
			{req: history.Request{Kind: history.Append, Value: "again"}},
			{req: history.Request{Kind: history.Get}, found: stringPtr("again")},
		} {
			step.req.Key = testKey
			a := call(t, c, n.addr(), step.req)
			if a.Result != client.Answered || a.Reply.Outcome != history.OK || a.Reply.Swapped != step.swapped ||
				!equalPtr(a.Reply.Found, step.found) {
				t.Errorf("reads %s, step %d %s: %+v", reads, i, step.req.Kind, a)
			}
		}
	}
}

// If a request gets no reply, the outcome is unknown only if that request could have changed the key.
func TestOnlyUnansweredWritesHaveUnknownOutcome(t *testing.T) {
	path := znodePath(testKey)
	for _, tt := range []struct {
		kind   history.Kind
		exists bool   // whether the key starts with the value "old"
		silent string // the request at which the node closes the connection without a reply
		want   client.Result
		asked  string
	}{
		{history.Get, true, "get " + path, client.NotApplied, "sync get"},
		{history.Get, true, "sync " + path, client.NotApplied, "sync"},
		{history.Put, true, "set " + path, client.OutcomeUnknown, "set"},
		{history.Put, false, "create " + path, client.OutcomeUnknown, "set create"},
		{history.Put, false, "create " + parentPath, client.NotApplied, "set create create"},
		{history.Delete, true, "set " + path, client.OutcomeUnknown, "set"},
		{history.Append, true, "get " + path, client.NotApplied, "get"},
		{history.Append, true, "set " + path, client.OutcomeUnknown, "get set"},
		{history.Append, false, "create " + path, client.OutcomeUnknown, "get create"},
		{history.CAS, true, "get " + path, client.NotApplied, "get"},
		{history.CAS, true, "set " + path, client.OutcomeUnknown, "get set"},
	} {
		e := newEnsemble()
		if tt.silent != "create "+parentPath {
			e.znodes[parentPath] = znode{}
		}
		if tt.exists {
			e.znodes[path] = znode{data: stringPtr("old")}
		}
		e.intercept = func(request string) (replyCode, bool, bool) { return 0, request == tt.silent, false }
		n := e.startNode(t, "standalone")
		a := call(t, newCaller(t, newTestCluster("any", readsSync, n)), n.addr(),
			history.Request{Kind: tt.kind, Key: testKey, Expect: "old", Value: "new"})
		var asked []string
		for _, r := range e.requests() {
			word, _, _ := strings.Cut(r, " ")
			asked = append(asked, word)
		}
		if a.Result != tt.want || !a.Broken || a.Err == nil || strings.Join(asked, " ") != tt.asked {
			t.Errorf("%s, no answer to %s: %+v after %v", tt.kind, tt.silent, a, asked)
		}
	}
}

func TestErrorCodeDeterminesWhetherWriteMayHaveApplied(t *testing.T) {
	for _, tt := range []struct {
		code replyCode
		want client.Result
	}{
		{-1, client.OutcomeUnknown},   // system error
		{-2, client.OutcomeUnknown},   // runtime inconsistency
		{-4, client.OutcomeUnknown},   // connection loss
		{-5, client.OutcomeUnknown},   // marshalling error, which can also occur after the write
		{-7, client.OutcomeUnknown},   // operation timeout
		{-122, client.OutcomeUnknown}, // request timeout
		{-999, client.OutcomeUnknown}, // an unknown code
		{-8, client.Refused},
		{-102, client.Refused},
		{-125, client.Refused},
		{-112, client.NotApplied},
		{-119, client.NotApplied},
		{-127, client.NotApplied},
	} {
		e := newEnsemble()
		e.intercept = func(string) (replyCode, bool, bool) { return tt.code, false, true }
		n := e.startNode(t, "standalone")
		a := call(t, newCaller(t, newTestCluster("any", readsSync, n)), n.addr(),
			history.Request{Kind: history.Put, Key: testKey, Value: "v"})
		if a.Result != tt.want || a.Err == nil || a.Broken {
			t.Errorf("error %d: %+v, want %v", tt.code, a, tt.want)
		}
	}
}

func TestAppendAndCompareAndSwapRetryAfterConcurrentWrite(t *testing.T) {
	for _, kind := range []history.Kind{history.Append, history.CAS} {
		e := newEnsemble()
		e.znodes[parentPath], e.znodes[znodePath(testKey)] = znode{}, znode{data: stringPtr("old")}
		sets := 0
		e.intercept = func(request string) (replyCode, bool, bool) {
			if strings.HasPrefix(request, "set ") {
				if sets++; sets == 1 {
					// Simulate another client that rewrote the same value.
					e.znodes[znodePath(testKey)] = znode{data: stringPtr("old"), version: 5}
				}
			}
			return 0, false, false
		}
		n := e.startNode(t, "standalone")
		a := call(t, newCaller(t, newTestCluster("any", readsLocal, n)), n.addr(),
			history.Request{Kind: kind, Key: testKey, Expect: "old", Value: "+new"})
		if now := e.znodes[znodePath(testKey)]; a.Result != client.Answered || now.version != 6 || sets != 2 {
			t.Errorf("%s: %+v after %d tries, version %d", kind, a, sets, now.version)
		}
	}
}

// After a node dies, the client resumes its session on the next node. It gets a new session only if the old one has
// expired.
func TestSessionSurvivesNodeFailure(t *testing.T) {
	e := newEnsemble()
	n1, n2 := e.startNode(t, "follower"), e.startNode(t, "follower")
	c, err := NewDialer().Dial(t.Context(), newTestCluster("any", readsSync, n1, n2))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	do := func(kind history.Kind, node string, sessions int) {
		t.Helper()
		rep := c.Do(t.Context(), history.Request{Kind: kind, Key: testKey, Value: "v"})
		if rep.Outcome != history.OK || rep.Node != node || len(e.sessions) != sessions {
			t.Errorf("%+v, %d sessions; want %s and %d", rep, len(e.sessions), node, sessions)
		}
	}
	do(history.Put, "n1", 1)
	n1.kill()
	do(history.Get, "n2", 1)
	e.mu.Lock()
	e.sessions[1] = false
	e.mu.Unlock()
	n2.mu.Lock()
	for _, conn := range n2.conns {
		conn.Close()
	}
	n2.mu.Unlock()
	do(history.Get, "n2", 2)
}

func TestClientsFindTheLeader(t *testing.T) {
	e := newEnsemble()
	nodes := []*fakeNode{e.startNode(t, "follower"), e.startNode(t, "follower"), e.startNode(t, "leader")}
	c, err := NewDialer().Dial(t.Context(), newTestCluster("leader", readsSync, nodes...))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	put := func() string {
		return c.Do(t.Context(), history.Request{Kind: history.Put, Key: testKey, Value: "v"}).Node
	}
	if node := put(); node != "n3" {
		t.Errorf("the first put went to %q, the leader is n3", node)
	}
	nodes[2].kill()
	nodes[1].mu.Lock()
	nodes[1].mode = "leader"
	nodes[1].mu.Unlock()
	for range 3 { // The first put may be lost with the old leader.
		if put() == "n2" {
			return
		}
	}
	t.Error("no put went to the new leader n2")
}

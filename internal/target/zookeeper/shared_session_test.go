package zookeeper

import (
	"fmt"
	"sync"
	"testing"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

func newClusterForExtraClients(node *fakeNode) workload.Cluster {
	to := newTestCluster("n1", "", node)
	to.Extra, to.Shared = true, &workload.SharedState{}
	return to
}

func TestExtraClientsShareOneSessionAndGetTheirOwnReplies(t *testing.T) {
	e := newEnsemble()
	node := e.startNode(t, "leader")
	to := newClusterForExtraClients(node)

	var clients sync.WaitGroup
	for i := range 50 {
		c, key := newCaller(t, to), fmt.Sprint("k", i)
		clients.Go(func() {
			put := call(t, c, node.addr(), history.Request{Kind: history.Put, Key: key, Value: key})
			get := call(t, c, node.addr(), history.Request{Kind: history.Get, Key: key})
			if put.Err != nil || !equalPtr(get.Reply.Found, &key) {
				t.Errorf("%s: put %+v, get %+v", key, put, get)
			}
		})
	}
	clients.Wait()

	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.sessions) != 1 {
		t.Errorf("%d sessions, want 1", len(e.sessions))
	}
}

func TestSharedSessionResendsNothingAndResumesAfterADisconnect(t *testing.T) {
	e := newEnsemble()
	requests := 0
	e.intercept = func(string) (_ replyCode, silent, ok bool) {
		requests++
		return 0, requests == 1, requests == 1
	}
	node := e.startNode(t, "leader")
	c := newCaller(t, newClusterForExtraClients(node))
	put := history.Request{Kind: history.Put, Key: "k", Value: "v"}

	if a := call(t, c, node.addr(), put); a.Result != client.OutcomeUnknown || len(e.requests()) != 1 {
		t.Errorf("unanswered put: %+v after the requests %v", a, e.requests())
	}
	a := call(t, c, node.addr(), put)

	e.mu.Lock()
	defer e.mu.Unlock()
	if a.Err != nil || len(e.sessions) != 1 {
		t.Errorf("next put: %+v, with %d sessions", a, len(e.sessions))
	}
}

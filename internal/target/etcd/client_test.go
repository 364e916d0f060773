package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// etcdBinary is the test requirement that etcd 3.5 or later is built or installed.
var etcdBinary = needs.Need{Name: "etcd", External: true, Probe: func() error {
	path, version, err := Recipe.Find("")
	if err != nil {
		return err
	}
	return needs.CheckMinVersion(path, version, "3.5")
}}

// An etcdProcess is an etcd process that the test starts on the loopback interface.
type etcdProcess struct {
	workload.Endpoint
	peer string
	cmd  *exec.Cmd
	log  bytes.Buffer
}

// startMembers starts a cluster and waits until it serves.
func startMembers(t *testing.T, count int) []*etcdProcess {
	t.Helper()
	needs.Host(t, etcdBinary)
	path, version, err := Recipe.Find("")
	if err != nil {
		t.Fatal(err)
	}
	t.Log("etcd", version)
	all := make([]*etcdProcess, count)
	var cluster []string
	for i := range all {
		all[i] = &etcdProcess{
			Endpoint: workload.Endpoint{Node: fmt.Sprint("n", i+1), Addr: targettest.ReserveAddr(t)},
			peer:     "http://" + targettest.ReserveAddr(t),
		}
		cluster = append(cluster, all[i].Node+"="+all[i].peer)
	}
	for _, m := range all {
		clients := "http://" + m.Addr
		m.cmd = exec.CommandContext(t.Context(), path, "--name", m.Node, "--data-dir",
			filepath.Join(t.TempDir(), "etcd"), "--log-level", "error",
			"--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", m.peer,
			"--initial-advertise-peer-urls", m.peer,
			"--initial-cluster", strings.Join(cluster, ","))
		m.cmd.Stderr = &m.log
		if err := m.cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = m.cmd.Process.Kill()
			_ = m.cmd.Wait()
			if t.Failed() {
				t.Logf("%s: %s", m.Node, &m.log)
			}
		})
	}
	for _, m := range all {
		c := newClient(t, m.Node, nil, all...)
		if r := doWithTimeout(t, c, 30*time.Second,
			history.Request{Kind: history.Get, Key: "ready"}); r.Outcome != history.OK {
			t.Fatalf("%s does not serve: %v", m.Node, r.Err)
		}
	}
	return all
}

func newClient(t *testing.T, prefer string, options map[string]string, members ...*etcdProcess) workload.Client {
	t.Helper()
	to := workload.Cluster{Routing: prefer, Options: options}
	for _, m := range members {
		to.Endpoints = append(to.Endpoints, m.Endpoint)
	}
	c, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func doWithTimeout(t *testing.T, c workload.Client, timeout time.Duration, req history.Request) history.Reply {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	return c.Do(ctx, req)
}

func TestExternalKeyValueOperationsReturnExpectedResults(t *testing.T) {
	members := startMembers(t, 1)
	text := func(s string) *string { return &s }
	const get, put, cas, add, del = history.Get, history.Put, history.CAS, history.Append, history.Delete
	for _, reads := range []string{linearizable, serializable} {
		t.Run(reads, func(t *testing.T) {
			c := newClient(t, "leader", map[string]string{optionReads: reads}, members...)
			key := "key-" + reads
			for _, step := range []struct {
				req     history.Request
				found   *string
				swapped bool
			}{
				{req: history.Request{Kind: get}},
				// An absent key does not match the empty string.
				{req: history.Request{Kind: cas, Expect: "", Value: "x"}},
				{req: history.Request{Kind: add, Value: "a"}},
				{req: history.Request{Kind: add, Value: "+b"}},
				{req: history.Request{Kind: get}, found: text("a+b")},
				{req: history.Request{Kind: put, Value: "c"}},
				{req: history.Request{Kind: cas, Expect: "a+b", Value: "d"}, found: text("c")},
				{req: history.Request{Kind: cas, Expect: "c", Value: "d"}, found: text("c"), swapped: true},
				{req: history.Request{Kind: get}, found: text("d")},
				{req: history.Request{Kind: del, Value: "tombstone"}},
				{req: history.Request{Kind: get}, found: text("tombstone")},
				{req: history.Request{Kind: del}},
				{req: history.Request{Kind: get}},
				{req: history.Request{Kind: put, Value: ""}},
				{req: history.Request{Kind: get}, found: text("")},
			} {
				step.req.Key = key
				r := doWithTimeout(t, c, time.Minute, step.req)
				same := (r.Found == nil) == (step.found == nil) && (r.Found == nil || *r.Found == *step.found)
				if r.Outcome != history.OK || r.Node != "n1" || !same || r.Swapped != step.swapped {
					t.Fatalf("%+v: %+v (%v), want %v and swapped %v", step.req, r, r.Err, step.found, step.swapped)
				}
			}
		})
	}
}

// Each of the concurrent appends must appear exactly once in the final value.
func TestExternalTxnThatReadsACompactedRevisionIsAborted(t *testing.T) {
	c := newClient(t, "leader", nil, startMembers(t, 1)...)
	do := func(req history.Request) history.Reply { return doWithTimeout(t, c, time.Minute, req) }
	txn := func(value string) history.Reply {
		q := catalog.Query{Delete: "k/a", ReadBack: 1}
		return do(history.Request{Kind: catalog.Txn, Key: "k", Value: value, Data: q.Data()})
	}
	if r := txn("before"); r.Outcome != history.OK {
		t.Fatalf("txn before the compaction: %+v", r)
	}
	if r := do(history.Request{Kind: catalog.Compact}); r.Outcome != history.OK {
		t.Fatalf("compact: %+v", r)
	}
	if r := txn("after"); r.Outcome != history.Fail || !errors.Is(r.Err, history.ErrAborted) {
		t.Errorf("txn after the compaction: %+v, want it aborted", r)
	}
	if r := do(history.Request{Kind: history.Get, Key: "k"}); r.Found == nil || *r.Found != "before" {
		t.Errorf("get: %+v, want the value from before the compaction", r)
	}
}

func TestLimitedRoleNeedsAUserOtherThanRoot(t *testing.T) {
	for _, tt := range []struct {
		role  string
		auth  *plan.Auth
		valid bool
	}{
		{"", nil, true},
		{readWriteRole, &plan.Auth{User: "app", Password: "x"}, true},
		{readWriteRole, nil, false},
		{readWriteRole, &plan.Auth{Password: "x"}, false},
		{readWriteRole, &plan.Auth{User: rootUser, Password: "x"}, false},
	} {
		if errs := checkAuth(map[string]string{optionRole: tt.role}, tt.auth); (errs == nil) != tt.valid {
			t.Errorf("role %q, auth %+v: %v", tt.role, tt.auth, errs)
		}
	}
}

func TestExternalConcurrentAppendsEachApplyOnce(t *testing.T) {
	members := startMembers(t, 1)
	const clients, opsPerClient = 4, 10
	var wg sync.WaitGroup
	for i := range clients {
		c := newClient(t, "any", nil, members...)
		wg.Go(func() {
			for j := range opsPerClient {
				if r := doWithTimeout(t, c, 10*time.Second,
					history.Request{Kind: history.Append, Key: "k", Value: fmt.Sprintf("+%d.%d", i, j)}); r.Outcome != history.OK {
					t.Errorf("client %d: %v", i, r.Err)
				}
			}
		})
	}
	wg.Wait()
	r := doWithTimeout(t, newClient(t, "any", nil, members...), time.Minute,
		history.Request{Kind: history.Get, Key: "k"})
	if r.Found == nil {
		t.Fatal(r.Err)
	}
	for i := range clients {
		for j := range opsPerClient {
			if n := strings.Count(*r.Found+"+", fmt.Sprintf("+%d.%d+", i, j)); n != 1 {
				t.Errorf("%d.%d is there %d times", i, j, n)
			}
		}
	}
}

func TestPutFailsDefinitelyWhenConnectionIsRefused(t *testing.T) {
	down := workload.Endpoint{Node: "n1", Addr: targettest.ReserveAddr(t)}
	c := newClient(t, "leader", nil, &etcdProcess{Endpoint: down})
	r := doWithTimeout(t, c, time.Second, history.Request{Kind: history.Put, Key: "k", Value: "v"})
	if r.Outcome != history.Fail || r.Err == nil || !strings.Contains(r.Err.Error(), "refused") {
		t.Errorf("a put to nobody: %s, %v; want that it certainly failed", r.Outcome, r.Err)
	}
}

// A paused server accepts a request without replying, so the write may or may not be applied.
func TestExternalPutToPausedServerHasUnknownOutcome(t *testing.T) {
	members := startMembers(t, 1)
	c := newClient(t, "leader", nil, members...)
	if r := doWithTimeout(t, c, time.Minute,
		history.Request{Kind: history.Put, Key: "k", Value: "v"}); r.Outcome != history.OK {
		t.Fatal(r.Err)
	}
	needs.Supported(t, pauseProcess(members[0].cmd.Process))
	r := doWithTimeout(t, c, time.Second, history.Request{Kind: history.Put, Key: "k", Value: "w"})
	if r.Outcome != history.Unknown {
		t.Errorf("a put to a process that stands: %s, %v; want unknown", r.Outcome, r.Err)
	}
}

func TestExternalClientsFollowTheLeader(t *testing.T) {
	members := startMembers(t, 3)
	c := newClient(t, "leader", nil, members...)
	servingNode := func() string {
		r := doWithTimeout(t, c, time.Minute, history.Request{Kind: history.Put, Key: "k", Value: "v"})
		if r.Outcome != history.OK {
			t.Fatalf("put: %v", r.Err)
		}
		return r.Node
	}
	leader := func() (name string, st *pb.StatusResponse, cc *conn) {
		for _, m := range members {
			cc, err := newConn(loginFor(nil, m.Addr, ""), nil, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cc.Close() })
			if st, err := pb.NewMaintenanceClient(cc.ClientConn).Status(t.Context(), &pb.StatusRequest{}); err == nil &&
				st.GetLeader() == st.GetHeader().GetMemberId() {
				return m.Node, st, cc
			}
		}
		t.Fatal("nobody leads")
		return "", nil, nil
	}
	oldLeader, st, cc := leader()
	if got := servingNode(); got != oldLeader {
		t.Errorf("the first request went to %s, and %s leads", got, oldLeader)
	}
	list, err := pb.NewClusterClient(cc.ClientConn).MemberList(t.Context(), &pb.MemberListRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.GetMembers() {
		if m.GetID() != st.GetLeader() {
			if _, err := pb.NewMaintenanceClient(cc.ClientConn).MoveLeader(t.Context(),
				&pb.MoveLeaderRequest{TargetID: m.GetID()}); err != nil {
				t.Fatal(err)
			}
			break
		}
	}
	newLeader, _, _ := leader()
	began := time.Now()
	for newLeader != oldLeader && servingNode() != newLeader {
		if took := time.Since(began); took > 30*time.Second {
			t.Fatalf("after %v the client is not at %s, which leads instead of %s", took, newLeader, oldLeader)
		}
	}
	if newLeader == oldLeader {
		t.Fatal("the leader did not change")
	}
	t.Logf("from %s to %s within %v", oldLeader, newLeader, time.Since(began))
}

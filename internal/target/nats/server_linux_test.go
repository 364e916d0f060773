package nats

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
	"brownout/internal/target/targettest"
	"brownout/internal/workload/catalog"
)

var _ interface {
	cluster.Target
	cluster.Pinger
	cluster.Speaker
	cluster.Installed
	cluster.Furnished
	cluster.Configured
} = (*Server)(nil)

var natsBinary = needs.Need{Name: "nats", External: true, Probe: func() error {
	path, version, err := Recipe.Find("")
	if err != nil {
		return err
	}
	return needs.CheckMinVersion(path, version, "2.15")
}}

func TestInvalidSettingsAreRejected(t *testing.T) {
	for _, tt := range []struct {
		config map[string]string
		nodes  int
		want   string
	}{
		{map[string]string{"sync_interval": "often"}, 3, "neither always nor a duration"},
		{map[string]string{"reads": "nearest"}, 3, "reads"},
		{nil, 7, "at most 5 replicas"},
	} {
		if _, err := Open(plan.Target{Config: tt.config, Nodes: tt.nodes}, ""); err == nil ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: %v, want %q", tt.config, err, tt.want)
		}
	}
}

func TestConfigFileContainsSettingsAndPeerAddresses(t *testing.T) {
	s := &Server{Installed: kind.Installed{Config: map[string]string{settingSync: syncAlways, settingConf: "max_payload: 8MB"}}}
	n := cluster.NewNode(t.TempDir(), 1, 3)
	text := string(s.configFileContents(n, s.Config))
	for _, part := range []string{"server_name: n2\n", `sync_interval: "always"`, `["nats://10.77.0.1:6222", "nats://10.77.0.3:6222"]`, "max_payload: 8MB\n"} {
		if !strings.Contains(text, part) {
			t.Errorf("no %s in\n%s", part, text)
		}
	}
	if alone := string(s.configFileContents(cluster.NewNode(t.TempDir(), 0, 1), s.Config)); strings.Contains(alone,
		"cluster {") {
		t.Errorf("a cluster of one:\n%s", alone)
	}
}

func TestNodeStatusIsParsedFromRaftState(t *testing.T) {
	const form = `{"$G":{"S-R3F-x":{"id":"b","state":%q,"leader":%q,"term":3,"applied":9,"peers":{"a":{"name":"n1"},"c":{"name":"n3"}}}}}`
	for _, tt := range []struct {
		state, leader string
		want          cluster.Status
	}{
		{"LEADER", "b", cluster.Status{Role: "leader", Leader: "n2", Ready: true}},
		{"FOLLOWER", "c", cluster.Status{Role: "follower", Leader: "n3", Ready: true}},
		{"FOLLOWER", "", cluster.Status{Role: "follower"}},
		{"CANDIDATE", "", cluster.Status{Role: "candidate"}},
	} {
		g, err := parseBucketGroup(fmt.Appendf(nil, form, tt.state, tt.leader))
		st := g.status("n2")
		if err != nil || st.Role != tt.want.Role || st.Leader != tt.want.Leader || st.Ready != tt.want.Ready ||
			st.Term != 3 || st.Applied != 9 {
			t.Errorf("%s: %+v, %v, want %+v", tt.state, st, err, tt.want)
		}
	}
	if _, err := parseBucketGroup([]byte(`{"$G":{}}`)); err == nil {
		t.Error("a bucket without a group")
	}
}

// TestExternalKeyValueOperationsWorkAcrossLeaderFailure runs each kind of operation, and then writes and reads after
// the leader is killed.
func TestExternalKeyValueOperationsWorkAcrossLeaderFailure(t *testing.T) {
	needs.Host(t, needs.Root, natsBinary)
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	target, err := Open(plan.Target{Nodes: 3}, "")
	if err != nil {
		t.Fatal(err)
	}
	c := targettest.StartCluster(t, target, cluster.Config{})
	to := targettest.ClientConfig(c)
	client := dial(t, to)
	want := func(req history.Request, found *string, swapped bool) {
		t.Helper()
		rep := doWithTimeout(t, client, 10*time.Second, req)
		if rep.Outcome != history.OK || rep.Swapped != swapped || (rep.Found == nil) != (found == nil) ||
			(found != nil && *found != *rep.Found) {
			t.Errorf("%s: %+v", req.Kind, rep)
		}
	}
	want(getRequest, nil, false)
	want(casRequest, nil, false)
	want(putRequest, nil, false)
	want(getRequest, stringPtr("v"), false)
	want(history.Request{Kind: history.CAS, Key: "k", Expect: "other", Value: "w"}, stringPtr("v"), false)
	want(casRequest, stringPtr("v"), true)
	want(appendRequest, nil, false)
	want(getRequest, stringPtr("w+a1"), false)
	want(history.Request{Kind: history.Delete, Key: "k", Value: "x"}, nil, false)
	want(getRequest, stringPtr("x"), false)
	want(history.Request{Kind: history.Delete, Key: "k"}, nil, false)
	want(getRequest, nil, false)
	want(appendRequest, nil, false)
	want(getRequest, stringPtr("+a1"), false)

	leader, _ := c.Node(c.Leaders()[0])
	if rep := doWithTimeout(t, client, 10*time.Second, getRequest); rep.Node != leader.Name() {
		t.Errorf("the client is connected to %s, and %s leads", rep.Node, leader.Name())
	}
	if err := leader.Kill(ctx, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	// The first attempt may go to the dead leader and have an unknown outcome.
	for rep := (history.Reply{}); rep.Outcome != history.OK; {
		if ctx.Err() != nil {
			t.Fatalf("after the leader's end: %+v", rep)
		}
		rep = doWithTimeout(t, client, 20*time.Second, putRequest)
	}
	direct := to
	direct.Options = map[string]string{settingReads: readsFromAnyReplica}
	if rep := doWithTimeout(t, dial(t, direct), 10*time.Second,
		history.Request{Kind: history.Get, Key: "none"}); rep.Outcome != history.OK || rep.Found != nil {
		t.Errorf("a direct get of nothing: %+v", rep)
	}
	if rep := doWithTimeout(t, dial(t, direct), 10*time.Second, getRequest); rep.Outcome != history.OK ||
		rep.Found == nil {
		t.Errorf("a direct get: %+v", rep)
	}
}

func TestExternalPublishedMessagesAreConsumedInOrder(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, natsBinary)
	target, err := Open(plan.Target{Nodes: 3}, "")
	if err != nil {
		t.Fatal(err)
	}
	target.(*Server).ServeWorkload(catalog.Stream)
	targettest.CheckStreams(t, dial(t, targettest.ClientConfig(targettest.StartCluster(t, target, cluster.Config{}))))
}

func TestExternalQueueRedeliversUnacknowledgedMessages(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, natsBinary)
	target, err := Open(plan.Target{Nodes: 1}, "")
	if err != nil {
		t.Fatal(err)
	}
	target.(*Server).ServeWorkload(catalog.Queue)
	to := targettest.ClientConfig(targettest.StartCluster(t, target, cluster.Config{Nodes: 1}))
	targettest.CheckQueues(t, dial(t, to), dial(t, to))
}

func TestMain(m *testing.M) {
	needs.DefaultTier()
	targettest.Main(m, Kind.Name, NewDialer())
}

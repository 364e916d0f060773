package redis

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/kind"
	"brownout/internal/target/resp"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
)

var _ interface {
	cluster.Target
	cluster.Pinger
	cluster.Speaker
	cluster.Installed
	cluster.Furnished
	cluster.Configured
	cluster.Metered
} = (*Server)(nil)

// needServerVariant returns the test requirement that f's server is installed.
func needServerVariant(f serverVariant) needs.Need {
	return needs.Need{Name: f.kind.Name, External: true, Probe: func() error {
		_, _, err := f.findBinary()
		return err
	}}
}

func TestFindBinaryExplainsWhyServerIsUnusable(t *testing.T) {
	for _, tt := range []struct {
		f    serverVariant
		want string
	}{
		{serverVariant{program: "redis-server-of-nobody", installCommand: "apt-get install it"}, "redis-server-of-nobody is not installed: apt-get install it"},
		{serverVariant{program: "false"}, "does not run on this host"},
		{serverVariant{program: "true"}, "printed no version"},
	} {
		if _, _, err := tt.f.findBinary(); !errors.Is(err, errors.ErrUnsupported) ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.f.program, err, tt.want)
		}
	}
}

func TestSettingsAppearInConfigFiles(t *testing.T) {
	s := &Server{Installed: kind.Installed{Config: map[string]string{
		settingFsync: "always", settingMinReplicas: "1", settingReplicaLag: "2s", settingDownAfter: "300ms",
		settingFailoverTimeout: "3s", settingConf: "hz 50\nmaxmemory 10mb",
	}}}
	n := cluster.NewNode(t.TempDir(), 1, 3)
	files := s.Command(n).Files
	for file, lines := range map[string][]string{
		"run/settings.conf":     {"appendfsync always", "min-replicas-to-write 1", "min-replicas-max-lag 2", "hz 50", "maxmemory 10mb"},
		"run/first/server.conf": {"replicaof 10.77.0.1 6379"},
		"run/first/sentinel.conf": {
			"sentinel monitor brownout 10.77.0.1 6379 2", "sentinel failover-timeout brownout 3000",
			"sentinel known-replica brownout 10.77.0.3 6379", "sentinel known-sentinel brownout 10.77.0.3 26379 " +
				sentinelID(n.Peers()[2]),
		},
	} {
		for _, line := range lines {
			if !strings.Contains(string(files[file]), line+"\n") {
				t.Errorf("%s lacks %q:\n%s", file, line, files[file])
			}
		}
	}
	if first := files["run/first/server.conf"]; strings.Contains(string(s.Command(n.Peers()[0]).Files["run/first/server.conf"]), "replicaof") {
		t.Errorf("the first node follows somebody: %s", first)
	}
}

func TestInvalidSettingsAreRejected(t *testing.T) {
	for _, tt := range []struct {
		config map[string]string
		want   string
	}{
		{map[string]string{"appendfsync": "sometimes"}, "appendfsync"},
		{map[string]string{"min_replicas_max_lag": "1500ms", "min_replicas_to_write": "1"}, "whole seconds"},
		{map[string]string{"speed": "high"}, "unknown setting"},
	} {
		if _, err := Open(plan.Target{Kind: Kind.Name, Config: tt.config}, ""); err == nil ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: %v, want %q", tt.config, err, tt.want)
		}
	}
}

func arrayReply(s ...string) resp.Reply {
	r := resp.Reply{Kind: '*'}
	for _, w := range s {
		e := resp.Reply{Kind: '$', Text: w}
		if n, err := strconv.ParseInt(w, 10, 64); err == nil {
			e.N = n
		}
		r.List = append(r.List, e)
	}
	return r
}

func TestStatusCombinesServerAndSentinelReplies(t *testing.T) {
	n := cluster.NewNode(t.TempDir(), 1, 3) // this node has the address 10.77.0.2
	pong := resp.Reply{Kind: '+', Text: "PONG"}
	epoch := arrayReply("name", "brownout", "ip", "10.77.0.1", "config-epoch", "4")
	for _, tt := range []struct {
		name         string
		role, leader resp.Reply
		want         cluster.Status
	}{
		{"a primary", arrayReply("master", "70"), arrayReply("10.77.0.2", "6379"), cluster.Status{Role: "leader", Leader: "n2", Ready: true}},
		{"a primary that its Sentinel does not confirm", arrayReply("master", "70"), arrayReply("10.77.0.1", "6379"), cluster.Status{Role: "candidate", Leader: "n1"}},
		{"a replica", arrayReply("slave", "10.77.0.1", "6379", "connected", "60"), arrayReply("10.77.0.1", "6379"), cluster.Status{Role: "follower", Leader: "n1", Ready: true}},
		{"a replica that is still syncing", arrayReply("slave", "10.77.0.1", "6379", "sync", "-1"), arrayReply("10.77.0.1", "6379"), cluster.Status{Role: "follower", Leader: "n1"}},
		{"a replica of an old primary", arrayReply("slave", "10.77.0.1", "6379", "connected", "60"), arrayReply("10.77.0.3", "6379"), cluster.Status{Role: "follower", Leader: "n3"}},
	} {
		tt.want.Node, tt.want.Term = "n2", 4
		st, err := statusFromReplies(n, pong, tt.role, tt.leader, epoch)
		if err != nil || st.Node != tt.want.Node || st.Role != tt.want.Role || st.Leader != tt.want.Leader ||
			st.Ready != tt.want.Ready || st.Term != 4 {
			t.Errorf("%s: %+v, %v, want %+v", tt.name, st, err, tt.want)
		}
	}
	if _, err := statusFromReplies(n, resp.Reply{Kind: '-', Text: "LOADING"}, arrayReply("master", "7"),
		arrayReply("10.77.0.2", "6379"), epoch); err == nil {
		t.Error("a server that loads its data is ready")
	}
}

// startServer starts a server of the variant f on this host and returns its address.
func startServer(t *testing.T, f serverVariant, args ...string) string {
	t.Helper()
	addr := targettest.ReserveAddr(t)
	_, port, _ := net.SplitHostPort(addr)
	cmd := exec.Command(f.program,
		append([]string{"--port", port, "--bind", "127.0.0.1", "--dir", t.TempDir(), "--save", ""}, args...)...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil {
			conn.Close()
			return addr
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s does not listen: %v", f.program, err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestExternalKeyValueOperationsReturnExpectedResults(t *testing.T) {
	for _, f := range serverVariants {
		t.Run(f.kind.Name, func(t *testing.T) {
			needs.Host(t, needServerVariant(f))
			addr := startServer(t, f)
			c := dial(t, workload.Cluster{}, addr)
			want := func(req history.Request, found *string, swapped bool) {
				t.Helper()
				rep := doWithTimeout(t, c, 10*time.Second, req)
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
			want(history.Request{Kind: history.Append, Key: "k", Value: "+a1"}, nil, false)
			want(getRequest, stringPtr("w+a1"), false)
			want(history.Request{Kind: history.Delete, Key: "k", Value: "x"}, nil, false)
			want(getRequest, stringPtr("x"), false)
			want(history.Request{Kind: history.Delete, Key: "k"}, nil, false)
			want(getRequest, nil, false)

			alone := dial(t, workload.Cluster{Options: map[string]string{optWait: "1", optWaitTimeout: "10ms"}}, addr)
			if rep := doWithTimeout(t, alone, 10*time.Second, putRequest); rep.Outcome != history.Unknown ||
				!strings.Contains(rep.Err.Error(), "0 of 1 replicas") {
				t.Errorf("a write that no replica has: %+v", rep)
			}

			// A replica rejects writes, including a compare-and-set that would not swap. Its primary is unreachable.
			replica := startServer(t, f, "--replicaof", "127.0.0.1 1")
			for _, req := range []history.Request{putRequest, casRequest} {
				expectRefused(t, replica, req, "READONLY")
			}
			strict := startServer(t, f, "--min-replicas-to-write", "1")
			expectRefused(t, strict, putRequest, "NOREPLICAS")
		})
	}
}

// expectRefused fails the test unless the server at addr rejects req with an error that contains word. It makes a
// single attempt, because a client would retry until its deadline.
func expectRefused(t *testing.T, addr string, req history.Request, word string) {
	t.Helper()
	c, err := newCaller(workload.Cluster{Endpoints: []workload.Endpoint{{Node: "n1", Addr: addr}}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	got := c.Call(t.Context(), addr, time.Now().Add(time.Minute), req)
	isNotApplied := got.Result == client.NotApplied || got.Result == client.Redirected
	if !isNotApplied || !strings.Contains(got.Err.Error(), word) {
		t.Errorf("%s: %+v, want %s", req.Kind, got, word)
	}
}

func TestExternalDefaultValuesAreReportedForOmittedRedisSettings(t *testing.T) {
	needs.Host(t, needServerVariant(serverVariants[Kind.Name]))
	target, err := Open(plan.Target{Kind: Kind.Name, Config: map[string]string{"wait": "1"}}, "")
	if err != nil {
		t.Fatal(err)
	}
	s := target.(*Server)
	config, _, err := s.Settings()
	if err != nil || config["wait"] != "1" || config["appendfsync"] != "everysec" || config["reads"] != "primary" {
		t.Errorf("settings %v, %v", config, err)
	}
	if _, version := s.Program(); version == "" || kind.DurationSetting(config, "down_after") != time.Second {
		t.Errorf("version %q, %v", version, config)
	}
}

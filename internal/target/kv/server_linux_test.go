package kv

import (
	"context"
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/run/runtest"
	"brownout/internal/target/client"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
	"brownout/kvserver"
)

var (
	_ interface {
		cluster.Target
		cluster.Pinger
		cluster.Administered
		cluster.Metered
		cluster.Configured
		cluster.Caching
		cluster.Sharded
		cluster.Replicated
	} = (*Server)(nil)
	_ workload.Dialer = (*client.Dialer)(nil)
)

func TestEveryNodeIsStartedWithAValidConfigFile(t *testing.T) {
	target, err := New(map[string]string{"log": "bolt", "heartbeat": "500ms", "max_batch": "64"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		n := cluster.NewNode(t.TempDir(), i, 3)
		cmd := target.Command(n)
		if got := strings.Join(cmd.Argv, " "); got != "/bin/brownout kvserver --config /run/kv.json" {
			t.Errorf("argv = %s", got)
		}
		c, err := kvserver.ParseConfig(cmd.Files["run/kv.json"])
		if err != nil {
			t.Fatalf("%s: %v\n%s", n.Name(), err, cmd.Files["run/kv.json"])
		}
		if c.ID != n.Name() || len(c.Peers) != 3 || c.Log != "bolt" || c.MaxBatch != 64 || c.Kick != (i == 0) ||
			time.Duration(c.Heartbeat) != 500*time.Millisecond ||
			!strings.HasPrefix(c.Client, n.IP4().String()+":6379") {
			t.Errorf("%s: %+v", n.Name(), c)
		}
	}
}

func TestNodesAreConfiguredToWriteThroughToCache(t *testing.T) {
	kv, err := New(map[string]string{"lock": "global"})
	if err != nil {
		t.Fatal(err)
	}
	if err := kv.Through(map[string]string{"timeout": "50ms", "retries": "2", "on_error": "ignore"}); err != nil {
		t.Fatal(err)
	}
	n := cluster.NewNode(t.TempDir(), 1, 3)
	config := func(n *cluster.Node) kvserver.Config {
		c, err := kvserver.ParseConfig(kv.Command(n).Files["run/kv.json"])
		if err != nil {
			t.Fatalf("%s: %v", n.Name(), err)
		}
		return c
	}
	cache := cluster.NewCache(t.TempDir(), n.Peers())
	d := config(n).Downstream
	if d == nil || d.Addr != cache.IP4().String()+":6379" || d.Retries != 2 || d.OnError != "ignore" ||
		time.Duration(d.Timeout) != 50*time.Millisecond {
		t.Errorf("downstream of a node: %+v", d)
	}
	if c := config(cache); c.ID != "cache" || c.Downstream != nil || len(c.Peers) != 1 || c.Log != "memory" ||
		!strings.HasPrefix(c.Client, d.Addr) || c.Stages != "" {
		t.Errorf("the cache: %+v", c)
	}
	for _, tt := range []struct {
		settings map[string]string
		want     string
	}{
		{map[string]string{"addr": "10.0.0.1:1"}, "is set by brownout"},
		{map[string]string{"mode": "later"}, "not one of sync, async"},
		{map[string]string{"colour": "red"}, `unknown field "colour"`},
	} {
		if err := kv.Through(tt.settings); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: %v, want %q", tt.settings, err, tt.want)
		}
	}
}

func TestConstructorReportsAllInvalidSettings(t *testing.T) {
	_, err := New(map[string]string{"log": "wall", "peers": "none", "speed": "high", "heartbeat": "1"})
	if err == nil {
		t.Fatal("no error")
	}
	for _, word := range []string{"peers: is set by brownout", `log: "wall"`, "speed", "heartbeat"} {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("error does not name %q: %v", word, err)
		}
	}
}

// startSingleNodeServer runs a single-node kvserver in this process.
func startSingleNodeServer(t testing.TB) (addr, admin string) {
	t.Helper()
	dir := t.TempDir()
	c := kvserver.Config{
		ID: "n1", Dir: filepath.Join(dir, "data"), Admin: filepath.Join(dir, "admin.sock"),
		Client: targettest.ReserveAddr(t), Raft: targettest.ReserveAddr(t), Kick: true, LogLevel: "off",
	}
	c.Peers = []kvserver.Peer{{ID: "n1", Raft: c.Raft, Client: c.Client}}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := kvserver.Run(ctx, c, io.Discard); err != nil && ctx.Err() == nil {
			t.Errorf("kvserver: %v", err)
		}
	})
	t.Cleanup(func() { cancel(); wg.Wait() })
	return c.Client, c.Admin
}

// This test runs the real client against the real server, and then checks the server's metrics.
func TestRealServerExecutesOperationsAndReportsMetrics(t *testing.T) {
	addr, admin := startSingleNodeServer(t)
	c, err := NewDialer().Dial(t.Context(),
		workload.Cluster{Endpoints: []workload.Endpoint{{Node: "n1", Addr: addr}}, Routing: "leader"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	want := func(req history.Request, found *string, swapped bool) {
		t.Helper()
		rep := doWithTimeout(t, c, 20*time.Second, req)
		if rep.Outcome != history.OK || rep.Swapped != swapped || (rep.Found == nil) != (found == nil) ||
			(found != nil && *found != *rep.Found) {
			t.Errorf("%s: %+v", req.Kind, rep)
		}
	}
	want(putRequest, nil, false)
	want(history.Request{Kind: history.Get, Key: "k"}, stringPtr("v"), false)
	want(history.Request{Kind: history.CAS, Key: "k", Expect: "other", Value: "w"}, stringPtr("v"), false)
	want(history.Request{Kind: history.CAS, Key: "k", Expect: "v", Value: "w"}, stringPtr("v"), true)
	want(history.Request{Kind: history.Append, Key: "k", Value: "+a1"}, nil, false)
	want(history.Request{Kind: history.Get, Key: "k"}, stringPtr("w+a1"), false)
	want(history.Request{Kind: history.Delete, Key: "k"}, nil, false)
	want(history.Request{Kind: history.Get, Key: "k"}, nil, false)
	want(history.Request{Kind: history.CAS, Key: "k", Expect: "v", Value: "w"}, nil, false)

	target, err := New(nil)
	if err != nil {
		t.Fatal(err)
	}
	var st kvserver.Status
	if err := adminGet(t.Context(), admin, "/status", &st); err != nil || st.Role != "leader" || !st.Readable {
		t.Errorf("status = %+v, %v", st, err)
	}
	m, err := target.metrics(t.Context(), admin)
	if err != nil {
		t.Fatal(err)
	}
	var inBuckets, minNS, maxNS float64
	for name, n := range m {
		if lo, hi, ok := run.ParseFsyncBucketName(name); ok {
			inBuckets += n
			minNS += n * float64(lo)
			maxNS += n * float64(hi)
		}
	}
	if n, ns, _ := target.Syncs(m); n == 0 || n != inBuckets || ns < minNS || ns > maxNS {
		t.Errorf("%v fsyncs took %v ns, but the buckets have %v that took %v to %v", n, ns, inBuckets, minNS, maxNS)
	}
	for _, name := range []string{"commands", "heap_bytes", "goroutines", "raft_applied_index", "raft_term", "raft_role", "gc_pause_count", "store_bytes"} {
		if v, ok := m[name]; !ok || (v <= 0 && name != "gc_pause_count") {
			b, _ := json.Marshal(m)
			t.Errorf("metric %s = %v in %s", name, v, b)
		}
	}
	if _, err := target.metrics(t.Context(), admin+"x"); err == nil {
		t.Error("metrics of nobody: no error")
	}
}

func TestReportedMetricsMatchDeclaredMetricNames(t *testing.T) {
	stats := map[string]string{
		"state": "Leader", "term": "2", "commit_index": "7", "applied_index": "7", "last_log_index": "8",
		"fsm_pending": "0", "last_contact": "0",
	}
	runtest.CheckMetricNames(t, run.RuntimeSource, flattenMetrics(kvserver.Metrics{
		Downstream: &kvserver.DownstreamMetrics{}, Raft: stats,
		Shards: []kvserver.ShardMetrics{{Raft: stats}, {Raft: stats}},
	}))
}

func BenchmarkMetrics(b *testing.B) {
	_, admin := startSingleNodeServer(b)
	target, err := New(nil)
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, err := target.metrics(b.Context(), admin); err != nil {
			b.Fatal(err)
		}
	}
}

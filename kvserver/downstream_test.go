package kvserver

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/kvserver/internal/resp"
)

// A fakeCache is a downstream cache that records the commands it receives and replies as replyTo specifies: "" is a
// normal success, "…" is no reply at all, and any other string is sent as it is.
type fakeCache struct {
	ln      net.Listener
	replyTo func(n int) string // returns the reply to the nth command, counted from 0

	mu       sync.Mutex
	received []string
}

func newFakeCache(t *testing.T, replyTo func(n int) string) *fakeCache {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeCache{ln: ln, replyTo: replyTo}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var conns []net.Conn
	wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			conns = append(conns, conn)
			mu.Unlock()
			wg.Go(func() { f.serve(conn) })
		}
	})
	t.Cleanup(func() {
		ln.Close()
		mu.Lock()
		for _, c := range conns {
			c.Close()
		}
		mu.Unlock()
		wg.Wait()
	})
	return f
}

func (f *fakeCache) serve(conn net.Conn) {
	in := resp.NewReader(conn)
	for in.Fill() == nil {
		for {
			args, err := in.Next()
			if err != nil || args == nil {
				break
			}
			var words []string
			for _, a := range args {
				words = append(words, string(a))
			}
			f.mu.Lock()
			n := len(f.received)
			f.received = append(f.received, strings.Join(words, " "))
			f.mu.Unlock()
			switch answer := f.replyTo(n); answer {
			case "…":
			case "":
				io.WriteString(conn, map[string]string{"SET": "+OK\r\n", "DEL": ":1\r\n"}[words[0]])
			default:
				io.WriteString(conn, answer)
			}
		}
	}
}

func (f *fakeCache) receivedCommands() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.received, "; ")
}

// startClusterWithCache starts one node that writes through to f.
func startClusterWithCache(t *testing.T, f *fakeCache, d Downstream, tune func(*Config)) *testCluster {
	t.Helper()
	d.Addr = f.ln.Addr().String()
	return startCluster(t, 1, func(c *Config) {
		c.Log, c.Downstream = "memory", &d
		if tune != nil {
			tune(c)
		}
	}, nil)
}

// TestWritesReachDownstreamCacheBeforeClientGetsReply checks that the cache receives exactly the new values of the
// changed keys, in order, before the client gets its reply.
func TestWritesReachDownstreamCacheBeforeClientGetsReply(t *testing.T) {
	f := newFakeCache(t, func(int) string { return "" })
	k := startClusterWithCache(t, f, Downstream{}, nil)
	c := k.dial(0)
	c.mustReply("(integer) 0", "SESSION", "s")
	for _, tt := range []struct {
		want      string   // the reply to the client
		wantCache string   // the commands that the cache receives
		do        []string // the client's command
	}{
		{"OK", "SET a 1", []string{"SET", "a", "1"}},
		{"(integer) 2", "SET a 12", []string{"APPEND", "a", "2"}},
		{`[(integer) 1 "12"]`, "SET a 3", []string{"CAS", "a", "12", "3"}},
		{`[(integer) 0 "3"]`, "", []string{"CAS", "a", "12", "4"}},
		{"(nil)", "", []string{"SET", "a", "5", "NX"}},
		{"OK", "SET b 6; SET c 7", []string{"MSET", "b", "6", "c", "7"}},
		{"(integer) 1", "DEL b; DEL x", []string{"DEL", "b", "x"}},
		{`"3"`, "", []string{"GET", "a"}},
		{"OK", "SET d 8", []string{"ONCE", "s", "1", "SET", "d", "8"}},
	} {
		before := f.receivedCommands()
		c.mustReply(tt.want, tt.do...)
		if got := strings.TrimPrefix(strings.TrimPrefix(f.receivedCommands(), before), "; "); got != tt.wantCache {
			t.Errorf("after %v the cache has heard %q, want %q", tt.do, got, tt.wantCache)
		}
	}
	var m Metrics
	k.callAdmin(0, "GET", "/metrics", "", &m)
	if d := m.Downstream; d == nil || d.Writes != 8 || d.Failed+d.Dropped+d.Retried != 0 || d.Queued != 0 ||
		d.Wait.Count != 6 {
		t.Errorf("%+v", d)
	}
}

// TestSlowOrFailingDownstreamCacheDelaysOrFailsClientWrites checks how long a client waits and which reply it gets, for
// each behaviour of the cache and each downstream setting.
func TestSlowOrFailingDownstreamCacheDelaysOrFailsClientWrites(t *testing.T) {
	t.Parallel()
	const slow = 60 * time.Millisecond
	refuse := func(int) string { return "-ERR out of order\r\n" }
	never := func(int) string { return "…" }
	replySlowly := func(int) string { time.Sleep(slow); return "" } // a cache that replies slowly
	second := func(n int) string {
		if n == 0 {
			return "-ERR not yet\r\n"
		}
		return ""
	}
	for _, tt := range []struct {
		name        string
		replyTo     func(int) string
		d           Downstream
		tune        func(*Config)
		want        string // expected prefix of the reply to the client's write
		minLatency  time.Duration
		retried     uint64
		failed      uint64
		replySlowly uint64 // expected number of attempts that time out
	}{
		{"slow", replySlowly, Downstream{}, nil, "OK", slow, 0, 0, 0},
		{"slow cache in async mode", replySlowly, Downstream{Mode: "async"}, nil, "OK", 0, 0, 0, 0},
		{"cache returns an error", refuse, Downstream{}, nil, "(error) UNKNOWN downstream 127.0.0.1:", 0, 0, 1, 0},
		{"cache returns an error that is ignored", refuse, Downstream{OnError: "ignore"}, nil, "OK", 0, 0, 1, 0},
		{"cache returns an error on every retry", refuse, Downstream{Retries: 3, Backoff: Duration(5 * time.Millisecond)}, nil, "(error) UNKNOWN downstream", 35 * time.Millisecond, 3, 1, 0},
		{"cache succeeds on the second attempt", second, Downstream{Retries: 3, Backoff: Duration(time.Millisecond)}, nil, "OK", 0, 1, 0, 0},
		{"cache hangs", never, Downstream{Timeout: Duration(40 * time.Millisecond), Retries: 1, Backoff: Duration(time.Millisecond)}, nil, "(error) UNKNOWN downstream", 80 * time.Millisecond, 1, 1, 2},
		{"cache hangs past the client command timeout", never, Downstream{Timeout: Duration(time.Minute)}, func(c *Config) { c.Timeout = Duration(time.Second) }, "(error) UNKNOWN downstream", time.Second, 0, 0, 0},
		{"cache hangs in async mode", never, Downstream{Timeout: Duration(time.Minute), Mode: "async"}, nil, "OK", 0, 0, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.d.Timeout == 0 {
				tt.d.Timeout = Duration(testTimeout)
			}
			k := startClusterWithCache(t, newFakeCache(t, tt.replyTo), tt.d, tt.tune)
			c := k.dial(0)
			start := time.Now()
			got := c.do("SET", "a", "1")
			took := time.Since(start)
			if !strings.HasPrefix(got, tt.want) || took < tt.minLatency {
				t.Errorf("%s after %v, want %s after at least %v", got, took, tt.want, tt.minLatency)
			}
			c.mustReply(`"1"`, "GET", "a") // the write is applied, regardless of the cache's reply
			var m Metrics
			eventually(t, "end of the delivery", func() bool {
				k.callAdmin(0, "GET", "/metrics", "", &m)
				return m.Downstream.Failed == tt.failed && m.Downstream.Retried == tt.retried &&
					m.Downstream.Late == tt.replySlowly
			})
		})
	}
}

// TestWritesAreAppliedWhileDownstreamCacheIsBlocked checks that writes are applied while the cache is blocked, that
// their updates then share pipelines, and that updates are dropped when the queue is full.
func TestWritesAreAppliedWhileDownstreamCacheIsBlocked(t *testing.T) {
	const clients = 40
	applied := make(chan struct{})
	f := newFakeCache(t, func(n int) string {
		if n == 0 {
			<-applied // block the cache's reply to its first command; later commands queue behind it
		}
		return ""
	})
	k := startClusterWithCache(t, f, Downstream{Timeout: Duration(5 * time.Second)}, nil)
	var wg sync.WaitGroup
	for i := range clients {
		c := k.dial(0)
		wg.Go(func() { c.mustReply("OK", "SET", fmt.Sprint("k", i), "v") })
	}
	reader := k.dial(0)
	for i := range clients {
		eventually(t, "applied write", func() bool { return reader.do("GET", fmt.Sprint("k", i)) == `"v"` })
	}
	close(applied)
	wg.Wait()
	var m Metrics
	k.callAdmin(0, "GET", "/metrics", "", &m)
	if m.Downstream.Writes != clients || (m.Downstream.Took.Count >= m.Downstream.Wait.Count && m.Entries > 3) {
		t.Errorf("%d entries, %+v", m.Entries, m.Downstream)
	}

	hung := startClusterWithCache(t, newFakeCache(t, func(int) string { return "…" }),
		Downstream{Timeout: Duration(time.Minute), OnError: "ignore"}, func(c *Config) { c.MaxQueue = 4 })
	first := hung.dial(0)
	if _, err := first.conn.Write(appendCommand(nil, "MSET", "a", "1", "b", "2", "c", "3")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "writes that wait",
		func() bool { return hung.nodes[0].srv.groups[0].writes.cacheWriter.queueLength() == 3 })
	hung.dial(0).mustReply("OK", "MSET", "d", "1", "e", "2")
	if n := hung.nodes[0].srv.downstreamStats.dropped.Load(); n != 2 {
		t.Errorf("%d commands dropped, want 2", n)
	}
	hung.stop(0) // stop the node while a cache update is in flight
	if got, err := first.readReply(); err != nil ||
		!strings.HasPrefix(got, "(error) UNKNOWN server shut down before downstream") {
		t.Errorf("%s, %v", got, err)
	}
}

func TestConfigRejectsInvalidDownstreamCacheSettings(t *testing.T) {
	for _, tt := range []struct{ d, want string }{
		{`{"addr":"10.0.0.9:6379"}`, ""},
		{`{"addr":"10.0.0.9"}`, "downstream.addr"},
		{`{"addr":"10.0.0.9:1","timeout":"1us"}`, "downstream.timeout"},
		{`{"addr":"10.0.0.9:1","retries":-1}`, "downstream.retries"},
		{`{"addr":"10.0.0.9:1","backoff":"-1s"}`, "downstream.backoff"},
		{`{"addr":"10.0.0.9:1","on_error":"panic"}`, `"panic" is not one of fail, ignore`},
		{`{"addr":"10.0.0.9:1","mode":"later"}`, `"later" is not one of sync, async`},
		{`{"addr":"10.0.0.9:1","tiemout":"1s"}`, `unknown field "tiemout"`},
	} {
		c, err := ParseConfig([]byte(strings.Replace(validConfigJSON, "{", `{"downstream":`+tt.d+",", 1)))
		switch {
		case tt.want == "" && (err != nil || c.Downstream.Mode != "sync" || c.Downstream.OnError != "fail" ||
			c.Downstream.Timeout == 0):
			t.Errorf("%s: %v, %+v", tt.d, err, c.Downstream)
		case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)):
			t.Errorf("%s: %v, want %q", tt.d, err, tt.want)
		}
	}
}

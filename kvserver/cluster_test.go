package kvserver

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// testTimeout is how long a test waits for something that should happen soon.
const testTimeout = 20 * time.Second

// clusterCounter numbers the test clusters, so that each cluster gets its own loopback addresses (127.x.y.n).
var clusterCounter atomic.Uint32

// A testCluster runs nodes, inside the test process or as processes of their own.
type testCluster struct {
	tb        testing.TB
	configs   []Config
	nodes     []*testNode
	procs     []*exec.Cmd                       // used instead of nodes if the nodes run as processes
	wrapStore func(raft.LogStore) raft.LogStore // if not nil, wraps each node's log store
	disks     []testDisk                        // one disk per node; if not nil, it replaces wrapStore
}

type testNode struct {
	srv  *server
	stop context.CancelFunc
	done chan error
}

// startCluster starts n nodes in this process and waits for a leader that can serve reads.
func startCluster(
	tb testing.TB, n int, tune func(*Config), wrapTransport func(id string, l peerTransport) peerTransport,
) *testCluster {
	tb.Helper()
	return startClusterWithStore(tb, n, tune, wrapTransport, nil)
}

// startClusterWithStore is like startCluster, but wraps each node's log store with store.
func startClusterWithStore(
	tb testing.TB, n int, tune func(*Config), wrapTransport func(string, peerTransport) peerTransport, store func(raft.LogStore) raft.LogStore,
) *testCluster {
	tb.Helper()
	k := &testCluster{tb: tb, configs: newTestConfigs(tb, n, tune), nodes: make([]*testNode, n), wrapStore: store}
	return k.startAll(wrapTransport)
}

func (tc *testCluster) startAll(wrapTransport func(string, peerTransport) peerTransport) *testCluster {
	tc.tb.Helper()
	tc.tb.Cleanup(func() {
		for i := range tc.nodes {
			tc.stop(i)
		}
	})
	for i := range tc.configs {
		tc.start(i, wrapTransport)
	}
	tc.waitForLeader()
	return tc
}

func newTestConfigs(tb testing.TB, n int, tune func(*Config)) []Config {
	dir := tb.TempDir()
	net := fmt.Sprintf("127.%d.%d", 64+os.Getpid()%128, clusterCounter.Add(1)%256)
	var peers []Peer
	for i := range n {
		ip := fmt.Sprintf("%s.%d", net, i+1)
		peers = append(peers, Peer{ID: fmt.Sprintf("n%d", i+1), Raft: ip + ":7000", Client: ip + ":6379"})
	}
	var conf []Config
	for i, p := range peers {
		c := Config{
			ID: p.ID, Dir: filepath.Join(dir, p.ID), Client: p.Client, Raft: p.Raft, Peers: peers, Kick: i == 0,
			Admin: filepath.Join(dir, p.ID+".sock"), LogLevel: "error", SegmentBytes: 4 << 20,
		}
		if testing.Verbose() && os.Getenv("KVSERVER_LOG") != "" {
			c.LogLevel = os.Getenv("KVSERVER_LOG")
		}
		if tune != nil {
			tune(&c)
		}
		conf = append(conf, c)
	}
	return conf
}

// setRaftTimeouts sets how long a follower waits for its leader, a candidate for votes, and a leader for its quorum.
func setRaftTimeouts(c *Config, timeout time.Duration) {
	c.Heartbeat, c.Election, c.Lease = Duration(timeout), Duration(timeout), Duration(timeout)
}

// disableTimeouts makes the timeouts outlast a test. The leader then changes only if the test asks for it, even if the
// leader is isolated or the host stalls.
func disableTimeouts(c *Config) {
	setRaftTimeouts(c, testTimeout)
	c.Timeout = Duration(testTimeout)
}

// configureStableLeader is like disableTimeouts, and also keeps the log in memory.
func configureStableLeader(c *Config) {
	disableTimeouts(c)
	c.Log = "memory"
}

func (tc *testCluster) start(i int, wrapTransport func(id string, l peerTransport) peerTransport) {
	tc.tb.Helper()
	c, err := tc.configs[i].withDefaults()
	if err != nil {
		tc.tb.Fatal(err)
	}
	hooks := testHooks{wrapStore: tc.wrapStore}
	if tc.disks != nil {
		hooks.wrapStore = func(s raft.LogStore) raft.LogStore { return delayedLog{s, &tc.disks[i]} }
	}
	if wrapTransport != nil {
		hooks.wrapTransport = func(l peerTransport) peerTransport { return wrapTransport(c.ID, l) }
	}
	var logTo io.Writer = io.Discard
	if os.Getenv("KVSERVER_LOG") != "" {
		logTo = os.Stderr
	}
	s, err := openServer(c, logTo, hooks)
	if err != nil {
		tc.tb.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	n := &testNode{srv: s, stop: stop, done: make(chan error, 1)}
	go func() { n.done <- s.run(ctx) }()
	tc.nodes[i] = n
}

// stop stops node i as SIGTERM would.
func (tc *testCluster) stop(i int) {
	n := tc.nodes[i]
	if n == nil {
		return
	}
	n.stop()
	select {
	case err := <-n.done:
		if err != nil {
			tc.tb.Errorf("%s: %v", tc.configs[i].ID, err)
		}
	case <-time.After(testTimeout):
		tc.tb.Errorf("%s did not stop", tc.configs[i].ID)
	}
	tc.nodes[i] = nil
}

// waitForLeader waits until a node that is not listed in except is the leader and can serve reads. It returns that
// node's index.
func (tc *testCluster) waitForLeader(except ...int) int {
	tc.tb.Helper()
	skip := map[int]bool{}
	for _, i := range except {
		skip[i] = true
	}
	found := -1
	eventually(tc.tb, "a leader", func() bool {
		for i, n := range tc.nodes {
			if n != nil && !skip[i] && n.srv.status().Readable {
				found = i
			}
		}
		return found >= 0
	})
	return found
}

// electAfterRestart has a restarted cluster elect a leader without waiting for a timeout, and returns its index. Node i
// must have the latest log entry.
func (tc *testCluster) electAfterRestart(i int) int {
	tc.tb.Helper()
	if err := tc.nodes[i].srv.groups[0].startElection(); err != nil {
		tc.tb.Fatal(err)
	}
	return tc.waitForLeader()
}

func (tc *testCluster) dial(i int) *testClient {
	return dialClient(tc.tb, tc.configs[i].Peers[i].Client)
}

// callAdmin calls the admin endpoint of node i.
func (tc *testCluster) callAdmin(i int, method, path, body string, out any) (status int) {
	tc.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	resp, err := tc.sendAdminRequest(ctx, i, method, path, body)
	if err != nil {
		tc.tb.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		tc.tb.Fatalf("%s %s: %v", method, path, err)
	}
	return resp.StatusCode
}

func (tc *testCluster) sendAdminRequest(ctx context.Context, i int, method, path, body string) (*http.Response, error) {
	cl := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", tc.configs[i].Admin)
		},
	}}
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	return cl.Do(req)
}

// eventually polls holds until it returns true, and fails the test after testTimeout. what describes the awaited
// condition.
func eventually(tb testing.TB, what string, holds func() bool) {
	tb.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(testTimeout); time.Now().Before(end); <-tick.C {
		if holds() {
			return
		}
	}
	tb.Fatalf("no %s within %v", what, testTimeout)
}

// A testClient is a Redis protocol client that shares no code with the server.
type testClient struct {
	tb   testing.TB
	conn net.Conn
	r    *bufio.Reader
}

func dialClient(tb testing.TB, addr string) *testClient {
	tb.Helper()
	conn, err := net.DialTimeout("tcp", addr, testTimeout)
	if err != nil {
		tb.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(3 * testTimeout))
	tb.Cleanup(func() { conn.Close() })
	return &testClient{tb, conn, bufio.NewReader(conn)}
}

func appendCommand(b []byte, words ...string) []byte {
	b = fmt.Appendf(b, "*%d\r\n", len(words))
	for _, w := range words {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b
}

// do sends one command and returns its reply in a short form of redis-cli's output, such as OK, (nil), (integer) 3,
// "text", [a b] or (error) ERR.
func (c *testClient) do(words ...string) string {
	c.tb.Helper()
	return c.pipeline(words)[0]
}

func (c *testClient) pipeline(commands ...[]string) []string {
	c.tb.Helper()
	var b []byte
	for _, w := range commands {
		b = appendCommand(b, w...)
	}
	if _, err := c.conn.Write(b); err != nil {
		c.tb.Fatalf("%q: %v", commands, err)
	}
	var replies []string
	for range commands {
		r, err := c.readReply()
		if err != nil {
			c.tb.Fatalf("%q: %v", commands, err)
		}
		replies = append(replies, r)
	}
	return replies
}

func (c *testClient) readReply() (string, error) {
	line, err := c.r.ReadString('\n')
	if err != nil {
		return "", err
	}
	line = strings.TrimSuffix(line, "\r\n")
	n, _ := strconv.Atoi(line[1:])
	switch line[0] {
	case '+':
		return line[1:], nil
	case '-':
		return "(error) " + line[1:], nil
	case ':':
		return "(integer) " + line[1:], nil
	case '$':
		if n < 0 {
			return "(nil)", nil
		}
		buf := make([]byte, n+2)
		if _, err := io.ReadFull(c.r, buf); err != nil {
			return "", err
		}
		return strconv.Quote(string(buf[:n])), nil
	case '*':
		var all []string
		for range n {
			e, err := c.readReply()
			if err != nil {
				return "", err
			}
			all = append(all, e)
		}
		return "[" + strings.Join(all, " ") + "]", nil
	}
	return "", fmt.Errorf("reply begins with %q", line)
}

// mustReply sends a command and fails the test unless the reply is want.
func (c *testClient) mustReply(want string, words ...string) {
	c.tb.Helper()
	if got := c.do(words...); got != want {
		c.tb.Fatalf("%q = %s, want %s", words, bytes.TrimSpace([]byte(got)), want)
	}
}

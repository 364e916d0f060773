package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"brownout/kvserver"
	"brownout/kvserver/kvload"
)

// errNotInstalled means that a system is not installed on this machine.
var errNotInstalled = errors.New("not installed")

var benchValue = strings.Repeat("v", valueSize)

func benchKey(i int64) string { return "key:" + strconv.FormatInt(i*7919%numKeys, 10) }

// A respSystem is a system that speaks RESP, the Redis protocol.
type respSystem struct {
	n          *network
	systemName string
	procs      []int
	findLeader func(ctx context.Context) (addr string, err error)
}

func (s *respSystem) name() string { return s.systemName }
func (s *respSystem) pids() []int  { return s.procs }

func (s *respSystem) runLoad(ctx context.Context, p benchCase, warm, d time.Duration) (kvload.Result, error) {
	addr, err := s.findLeader(ctx)
	if err != nil {
		return kvload.Result{}, err
	}
	n := min(p.clients, maxConns)
	if p.connPerClient {
		n = p.clients
	}
	conns, err := kvload.Dial(n, func() (net.Conn, error) { return s.n.dial(ctx, addr) })
	if err != nil {
		return kvload.Result{}, err
	}
	defer kvload.Close(conns)
	spec := kvload.Spec{
		Conns: conns, Clients: p.clients, Warm: warm, Time: d, Want: "+OK",
		Command: func(b []byte, i int64) []byte { return kvload.Append(b, "SET", benchKey(i), benchValue) },
	}
	if p.isRead {
		spec.Want = "$" + strconv.Itoa(valueSize)
		spec.Command = func(b []byte, i int64) []byte { return kvload.Append(b, "GET", benchKey(i)) }
	}
	return kvload.Run(spec)
}

// preloadKeys writes a value to every key of the benchmark.
func (s *respSystem) preloadKeys(ctx context.Context) error {
	addr, err := s.findLeader(ctx)
	if err != nil {
		return err
	}
	conn, err := s.n.dial(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = kvload.Run(kvload.Spec{
		Conns: []net.Conn{conn}, Clients: 64, Count: numKeys, Want: "+OK",
		Command: func(b []byte, i int64) []byte { return kvload.Append(b, "SET", benchKey(i), benchValue) },
	})
	return err
}

// command sends one command and returns the first line of the reply.
func (s *respSystem) command(ctx context.Context, addr string, args ...string) (string, error) {
	conn, err := s.n.dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := conn.Write(kvload.Append(nil, args...)); err != nil {
		return "", err
	}
	b := make([]byte, 4096)
	n, err := conn.Read(b)
	line, _, _ := strings.Cut(string(b[:n]), "\r\n")
	return line, err
}

// A kvserverVariant is one of the kvserver clusters that are compared.
type kvserverVariant struct {
	name, binary string
	portOffset   int // added to the default ports
	maxInFlight  int // 0 for the default
}

func (v kvserverVariant) starter(n *network, dir string) func(context.Context) (system, error) {
	return func(ctx context.Context) (system, error) { return v.start(ctx, n, dir) }
}

func (v kvserverVariant) start(ctx context.Context, n *network, dir string) (system, error) {
	binary, err := filepath.Abs(v.binary)
	if err != nil {
		return nil, err
	}
	s := &respSystem{n: n, systemName: v.name}
	var peers []kvserver.Peer
	for i, a := range n.addrs {
		peers = append(peers, kvserver.Peer{
			ID: fmt.Sprint("n", i+1), Raft: fmt.Sprint(a, ":", 7000+v.portOffset),
			Client: fmt.Sprint(a, ":", 6379+v.portOffset),
		})
	}
	for i, p := range peers {
		home := filepath.Join(dir, v.name, p.ID)
		config, err := json.Marshal(kvserver.Config{
			ID: p.ID, Dir: filepath.Join(home, "data"), Client: p.Client, Raft: p.Raft, Peers: peers, Kick: i == 0,
			LogLevel: "warn", MaxInFlight: v.maxInFlight,
		})
		if err != nil {
			return nil, err
		}
		if err := os.MkdirAll(home, 0o755); err != nil {
			return nil, err
		}
		file := filepath.Join(home, "config.json")
		if err := os.WriteFile(file, config, 0o644); err != nil {
			return nil, err
		}
		pid, err := n.start(i, home, binary, "brownout", "kvserver", "--config", file)
		if err != nil {
			return nil, err
		}
		s.procs = append(s.procs, pid)
	}
	at := peers[0].Client
	s.findLeader = func(ctx context.Context) (string, error) {
		err := retryUntilSuccess(ctx, "find brownout's leader", func() error {
			line, err := s.command(ctx, at, "EXISTS", "x")
			if f := strings.Fields(line); len(f) == 3 && f[0] == "-MOVED" { // MOVED slot host:port
				at = f[2]
			}
			if err == nil && !strings.HasPrefix(line, ":") {
				err = errors.New(line)
			}
			return err
		})
		return at, err
	}
	return s, s.preloadKeys(ctx)
}

func startRedis(ctx context.Context, n *network, dir string) (system, error) {
	// Debian's redis-tools package also contains the server, under the name redis-check-rdb.
	binary, err := exec.LookPath("redis-server")
	if err != nil {
		if binary, err = exec.LookPath("redis-check-rdb"); err != nil {
			return nil, fmt.Errorf("redis: %w (apt install redis-server)", errNotInstalled)
		}
	}
	addr := n.addrs[0].String()
	home := filepath.Join(dir, "redis")
	pid, err := n.start(0, home, binary, "redis-server", "--port", "6390", "--bind", addr, "--dir", home,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "", "--protected-mode", "no")
	if err != nil {
		return nil, err
	}
	s := &respSystem{n: n, systemName: "redis", procs: []int{pid}}
	s.findLeader = func(ctx context.Context) (string, error) {
		return addr + ":6390", retryUntilSuccess(ctx, "wait for redis", func() error {
			line, err := s.command(ctx, addr+":6390", "PING")
			if err == nil && line != "+PONG" {
				err = errors.New(line)
			}
			return err
		})
	}
	return s, s.preloadKeys(ctx)
}

// An etcdSystem is an etcd cluster, which receives its load through etcd's own client library.
type etcdSystem struct {
	n     *network
	procs []int
	addrs []string
}

func (e *etcdSystem) name() string { return "etcd" }
func (e *etcdSystem) pids() []int  { return e.procs }

func startEtcd(ctx context.Context, n *network, dir string) (system, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	e := &etcdSystem{n: n}
	var members []string
	for i, a := range n.addrs {
		members = append(members, fmt.Sprintf("n%d=http://%s:2380", i+1, a))
	}
	for i, a := range n.addrs {
		name := fmt.Sprint("n", i+1)
		home := filepath.Join(dir, "etcd", name)
		client := fmt.Sprintf("http://%s:2379", a)
		pid, err := n.start(i, home, self, "etcd", "--name", name, "--data-dir", filepath.Join(home, "data"),
			"--log-level", "error",
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", fmt.Sprintf("http://%s:2380", a), "--initial-advertise-peer-urls",
			fmt.Sprintf("http://%s:2380", a),
			"--initial-cluster", strings.Join(members, ","), "--initial-cluster-state", "new")
		if err != nil {
			return nil, err
		}
		e.procs = append(e.procs, pid)
		e.addrs = append(e.addrs, a.String()+":2379")
	}
	// Write all keys, with few enough concurrent requests that etcd refuses none.
	return e, retryUntilSuccess(ctx, "wait for etcd", func() error {
		fillCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		clients, err := e.connectToLeader(fillCtx, maxConns)
		if err != nil {
			return err
		}
		defer closeClients(clients)
		var next atomic.Int64
		var wg sync.WaitGroup
		errs := make([]error, 64)
		for w := range errs {
			wg.Go(func() {
				for i := next.Add(1) - 1; i < numKeys && errs[w] == nil; i = next.Add(1) - 1 {
					_, errs[w] = clients[w%len(clients)].Put(fillCtx, benchKey(i), benchValue)
				}
			})
		}
		wg.Wait()
		return errors.Join(errs...)
	})
}

// connectToLeader returns n clients that are connected to the leader.
func (e *etcdSystem) connectToLeader(ctx context.Context, n int) (all []*clientv3.Client, err error) {
	at := ""
	for _, a := range e.addrs {
		c, err := e.newClient(a)
		if err != nil {
			return nil, err
		}
		st, err := c.Status(ctx, a)
		c.Close()
		if err == nil && st.Leader == st.Header.MemberId {
			at = a
		}
	}
	if at == "" {
		return nil, errors.New("no leader")
	}
	for range n {
		c, err := e.newClient(at)
		if err != nil {
			closeClients(all)
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

func (e *etcdSystem) newClient(addr string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: []string{addr}, DialTimeout: 5 * time.Second,
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return e.n.dial(ctx, addr) })},
	})
}

func closeClients(all []*clientv3.Client) {
	for _, c := range all {
		c.Close()
	}
}

func (e *etcdSystem) runLoad(ctx context.Context, p benchCase, warm, d time.Duration) (kvload.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, warm+d+20*time.Second)
	defer cancel()
	clients, err := e.connectToLeader(ctx, min(p.clients, maxConns))
	if err != nil {
		return kvload.Result{}, err
	}
	defer closeClients(clients)
	var next atomic.Int64
	var wg sync.WaitGroup
	took := make([][]time.Duration, p.clients)
	errs := make([]error, p.clients)
	from := time.Now().Add(warm)
	to := from.Add(d)
	for w := range p.clients {
		wg.Go(func() {
			c := clients[w%len(clients)]
			for {
				start := time.Now()
				if start.After(to) {
					return
				}
				var err error
				if k := benchKey(next.Add(1) - 1); p.isRead {
					var got *clientv3.GetResponse
					if got, err = c.Get(ctx, k); err == nil && len(got.Kvs) != 1 {
						err = fmt.Errorf("%s has %d values", k, len(got.Kvs))
					}
				} else {
					_, err = c.Put(ctx, k, benchValue)
				}
				if err != nil {
					errs[w] = err
					return
				}
				if now := time.Now(); !now.Before(from) && now.Before(to) {
					took[w] = append(took[w], now.Sub(start))
				}
			}
		})
	}
	wg.Wait()
	return kvload.NewResult(d, took...), errors.Join(errs...)
}

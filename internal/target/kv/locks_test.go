package kv

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/workload"
	"brownout/kvserver"
)

// TestLiveServerIsLinearizableInEveryLockingMode runs concurrent clients against three nodes in each lock mode, with
// frequent snapshots, and checks the history.
func TestLiveServerIsLinearizableInEveryLockingMode(t *testing.T) {
	t.Parallel()
	for i, mode := range []string{"global", "rw", "sharded", "lockfree-read"} {
		t.Run(mode, func(t *testing.T) {
			net := fmt.Sprintf("127.%d.%d", 32+os.Getpid()%32, 1+i)
			var peers []kvserver.Peer
			var endpoints []workload.Endpoint
			for n := range 3 {
				ip := fmt.Sprintf("%s.%d", net, n+1)
				peers = append(peers, kvserver.Peer{ID: fmt.Sprint("n", n+1), Raft: ip + ":7000", Client: ip + ":6379"})
				endpoints = append(endpoints, workload.Endpoint{Node: peers[n].ID, Addr: peers[n].Client})
			}
			ctx, stop := context.WithCancel(t.Context())
			dir := t.TempDir()
			var nodes sync.WaitGroup
			defer nodes.Wait()
			defer stop()
			for n, p := range peers {
				c := kvserver.Config{
					ID: p.ID, Log: "memory", Client: p.Client, Raft: p.Raft, Peers: peers, Kick: n == 0, Lock: mode,
					Admin: filepath.Join(dir, p.ID), SnapshotThreshold: 200,
					SnapshotInterval: kvserver.Duration(20 * time.Millisecond), LogLevel: "off",
				}
				nodes.Go(func() {
					if err := kvserver.Run(ctx, c, io.Discard); err != nil {
						t.Error(err)
					}
				})
			}
			ops := runClients(t, endpoints)
			res, err := checker.Check(t.Context(), ops, checker.Options{})
			if err != nil {
				t.Fatal(err)
			}
			ok := 0
			for _, o := range ops {
				if o.Outcome == history.OK {
					ok++
				}
			}
			t.Logf("%d operations, %d done: %s by %s", len(ops), ok, res.Verdict, res.Engine)
			if res.Verdict != checker.OK || ok < len(ops)/2 {
				t.Errorf("%+v", res)
			}
		})
	}
}

// runClients runs concurrent clients that send random operations on a few keys, and returns their history.
func runClients(t *testing.T, endpoints []workload.Endpoint) (ops []history.Op) {
	const clients, opsPerClient, keys = 8, 400, 5
	var mu sync.Mutex
	var wg sync.WaitGroup
	d := NewDialer()
	start := time.Now()
	for n := range clients {
		wg.Go(func() {
			c, err := d.Dial(t.Context(), workload.Cluster{Endpoints: endpoints, Routing: "leader"})
			if err != nil {
				t.Error(err)
				return
			}
			defer c.Close()
			rng := rand.New(rand.NewPCG(uint64(n), 1))
			last, id := map[string]*string{}, n
			for i := range opsPerClient {
				o := history.Op{Client: id, Key: fmt.Sprint("k", rng.IntN(keys)), Kind: history.Get}
				value := fmt.Sprintf("%d.%d", n, i)
				switch r := rng.IntN(10); {
				case r < 4:
					o.Kind, o.Value = history.Put, &value
				case r < 6 && last[o.Key] != nil:
					o.Kind, o.Value, o.Expect = history.CAS, &value, last[o.Key]
				}
				req := history.Request{Kind: o.Kind, Key: o.Key, Value: value}
				if o.Expect != nil {
					req.Expect = *o.Expect
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				o.Due = int64(time.Since(start))
				o.Call = o.Due
				r := c.Do(ctx, req)
				o.Return = int64(time.Since(start))
				cancel()
				o.Outcome, o.Result, o.Swapped, o.Node = r.Outcome, r.Found, r.Swapped, r.Node
				if o.Outcome == history.OK && o.Kind != history.Put {
					last[o.Key] = o.Result
				}
				if o.Outcome == history.Unknown {
					id += clients
				}
				mu.Lock()
				o.ID = int64(len(ops))
				ops = append(ops, o)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return ops
}

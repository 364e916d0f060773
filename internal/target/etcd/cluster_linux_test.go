package etcd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/checker"
	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/undo"
	"brownout/internal/wire"
	"brownout/internal/workload"
)

// TestMain lets the test binary be started again as all helpers of a cluster, and as the load
// generator.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 {
		switch args := os.Args[2:]; os.Args[1] {
		case "_load":
			os.Exit(workload.Serve(func(string) (workload.Dialer, error) { return NewDialer(), nil }))
		case "_init":
			os.Exit(cluster.InitMain(args))
		case "_reaper":
			os.Exit(cluster.ReaperMain(args))
		case "_wire":
			os.Exit(wire.Main(args))
		}
	}
	os.Exit(m.Run())
}

// up brings up three nodes.
func up(tb testing.TB, ctx context.Context, config map[string]string, as cluster.Config) (*cluster.Cluster, *Server, string) {
	tb.Helper()
	needs.Host(tb, needs.Root, program)
	target, err := Open(plan.Target{Config: config}, "")
	if err != nil {
		tb.Fatal(err)
	}
	dir := tb.TempDir()
	journal, err := undo.Create(filepath.Join(dir, run.CleanupFile), undo.Revert)
	if err != nil {
		tb.Fatal(err)
	}
	as.Dir, as.Nodes, as.Target, as.Journal = dir, 3, target, journal
	c, err := cluster.Up(ctx, as)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		down, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := c.Down(down); err != nil {
			tb.Error(err)
		}
		if err := journal.Unwind(); err != nil {
			tb.Error(err)
		}
	})
	return c, target.(*Server), dir
}

// leaderOf returns the node that leads.
func leaderOf(t *testing.T, ctx context.Context, c *cluster.Cluster) *cluster.Node {
	t.Helper()
	for _, st := range c.Statuses(ctx) {
		if n, ok := c.Node(st.Node); ok && st.Role == "leader" {
			return n
		}
	}
	t.Error("nobody leads")
	return nil
}

// A leader is killed under load. What clients saw must be linearizable, and all replicas equal.
func TestAClusterThatLosesItsLeader(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	id := fmt.Sprintf("te%d", os.Getpid())
	c, target, dir := up(t, ctx, nil, cluster.Config{ID: id})
	load, err := workload.Start(ctx, "/proc/self/exe", c.ClientNetNS(), filepath.Join(dir, "load.log"), id)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = load.Finish(context.Background()) })
	spec := workload.Spec{
		Load: plan.Load{
			Keys: 20, Dist: "uniform", ValueSize: 64, Rate: 200, Clients: 16, Endpoints: "leader", Timeout: time.Second,
			Mix: []plan.Share{{Kind: "get", P: 0.4}, {Kind: "put", P: 0.3}, {Kind: "cas", P: 0.1}, {Kind: "append", P: 0.1}, {Kind: "delete", P: 0.1}},
		},
		Seed: 5, Target: Kind.Name, Spool: filepath.Join(dir, run.SpoolFile), History: filepath.Join(dir, run.HistoryFile),
		Zero: clock.Raw() + int64(50*time.Millisecond), End: 6 * time.Second,
	}
	for _, n := range c.Nodes() {
		spec.Endpoints = append(spec.Endpoints, workload.Endpoint{Node: n.Name(), Addr: n.Addr(clientPort)})
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * time.Second):
		}
		if n := leaderOf(t, ctx, c); n != nil {
			if err := n.Kill(ctx, syscall.SIGKILL); err != nil {
				t.Error(err)
			}
			if err := n.Start(ctx); err != nil {
				t.Error(err)
			}
		}
	})
	rep, err := load.Run(ctx, spec)
	if err != nil {
		t.Fatal(err)
	}
	wg.Wait()
	if rep.OK < rep.Offered/2 {
		t.Errorf("report = %+v", rep)
	}
	var keys []string
	for i := range spec.Load.Keys {
		keys = append(keys, fmt.Sprintf("k%d", i))
	}
	if missing, err := load.FinalReads(ctx, spec, keys, 20*time.Second); err != nil || len(missing) > 0 {
		t.Errorf("final reads: missing %v, %v", missing, err)
	}
	if err := load.Finish(ctx); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(spec.History)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	ops, err := history.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	res, err := checker.Check(ctx, ops, checker.Options{})
	if err != nil || res.Verdict != checker.OK {
		t.Errorf("the history is %s: %v %+v", res.Verdict, err, res.Conflicts)
	}
	t.Logf("%d operations, %+v", len(ops), res.Counts)

	var first []cluster.Digest
	for _, n := range c.Nodes() {
		d, err := target.Digests(ctx, n)
		if err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = d
		}
		if d[0] != first[0] {
			t.Errorf("%s has %+v, and %s %+v", n.Name(), d[0], c.Nodes()[0].Name(), first[0])
		}
		v, err := target.Metrics(ctx, n)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{run.EtcdFsyncs, run.EtcdFsyncTime, run.EtcdCommits, run.EtcdMemory, run.KVGCCycles, run.KVHeap, "raft_applied_index"} {
			if v[name] <= 0 {
				t.Errorf("%s says of %s %v", n.Name(), name, v[name])
			}
		}
	}
}

// A follower whose disk is gone comes back as a new member, and gets all that the others have.
func TestANodeThatLostItsData(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	c, target, _ := up(t, ctx, nil, cluster.Config{ID: fmt.Sprintf("tl%d", os.Getpid())})
	leader := leaderOf(t, ctx, c)
	n := c.Nodes()[0]
	if n == leader {
		n = c.Nodes()[1]
	}
	if err := n.Kill(ctx, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(n.Data(), "etcd")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(n.Start(ctx), n.WaitReady(ctx)); err != nil {
		t.Fatal(err)
	}
	st, err := target.Status(ctx, n)
	if err != nil || st.Leader != leader.Name() {
		t.Errorf("%s says %+v, %v; want that %s leads", n.Name(), st, err, leader.Name())
	}
	a, err1 := target.Digests(ctx, n)
	b, err2 := target.Digests(ctx, leader)
	if err := errors.Join(err1, err2); err != nil || a[0] != b[0] {
		t.Errorf("%s has %v, and the leader %v: %v", n.Name(), a, b, err)
	}
}

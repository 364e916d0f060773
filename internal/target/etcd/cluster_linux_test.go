package etcd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/targettest"
)

func TestMain(m *testing.M) {
	needs.DefaultTier()
	targettest.Main(m, Kind.Name, NewDialer())
}

// startCluster starts a cluster of three etcd nodes.
func startCluster(tb testing.TB, cfg cluster.Config) (*cluster.Cluster, *Server) {
	tb.Helper()
	needs.Host(tb, needs.Root, etcdBinary)
	target, err := Open(plan.Target{}, "")
	if err != nil {
		tb.Fatal(err)
	}
	return targettest.StartCluster(tb, target, cfg), target.(*Server)
}

// leaderOf returns the cluster's leader.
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

// The leader is killed under load. The clients' history must be linearizable, and all replicas must be equal.
func TestExternalClusterStaysConsistentWhenLeaderIsKilled(t *testing.T) {
	t.Parallel()
	c, target := startCluster(t, cluster.Config{})
	targettest.CheckFailover(t, c)
	for _, n := range c.Nodes() {
		v, err := target.Metrics(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{run.LogFsyncs, run.LogFsyncTime, run.EtcdCommits, run.EtcdMemory, run.KVGCCycles, run.KVHeap, "raft_applied_index"} {
			if v[name] <= 0 {
				t.Errorf("%s says of %s %v", n.Name(), name, v[name])
			}
		}
	}
}

// A follower whose data directory was deleted rejoins as a new member and receives all data from the others.
func TestExternalFollowerRejoinsAfterLosingItsData(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	c, target := startCluster(t, cluster.Config{})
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

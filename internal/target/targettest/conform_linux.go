package targettest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"brownout/checker"
	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/helpers"
	"brownout/internal/sys/netns"
	"brownout/internal/undo"
	"brownout/internal/workload"
)

// Main implements TestMain for a target's package. It lets the test binary also run as a cluster's helper processes and
// as the load generator.
func Main(m *testing.M, protocol string, d workload.Dialer) {
	if helpers.Name(os.Args) == "_load" {
		os.Exit(workload.Serve(func(name string) (workload.Dialer, error) {
			if name != protocol {
				return nil, fmt.Errorf("no client for %q", name)
			}
			return d, nil
		}))
	}
	if code, isHelper := cluster.RunHelper(os.Args); isHelper {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// StartCluster starts three nodes of target, or cfg.Groups if that is set, and stops them when the test ends. The
// caller may set other fields of cfg.
func StartCluster(tb testing.TB, target cluster.Target, cfg cluster.Config) *cluster.Cluster {
	tb.Helper()
	cfg.ID = fmt.Sprint("t", clock.MonotonicNow())
	cfg.Dir = tb.TempDir()
	if cfg.Groups == nil {
		cfg.Nodes = 3
		cfg.Target = target
	}
	var err error
	cfg.Journal, err = undo.CreateJournal(filepath.Join(cfg.Dir, run.CleanupFile), undo.Revert)
	must(tb, err)
	c, err := cluster.Up(tb.Context(), cfg)
	must(tb, err)
	tb.Cleanup(func() { must(tb, errors.Join(c.Down(context.Background()), cfg.Journal.Unwind())) })
	return c
}

// ClientConfig returns the configuration with which a client in the test process reaches the leader. The cluster's
// target must be a [cluster.Speaker].
func ClientConfig(c *cluster.Cluster) (to workload.Cluster) {
	to.Routing = "leader"
	to.Access = c.Nodes()[0].Access()
	to.Connect = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return netns.Dial(ctx, c.ClientNetNS(), network, addr)
	}
	_, to.Options = c.Target().(cluster.Speaker).Protocol()
	for _, n := range c.Nodes() {
		to.Endpoints = append(to.Endpoints, workload.Endpoint{Node: n.Name(), Addr: cluster.ClientAddr(n.Target(), n)})
	}
	return to
}

// CheckFailover is the failover test that every target must pass. It runs every key-value operation against c while the
// leader is killed and restarted. The cluster must recover, the history must be linearizable, and the replicas of a
// [cluster.Replicated] target must be equal.
func CheckFailover(t *testing.T, c *cluster.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	dir := t.TempDir()
	to := ClientConfig(c)
	keys := []string{"k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"}
	load, err := workload.Start(ctx, "/proc/self/exe", c.ClientNetNS(), filepath.Join(dir, "load.log"), "conform")
	must(t, err)
	t.Cleanup(func() { _ = load.Finish(context.Background()) })
	spec := workload.Spec{
		Load: plan.Load{
			Keys: len(keys), Dist: "uniform", ValueSize: 64, Rate: 100, Clients: 8,
			Endpoints: to.Routing,
		},
		ClockZero: clock.MonotonicNow() + int64(50*time.Millisecond), End: 5 * time.Second, Endpoints: to.Endpoints,
		Options:   to.Options,
		SpoolPath: filepath.Join(dir, run.SpoolFile), HistoryPath: filepath.Join(dir, run.HistoryFile),
	}
	spec.Target, _ = c.Target().(cluster.Speaker).Protocol()
	for _, op := range []string{"get", "put", "cas", "append", "delete"} {
		spec.Load.Mix = append(spec.Load.Mix, plan.Share{Kind: op, P: 0.2})
		spec.Load.Timeout = time.Second
	}
	leader, _ := c.Node(c.Leaders()[0])
	restarted := make(chan error, 1)
	time.AfterFunc(2*time.Second, func() {
		restarted <- errors.Join(leader.Kill(ctx, syscall.SIGKILL), leader.Start(ctx))
	})
	rep, err := load.Run(ctx, spec)
	must(t, errors.Join(err, <-restarted, c.WaitReady(ctx)))
	missing, err := load.FinalReads(ctx, spec, keys, 20*time.Second)
	must(t, errors.Join(err, load.Finish(ctx)))
	if rep.OK < int64(len(keys)) || rep.Dropped > 0 || len(missing) > 0 {
		t.Errorf("load: %+v; unreadable keys: %v", rep, missing)
	}
	f, err := os.Open(spec.HistoryPath)
	must(t, err)
	defer f.Close()
	ops, err := history.ReadAll(f)
	must(t, err)
	if res, err := checker.Check(ctx, ops, checker.Options{}); res.Verdict != checker.OK || res.Counts.Reads == 0 {
		t.Errorf("history: %s, %v, %+v", res.Verdict, err, res)
	}
	r, ok := cluster.AsReplicated(c.Target())
	for i := 1; ok && i < len(c.Nodes()); {
		a, err1 := r.Digests(ctx, c.Nodes()[0])
		b, err2 := r.Digests(ctx, c.Nodes()[i])
		must(t, errors.Join(err1, err2))
		if slices.Equal(a, b) {
			i++
		} else if a[0].IsComparableTo(b[0]) { // Otherwise one replica is still catching up.
			t.Fatalf("replicas differ: %v, %v", a, b)
		}
	}
}

package kv

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/netns"
	"brownout/internal/target/targettest"
	"brownout/internal/telemetry"
)

// telemetrySources returns all telemetry sources of a cluster.
func telemetrySources(t testing.TB, c *cluster.Cluster) []telemetry.Source {
	t.Helper()
	peers := map[netip.Addr]string{}
	for _, n := range c.Nodes() {
		peers[n.IP4()] = n.Name()
	}
	nodes := []telemetry.Node{{Name: "client", NetNS: c.ClientNetNS(), Peers: peers}}
	for _, n := range c.Nodes() {
		nodes = append(nodes, telemetry.Node{
			Name: n.Name(), Group: n.Group(), Pids: n.Pids, NetNS: n.NetNS(), Peers: peers,
			TargetMetrics: func(ctx context.Context) (map[string]float64,
				error,
			) {
				return n.Target().(*Server).Metrics(ctx, n)
			},
		})
	}
	var all []telemetry.Source
	for _, n := range nodes {
		s, closing, err := telemetry.NodeSources(n)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { closing() })
		all = append(all, s...)
	}
	host, err := telemetry.NewHostMonitor(func() time.Duration {
		st, err := c.Group().Stat()
		if err != nil {
			return 0
		}
		return st.Usage + telemetry.CPUTime(0)
	})
	if err != nil {
		t.Fatal(err)
	}
	return append(all, host.Source())
}

// This test runs a failover on real nodes, and checks that telemetry is sampled during it.
func TestLiveTelemetryIsSampledDuringFailover(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	target, err := New(map[string]string{"log_level": "error"})
	if err != nil {
		t.Fatal(err)
	}
	c := targettest.StartCluster(t, target, cluster.Config{})
	checkHostsFileAddrs(t, t.Context(), c)
	var wg sync.WaitGroup
	sampled, conns := map[string]map[string]float64{}, 0.0
	watch, stop := context.WithCancel(t.Context())
	defer stop()
	all := telemetrySources(t, c)
	wg.Go(func() {
		s := telemetry.Sampler{Clock: clock.StartNow()}
		if err := s.Run(watch, all, func(sm run.Sample) error {
			if len(sm.Values) > 1 {
				sampled[sm.Node+" "+sm.Source] = sm.Values
			}
			conns = max(conns, sampled["client tcp"]["peer_conns"])
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
	targettest.CheckFailover(t, c)
	stop()
	wg.Wait()
	for _, source := range []string{"n1 cgroup", "n1 io", "n2 sched", "n3 tcp", "n2 runtime", "client tcp", "host host"} {
		if len(sampled[source]) == 0 {
			t.Errorf("no sample of %s", source)
		}
	}
	if conns == 0 {
		t.Error("no connection of the client was sampled")
	}
}

// checkHostsFileAddrs connects to each address that the hosts file lists for a node. A program that connects by name
// tries the addresses in turn, and each refused connection costs it a round trip.
func checkHostsFileAddrs(t *testing.T, ctx context.Context, c *cluster.Cluster) {
	t.Helper()
	found := 0
	for line := range strings.Lines(string(cluster.HostsFile(c.Nodes()))) {
		addr, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if _, ok := c.Node(name); !ok {
			continue
		}
		found++
		conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", net.JoinHostPort(addr, strconv.Itoa(kvClientPort)))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		conn.Close()
	}
	if found < len(c.Nodes()) {
		t.Errorf("the hosts file names %d addresses of %d nodes", found, len(c.Nodes()))
	}
}

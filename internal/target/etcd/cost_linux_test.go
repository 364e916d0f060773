package etcd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/history"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/netns"
	"brownout/internal/target/targettest"
	"brownout/internal/telemetry"
	"brownout/internal/workload"
)

// A benchCluster is a cluster of three etcd nodes that a benchmark measures.
type benchCluster struct {
	name      string
	endpoints workload.Cluster
	cpuTime   func() time.Duration // returns the CPU time used so far by the nodes and the processes that serve their disks
}

// An operationMix is a set of operation kinds that a benchmark sends in equal shares.
type operationMix struct {
	name  string
	kinds []history.Kind
}

// BenchmarkCost measures brownout's overhead. It compares three etcd nodes that brownout runs, with and without slowfs,
// to three nodes started directly in network namespaces on a plain bridge. All clusters stay up and are loaded one
// after another for about half a second each. Only the ratios within a round are meaningful.
func BenchmarkCost(b *testing.B) {
	needs.Host(b, needs.Root, etcdBinary)
	ctx := b.Context()
	clusters := []benchCluster{
		startWithoutBrownout(b, ctx),
		startSandboxed(b, ctx, "slowfs", cluster.Config{Disk: cluster.DiskSlowFS, Passthrough: true}),
		startSandboxed(b, ctx, "traps", cluster.Config{Disk: cluster.DiskPlain, Trap: []faultfs.Op{faultfs.Fsync}}),
		startSandboxed(b, ctx, "native", cluster.Config{Disk: cluster.DiskPlain}),
	}
	loads := []operationMix{{"put", []history.Kind{history.Put}}, {"mixed", []history.Kind{history.Put, history.Get}}}
	// Both maps are keyed by the names of the cluster and the load, and hold one value per round.
	rates, costs := map[string][]float64{}, map[string][]float64{}
	for round := 0; b.Loop(); round++ {
		for _, l := range loads {
			for i := range clusters {
				c := clusters[(i+round)%len(clusters)]
				name := fmt.Sprint(c.name, "-", l.name)
				rate, cost := c.runLoad(b, ctx, l.kinds)
				rates[name], costs[name] = append(rates[name], rate), append(costs[name], cost)
			}
		}
	}
	for _, l := range loads {
		for _, m := range []struct {
			of   map[string][]float64
			unit string
		}{{rates, "/s"}, {costs, "-µs-CPU"}} {
			baseline := m.of[fmt.Sprint("by-hand-", l.name)]
			b.ReportMetric(median(baseline), fmt.Sprint("by-hand-", l.name, m.unit))
			for _, c := range clusters[1:] {
				var ratio []float64
				for i, r := range m.of[fmt.Sprint(c.name, "-", l.name)] {
					ratio = append(ratio, 100*r/baseline[i])
				}
				b.Logf("%s %s%s, %% of by hand in each round: %.0f", c.name, l.name, m.unit, ratio)
				b.ReportMetric(median(ratio), fmt.Sprint(c.name, "-", l.name, m.unit, "-%"))
			}
		}
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkSlowFS measures etcd's put throughput on slowfs with no fault active, as a ratio to the throughput on the
// host's disk. The clusters are loaded in rotation. "fsync" is slowfs as configured for faults on fsyncs. "data" is
// slowfs as configured for a power.loss, for which it must see every write. "delay" is the seccomp filter that replaces
// slowfs if a plan only delays fsyncs.
func BenchmarkSlowFS(b *testing.B) {
	needs.Host(b, needs.Root, etcdBinary)
	ctx := b.Context()
	clusters := []benchCluster{
		startSandboxed(b, ctx, "host", cluster.Config{Disk: cluster.DiskPlain}),
		startSandboxed(b, ctx, "fsync", cluster.Config{Disk: cluster.DiskSlowFS, Passthrough: true}),
		startSandboxed(b, ctx, "data", cluster.Config{Disk: cluster.DiskSlowFS, Keep: &faultfs.Keep{}}),
		startSandboxed(b, ctx, "delay", cluster.Config{Disk: cluster.DiskPlain, Trap: []faultfs.Op{faultfs.Fsync}}),
	}
	ratios := map[string][]float64{}
	for round := 0; b.Loop(); round++ {
		var rates, costs [4]float64
		for k := range clusters {
			i := (k + round) % len(clusters)
			rates[i], costs[i] = clusters[i].runLoad(b, ctx, []history.Kind{history.Put})
		}
		for i, c := range clusters[1:] {
			ratios[c.name+"-ratio"] = append(ratios[c.name+"-ratio"], rates[i+1]/rates[0])
			ratios[c.name+"-cpu-ratio"] = append(ratios[c.name+"-cpu-ratio"], costs[i+1]/costs[0])
		}
	}
	for name, all := range ratios {
		b.Logf("%s in each round: %.2f", name, all)
		b.ReportMetric(median(all), name)
	}
	b.ReportMetric(0, "ns/op")
}

func median(x []float64) float64 {
	x = slices.Sorted(slices.Values(x))
	return (x[(len(x)-1)/2] + x[len(x)/2]) / 2
}

// runLoad runs 32 closed-loop clients. It returns their throughput in operations per second, and the nodes' CPU time
// per operation in µs.
func (bc benchCluster) runLoad(b *testing.B, ctx context.Context, kinds []history.Kind) (rate, cost float64) {
	b.Helper()
	const clients, warm, measured = 32, 150 * time.Millisecond, 600 * time.Millisecond
	var all atomic.Int64
	before := bc.cpuTime()
	dialer := NewDialer()
	var done atomic.Int64
	var wg sync.WaitGroup
	from := time.Now().Add(warm)
	end := from.Add(measured)
	value := strings.Repeat("v", 256)
	for i := range clients {
		c, err := dialer.Dial(ctx, bc.endpoints)
		if err != nil {
			b.Fatal(err)
		}
		wg.Go(func() {
			defer c.Close()
			rng := rand.New(rand.NewPCG(1, uint64(i)))
			for n := 0; time.Now().Before(end); n++ {
				ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
				kind := kinds[rng.IntN(len(kinds))]
				r := c.Do(ctx, history.Request{Kind: kind, Key: fmt.Sprint("k", (i*31+n)%100), Value: value})
				cancel()
				if r.Outcome != history.OK {
					b.Errorf("%s: %v", kind, r.Err)
					return
				}
				all.Add(1)
				if now := time.Now(); now.After(from) && now.Before(end) {
					done.Add(1)
				}
			}
		})
	}
	wg.Wait()
	return float64(done.Load()) / measured.Seconds(), float64((bc.cpuTime() - before).Microseconds()) / float64(all.Load())
}

// startSandboxed starts a cluster in brownout's sandboxes, as a run does.
func startSandboxed(b *testing.B, ctx context.Context, name string, cfg cluster.Config) benchCluster {
	b.Helper()
	began := time.Now()
	cfg.ID = fmt.Sprint(name, os.Getpid())
	c, _ := startCluster(b, cfg)
	b.Logf("%s: up in %v", name, time.Since(began).Round(time.Millisecond))
	d := benchCluster{name: name, cpuTime: func() time.Duration {
		st, err := c.Group().Stat()
		if err != nil {
			b.Fatal(err)
		}
		var inits []int
		for _, n := range c.Nodes() {
			inits = append(inits, n.InitPid())
		}
		return st.Usage + telemetry.CPUTime(inits...)
	}}
	d.endpoints.Connect, d.endpoints.Endpoints = targettest.ClientConfig(c).Connect, targettest.ClientConfig(c).Endpoints
	return d
}

// startWithoutBrownout starts three etcd processes directly, each in its own network namespace and cgroup like a system
// service.
func startWithoutBrownout(b *testing.B, ctx context.Context) benchCluster {
	b.Helper()
	path, _, err := Recipe.Find("")
	if err != nil {
		b.Fatal(err)
	}
	namespaces, groups := createBridgedNamespaces(b, 4), createCgroups(b, 3)
	var to workload.Cluster
	var members []string
	for i := range 3 {
		members = append(members, fmt.Sprintf("n%d=http://10.0.0.%d:2380", i+1, i+1))
	}
	dir := b.TempDir()
	for i := range 3 {
		name, ip := fmt.Sprint("n", i+1), fmt.Sprint("10.0.0.", i+1)
		clients, peers := "http://"+ip+":2379", "http://"+ip+":2380"
		cmd := exec.CommandContext(ctx, path, "--name="+name, "--data-dir="+filepath.Join(dir, name),
			"--listen-client-urls="+clients, "--advertise-client-urls="+clients, "--listen-peer-urls="+peers,
			"--initial-advertise-peer-urls="+peers,
			"--initial-cluster="+strings.Join(members, ","))
		cmd.Env = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", max(1, (runtime.NumCPU()+2)/3)))
		cmd.SysProcAttr = &syscall.SysProcAttr{}
		log, err := os.Create(filepath.Join(dir, name+".log"))
		if err != nil {
			b.Fatal(err)
		}
		cmd.Stderr = log
		if err := netns.Do(namespaces[i], cmd.Start); err != nil {
			b.Fatal(err)
		}
		if err := groups[i].Add(cmd.Process.Pid); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			log.Close()
		})
		to.Endpoints = append(to.Endpoints, workload.Endpoint{Node: name, Addr: ip + ":2379"})
	}
	to.Connect = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return netns.Dial(ctx, namespaces[3], network, addr)
	}
	c, err := NewDialer().Dial(ctx, to)
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	wait, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if r := c.Do(wait, history.Request{Kind: history.Get, Key: "ready"}); r.Outcome != history.OK {
		b.Fatal(r.Err)
	}
	return benchCluster{"by-hand", to, func() (sum time.Duration) {
		for _, g := range groups {
			st, err := g.Stat()
			if err != nil {
				b.Fatal(err)
			}
			sum += st.Usage
		}
		return sum
	}}
}

// createCgroups creates cgroups with the same CPU weight as those of a cluster's nodes. On a busy host, a lower weight
// would make the processes slower.
func createCgroups(b *testing.B, count int) (groups []*cgroup.Group) {
	b.Helper()
	host, err := cgroup.Discover()
	if err != nil {
		b.Fatal(err)
	}
	all, err := host.Create(fmt.Sprint("bo-hand", os.Getpid()))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := all.Delete(context.Background()); err != nil {
			b.Error(err)
		}
	})
	if err := all.SetCPUShares(count * 1024); err != nil {
		b.Fatal(err)
	}
	for i := range count {
		g, err := all.Child(fmt.Sprint("n", i+1))
		if err != nil {
			b.Fatal(err)
		}
		groups = append(groups, g)
	}
	return groups
}

// createBridgedNamespaces creates network namespaces with the addresses 10.0.0.1, 10.0.0.2, ... and connects them to a
// Linux bridge.
func createBridgedNamespaces(b *testing.B, count int) (namespaces []*os.File) {
	b.Helper()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	open := func() *os.File {
		ns, err := netns.New()
		must(err)
		b.Cleanup(func() { ns.Close() })
		return ns
	}
	hub := open()
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0"}}
	must(netns.Do(hub, func() error {
		if err := netlink.LinkAdd(bridge); err != nil {
			return err
		}
		return netlink.LinkSetUp(bridge)
	}))
	for i := range count {
		ns := open()
		must(netns.Do(hub, func() error {
			port := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: fmt.Sprint("p", i), MasterIndex: bridge.Index}, PeerName: "eth0", PeerNamespace: netlink.NsFd(int(ns.Fd()))}
			if err := netlink.LinkAdd(port); err != nil {
				return err
			}
			return netlink.LinkSetUp(port)
		}))
		must(netns.Do(ns, func() error {
			addr, err := netlink.ParseAddr(fmt.Sprintf("10.0.0.%d/24", i+1))
			if err != nil {
				return err
			}
			for _, name := range []string{"lo", "eth0"} {
				link, err := netlink.LinkByName(name)
				if err != nil {
					return err
				}
				if name == "eth0" {
					if err := netlink.AddrAdd(link, addr); err != nil {
						return err
					}
				}
				if err := netlink.LinkSetUp(link); err != nil {
					return err
				}
			}
			return nil
		}))
		namespaces = append(namespaces, ns)
	}
	return namespaces
}

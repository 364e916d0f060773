package faults_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/faults/faultstest"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/netns"
	"brownout/internal/target/kv"
	"brownout/internal/undo"
	"brownout/internal/wire"
	"brownout/kvserver"
)

// TestMain lets the test binary be re-executed as each of brownout's helper processes.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 {
		switch args := os.Args[2:]; os.Args[1] {
		case "_init":
			os.Exit(cluster.InitMain(args))
		case "_reaper":
			os.Exit(cluster.ReaperMain(args))
		case "_wire":
			os.Exit(wire.Main(args))
		case "_spin":
			os.Exit(faults.SpinMain(args))
		case "_fileprobe":
			os.Exit(faults.FileProbeMain(args))
		case "_tenant":
			os.Exit(faults.TenantMain(args))
		case "_flood":
			os.Exit(faults.FloodMain(args))
		case "_ok":
			os.Exit(okTargetMain())
		case "_steps":
			os.Exit(stepTargetMain(args[0]))
		case "kvserver":
			if err := kvserver.Main(context.Background(), args, os.Stdout, os.Stderr); err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(1)
			}
			os.Exit(0)
		}
	}
	// Parallel tests mostly wait, each on a cluster of its own, so run more of them than there are CPUs. Too many
	// would saturate the CPUs, and the meters would rightly refuse to verify faults that come late.
	if err := flag.Set("test.parallel", strconv.Itoa(min(2*runtime.NumCPU()+1, 10))); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

var clusterCounter atomic.Int64

// startCluster starts a kvserver cluster, and stops it when the test ends.
func startCluster(t *testing.T, nodes int) *cluster.Cluster {
	t.Helper()
	return startClusterWith(t, nodes, nil)
}

// startClusterOnDisk is like startCluster, but keeps the nodes' data on a disk. The faults that fill the page cache or
// compete for the disk need one.
func startClusterOnDisk(t *testing.T, nodes int) *cluster.Cluster {
	t.Helper()
	return startClusterWith(t, nodes, nil, func(cfg *cluster.Config) { cfg.Dir = needs.DiskDir(t) })
}

// startClusterWith is like startCluster, with settings for kvserver and with functions that modify the cluster's
// configuration.
func startClusterWith(
	t *testing.T, nodes int, settings map[string]string, change ...func(*cluster.Config),
) *cluster.Cluster {
	t.Helper()
	needs.Host(t, needs.Root)
	kv, err := kv.New(settings)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	journal, err := undo.CreateJournal(filepath.Join(dir, "cleanup.json"), undo.Revert)
	if err != nil {
		t.Fatal(err)
	}
	cfg := cluster.Config{
		ID: fmt.Sprintf("ft%dx%d", os.Getpid(), clusterCounter.Add(1)), Dir: dir, Nodes: nodes, Target: kv,
		Journal: journal,
	}
	for _, f := range change {
		f(&cfg)
	}
	c, err := cluster.Up(t.Context(), cfg)
	needs.Supported(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := errors.Join(c.Down(ctx), journal.Unwind()); err != nil {
			t.Error(err)
		}
	})
	return c
}

// startPingLoad keeps a node busy with clients that send PING as fast as they can, until the test ends.
func startPingLoad(t *testing.T, c *cluster.Cluster, node string) {
	startCommandLoad(t, c, node, 4, "*1\r\n$4\r\nPING\r\n")
}

// startCommandLoad starts clients that repeatedly send one command to a node, until the test ends.
func startCommandLoad(t *testing.T, c *cluster.Cluster, node string, clients int, command string) {
	n, _ := c.Node(node)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for range clients {
		conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", net.JoinHostPort(n.IP4().String(), "6379"))
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			buf := make([]byte, 64)
			for {
				if _, err := conn.Write([]byte(command)); err != nil {
					return
				}
				if _, err := conn.Read(buf); err != nil {
					return
				}
			}
		})
	}
	t.Cleanup(func() { cancel(); wg.Wait() })
}

const ms = int64(time.Millisecond)

// The tests below run the provider conformance test on faults that use little CPU time. They run in parallel, each on a
// cluster of its own.

func TestNetworkFaultsAreInjectedVerifiedAndHealed(t *testing.T) {
	t.Parallel()
	checkProviderConformance(t, startCluster(t, 3), "net.")
}

// This test must not run concurrently with others, because its faults saturate the CPUs and its meters compare
// latencies with a short baseline.
func TestExclusiveGCLockCodecAndClockFaultsAreInjectedVerifiedAndHealed(t *testing.T) {
	checkProviderConformance(t, startCluster(t, 3), "gc.", "lock.", "codec.", "clock.")
}

func TestProcessAndDiskDelayFaultsAreInjectedVerifiedAndHealed(t *testing.T) {
	t.Parallel()
	checkProviderConformance(t, startCluster(t, 3), "process.", "disk.")
}

// This test must not run concurrently with others, because its meter measures CPU time.
func TestExclusiveNoisyNeighbourIsInjectedVerifiedAndHealed(t *testing.T) {
	checkProviderConformance(t, startClusterOnDisk(t, 3), "neighbour.")
}

// checkProviderConformance runs the conformance test on the providers of all kinds of fault whose names begin with one
// of the given prefixes. The cluster must have three nodes.
func checkProviderConformance(t *testing.T, c *cluster.Cluster, prefixes ...string) {
	bench := faults.NewBench(faults.Bed{Cluster: c})
	follower := "n3"
	link := faults.Link{From: "n1", To: follower}
	links, nodes := faults.Site{Links: []faults.Link{link}}, faults.Site{Nodes: []string{follower}}
	impairment := func() string {
		if imp := bench.Applied(link); imp != (wire.Impairment{}) {
			return fmt.Sprintf("%+v", imp)
		}
		return ""
	}
	node, _ := c.Node(follower)
	cutFlows := func() string {
		if n := c.Switch().Flows(); n > 0 {
			return fmt.Sprintf("%d flows are cut", n)
		}
		return ""
	}
	noResidue := func() string { return "" } // for faults that leave no state on the host to inspect
	for _, s := range []struct {
		kind, provider  string
		params, changed faults.Dose
		hold            time.Duration
		residue         func() string
	}{
		{"net.reset", "sock_diag", faults.Dose{"every_ns": 100 * ms}, nil, time.Second, noResidue},
		{"net.halfopen", "ebpf", faults.Dose{"new": "pass"}, nil, time.Second, cutFlows},
		{"net.halfopen", "ebpf", faults.Dose{"new": "drop", "one_way": true}, nil, time.Second, cutFlows},
		{"net.flood", "flows", faults.Dose{"limit_bits_per_s": int64(20e6), "flows": int64(4), "udp": 20.0}, faults.Dose{"limit_bits_per_s": int64(40e6), "flows": int64(2), "udp": 50.0}, time.Second, noResidue},
		{"net.delay", "wire", faults.Dose{"add_ns": 10 * ms}, faults.Dose{"add_ns": 25 * ms}, time.Second, impairment},
		{"net.delay", "wire", faults.Dose{"trace": "5ms, 15ms, 10ms"}, faults.Dose{"add_ns": 20 * ms, "jitter_ns": 5 * ms, "dist": "normal", "corr": 30.0, "order": "keep"}, time.Second, impairment},
		{"net.loss", "wire", faults.Dose{"percent": 20.0}, faults.Dose{"percent": 30.0, "burst": int64(3)}, 700 * time.Millisecond, impairment},
		{"net.loss", "wire", faults.Dose{"every": int64(4)}, nil, 700 * time.Millisecond, impairment},
		{"net.loss", "wire", faults.Dose{"first": int64(400)}, nil, time.Second, impairment},
		{"net.duplicate", "wire", faults.Dose{"percent": 20.0}, faults.Dose{"percent": 40.0}, 700 * time.Millisecond, impairment},
		{"net.reorder", "wire", faults.Dose{"percent": 25.0, "add_ns": 5 * ms}, faults.Dose{"percent": 50.0, "add_ns": 5 * ms}, 700 * time.Millisecond, impairment},
		{"net.corrupt", "wire", faults.Dose{"percent": 20.0}, faults.Dose{"percent": 40.0}, 700 * time.Millisecond, impairment},
		{"net.rate", "wire", faults.Dose{"limit_bits_per_s": int64(10e6), "queue_bytes": int64(256 << 10)}, faults.Dose{"limit_bits_per_s": int64(10e6), "queue_bytes": int64(64 << 10)}, 2 * time.Second, impairment},
		{"net.partition", "ebpf", faults.Dose{"one_way": true}, nil, time.Second, impairment},
		{"disk.delay", "fuse", faults.Dose{"op": "fsync", "add_ns": 20 * ms}, faults.Dose{"op": "fsync", "add_ns": 5 * ms}, time.Second, noResidue},
		{"disk.delay", "fuse", faults.Dose{"op": "write", "add_ns": 5 * ms}, nil, time.Second, noResidue},
		{"disk.delay", "fuse", faults.Dose{"op": "read", "add_ns": 5 * ms}, nil, time.Second, noResidue},
		{"disk.delay", "fuse", faults.Dose{"op": "open", "add_ns": 5 * ms}, nil, time.Second, noResidue},
		{"disk.delay", "fuse", faults.Dose{"op": "rename", "add_ns": 5 * ms}, nil, time.Second, noResidue},
		{"process.pause", "freezer2", faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}, nil, 2 * time.Second, func() string { return faults.FrozenReason(node) }},
		{"process.pause", "sigstop", faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}, nil, 2 * time.Second, func() string { return faults.FrozenReason(node) }},
		{"process.pause", "freezer1", faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}, nil, 2 * time.Second, func() string { return faults.FrozenReason(node) }},
		{"gc.pause", "agent", faults.Dose{"length_ns": 600 * ms, "every_ns": 900 * ms}, nil, 2 * time.Second, noResidue},
		{"process.kill", "signal", faults.Dose{"restart_ns": 300 * ms}, nil, 600 * time.Millisecond, func() string { return faults.FrozenReason(node) }},
		{"gc.pause", "agent", faults.Dose{"length_ns": 40 * ms, "every_ns": 300 * ms, "dist": "pareto"}, nil, 2500 * time.Millisecond, noResidue},
		{"gc.storm", "agent", faults.Dose{"heap_bytes": int64(32 << 20), "gogc": int64(10), "alloc_bytes_per_s": int64(32 << 20)}, nil, 2 * time.Second, noResidue},
		{"lock.hold", "agent", faults.Dose{"add_ns": 10 * ms}, faults.Dose{"add_ns": 25 * ms}, time.Second, noResidue},
		{"lock.hold", "agent", faults.Dose{"add_ns": 10 * ms, "which": "read", "share": 50.0, "busy": true}, nil, time.Second, noResidue},
		{"lock.convoy", "agent", faults.Dose{"hold_ns": 15 * ms, "period_ns": 100 * ms, "contenders": int64(1)}, nil, 1500 * time.Millisecond, noResidue},
		{"codec.switch", "agent", faults.Dose{"codec": "xml", "bloat_bytes": int64(4096)}, faults.Dose{"codec": "json", "fields": int64(20)}, time.Second, noResidue},
		{"process.term", "signal", faults.Dose{"restart_ns": 300 * ms}, nil, 600 * time.Millisecond, noResidue},
		{"process.restart", "signal", faults.Dose{"data": "same", "down_ns": 200 * ms}, nil, time.Second, noResidue},
		{"process.restart", "signal", faults.Dose{"data": "lost"}, nil, time.Second, noResidue},
		{"process.restart", "signal", faults.Dose{"data": "older", "age_ns": 300 * ms}, nil, 1500 * time.Millisecond, noResidue},
		{
			"neighbour.noisy", cpuCgroupProvider(t),
			faults.Dose{"cpu": 30.0, "memory_bytes": int64(32 << 20), "net_bits_per_s": int64(10e6), "disk_bytes_per_s": int64(4 << 20)},
			nil, 2 * time.Second, func() string {
				if ps := c.Switch().Ports(); len(ps) != 4 {
					return fmt.Sprint("ports ", ps)
				}
				return ""
			},
		},
		{"clock.offset", "timens", faults.Dose{"add_ns": 3_600_000 * ms}, nil, 500 * time.Millisecond, noResidue},
		{"clock.offset", "timens", faults.Dose{"add_ns": 60_000 * ms, "direction": "back"}, nil, 500 * time.Millisecond, noResidue},
		{"clock.skew", "agent", faults.Dose{"add_ns": 5_000 * ms}, faults.Dose{"add_ns": 5_000 * ms, "direction": "back"}, 300 * time.Millisecond, noResidue},
		{"clock.skew", "agent", faults.Dose{"rate": 10.0}, faults.Dose{"rate": 10.0, "direction": "back"}, time.Second, noResidue},
		{"process.crashloop", "signal", faults.Dose{"every_ns": 250 * ms}, nil, 1500 * time.Millisecond, noResidue},
	} {
		if !slices.ContainsFunc(prefixes, func(f string) bool { return strings.HasPrefix(s.kind, f) }) {
			continue
		}
		t.Run(fmt.Sprint(s.kind, " ", s.provider, " ", s.params["op"], s.params["data"], s.params["dist"],
			s.params["direction"], s.params["rate"]), func(t *testing.T) {
			if raceEnabled && strings.HasPrefix(s.kind, "gc.") {
				t.Skip("the target is built with the race detector")
			}
			site, nowhere := nodes, faults.Site{Nodes: []string{"n9"}}
			if s.kind == "codec.switch" { // only the leader encodes commands, so inject the fault on all nodes
				site = faults.Site{Nodes: []string{"n1", "n2", "n3"}}
			}
			if strings.HasPrefix(s.kind, "net.") {
				site, nowhere = links, faults.Site{Links: []faults.Link{{From: "n1", To: "n9"}}}
			}
			faultstest.Conform(t, faultstest.Subject{
				Provider: bench.Source(s.kind, s.provider), Site: site, Nowhere: nowhere,
				Dose: s.params, Changed: s.changed, Hold: s.hold, Residue: s.residue,
				Meter: func(site faults.Site, d faults.Dose) (faults.Meter, error) { return bench.Meter(s.kind, site, d) },
			})
		})
	}
}

// This is a separate test so that vmtest can run it in virtual machines whose kernels have another cgroup setup.
func TestExclusiveCPUFaultsConformToTheInjectAndHealContract(t *testing.T) {
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	node := c.Nodes()[0]
	nodes := faults.Site{Nodes: []string{node.Name()}}
	t.Run("cpu", func(t *testing.T) { checkCPUProviders(t, bench, node) })
	t.Run("cpu.quota", func(t *testing.T) {
		startPingLoad(t, c, node.Name())
		p := bench.Source("cpu.quota", "cgroup1")
		if p.Probe(t.Context()) != nil {
			p = bench.Source("cpu.quota", "cgroup2")
		}
		faultstest.Conform(t, faultstest.Subject{
			Provider: p, Site: nodes, Nowhere: faults.Site{Nodes: []string{"n9"}},
			Dose:    faults.Dose{"percent": 10.0, "period_ns": 50 * ms},
			Changed: faults.Dose{"percent": 20.0, "period_ns": 50 * ms},
			Hold:    2 * time.Second,
			Residue: func() string {
				if q, err := node.Group().CPUQuota(); err != nil || q.Quota >= 0 {
					return fmt.Sprint(q, err)
				}
				return ""
			},
			Meter: func(site faults.Site, d faults.Dose) (faults.Meter, error) { return bench.Meter("cpu.quota", site, d) },
		})
	})
}

// This test runs network, disk, GC and process faults. They overlap where they do not disturb each other.
func TestScheduledFaultsAreInjectedVerifiedAndHealedOnARealCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { // a disk delay takes effect only if its node writes
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			for _, n := range c.Nodes() {
				once, stop := context.WithTimeout(ctx, 200*time.Millisecond)
				done, _ := setKey(once, c, n, "k", "v") // only the leader accepts the write
				if stop(); done {
					break
				}
			}
		}
	})
	const s = time.Second
	fs := []plan.Fault{
		{ID: "f1", Kind: "net.delay", From: "leader", To: "followers", Start: 1 * s, End: 4 * s, Params: plan.Params{"add_ns": 20 * ms, "jitter_ns": 2 * ms, "dist": "normal"}},
		// The tolerance grows with the delay. It must exceed what parallel tests add to the baseline's fsyncs.
		{ID: "f2", Kind: "disk.delay", On: "one follower", Start: 1 * s, End: 4 * s, Params: plan.Params{"op": "fsync", "add_ns": 50 * ms}},
		{ID: "f3", Kind: "net.partition", Split: "leader | followers", Plane: "client", Start: 5 * s, End: 6 * s},
		{ID: "f4", Kind: "gc.pause", On: "n1", Start: 7 * s, End: 7 * s, Params: plan.Params{"length_ns": 200 * ms}},
		{ID: "f5", Kind: "process.kill", On: "one follower", Start: 8 * s, End: 9 * s, Params: plan.Params{}},
	}
	if raceEnabled {
		fs = slices.DeleteFunc(fs, func(f plan.Fault) bool { return f.Kind == "gc.pause" })
	}
	for _, problem := range runFaults(t, c, fs) {
		t.Error(problem)
	}
}

// runFaults runs faults on a cluster, and returns a description of each fault that did not take effect or did not heal.
func runFaults(t *testing.T, c *cluster.Cluster, fs []plan.Fault) (problems []string) {
	t.Helper()
	var mu sync.Mutex
	var events []run.Event
	cl := clock.NewWithZero(clock.MonotonicNow())
	n, err := faults.NewNemesis(t.Context(), faults.Bed{Cluster: c, Clock: cl, Seed: 1, Emit: func(e run.Event) {
		mu.Lock()
		defer mu.Unlock()
		events = append(events, e)
		t.Logf("%8.3fs %s %s %v %s%s %v %s", time.Duration(e.T).Seconds(), e.Fault, e.Type, e.Nodes, e.Bit, e.Healed,
			e.Measured, e.Text)
	}})
	if err != nil {
		t.Fatal(err)
	}
	providers, err := n.Prepare(t.Context(), fs)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(providers)
	if err := n.Play(t.Context(), fs); err != nil {
		t.Error(err)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
	for _, f := range fs {
		var measured run.Event
		healed := run.HealedNo
		for _, e := range events {
			if e.Fault == f.ID && e.Type == run.FaultMeasured {
				measured = e
			}
			if e.Fault == f.ID && e.Type == run.FaultHealVerified {
				healed = e.Healed
			}
		}
		if !tookEffect(measured, f.Params) || healed != run.HealedYes {
			problems = append(problems, fmt.Sprintf("%s %s: bit %s, healed %s", f.ID, f.Kind, measured.Bit, healed))
		}
	}
	return problems
}

func TestHostSupportIsReportedForEveryKindOfFault(t *testing.T) {
	needs.Host(t, needs.Root)
	began := time.Now()
	rows := faults.Survey(t.Context())
	t.Logf("took %v", time.Since(began))
	if len(rows) != len(plan.Kinds) {
		t.Fatalf("%d rows, %d kinds", len(rows), len(plan.Kinds))
	}
	for i, r := range rows {
		t.Logf("%+v", r)
		if r.Kind != plan.Kinds[i].Name {
			t.Errorf("row %d is %s, want %s", i, r.Kind, plan.Kinds[i].Name)
		}
	}
}

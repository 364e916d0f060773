package telemetry

import (
	"context"
	"io"
	"maps"
	"math"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/run/runtest"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/tcpdiag"
)

func TestTCPCountersKeepGrowingWhenConnectionsClose(t *testing.T) {
	n2, outside := netip.MustParseAddrPort("10.77.0.2:7000"), netip.MustParseAddrPort("10.77.0.9:555")
	c := newTCPAggregator(map[netip.Addr]string{n2.Addr(): "n2"})
	for _, tt := range []struct {
		name  string
		conns []tcpdiag.Conn
		want  map[string]float64
	}{
		{
			"a peer and a client",
			[]tcpdiag.Conn{
				{
					Cookie: 1, Remote: n2, RTT: 3 * time.Millisecond, Retrans: 2, BytesSent: 100, Unacked: 4, Lost: 1,
					MinRTT: time.Millisecond, Segments: 6, SendQueue: 11,
				},
				{Cookie: 2, Remote: outside, RTT: 5 * time.Millisecond, BytesReceived: 7, NotSent: 9, RecvQueue: 8},
			},
			map[string]float64{
				"peer_conns": 1, "peer_rtt_max_ns": 3e6, "rtt_n2_ns": 3e6, "peer_retrans": 2, "peer_sent_bytes": 100,
				"peer_unacked": 4, "peer_lost": 1,
				"peer_rtt_low_ns": 3e6, "peer_rtt_min_ns": 1e6, "peer_segments": 6, "peer_send_queue_bytes": 11,
				"to_n2_rtt_low_ns": 3e6, "to_n2_rtt_min_ns": 1e6, "to_n2_segments": 6, "to_n2_send_queue_bytes": 11,
				"peer_opened": 1, "client_opened": 1, "to_n2_retrans": 2, "to_n2_sent_bytes": 100,
				"client_conns": 1, "client_rtt_max_ns": 5e6, "client_received_bytes": 7, "client_notsent_bytes": 9,
				"client_recv_queue_bytes": 8,
			},
		},
		{
			"the peer's connection is replaced by two new ones",
			[]tcpdiag.Conn{
				{Cookie: 3, Remote: n2, RTT: time.Millisecond, Retrans: 1, BytesSent: 10},
				{Cookie: 4, Remote: n2, RTT: 2 * time.Millisecond},
			},
			map[string]float64{
				"peer_conns": 2, "peer_rtt_max_ns": 2e6, "rtt_n2_ns": 2e6, "peer_retrans": 3, "peer_sent_bytes": 110,
				"client_received_bytes": 7,
				"peer_rtt_low_ns":       1e6, "peer_segments": 6, "to_n2_rtt_low_ns": 1e6, "to_n2_segments": 6,
				"peer_opened": 3, "client_opened": 1, "to_n2_retrans": 3, "to_n2_sent_bytes": 110,
			},
		},
		{"all connections are closed", nil, map[string]float64{
			"peer_opened": 3, "client_opened": 1, "peer_segments": 6, "peer_retrans": 3, "peer_sent_bytes": 110,
			"client_received_bytes": 7,
		}},
	} {
		got := c.metrics(tt.conns)
		for name, v := range got {
			if v == 0 {
				delete(got, name)
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestTCPMetricsCountOnlyTheNodesSockets(t *testing.T) {
	n := selfAsNode(t, "n1")
	watch, err := tcpdiag.NewWatcher(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	for pid, want := range map[int]float64{os.Getpid(): 2, math.MaxInt32: 0} {
		n.Pids = func() ([]int, error) { return []int{pid}, nil }
		v, err := newTCPReader(n, watch)(t.Context())
		if _, ok := v[run.TCPInterfaceSent]; err != nil || !ok || v["peer_conns"] != want {
			t.Errorf("process %d: %v, %v; want %v connections", pid, v, err, want)
		}
	}
}

func TestCgroupMetricsOmitUnavailableCounters(t *testing.T) {
	got := cgroupMetrics(cgroup.Stat{Usage: 5, Has: cgroup.Has{CPU: true}})
	if diff := cmp.Diff(map[string]float64{"cpu_ns": 5, "cpu_user_ns": 0, "cpu_system_ns": 0}, got); diff != "" {
		t.Error(diff)
	}
}

func TestNodeAndHostMetricsHaveTheDocumentedNames(t *testing.T) {
	group, closeGroup, _ := NodeSources(Node{Group: fakeGroup{}})
	defer closeGroup()
	ofGroup, _ := group[0].Read(t.Context())
	runtest.CheckMetricNames(t, run.CgroupSource, ofGroup)
	n2 := netip.MustParseAddrPort("10.77.0.2:7000")
	c := newTCPAggregator(map[netip.Addr]string{n2.Addr(): "n2"})
	runtest.CheckMetricNames(t, run.TCPSource, c.metrics([]tcpdiag.Conn{{Remote: n2}}))
	h, err := NewHostMonitor(nil)
	if err != nil {
		t.Fatal(err)
	}
	h.Probe = StartProbe(t.Context(), t.TempDir(), FsyncProbeInterval)
	h.quotas = make([]cgroup.AncestorQuota, 1) // few hosts have an outer quota, so fake one
	h.firstReading.quotas = readThrottling(h.quotas)
	v := map[string]float64{}
	for v[run.HostTimerDelay] == 0 { // wait until the probe's timer has fired
		time.Sleep(2 * timerInterval)
		sample, err := h.Source().Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(v, sample)
	}
	if len(pressureTotals()) == 0 { // the kernel has no PSI, so fake its metrics
		setPressureMetrics(v, run.IOPressureSome, run.IOPressureFull, proc.Pressure{})
		setPressureMetrics(v, run.MemoryPressureSome, run.MemoryPressureFull, proc.Pressure{})
	}
	runtest.CheckMetricNames(t, run.HostSource, v)
	p := newProcessPoller(nil, selfPids, nil)
	if err := p.poll(); err != nil {
		t.Fatal(err)
	}
	runtest.CheckMetricNames(t, run.IOSource, p.io)
	runtest.CheckMetricNames(t, run.SchedSource, p.sched)
	if canReadThreadSyscalls() {
		runtest.CheckMetricNames(t, run.ThreadsSource, p.stateCounts)
	}
}

type fakeGroup struct{}

func (fakeGroup) StatBy(*proc.Reader) (cgroup.Stat, error) {
	return cgroup.Stat{Usage: time.Second, Has: cgroup.Has{CPU: true, Throttling: true, Memory: true, IO: true, Pressure: true}}, nil
}

func (fakeGroup) FrozenBy(*proc.Reader) (bool, error) { return false, nil }

func (fakeGroup) FrozenTime(*proc.Reader) (time.Duration, bool) { return 0, true }

func selfPids() ([]int, error) { return []int{os.Getpid()}, nil }

// selfAsNode returns a Node for the test process, which has a TCP connection to itself.
func selfAsNode(t testing.TB, name string) Node {
	t.Helper()
	ns, err := os.Open("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	a, err := net.Dial("tcp4", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	b, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	if _, err := io.WriteString(a, "hello"); err != nil {
		t.Fatal(err)
	}
	return Node{
		Name: name, Group: fakeGroup{}, Pids: selfPids, NetNS: ns,
		Peers: map[netip.Addr]string{netip.MustParseAddr("127.0.0.1"): "n9"}, TargetMetrics: constantMetrics(1),
		Disk: func(context.Context) (func() map[string]float64, map[string]float64, error) {
			return func() map[string]float64 { return map[string]float64{"x": 2} }, map[string]float64{"y": 3}, nil
		},
	}
}

func TestCPUIOAndTCPMetricsAreCollectedFromARealProcess(t *testing.T) {
	needs.Host(t, needs.Root)
	sources, closing, err := NodeSources(selfAsNode(t, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	defer closing()
	h, err := NewHostMonitor(func() time.Duration { return CPUTime(0) })
	if err != nil {
		t.Fatal(err)
	}
	got := collectSamples(t, 2*time.Second, append(sources, h.Source())...)
	for source, names := range map[string][]string{
		"n1 cgroup":  {"cpu_ns", "throttled_ns", "cpu_some_ns", "memory_bytes"},
		"n1 io":      {"processes", "rchar_bytes", "write_calls"},
		"n1 sched":   {"run_ns", "wait_ns"},
		"n1 tcp":     {"peer_conns", "peer_rtt_max_ns", "rtt_n9_ns", "peer_retrans", "client_unacked"},
		"n1 runtime": {"x"}, "n1 disk": {"x"}, "n1 device": {"y"}, "n1 threads": {"threads", "running"},
		"host host": {"busy_ns", "total_ns", "own_ns", "foreign_cpu", "loadavg", "cpus"},
	} {
		if len(got[source]) == 0 {
			t.Fatalf("no sample of %s", source)
		}
		v := got[source][len(got[source])-1].Values
		for _, name := range names {
			if _, ok := v[name]; !ok {
				t.Errorf("%s does not tell %s: %v", source, name, v)
			}
		}
	}
	if v := got["n1 tcp"][0].Values; v["rtt_n9_ns"] <= 0 || v["peer_conns"] < 2 {
		t.Errorf("tcp = %v", v)
	}
}

func TestBackgroundCPULoadOfHostExcludesBrownoutsOwnCPUTime(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	dir := t.TempDir()
	n, err := MeasureNoise(ctx, dir, 200*time.Millisecond)
	if err != nil || n.FsyncP50 <= 0 || n.ForeignCPU < 0 || n.ForeignCPU > 1 || n.CPUPressure < 0 || n.CPUPressure > 1 {
		t.Errorf("noise = %+v, %v", n, err)
	}
	all := func() time.Duration { return 1 << 60 }
	first := all
	calls := 0
	if n, err := MeasureNoise(ctx, dir, 50*time.Millisecond, func() time.Duration {
		if calls++; calls == 1 {
			return 0
		}
		return first()
	}); err != nil || n.ForeignCPU != 0 {
		t.Errorf("with all time our own: %+v, %v", n, err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if _, err := MeasureNoise(ctx, filepath.Join(dir, "none"), time.Millisecond); err == nil {
		t.Error("noise of a directory that is not there: no error")
	}
}

// BenchmarkSampling measures the cost of sampling three nodes as a share of one core. It times one round of all
// sources, which runs ten times a second.
func BenchmarkSampling(b *testing.B) {
	needs.Host(b, needs.Root)
	var sources []Source
	for _, name := range []string{"n1", "n2", "n3", "client"} {
		s, closing, err := NodeSources(selfAsNode(b, name))
		if err != nil {
			b.Fatal(err)
		}
		defer closing()
		sources = append(sources, s...)
	}
	h, err := NewHostMonitor(nil)
	if err != nil {
		b.Fatal(err)
	}
	sources = append(sources, h.Source())
	log, err := CreateLog(filepath.Join(b.TempDir(), "telemetry.jsonl"))
	if err != nil {
		b.Fatal(err)
	}
	defer log.Close()
	var readers []*sourceReader
	for _, s := range sources {
		readers = append(readers,
			&sourceReader{Source: s, clock: clock.NewWithZero(0), emit: func(sm run.Sample) { _ = log.Write(sm) }})
	}
	var before, after syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	n := 0
	for b.Loop() {
		for _, r := range readers {
			r.sample(b.Context())
		}
		n++
	}
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
	cpu := time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
	b.ReportMetric(float64(cpu)/float64(n)/float64(DefaultInterval)*100, "%-of-core")
}

func TestFsyncHistogramReportsCountsSincePreviousSample(t *testing.T) {
	fast, slow := run.FsyncBucketName(0, 1000), run.FsyncBucketName(1000, 2000)
	var h fsyncHistogram
	for i, tt := range []struct{ total, want map[string]float64 }{
		{map[string]float64{fast: 5}, map[string]float64{}}, // the first counts are from before the run
		{map[string]float64{fast: 5, slow: 2}, map[string]float64{slow: 2}},
		{map[string]float64{fast: 8, slow: 2}, map[string]float64{fast: 3}},
		{map[string]float64{slow: 4}, map[string]float64{slow: 4}}, // the counters were reset by a restart
	} {
		got := map[string]float64{}
		if h.setDeltas(tt.total, got); !maps.Equal(got, tt.want) {
			t.Errorf("sample %d: %v, want %v", i, got, tt.want)
		}
	}
}

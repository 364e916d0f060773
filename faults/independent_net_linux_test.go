package faults_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/stats"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/tcpdiag"
)

func TestAccuracyNetworkDelayAgreesWithPing(t *testing.T) {
	b := startNetToolBench(t, "ping")
	b.forEachCase(t, "net.delay", faults.Dose{"add_ns": 10 * ms}, func(t *testing.T, f netToolFault, inFlight int) {
		out, measured := b.runDuring(t, f, "ping -n -A -l %d -w 1 %s", inFlight, b.addr)

		median := stats.Quantile(netToolNumbers(t, out, `time=([\d.]+) ms`), 0.5)
		checkNetFigure(t, "ping's p50 in ms", median, 10, 0.05)
		checkNetFigure(t, "the meter's p50 in ms", measured.Float("p50_ns")/1e6, median, 0.05)
	})
}

func TestAccuracyPacketLossAgreesWithPing(t *testing.T) {
	b := startNetToolBench(t, "ping")
	b.forEachCase(t, "net.loss", faults.Dose{"percent": 20.0}, func(t *testing.T, f netToolFault, inFlight int) {
		out, _ := b.runDuring(t, f, "ping -n -q -i 0.001 -l %d -c 1000 -W 1 %s", inFlight, b.addr)

		const fourStdErrs = 0.25
		checkNetFigure(t, "ping's loss in %", netToolNumbers(t, out, `([\d.]+)% packet loss`)[0], 20, fourStdErrs)
	})
}

func TestAccuracyBandwidthLimitAgreesWithIperf(t *testing.T) {
	const payloadShare = 1448.0 / 1514
	b := startNetToolBench(t, "iperf3")

	for _, limit := range []float64{20e6, 100e6} {
		params := faults.Dose{"limit_bits_per_s": int64(limit), "queue_bytes": int64(64 << 20)}
		b.forEachCase(t, "net.rate", params, func(t *testing.T, f netToolFault, flows int) {
			b.startServer(t, "iperf3", "-s", "-p", strconv.Itoa(appPort))
			out, measured := b.runDuring(t, f, "iperf3 -c %s -p %d -P %d -w %dK -l 8K -t 2 -f k",
				b.addr, appPort, flows, 256/flows)

			rates := netToolNumbers(t, out, `([\d.]+) Kbits/sec +receiver`)
			total := 1000 * rates[len(rates)-1] / payloadShare
			checkNetFigure(t, "iperf3's bit/s", total, limit, 0.02)
			checkNetFigure(t, "the meter's bit/s", measured.Float("bits_per_s"), total, 0.05)
			checkNetFigure(t, "the meter's count of TCP", measured.Float("tcp_bits_per_s"), total, 0.05)
		})
	}
}

func TestAccuracyNetworkAndRequestDelaysAgreeWithWrk(t *testing.T) {
	b := startNetToolBench(t, "wrk", "nginx")
	b.startNginx(t)

	check := func(t *testing.T, f netToolFault, conns int) {
		out, measured := b.runDuring(t, f, "wrk -t 1 -c %d -d 1s --latency http://%s:%d/", conns, b.addr, appPort)

		median := netToolNumbers(t, out, `50% +([\d.]+)ms`)[0]
		perSecond := netToolNumbers(t, out, `Requests/sec: +([\d.]+)`)[0]
		checkNetFigure(t, "wrk's p50 in ms", median, 30, 0.1)
		checkNetFigure(t, "the meter's p50 in ms", measured.Float("p50_ns")/1e6, median, 0.15)
		checkNetFigure(t, "requests in flight", perSecond*median/1000, float64(conns), 0.15)
	}
	b.forEachCase(t, "net.delay", faults.Dose{"add_ns": 30 * ms}, check)
	b.forEachCase(t, "http.delay", faults.Dose{"add_ns": 30 * ms, "port": int64(appPort), "percent": 100.0}, check)
}

// A ping of 98 bytes takes 7.84ms at 100 kbit/s, and longer only if it waits behind a probe.
func TestAccuracyProbesDoNotQueueAheadOfPingOnASlowLink(t *testing.T) {
	b := startNetToolBench(t, "ping")
	params := faults.Dose{"limit_bits_per_s": int64(100e3), "queue_bytes": int64(256 << 10)}
	limit := netToolFault{"net.rate", "wire", params}
	newMeterWithBaseline(t.Context(), t, b.Bench, "net.loss", clientToFirstNode, faults.Dose{"percent": 1.0})

	out, _ := b.runDuring(t, limit, "ping -n -i 0.01 -w 3 %s", b.addr)
	p98 := stats.Quantile(netToolNumbers(t, out, `time=([\d.]+) ms`), 0.98)
	checkNetFigure(t, "ping's p98 in ms", p98, 7.84, 0.15)
}

// A netToolBench runs third-party tools over the link from the clients to a single node.
type netToolBench struct {
	faults.Bench
	node *cluster.Node
	addr string
}

type netToolFault struct {
	kind, provider string
	params         faults.Dose
}

func startNetToolBench(t *testing.T, programs ...string) netToolBench {
	needs.QuietHost(t)
	for _, name := range programs {
		needs.Host(t, needs.Program(name))
	}

	c := startCluster(t, 1)
	node := c.Nodes()[0]
	bench := faults.NewBench(faults.Bed{Cluster: c})
	bench.Played = true // A calibration has other meters than a run.
	return netToolBench{bench, node, node.IP4().String()}
}

// forEachCase calls check for each provider of a kind of fault, with 1 and with 16 operations in flight.
func (b netToolBench) forEachCase(
	t *testing.T, kind string, params faults.Dose, check func(t *testing.T, f netToolFault, inFlight int),
) {
	for _, provider := range b.Candidates(kind) {
		for _, inFlight := range []int{1, 16} {
			t.Run(fmt.Sprintf("%s by %s with %d in flight", kind, provider.Name, inFlight), func(t *testing.T) {
				check(t, netToolFault{kind, provider.Name, params}, inFlight)
			})
		}
	}
}

// runDuring runs a command in the clients' namespace, while a fault is active and its meter measures. It returns the
// command's output and the meter's values. The meter must verify the fault.
func (b netToolBench) runDuring(t *testing.T, f netToolFault, format string, args ...any) (string, faults.Dose) {
	t.Helper()
	provider := supportedProvider(t, b.Bench, f.kind, f.provider)
	meter := newMeterWithBaseline(t.Context(), t, b.Bench, f.kind, clientToFirstNode, f.params)
	injection, err := provider.Inject(t.Context(), clientToFirstNode, f.params)
	if err != nil {
		t.Fatal(err)
	}
	defer injection.Heal(t.Context())

	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var out bytes.Buffer
	words := strings.Fields(fmt.Sprintf(format, args...))
	tool := exec.CommandContext(ctx, words[0], words[1:]...)
	tool.Stdout, tool.Stderr = &out, &out
	if err := netns.Do(b.Cluster.ClientNetNS(), tool.Start); err != nil {
		t.Fatal(err)
	}

	const connectTime, measureTime = 200 * time.Millisecond, time.Second
	time.Sleep(connectTime)
	window, stop := context.WithTimeout(ctx, measureTime)
	defer stop()
	r := measureOnce(window, t, meter, f.params)
	if !r.Yes {
		t.Errorf("%s is not verified: %s %v", f.kind, r.Why, r.err)
	}

	if err := tool.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", tool, err, &out)
	}
	return out.String(), r.Values
}

func (b netToolBench) startNginx(t *testing.T) {
	const config = `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; server { listen %d; return 200; } }`

	dir := t.TempDir()
	path := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(path, fmt.Appendf(nil, config, appPort), 0o644); err != nil {
		t.Fatal(err)
	}
	b.startServer(t, "nginx", "-p", dir, "-c", path)
}

// startServer runs a program in the node's network namespace until the test ends, and waits until it has appPort.
func (b netToolBench) startServer(t *testing.T, name string, args ...string) {
	t.Helper()
	server := exec.CommandContext(t.Context(), name, args...)
	if err := netns.Do(b.node.NetNS(), server.Start); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // reports that the server was killed

	sockets, err := tcpdiag.Open(b.node.NetNS())
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	for began := time.Now(); time.Since(began) < waitTimeout; time.Sleep(10 * time.Millisecond) {
		addrs, _ := sockets.ListeningAddrs()
		for _, addr := range addrs {
			if addr.Port() == appPort {
				return
			}
		}
	}
	t.Fatalf("%s does not listen within %v", name, waitTimeout)
}

// netToolNumbers returns the number that each match of a pattern captures. There must be a match.
func netToolNumbers(t *testing.T, output, pattern string) (numbers []float64) {
	t.Helper()
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(output, -1) {
		n, err := strconv.ParseFloat(match[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		numbers = append(numbers, n)
	}
	if numbers == nil {
		t.Fatalf("no match of %q in:\n%s", pattern, output)
	}
	return numbers
}

func checkNetFigure(t *testing.T, name string, got, want, tolerance float64) {
	t.Helper()
	report := t.Logf
	if math.Abs(got-want) > tolerance*want {
		report = t.Errorf
	}
	report("%s = %.4g, want %.4g ± %.0f %%", name, got, want, 100*tolerance)
}

package faults_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// A filteredFault is a network fault that may select its traffic by a filter. whyNotVerified is a part of the reason
// that its meter gives if the fault is not verified.
type filteredFault struct {
	kind, provider string
	params         faults.Dose
	whyNotVerified string
}

// inject injects the fault. If meter is not nil, it is notified just before the injection, as in a real run. The meter
// of a bandwidth trace starts its clock at that moment.
func (f filteredFault) inject(t *testing.T, bench faults.Bench, site faults.Site, meter faults.Meter) (heal func()) {
	t.Helper()
	p := bench.Source(f.kind, f.provider)
	needs.Supported(t, p.Probe(t.Context()))
	if m, ok := meter.(fault.PreInjectionHook); ok {
		m.Fires()
	}
	inj, err := p.Inject(t.Context(), site, f.params)
	needs.Supported(t, err)
	return func() {
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// verifyTogether injects several faults at one site. It checks that each fault is accepted while all are active, and
// that each heals.
func verifyTogether(t *testing.T, bench faults.Bench, site faults.Site, accept criterion, all ...filteredFault) {
	var meters []faults.Meter
	var heals []func()
	for _, f := range all {
		if p, ok := bench.Source(f.kind, f.provider).(fault.Preparer); ok {
			needs.Supported(t, p.Prepare(t.Context(), f.params))
		}
	}
	for _, f := range all {
		meters = append(meters, newMeterWithBaseline(t.Context(), t, bench, f.kind, site, f.params))
	}
	for i, f := range all {
		heals = append(heals, f.inject(t, bench, site, meters[i]))
	}
	for i, f := range all {
		awaitMeasureResult(t, meters[i], f.params, 700*time.Millisecond, accept(f.kind))
	}
	for i, heal := range heals {
		heal()
		awaitHealed(t, meters[i])
	}
}

// subtestsOnSeparateLinks returns two functions. start runs a subtest concurrently, on a link that no other subtest is
// using. wait waits for all these subtests.
func subtestsOnSeparateLinks(
	t *testing.T, c *cluster.Cluster,
) (start func(string, func(*testing.T, faults.Site)), wait func()) {
	free := make(chan faults.Link, len(c.Nodes())*len(c.Nodes()))
	for i, to := range c.Nodes() {
		free <- faults.Link{From: cluster.ClientName, To: to.Name()}
		for _, from := range c.Nodes()[:i] {
			free <- faults.Link{From: from.Name(), To: to.Name()}
		}
	}
	var running sync.WaitGroup
	return func(name string, test func(*testing.T, faults.Site)) {
		l := <-free
		running.Go(func() {
			t.Run(name, func(t *testing.T) { test(t, faults.Site{Links: []faults.Link{l}}) })
			free <- l
		})
	}, running.Wait
}

func TestLiveNetworkFaultsOnSelectedTrafficShowOnlyIfInjected(t *testing.T) {
	t.Parallel()
	checkFaultsOnSelectedTraffic(t, showsEffect)
}

func TestAccuracyNetworkFaultsOnSelectedTrafficAreVerified(t *testing.T) {
	needs.QuietHost(t)
	checkFaultsOnSelectedTraffic(t, withinTolerance)
}

// Each fault must be accepted if it is injected, and not verified otherwise. The nodes listen on port 6379, so the
// probes of faults that filter on that port have to share the port with the nodes.
func checkFaultsOnSelectedTraffic(t *testing.T, accept criterion) {
	c := startCluster(t, 4)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	start, wait := subtestsOnSeparateLinks(t, c)
	defer wait()
	start("together", func(t *testing.T, site faults.Site) {
		verifyTogether(t, bench, site, accept,
			filteredFault{kind: "net.delay", provider: "wire", params: faults.Dose{"add_ns": 20 * ms, "port": "6379"}},
			filteredFault{kind: "net.partition", provider: "ebpf", params: faults.Dose{"protocol": "udp", "port": "53"}},
			filteredFault{kind: "net.delay", provider: "wire", params: faults.Dose{"add_ns": 10 * ms}})
	})
	for _, f := range []filteredFault{
		{"net.halfopen", "ebpf", faults.Dose{"idle_ns": 700 * ms}, "survived"},
		{"net.reset", "sock_diag", faults.Dose{"idle_ns": 700 * ms, "port": "6379"}, "survived"},
		{"net.halfopen", "ebpf", faults.Dose{"new": "drop", "port": "6379"}, "still delivered"},
		{"net.reset", "sock_diag", faults.Dose{"every_ns": 100 * ms, "port": "6379"}, "not reset"},
		{"net.rate", "wire", faults.Dose{"limit_bits_per_s": int64(1e6), "port": "6379"}, "not limited"},
		{"net.mtu", "ebpf", faults.Dose{"size_bytes": int64(1400)}, "not dropped"},
		{"net.mtu", "ebpf", faults.Dose{"size_bytes": int64(1400), "icmp": true}, "not dropped"},
		{"net.corrupt", "wire", faults.Dose{"percent": 30.0, "port": "53,6379", "protocol": "udp"}, "corrupted"},
	} {
		start(f.kind, func(t *testing.T, site faults.Site) {
			t.Run("not injected", func(t *testing.T) {
				checkNotVerified(t, bench, f.kind, site, f.params, 400*time.Millisecond, f.whyNotVerified)
			})
			verifyTogether(t, bench, site, accept, f)
		})
	}
}

func TestLiveIdleConnectionIsDroppedAfterItsTimeout(t *testing.T) {
	t.Parallel()
	const idle = 300 * time.Millisecond
	params := faults.Dose{"idle_ns": int64(idle), "port": fmt.Sprint(appPort)}
	a := startApp(t)

	t.Run("net.reset", func(t *testing.T) {
		conn := a.mustDial(t)
		begun := time.Now()
		defer injectAt(t, a.Bench, "net.reset", clientToFirstNode, params)()

		_, err := conn.Read(make([]byte, 1))
		wasReset := errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.ECONNABORTED)
		if took := time.Since(begun); !wasReset || took < idle {
			t.Errorf("Read = %v after %v, want a reset after at least %v", err, took, idle)
		}
	})

	t.Run("net.halfopen", func(t *testing.T) {
		conn := a.mustDial(t)
		begun := time.Now()
		heal := injectAt(t, a.Bench, "net.halfopen", clientToFirstNode, params)
		waitUntil(t, "the drop", func() bool { return a.cluster.Switch().Flows() > 0 })
		if took := time.Since(begun); took < idle {
			t.Errorf("dropped after %v, want at least %v", took, idle)
		}

		_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if got := fetch(conn, "/"); got == usualAddresses {
			t.Error("the dropped connection carried a reply")
		}

		heal()
		_ = conn.SetReadDeadline(time.Now().Add(waitTimeout))
		expectReply(t, conn, "/", usualAddresses)
	})
}

// If the host is busy during a step of the trace, later samples cannot correct that step's measurement.
func TestAccuracyTimeVaryingBandwidthLimitIsVerifiedOnlyIfInjected(t *testing.T) {
	needs.QuietHost(t)
	bench := faults.NewBench(faults.Bed{Cluster: startCluster(t, 1)})
	site := faults.Site{Links: []faults.Link{{From: cluster.ClientName, To: "n1"}}}
	f := filteredFault{"net.rate", "wire", faults.Dose{"trace": "0s 2Mbit/s, 400ms 0bit/s"}, "never had"}
	t.Run("not injected", func(t *testing.T) {
		checkNotVerified(t, bench, f.kind, site, f.params, 400*time.Millisecond, f.whyNotVerified)
	})
	verifyTogether(t, bench, site, withinTolerance, f)
}

// A fault must not be verified if its filter matches none of the target's traffic, or if it also affects traffic
// outside its filter.
func TestLiveNetworkFaultIsNotVerifiedIfItHitsTheWrongTraffic(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	bench.Played = true
	probing := faults.NewBench(faults.Bed{Cluster: c})
	start, wait := subtestsOnSeparateLinks(t, c)
	defer wait()
	for _, f := range []filteredFault{
		{"net.loss", "wire", faults.Dose{"percent": 100.0, "protocol": "udp"}, "sent no UDP packets"},
		{"net.reset", "sock_diag", faults.Dose{"port": "81"}, "had no TCP connection on port 81"},
	} {
		start("nothing of the target", func(t *testing.T, site faults.Site) {
			// this meter's probes must not count as the target's traffic
			newMeterWithBaseline(t.Context(), t, probing, "net.partition", site, nil)
			m := newMeterWithBaseline(t.Context(), t, bench, f.kind, site, f.params)
			defer f.inject(t, bench, site, nil)()
			r := awaitMeasureResult(t, m, f.params, 400*time.Millisecond, func(r measureResult) bool {
				return r.Yes || run.CauseOf(r.Values) == run.CauseNoAffectedCall
			})
			if r.Yes || !strings.Contains(r.Why, f.whyNotVerified) {
				t.Errorf("verified %t: %s; want %q", r.Yes, r.Why, f.whyNotVerified)
			}
		})
	}
	start("too much", func(t *testing.T, site faults.Site) {
		params := faults.Dose{"size_bytes": int64(1400)}
		m := newMeterWithBaseline(t.Context(), t, probing, "net.mtu", site, params)
		from, _ := c.Index(site.Links[0].From)
		to, _ := c.Index(site.Links[0].To)
		oneByteOff := []wire.Impairment{{Partition: true, Match: wire.Filter{Above: 1399}}}
		needs.Supported(t, c.Switch().ImpairMatching(t.Context(), from, to, oneByteOff))
		awaitMeasureResult(t, m, params, 400*time.Millisecond, func(r measureResult) bool {
			return !r.Yes && strings.Contains(r.Why, "should be unaffected")
		})
	})
}

// Unlike the probes, real TCP sends offloaded segments and reduces their size on an ICMP error. The test covers IPv4
// and IPv6.
func TestLiveTCPAdaptsToASmallMTUWhenICMPErrorsAreSent(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	n := c.Nodes()[0]
	client, _ := c.Index(cluster.ClientName)
	site := faults.Site{Links: []faults.Link{{From: cluster.ClientName, To: n.Name()}}}
	// the address is tested twice, to check that the sender forgets the path MTU after the heal
	addrs := []netip.Addr{n.IP4(), n.IP4()}
	if network.HasIP6() {
		addrs = append(addrs, n.IP6())
	}
	for _, ip := range addrs {
		ln, err := netns.Listen(t.Context(), n.NetNS(), "tcp", netip.AddrPortFrom(ip, 0).String())
		needs.Supported(t, err)
		defer ln.Close()
		port := uint16(ln.Addr().(*net.TCPAddr).Port)
		params := faults.Dose{"size_bytes": int64(1300), "icmp": true, "port": fmt.Sprint(port)}
		heal := filteredFault{kind: "net.mtu", provider: "ebpf", params: params}.inject(t, bench, site, nil)
		near, err := netns.Dial(t.Context(), c.ClientNetNS(), "tcp", ln.Addr().String())
		needs.Supported(t, err)
		defer near.Close()
		far, err := ln.Accept()
		needs.Supported(t, err)
		defer far.Close()
		const size = 1 << 20
		go near.Write(make([]byte, size))
		far.SetDeadline(time.Now().Add(waitTimeout))
		if got, err := io.CopyN(io.Discard, far, size); err != nil {
			t.Errorf("%s: %d bytes arrived: %v", ip, got, err)
		}
		got := c.Switch().Matched(client, n.Index(), wire.Filter{Ports: [16]uint16{port}, Above: 1300})
		if got == 0 || got > 100 {
			t.Errorf("%s: %d packets were too large, want only the first window", ip, got)
		}
		heal()
	}
}

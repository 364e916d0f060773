package faults_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// An enforcedFault is a fault whose meter reads its enforcer, with a weaker twin.
type enforcedFault struct {
	kind, provider string
	whole, half    faults.Dose
}

// An enforcerBed says where such faults go, and how to meet them and to remove them behind their provider's back.
type enforcerBed struct {
	cluster         *cluster.Cluster
	site, elsewhere faults.Site
	callOnce        func(*testing.T)
	sabotage        func() error
}

func (b enforcerBed) check(t *testing.T, f enforcedFault) {
	bench := faults.NewBench(faults.Bed{Cluster: b.cluster})
	bench.Played = true
	provider := supportedProvider(t, bench, f.kind, f.provider)
	inject := func(ctx context.Context, site faults.Site, d faults.Dose) (heal func()) {
		inj, err := provider.Inject(ctx, site, d)
		needs.Supported(t, err)
		return func() { needs.Supported(t, inj.Heal(ctx)) }
	}

	for _, tt := range []struct {
		name                          string
		site                          faults.Site
		params                        faults.Dose
		hasTwin, isUndone, isVerified bool
	}{
		{name: "as requested", site: b.site, params: f.whole, isVerified: true},
		{name: "beside its twin", site: b.site, params: f.whole, hasTwin: true, isVerified: true},
		{name: "at half", site: b.site, params: f.half},
		{name: "elsewhere", site: b.elsewhere, params: f.whole, hasTwin: true},
		{name: "undone", site: b.site, params: f.whole, isUndone: true},
	} {
		ctx := fault.WithNewOwner(t.Context())
		m := newMeterWithBaseline(ctx, t, bench, f.kind, b.site, f.whole)
		heal, healTwin := inject(ctx, tt.site, tt.params), func() {}
		if tt.hasTwin {
			healTwin = inject(fault.WithNewOwner(ctx), b.site, f.whole)
		}
		b.callOnce(t)
		if tt.isUndone {
			needs.Supported(t, b.sabotage())
		}

		atOnce, cancel := context.WithCancel(ctx)
		cancel()
		if r := measureOnce(atOnce, t, m, f.whole); r.Yes != tt.isVerified || r.err != nil {
			t.Errorf("%s %s: verified %t: %s (%v)", f.kind, tt.name, r.Yes, r.Why, r.err)
		}
		if _, answer, _ := m.Healed(ctx); answer.Yes && tt.isVerified {
			t.Errorf("%s %s: taken for healed", f.kind, tt.name)
		}

		heal()
		awaitHealed(t, m)
		healTwin()
	}
}

func checkPacketEnforcer(t *testing.T, provider string) {
	c := startCluster(t, 2)
	client, _ := c.Index(cluster.ClientName)
	bed := enforcerBed{
		cluster:   c,
		site:      clientToFirstNode,
		elsewhere: linkSite(cluster.ClientName, "n2"),
		callOnce: func(t *testing.T) {
			conn, err := netns.Dial(t.Context(), c.ClientNetNS(), "tcp", c.Nodes()[0].Addr(6379))
			needs.Supported(t, err)
			conn.Close()
		},
		sabotage: func() error {
			ctx, s := t.Context(), c.Switch()
			return errors.Join(s.Impair(ctx, client, 0, wire.Impairment{}), s.Emulate(ctx, client, 0, wire.Impairment{}),
				s.ImpairMatching(ctx, client, 0, nil), s.EmulateMatching(ctx, client, 0, nil))
		},
	}

	for _, f := range []enforcedFault{
		{"net.delay", provider, faults.Dose{"add_ns": 10 * ms}, faults.Dose{"add_ns": 5 * ms}},
		{"net.delay", provider, faults.Dose{"add_ns": 10 * ms, "port": "6379"}, faults.Dose{"add_ns": 5 * ms, "port": "6379"}},
		{"net.rate", provider, faults.Dose{"limit_bits_per_s": int64(1e6)}, faults.Dose{"limit_bits_per_s": int64(2e6)}},
		{"net.loss", provider, faults.Dose{"percent": 1.0}, faults.Dose{"percent": 0.5}},
	} {
		bed.check(t, f)
	}
}

func TestLiveOnePacketVerifiesOnlyTheRequestedFault(t *testing.T) {
	t.Parallel()
	checkPacketEnforcer(t, "wire")
}

func TestLiveNetemIsVerifiedByReadingItBack(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needsNetem)
	checkPacketEnforcer(t, "netem")
}

func TestLiveOneCallVerifiesOnlyTheRequestedDiskFault(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	n := c.Nodes()[0]
	bed := enforcerBed{
		cluster:   c,
		site:      siteN1,
		elsewhere: faults.Site{Nodes: []string{"n2"}},
		callOnce: func(*testing.T) {
			path := filepath.Join(n.Data(), "a.test")
			_, _ = os.WriteFile(path, []byte("data"), 0o600), os.Remove(path) // the fault may fail them
		},
		sabotage: func() error { return n.SetDisk(t.Context(), faultfs.Rules{}) },
	}
	failing := func(percent float64) faults.Dose {
		return faults.Dose{"op": "unlink", "file": "*.test", "errno": "EIO", "percent": percent}
	}

	for _, f := range []enforcedFault{
		{"disk.delay", "fuse", faults.Dose{"op": "open", "add_ns": 10 * ms}, faults.Dose{"op": "open", "add_ns": 5 * ms}},
		{"disk.iops", "fuse", faults.Dose{"op": "all", "limit": int64(100)}, faults.Dose{"op": "all", "limit": int64(200)}},
		{"disk.error", "fuse", failing(100), failing(50)},
	} {
		bed.check(t, f)
	}
}

func TestLiveRejectingPartitionResetsAndRefusesConnections(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench, n := faults.NewBench(faults.Bed{Cluster: c}), c.Nodes()[0]
	addrs := []netip.Addr{n.IP4()}
	if network.HasIP6() {
		addrs = append(addrs, n.IP6())
	}
	toClient := linkSite("n1", cluster.ClientName)
	bothWays := faults.Site{Links: []faults.Link{clientToFirstNode.Links[0], toClient.Links[0]}}

	for _, ip := range addrs {
		for _, site := range []faults.Site{bothWays, clientToFirstNode, toClient} {
			listener, err := netns.Listen(t.Context(), n.NetNS(), "tcp", netip.AddrPortFrom(ip, 0).String())
			needs.Supported(t, err)
			defer listener.Close()
			dial := func(network string) (net.Conn, error) {
				conn, err := netns.Dial(t.Context(), c.ClientNetNS(), network, listener.Addr().String())
				if err == nil {
					t.Cleanup(func() { conn.Close() })
					err = conn.SetDeadline(time.Now().Add(waitTimeout))
				}
				return conn, err
			}
			exchange := func(conn net.Conn) error {
				_, writeErr := conn.Write([]byte("x"))
				_, readErr := io.ReadAll(conn)
				return errors.Join(writeErr, readErr)
			}

			open, err := dial("tcp")
			needs.Supported(t, err)
			heal := injectAt(t, bench, "net.partition", site, faults.Dose{"reject": true})
			if err := exchange(open); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("%s on %v: an open connection got %v", ip, site.Links, err)
			}
			if _, err := dial("tcp"); !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("%s on %v: a new connection got %v", ip, site.Links, err)
			}
			if udp, _ := dial("udp"); len(site.Links) == 2 && !errors.Is(exchange(udp), syscall.ECONNREFUSED) {
				t.Errorf("%s: a datagram was not refused", ip)
			}

			heal()
			_, err = dial("tcp")
			needs.Supported(t, err)
		}
	}
}

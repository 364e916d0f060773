package link

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
)

func TestFirstTCPConnectionAcrossNewBridgeLosesNoSYN(t *testing.T) {
	needs.Host(t, needs.Root)
	newNamespace := func() (*os.File, *Conn) {
		ns, err := netns.New()
		if err != nil {
			t.Fatal(err)
		}
		c, err := OpenIn(ns)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close(); ns.Close() })
		return ns, c
	}
	_, sw := newNamespace()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(sw.AddBridge("br", 2, 1500))
	var ns [2]*os.File
	ips := [2]netip.Prefix{netip.MustParsePrefix("10.9.8.1/24"), netip.MustParsePrefix("fd09::1/64")}
	for i := range ns {
		var c *Conn
		ns[i], c = newNamespace()
		must(sw.AddVeth(Veth{Name: []string{"a", "b"}[i], Index: 10 + i, BridgeIndex: 2, MTU: 1500, Peer: "eth0", PeerMAC: net.HardwareAddr{2, 0, 0, 0, 0, byte(i)}, PeerNS: ns[i]}))
		index, err := c.Index("eth0")
		must(err)
		must(c.DisableLinkLocal(index))
		for _, p := range ips {
			a := p.Addr()
			if i == 1 {
				a = a.Next()
			}
			must(c.AddAddress(index, netip.PrefixFrom(a, p.Bits())))
		}
		must(c.SetUp(index))
		must(sw.WaitUntilRunning(t.Context(), 10+i))
	}
	for _, p := range ips {
		l, err := netns.Listen(t.Context(), ns[1], "tcp", netip.AddrPortFrom(p.Addr().Next(), 80).String())
		must(err)
		defer l.Close()
		c, err := netns.Dial(t.Context(), ns[0], "tcp", l.Addr().String())
		must(err)
		if n := retransmissions(t, c); n > 0 {
			t.Errorf("%v: connected after %d retransmissions", p, n)
		}
		c.Close()
	}
	must(sw.Delete(11))
	must(sw.Delete(11)) // deleting a missing device is not an error
}

// retransmissions returns how many segments a TCP connection has sent again, including its SYN.
func retransmissions(t *testing.T, c net.Conn) uint32 {
	t.Helper()
	f, err := c.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	info, err := unix.GetsockoptTCPInfo(int(f.Fd()), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		t.Fatal(err)
	}
	return info.Total_retrans
}

func TestTAPDeviceIsVisibleOnlyInItsNamespace(t *testing.T) {
	needs.Host(t, needs.Root)
	if err := ProbeTap(); err != nil {
		needs.Host(t, needs.Need{Name: "tun", Probe: func() error { return err }})
	}
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	tap, err := CreateTap(ns, "bo-test-tap")
	if err != nil {
		t.Fatal(err)
	}
	defer tap.Close()
	if err := tap.SetDeadline(time.Time{}); !errors.Is(err, os.ErrNoDeadline) {
		t.Errorf("SetDeadline = %v: the TAP is in Go's poller, so every frame wakes this process", err)
	}
	if _, err := net.InterfaceByName("bo-test-tap"); err == nil {
		t.Error("the TAP shows on the host")
	}
	err = netns.Do(ns, func() error {
		_, err := net.InterfaceByName("bo-test-tap")
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestSysctlAffectsOnlyItsNamespace(t *testing.T) {
	needs.Host(t, needs.Root)
	const path = "/proc/sys/net/ipv4/ip_default_ttl"
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	if err := SetSysctls(ns, SysctlSetting{"ipv4/ip_default_ttl", "33"}); err != nil {
		t.Fatal(err)
	}
	var inside []byte
	if err := netns.Do(ns, func() (err error) { inside, err = os.ReadFile(path); return err }); err != nil {
		t.Fatal(err)
	}
	if after, _ := os.ReadFile(path); string(inside) != "33\n" || string(after) != string(before) {
		t.Errorf("inside %q, on the host %q; want 33 and %q", inside, after, before)
	}
	if cc, err := SetDefaultCongestionControl(ns, "no-such", "cubic", "reno"); err != nil ||
		!strings.Contains("cubic reno", cc) {
		t.Errorf("congestion control = %q, %v", cc, err)
	}
}

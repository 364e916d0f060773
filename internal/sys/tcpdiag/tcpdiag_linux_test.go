package tcpdiag

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
)

// newConnections opens conns loopback connections in a new namespace, and sends a few bytes over each. It returns the
// namespace and the server's address.
func newConnections(t testing.TB, conns int) (*os.File, netip.AddrPort) {
	t.Helper()
	needs.Host(t, needs.Root)
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	if err := netns.Do(ns, func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		return netlink.LinkSetUp(lo)
	}); err != nil {
		t.Fatal(err)
	}
	l, err := netns.Listen(t.Context(), ns, "tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	for range conns {
		a, err := netns.Dial(t.Context(), ns, "tcp4", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		b, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { a.Close(); b.Close() })
		if _, err := io.WriteString(a, "0123456789"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(b, make([]byte, 7)); err != nil {
			t.Fatal(err)
		}
	}
	return ns, netip.MustParseAddrPort(l.Addr().(*net.TCPAddr).String())
}

func TestConnsReportsBothEndsOfLocalConnection(t *testing.T) {
	ns, server := newConnections(t, 1)
	s, err := Open(ns)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for range 3 { // the socket can be queried repeatedly
		conns, err := s.Conns()
		if err != nil {
			t.Fatal(err)
		}
		if len(conns) != 2 {
			t.Fatalf("%d connections, want both ends of one: %+v", len(conns), conns)
		}
		for _, c := range conns {
			if c.Cookie == 0 || c.RTT <= 0 || c.Retrans != 0 {
				t.Errorf("%+v", c)
			}
			if c.Local == server && (c.BytesReceived != 10 || c.RecvQueue != 3) {
				t.Errorf("server's end: %+v, want 10 bytes received, 3 unread", c)
			}
			if c.Remote == server && c.BytesSent < 10 {
				t.Errorf("client's end: %+v, want 10 bytes sent", c)
			}
		}
		if conns[0].Local != conns[1].Remote || conns[0].Cookie == conns[1].Cookie {
			t.Errorf("not two ends of one connection: %+v", conns)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Conns(); !errors.Is(err, os.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestIncrementalPollingReturnsSameConnectionsAsFullListing(t *testing.T) {
	ns, server := newConnections(t, batchSize) // each connection has two ends, so this exceeds one batch
	s, err := Open(ns)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	w, err := NewWatcher(ns)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	checkSame := func(when string, conns int) {
		t.Helper()
		for i := range 3 { // the first call may list all connections; later calls must only look up the known ones
			polls := w.pollsSinceListing
			got, err := w.Conns()
			if err != nil {
				t.Fatal(err)
			}
			if i > 0 && w.pollsSinceListing != polls+1 {
				t.Errorf("%s: listed without need", when)
			}
			want, err := s.Conns()
			if err != nil {
				t.Fatal(err)
			}
			if len(want) != conns || len(got) != conns {
				t.Fatalf("%s: the watch has %d connections and a list %d, want %d", when, len(got), len(want), conns)
			}
			for _, conns := range [][]Conn{got, want} {
				for i := range conns { // these times grow between the two readings
					conns[i].LastSent = 0
					conns[i].LastReceived = 0
					conns[i].LastAck = 0
				}
			}
			all := map[uint64]Conn{}
			for _, c := range want {
				all[c.Cookie] = c
			}
			for _, c := range got {
				if all[c.Cookie] != c {
					t.Errorf("%s, %d: %+v, want %+v", when, i, c, all[c.Cookie])
				}
			}
		}
	}
	checkSame("at first", 2*batchSize)
	more, err := netns.Dial(t.Context(), ns, "tcp4", server.String())
	if err != nil {
		t.Fatal(err)
	}
	checkSame("with one more", 2*batchSize+2)
	if _, err := io.WriteString(more, "hello"); err != nil {
		t.Fatal(err)
	}
	checkSame("after some bytes", 2*batchSize+2)
	all, err := s.Conns()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range all {
		if c.Local.String() == more.LocalAddr().String() {
			needs.Supported(t, s.Destroy(c))
		}
	}
	more.Close()
	checkSame("with one less", 2*batchSize)
}

func FuzzParseConn(f *testing.F) {
	f.Add(make([]byte, diagMsgSize))
	good := make([]byte, diagMsgSize+4+minTCPInfoSize)
	good[0] = familyV4
	good[diagMsgSize], good[diagMsgSize+2] = 4+minTCPInfoSize, attrInfo
	f.Add(good)
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, ok, err := parseConn(b); ok && (err != nil || !c.Local.IsValid() || c.RTT < 0) {
			t.Fatalf("%+v, %v", c, err)
		}
	})
}

func BenchmarkConns(b *testing.B) {
	ns, _ := newConnections(b, 35)
	s, err := Open(ns)
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	w, err := NewWatcher(ns)
	if err != nil {
		b.Fatal(err)
	}
	defer w.Close()
	for name, conns := range map[string]func() ([]Conn, error){"list": s.Conns, "watch": w.Conns} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := conns(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestWatchedPortFollowsItsListeners(t *testing.T) {
	ns, _ := newConnections(t, 0)
	s, err := Open(ns)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	isOpen := s.WatchPort(7000)
	for _, addr := range []string{"127.0.0.1:7000", "127.0.0.1:7000", ":7000"} {
		l, err := netns.Listen(t.Context(), ns, "tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		listeners, _ := s.listeners()
		isListed := isOpen() // The next call looks up the socket that this one has found.
		if !isListed || !isOpen() || slices.ContainsFunc(listeners, func(c Conn) bool { return !s.exists(c) }) {
			t.Errorf("%s is not found", addr)
		}

		l.Close()
		if isOpen() {
			t.Errorf("%s is found after it was closed", addr)
		}
	}
}

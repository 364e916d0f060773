package network

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/unsupported"
	"brownout/internal/wire"
)

// A testSwitch is a switch with an empty network namespace plugged into each port.
type testSwitch struct {
	*Switch
	ns []*os.File
}

func newTestSwitch(tb testing.TB, ports int) *testSwitch {
	tb.Helper()
	needs.Host(tb, needs.Root)
	if err := ProbeWire(tb.Context()); err != nil {
		needs.Host(tb, needs.Need{Name: "net", Probe: func() error { return err }})
	}
	s, err := NewSwitch(tb.Context(), SwitchConfig{Seed: 7})
	if err != nil {
		tb.Fatal(err)
	}
	r := &testSwitch{Switch: s}
	tb.Cleanup(func() {
		if err := r.Close(); err != nil {
			tb.Errorf("close switch: %v", err)
		}
		for _, ns := range r.ns {
			ns.Close()
		}
	})
	for i := range ports {
		r.addPort(tb, i)
	}
	return r
}

// addPort plugs a new namespace into port i.
func (s *testSwitch) addPort(tb testing.TB, i int) Port {
	tb.Helper()
	ns, err := netns.New()
	if err != nil {
		tb.Fatal(err)
	}
	s.ns = append(s.ns, ns)
	p, err := s.Plug(tb.Context(), i, fmt.Sprint("n", i+1), ns)
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func (s *testSwitch) impair(tb testing.TB, src, dst int, imp wire.Impairment) {
	tb.Helper()
	if err := s.Impair(tb.Context(), src, dst, imp); err != nil {
		tb.Fatal(err)
	}
}

const echoPort = 7007

// listenUDP opens a UDP socket with kernel receive timestamps in the namespace of port i.
func (s *testSwitch) listenUDP(tb testing.TB, i int, ip netip.Addr, port int) *net.UDPConn {
	tb.Helper()
	p, err := netns.ListenPacket(tb.Context(), s.ns[i], "udp", netip.AddrPortFrom(ip, uint16(port)).String(),
		func(_, _ string, c syscall.RawConn) error {
			return c.Control(func(fd uintptr) {
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1)
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 32<<20)
			})
		})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { p.Close() })
	return p.(*net.UDPConn)
}

// startEcho starts a UDP echo server at port i, over IPv4 and IPv6.
func (s *testSwitch) startEcho(tb testing.TB, i int) {
	for _, ip := range []netip.Addr{IP4(i), IP6(i)} {
		c := s.listenUDP(tb, i, ip, echoPort)
		go func() {
			b := make([]byte, 2048)
			for {
				n, from, err := c.ReadFromUDPAddrPort(b)
				if errors.Is(err, net.ErrClosed) {
					return
				}
				if err == nil {
					c.WriteToUDPAddrPort(b[:n], from)
				}
			}
		}()
	}
}

// eventTimeout limits the wait for a packet or an event that must come.
const eventTimeout = 30 * time.Second

// roundTripTimes sends n datagrams one after the other, and returns the sorted round-trip times of those that were
// answered within wait.
func roundTripTimes(tb testing.TB, c *net.UDPConn, to netip.Addr, n int, wait time.Duration) []time.Duration {
	tb.Helper()
	var all []time.Duration
	b := make([]byte, 64)
	for i := range n {
		binary.LittleEndian.PutUint64(b, uint64(i))
		t0 := time.Now()
		c.SetReadDeadline(t0.Add(wait))
		if _, err := c.WriteToUDPAddrPort(b, netip.AddrPortFrom(to, echoPort)); err != nil {
			tb.Fatal(err)
		}
		for {
			_, _, err := c.ReadFromUDPAddrPort(b)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				break
			}
			if err != nil {
				tb.Fatal(err)
			}
			if binary.LittleEndian.Uint64(b) == uint64(i) {
				all = append(all, time.Since(t0))
				break
			}
		}
	}
	slices.Sort(all)
	return all
}

// readDeadline returns the deadline for the next datagram: a long one while datagrams are missing, and then a short one
// that catches any surplus.
func readDeadline(received, want int) time.Time {
	if received < want {
		return time.Now().Add(eventTimeout)
	}
	return time.Now().Add(100 * time.Millisecond)
}

func TestNewSwitchPortsReachEachOtherOverIPv4AndIPv6(t *testing.T) {
	r := newTestSwitch(t, 9)
	for i := range r.ns {
		r.startEcho(t, i)
	}
	for i := range r.ns {
		for _, ip := range []func(int) netip.Addr{IP4, IP6} {
			c := r.listenUDP(t, i, ip(i), 0)
			for j := range r.ns {
				if i == j {
					continue
				}
				if got := roundTripTimes(t, c, ip(j), 1, eventTimeout); len(got) != 1 {
					t.Errorf("%s does not reach %s", ip(i), ip(j))
				}
			}
		}
	}
	if c, err := r.Counters(0, 1); err != nil || c.Seen != 4 || c.Dropped+c.Wired != 0 {
		t.Errorf("counters = %+v, %v; want 4 seen: an answer and a question over both IPs", c, err)
	}
}

func TestNetworkDelayAppliesInOneDirectionAndCanBeRemoved(t *testing.T) {
	r := newTestSwitch(t, 3)
	for i := range r.ns {
		r.startEcho(t, i)
	}
	c := r.listenUDP(t, 0, IP4(0), 0)
	c6 := r.listenUDP(t, 0, IP6(0), 0)
	const delay = 20 * time.Millisecond
	r.impair(t, 0, 1, wire.Impairment{Delay: delay})
	for _, tt := range []struct {
		name string
		conn *net.UDPConn
		to   netip.Addr
		min  time.Duration
	}{
		{"the impaired pair over IPv4", c, IP4(1), delay},
		{"the impaired pair over IPv6", c6, IP6(1), delay},
		{"another pair", c, IP4(2), 0},
	} {
		got := roundTripTimes(t, tt.conn, tt.to, 20, eventTimeout)
		if len(got) != 20 {
			t.Fatalf("%s: %d of 20 answered", tt.name, len(got))
		}
		// BenchmarkDelayError measures how far the delay exceeds the request.
		if got[0] < tt.min {
			t.Errorf("%s: least RTT = %v, want at least %v", tt.name, got[0], tt.min)
		}
	}
	for _, link := range [][2]int{{1, 0}, {0, 2}, {2, 0}} {
		if c, err := r.Counters(link[0], link[1]); err != nil || c.Seen == 0 || c.Wired != 0 {
			t.Errorf("link %v: counters = %+v, %v; want packets, and none through the wire", link, c, err)
		}
	}

	r.impair(t, 0, 1, wire.Impairment{})
	if got := roundTripTimes(t, c, IP4(1), 20, eventTimeout); len(got) != 20 {
		t.Errorf("round-trip times after the heal: %v, want 20", got)
	}
	before, _ := r.Counters(0, 1)
	roundTripTimes(t, c, IP4(1), 5, eventTimeout)
	if after, _ := r.Counters(0, 1); after.Wired != before.Wired || after.Seen != before.Seen+5 {
		t.Errorf("after the heal: counters went from %+v to %+v, want 5 more seen and none through the wire",
			before, after)
	}
}

func TestAccuracyNetworkDelayIsAddedOnce(t *testing.T) {
	needs.QuietHost(t)
	r := newTestSwitch(t, 2)
	r.startEcho(t, 1)
	const delay = 20 * time.Millisecond
	for _, added := range []time.Duration{delay, 0} {
		r.impair(t, 0, 1, wire.Impairment{Delay: added})
		for _, ip := range []func(int) netip.Addr{IP4, IP6} {
			got := roundTripTimes(t, r.listenUDP(t, 0, ip(0), 0), ip(1), 20, eventTimeout)
			if len(got) != 20 || got[0] >= added+delay {
				t.Errorf("round-trip times to %s: %v, want 20 with a minimum below %v", ip(1), got, added+delay)
			}
		}
	}
}

func TestPartitionDropsAllPacketsInOneDirectionOnly(t *testing.T) {
	r := newTestSwitch(t, 2)
	a, b := r.listenUDP(t, 0, IP4(0), echoPort), r.listenUDP(t, 1, IP4(1), echoPort)
	const n = 50
	send := func(from *net.UDPConn, to int) {
		for range n {
			if _, err := from.WriteToUDPAddrPort([]byte("x"), netip.AddrPortFrom(IP4(to), echoPort)); err != nil {
				t.Fatal(err)
			}
		}
	}
	received := func(c *net.UDPConn, want int) (n int) {
		buf := make([]byte, 16)
		for {
			c.SetReadDeadline(readDeadline(n, want))
			if _, _, err := c.ReadFromUDPAddrPort(buf); err != nil {
				return n
			}
			n++
		}
	}
	r.impair(t, 0, 1, wire.Impairment{Partition: true})
	send(a, 1)
	send(b, 0)
	if got := received(b, 0); got != 0 {
		t.Errorf("%d of %d passed the partition", got, n)
	}
	if got := received(a, n); got != n {
		t.Errorf("%d of %d came through the other direction", got, n)
	}
	if c, err := r.Counters(0, 1); err != nil || c.Seen != n || c.Dropped != n {
		t.Errorf("counters = %+v, %v; want %d seen and dropped", c, err, n)
	}
	if _, ok, err := r.WireStats(t.Context(), false); ok || err != nil {
		t.Errorf("a partition started the wire (%v)", err)
	}
	r.impair(t, 0, 1, wire.Impairment{})
	send(a, 1)
	if got := received(b, n); got != n {
		t.Errorf("%d of %d came through after the heal", got, n)
	}
}

func TestPartitionDiscardsDelayedFrames(t *testing.T) {
	r := newTestSwitch(t, 2)
	a, b := r.listenUDP(t, 0, IP4(0), echoPort), r.listenUDP(t, 1, IP4(1), echoPort)
	r.impair(t, 0, 1, wire.Impairment{Delay: time.Minute})
	if _, err := a.WriteToUDPAddrPort([]byte("x"), netip.AddrPortFrom(IP4(1), echoPort)); err != nil {
		t.Fatal(err)
	}
	r.impair(t, 0, 1, wire.Impairment{Delay: time.Minute, Partition: true})
	r.impair(t, 0, 1, wire.Impairment{})
	b.SetReadDeadline(time.Now().Add(600 * time.Millisecond))
	if n, _, err := b.ReadFromUDPAddrPort(make([]byte, 16)); err == nil {
		t.Errorf("received %d bytes from before the partition", n)
	}
}

func TestRemovingADelayDeliversQueuedFramesInOrder(t *testing.T) {
	r := newTestSwitch(t, 2)
	a, b := r.listenUDP(t, 0, IP4(0), echoPort), r.listenUDP(t, 1, IP4(1), echoPort)
	r.impair(t, 0, 1, wire.Impairment{Delay: time.Minute})
	const n = 100
	for i := range n {
		if _, err := a.WriteToUDPAddrPort([]byte{byte(i)}, netip.AddrPortFrom(IP4(1), echoPort)); err != nil {
			t.Fatal(err)
		}
	}
	r.impair(t, 0, 1, wire.Impairment{})
	buf := make([]byte, 16)
	b.SetReadDeadline(time.Now().Add(eventTimeout))
	for i := range n {
		if _, _, err := b.ReadFromUDPAddrPort(buf); err != nil || buf[0] != byte(i) {
			t.Fatalf("frame %d: got %d, %v", i, buf[0], err)
		}
	}
}

// measureGoodput sends over TCP for the duration length, and returns the goodput in bit/s at the receiver. It ignores
// the first quarter of that time.
func (s *testSwitch) measureGoodput(
	tb testing.TB, from, to int, ip func(int) netip.Addr, length time.Duration,
) float64 {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), length+20*time.Second)
	defer cancel()
	l, err := netns.Listen(ctx, s.ns[to], "tcp", netip.AddrPortFrom(ip(to), 7008).String())
	if err != nil {
		tb.Fatal(err)
	}
	defer l.Close()
	c, err := netns.Dial(ctx, s.ns[from], "tcp", l.Addr().String())
	if err != nil {
		tb.Fatal(err)
	}
	defer c.Close()
	in, err := l.Accept()
	if err != nil {
		tb.Fatal(err)
	}
	defer in.Close()
	go func() {
		b := make([]byte, 256<<10)
		for {
			if _, err := c.Write(b); err != nil {
				return
			}
		}
	}()
	b := make([]byte, 256<<10)
	start := time.Now()
	var counted int64
	var measuredSince time.Time
	for time.Since(start) < length {
		in.SetReadDeadline(start.Add(length + eventTimeout))
		n, err := in.Read(b)
		if err != nil {
			tb.Fatal(err)
		}
		if measuredSince.IsZero() {
			if time.Since(start) > length/4 {
				measuredSince = time.Now()
			}
			continue
		}
		counted += int64(n)
	}
	return float64(counted*8) / time.Since(measuredSince).Seconds()
}

func TestBandwidthLimitAppliesToUDPAndTCP(t *testing.T) {
	r := newTestSwitch(t, 2)
	const rate = 10_000_000
	r.impair(t, 0, 1, wire.Impairment{RateBitsPerSec: rate})
	// Without the rate limit, the link is a hundred times as fast. `make bench` measures the limit's accuracy.
	a, b := r.listenUDP(t, 0, IP4(0), 0), r.listenUDP(t, 1, IP4(1), echoPort)
	const n, payload = 80, 1400
	began := time.Now()
	last, got := r.sendBackToBack(t, a, b, 1, n, payload)
	if got != n {
		t.Fatalf("%d of %d received", got, n)
	}
	frames := float64(n-1) * (payload + 42) * 8
	if measured := frames / last.Sub(began).Seconds(); measured > 2*rate {
		t.Errorf("UDP = %.3f Mbit/s, want 10", measured/1e6)
	}

	for _, ip := range []func(int) netip.Addr{IP4, IP6} {
		const size = 256 << 10
		began := time.Now()
		r.checkTCPTransfer(t, ip, size)
		if got := size * 8 / time.Since(began).Seconds(); got > 2*rate {
			t.Errorf("TCP to %s = %.2f Mbit/s, want about 9.5", ip(1), got/1e6)
		}
	}
}

// sendBackToBack sends n datagrams without pauses. It returns the kernel's timestamp of the last one received,
// and the number received.
func (s *testSwitch) sendBackToBack(
	tb testing.TB, a, b *net.UDPConn, to, n, payload int,
) (last time.Time, got int) {
	tb.Helper()
	buf := make([]byte, payload)
	for range n {
		if _, err := a.WriteToUDPAddrPort(buf, netip.AddrPortFrom(IP4(to), echoPort)); err != nil {
			tb.Fatal(err)
		}
	}
	for got < n {
		b.SetReadDeadline(time.Now().Add(eventTimeout))
		at, err := readWithTimestamp(b, buf)
		if err != nil {
			return last, got
		}
		got++
		last = at
	}
	return last, got
}

// readWithTimestamp reads a datagram and returns when the kernel received it.
func readWithTimestamp(c *net.UDPConn, b []byte) (time.Time, error) {
	oob := make([]byte, 128)
	_, n, _, _, err := c.ReadMsgUDPAddrPort(b, oob)
	if err != nil {
		return time.Time{}, err
	}
	msgs, err := unix.ParseSocketControlMessage(oob[:n])
	if err != nil {
		return time.Time{}, err
	}
	for _, m := range msgs {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SO_TIMESTAMPNS && len(m.Data) >= 16 {
			return time.Unix(int64(binary.NativeEndian.Uint64(m.Data)),
				int64(binary.NativeEndian.Uint64(m.Data[8:]))), nil
		}
	}
	return time.Time{}, errors.New("datagram has no time stamp")
}

// Links that go through the link emulator carry no traffic once it has exited.
func TestSwitchReportsLinkEmulatorCrash(t *testing.T) {
	r := newTestSwitch(t, 4)
	for i := range r.ns {
		r.startEcho(t, i)
	}
	c := r.listenUDP(t, 0, IP4(0), 0)
	r.impair(t, 0, 1, wire.Impairment{Delay: time.Millisecond})
	r.impair(t, 0, 3, wire.Impairment{Delay: time.Millisecond}) // this delay stays configured during the partition
	r.impair(t, 0, 3, wire.Impairment{Delay: time.Millisecond, Partition: true})
	if got := roundTripTimes(t, c, IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Fatal("the impaired pair does not work")
	}
	r.wire.Kill()
	select {
	case <-r.WireDone():
	case <-time.After(eventTimeout):
		t.Fatal("the death of the wire goes unnoticed")
	}
	if err := r.WireErr(); !errors.Is(err, wire.ErrDead) || !strings.Contains(err.Error(), "killed") {
		t.Errorf("reason = %v", err)
	}
	if got := roundTripTimes(t, c, IP4(1), 3, 100*time.Millisecond); len(got) != 0 {
		t.Errorf("%d of 3 passed a dead wire", len(got))
	}
	if got := roundTripTimes(t, c, IP4(3), 3, 100*time.Millisecond); len(got) != 0 {
		t.Errorf("%d of 3 passed a partition when the wire was dead", len(got))
	}
	if got := roundTripTimes(t, c, IP4(2), 3, eventTimeout); len(got) != 3 {
		t.Errorf("only %d of 3 passed on a healthy pair", len(got))
	}
	if err := r.Impair(t.Context(), 0, 2, wire.Impairment{Delay: 1}); !errors.Is(err, wire.ErrDead) {
		t.Errorf("a new delay after death: %v", err)
	}
	r.impair(t, 0, 1, wire.Impairment{})
	if got := roundTripTimes(t, c, IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("only %d of 3 passed after the heal", len(got))
	}
}

func TestSwitchRejectsImpairmentsWithInvalidPortsOrParameters(t *testing.T) {
	r := newTestSwitch(t, 2)
	for _, tt := range []struct {
		name     string
		src, dst int
		imp      wire.Impairment
		want     string
	}{
		{"a port to itself", 1, 1, wire.Impairment{Delay: 1}, "two different ports"},
		{"a port out of range", 1, 63, wire.Impairment{Delay: 1}, "two different ports"},
		{"a loss fraction above 1", 0, 1, wire.Impairment{Loss: 1.5}, "loss: 1.5 is not in 0..1"},
		{"reordering without a delay", 0, 1, wire.Impairment{Reorder: 0.5}, "needs a delay"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := r.Impair(t.Context(), tt.src, tt.dst, tt.imp); err == nil ||
				!strings.Contains(err.Error(), tt.want) {
				t.Errorf("err = %v, want %q", err, tt.want)
			}
		})
	}
}

// The test kills a process that owns a switch, and checks that its link emulator exits and the host's links are
// unchanged.
func TestSwitchIsCleanedUpWhenItsProcessIsKilled(t *testing.T) {
	if os.Getenv("BROWNOUT_TEST_CHILD") == t.Name() {
		r := newTestSwitch(t, 2)
		r.impair(t, 0, 1, wire.Impairment{Delay: time.Second})
		fmt.Println("wire", r.wire.Pid())
		io.Copy(io.Discard, os.Stdin) // block until the parent kills this process
		return
	}
	needs.Host(t, needs.Root)
	needs.Supported(t, ProbeWire(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "BROWNOUT_TEST_CHILD="+t.Name())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // Pdeathsig fires when the thread that forked the child exits
	defer runtime.UnlockOSThread()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var pid int
	if _, err := fmt.Fscanf(out, "wire %d\n", &pid); err != nil {
		t.Fatal("the child made no wire: ", err)
	}
	links := hostLinks(t)
	cmd.Process.Kill()
	cmd.Wait()
	deadline := time.Now().Add(eventTimeout)
	for unix.Kill(pid, 0) == nil {
		if b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); strings.Contains(string(b), ") Z ") {
			break // the process has exited, but its new parent has not reaped it
		}
		if time.Now().After(deadline) {
			t.Fatalf("wire %d outlives its owner", pid)
		}
		time.Sleep(5 * time.Millisecond)
	}
	if after := hostLinks(t); !slices.Equal(links, after) {
		t.Errorf("links of the host went from %v to %v", links, after)
	}
}

func hostLinks(t *testing.T) (names []string) {
	t.Helper()
	all, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range all {
		names = append(names, l.Name)
		if strings.HasPrefix(l.Name, "bo-") {
			t.Errorf("%s shows on the host", l.Name)
		}
	}
	return names
}

// The test sends numbered datagrams over a lossy link. It compares those that arrive with the decisions that an
// in-memory instance of the link emulator makes for the same seed.
func TestPacketLossIsDeterminedByTheSeed(t *testing.T) {
	r := newTestSwitch(t, 2)
	imp := wire.Impairment{Delay: time.Millisecond, Loss: 0.1, Duplicate: 0.05}
	r.impair(t, 0, 1, imp)
	a, b := r.listenUDP(t, 0, IP4(0), 0), r.listenUDP(t, 1, IP4(1), echoPort)
	const n = 3000
	go func() {
		buf := make([]byte, 64)
		for i := range n {
			binary.LittleEndian.PutUint32(buf, uint32(i))
			a.WriteToUDPAddrPort(buf, netip.AddrPortFrom(IP4(1), echoPort))
		}
	}()
	var want, got []uint32
	e := wire.New(7, 1<<30) // 7 is the seed of newTestSwitch
	e.Set(0, 1, imp, 0)
	for i := range n {
		f := e.Alloc(64)
		clear(f)
		binary.LittleEndian.PutUint32(f[32:], uint32(i))
		e.Push(0, 1, f, time.Duration(i))
	}
	for {
		f, ok := e.Pop(time.Hour)
		if !ok {
			break
		}
		want = append(want, binary.LittleEndian.Uint32(f.Data[32:]))
	}
	buf := make([]byte, 64)
	for len(got) < len(want)+1 {
		b.SetReadDeadline(readDeadline(len(got), len(want)))
		if _, _, err := b.ReadFromUDPAddrPort(buf); err != nil {
			break
		}
		got = append(got, binary.LittleEndian.Uint32(buf))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%d datagrams arrived that are not the %d that the engine lets through", len(got), len(want))
	}
	st, ok, err := r.WireStats(t.Context(), false)
	if err != nil || !ok || len(st.Pairs) != 1 {
		t.Fatalf("stats = %+v, %v, %v", st, ok, err)
	}
	if got, want := st.Pairs[0].Counters, e.Counters(0, 1); got.Seen != n || got.Dropped != want.Dropped ||
		got.Duplicated != want.Duplicated {
		t.Errorf("counters = %+v, want %+v", got, want)
	}
	if st.Overruns+st.Strays+st.WriteErrors != 0 || st.Lateness.N != int64(len(want)) {
		t.Errorf("stats = %+v", st)
	}
}

// The test makes the link emulator split GSO packets whose segments are all due at once. The emulator writes several
// segments with one call, which its statistics call a "train". The receiver must still get the single datagrams, and
// the link's counters must count each of them.
func TestBatchedGSOSegmentsArriveAsSeparateDatagrams(t *testing.T) {
	const segment, segments, sends = 100, 40, 25
	for _, ip := range []func(int) netip.Addr{IP4, IP6} {
		r := newTestSwitch(t, 2)
		// A tiny duplication rate forces a separate decision for each segment.
		r.impair(t, 0, 1, wire.Impairment{Delay: time.Millisecond, Duplicate: 1e-12})
		a, b := r.listenUDP(t, 0, ip(0), 0), r.listenUDP(t, 1, ip(1), echoPort)
		raw, err := a.SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		raw.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, segment)
		})
		if errors.Is(err, unix.ENOPROTOOPT) {
			t.Skip("needs UDP segmentation (Linux 4.18)")
		}
		if err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, segment*segments)
		for i := range sends {
			for j := range segments {
				binary.LittleEndian.PutUint32(buf[j*segment:], uint32(i*segments+j))
			}
			if _, err := a.WriteToUDPAddrPort(buf, netip.AddrPortFrom(ip(1), echoPort)); err != nil {
				t.Fatal(err)
			}
		}
		for i := range uint32(sends * segments) {
			b.SetReadDeadline(time.Now().Add(eventTimeout))
			n, _, err := b.ReadFromUDPAddrPort(buf)
			if err != nil || n != segment || binary.LittleEndian.Uint32(buf) != i {
				t.Fatalf("over %s datagram %d has %d bytes and number %d, %v", ip(1), i, n,
					binary.LittleEndian.Uint32(buf), err)
			}
		}
		st, _, err := r.WireStats(t.Context(), false)
		if err != nil || st.Writes != sends*segments || st.WriteErrors != 0 {
			t.Errorf("stats = %+v, %v", st, err)
		}
		if st.Trains == 0 {
			t.Log("this kernel takes no trains: every frame was written alone")
		}
		if c, err := r.Counters(0, 1); err != nil || c.Seen != sends*segments || c.Dropped != 0 {
			t.Errorf("counters = %+v, %v", c, err)
		}
	}
}

// TestTCPStreamIsIntactUnderAllImpairments sends a known stream through all impairments at once, over IPv4 and IPv6.
func TestTCPStreamIsIntactUnderAllImpairments(t *testing.T) {
	r := newTestSwitch(t, 2)
	imp := wire.Impairment{
		Delay: time.Millisecond, Jitter: 300 * time.Microsecond, Dist: wire.Pareto, Loss: 0.01,
		GE: wire.GE{ToBad: 0.002, ToGood: 0.5, LossBad: 1}, Duplicate: 0.01, Reorder: 0.02, Corrupt: 0.01,
		RateBitsPerSec: 1e9,
	}
	r.impair(t, 0, 1, imp)
	r.impair(t, 1, 0, imp)
	for _, ip := range []func(int) netip.Addr{IP4, IP6} {
		r.checkTCPTransfer(t, ip, 1<<20)
	}
	st, _, err := r.WireStats(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range st.Pairs {
		if c := p.Counters; c.Unsplit != 0 ||
			(p.Src == 0 && (c.Corrupted == 0 || c.Dropped == 0 || c.Duplicated == 0)) {
			t.Errorf("%d to %d: %+v", p.Src, p.Dst, c)
		}
	}
}

// checkTCPTransfer sends size bytes from port 0 to port 1, and checks that they arrive unchanged.
func (s *testSwitch) checkTCPTransfer(t *testing.T, ip func(int) netip.Addr, size int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	l, err := netns.Listen(ctx, s.ns[1], "tcp", netip.AddrPortFrom(ip(1), 7009).String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := netns.Dial(ctx, s.ns[0], "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	in, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	sent := make([]byte, size)
	for i := range sent {
		sent[i] = byte(i * i >> 7)
	}
	go func() {
		c.Write(sent)
		c.(*net.TCPConn).CloseWrite()
	}()
	in.SetReadDeadline(time.Now().Add(50 * time.Second))
	if got, err := io.ReadAll(in); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("over %s: received %d bytes, %v; want the %d that were sent", ip(1), len(got), err, len(sent))
	}
}

func TestSwitchDropsBroadcasts(t *testing.T) {
	r := newTestSwitch(t, 2)
	a, b := r.listenUDP(t, 0, IP4(0), 0), r.listenUDP(t, 1, netip.IPv4Unspecified(), echoPort)
	if _, err := a.WriteToUDPAddrPort([]byte("x"), netip.MustParseAddrPort("10.77.0.255:7007")); err != nil {
		t.Fatal("broadcast: ", err)
	}
	b.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	if _, _, err := b.ReadFromUDPAddrPort(make([]byte, 8)); err == nil {
		t.Error("a broadcast reached another port")
	}
	if c, err := r.steering.MulticastCounters(0); err != nil || c.Seen == 0 || c.Dropped != c.Seen {
		t.Errorf("counters of groups = %+v, %v", c, err)
	}
}

// The link emulator runs with real-time priority, so RLIMIT_RTTIME must limit how long it can run without sleeping.
func TestLinkEmulatorHasACPUTimeLimit(t *testing.T) {
	r := newTestSwitch(t, 2)
	if err := r.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	st, _, err := r.WireStats(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	if st.Sched != wire.SchedFIFO {
		t.Skipf("this host gives the wire scheduling %q", st.Sched)
	}
	limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", r.wire.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(limits)) {
		if f := strings.Fields(line); strings.HasPrefix(line, "Max realtime timeout") &&
			(f[3] != "1000000" || f[4] != "1000000") {
			t.Errorf("limit = %s", line)
		}
	}
}

// suspendWire sends the link emulator SIGSTOP and waits until it has stopped.
func (s *testSwitch) suspendWire(tb testing.TB) {
	tb.Helper()
	unix.Kill(s.wire.Pid(), unix.SIGSTOP)
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.wire.Pid()))
		if err != nil || time.Since(start) > eventTimeout {
			tb.Fatalf("wire does not stop: %s, %v", stat, err)
		}
		if strings.Contains(string(stat), ") T ") {
			return
		}
	}
}

// Thousands of connections can send at the same moment. The link emulator must count every frame that it cannot take.
func TestLinkEmulatorDeliversALargeBurstAndCountsTheExcess(t *testing.T) {
	r := newTestSwitch(t, 2)
	r.wireTimeout = time.Minute
	r.impair(t, 0, 1, wire.Impairment{Delay: time.Millisecond})
	r.listenUDP(t, 1, IP4(1), echoPort)
	sender := r.listenUDP(t, 0, IP4(0), 0)

	const queued, excess = 30_000, 100
	r.suspendWire(t)
	for range queued + excess {
		_, err := sender.WriteToUDPAddrPort([]byte{1}, netip.AddrPortFrom(IP4(1), echoPort))
		must(t, err)
	}
	must(t, unix.Kill(r.wire.Pid(), unix.SIGCONT))

	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		st, _, err := r.WireStats(t.Context(), false)
		must(t, err)
		if st.Writes == queued && st.Overruns == excess {
			return
		}
		if time.Since(start) > eventTimeout {
			t.Fatalf("%d frames written and %d overruns, want %d and %d", st.Writes, st.Overruns, queued, excess)
		}
	}
}

func TestLiveHungLinkEmulatorIsKilledAndReported(t *testing.T) {
	r := newTestSwitch(t, 2)
	r.wireTimeout = 2 * time.Second
	r.impair(t, 0, 1, wire.Impairment{Delay: time.Millisecond})
	r.suspendWire(t)
	select { // the periodic ping must detect the hang without any other request
	case <-r.WireDone():
	case <-time.After(eventTimeout):
		t.Fatal("a wire that hangs goes on")
	}
	if err := r.WireErr(); !errors.Is(err, wire.ErrHung) || !errors.Is(err, wire.ErrDead) {
		t.Errorf("reason = %v", err)
	}
}

func TestLinkEmulatorSurvivesCancelledRequests(t *testing.T) {
	r := newTestSwitch(t, 2)
	r.startEcho(t, 1)
	r.impair(t, 0, 1, wire.Impairment{Delay: time.Millisecond})
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.Impair(cancelled, 0, 1, wire.Impairment{Loss: 1}); !errors.Is(err, context.Canceled) {
		t.Errorf("a request that was given up before it was sent: %v", err)
	}
	r.suspendWire(t)
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, _, err := r.WireStats(short, false); !errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, wire.ErrDead) {
		t.Errorf("a request whose time is up: %v", err)
	}
	unix.Kill(r.wire.Pid(), unix.SIGCONT)
	// The late reply must not be mistaken for the reply to the next request.
	st, ok, err := r.WireStats(t.Context(), false)
	if err != nil || !ok || len(st.Pairs) == 0 || st.Pairs[0].Impairment != (wire.Impairment{Delay: time.Millisecond}) {
		t.Errorf("stats after that: %+v, %v", st.Pairs, err)
	}
	c := r.listenUDP(t, 0, IP4(0), 0)
	if got := roundTripTimes(t, c, IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("%d of 3 answered", len(got))
	}
}

// The test configures a link to drop its first two packets, and partitions the link after the first. Once the partition
// is healed, the link must drop exactly one more packet.
func TestDroppingTheFirstNPacketsResumesAfterAPartitionHeals(t *testing.T) {
	r := newTestSwitch(t, 2)
	r.startEcho(t, 1)
	c := r.listenUDP(t, 0, IP4(0), 0)
	first := wire.Impairment{Delay: time.Millisecond, LossFirst: 2}
	r.impair(t, 0, 1, first)
	if got := roundTripTimes(t, c, IP4(1), 1, 50*time.Millisecond); len(got) != 0 {
		t.Fatalf("the first packet passed")
	}
	cut := first
	cut.Partition = true
	r.impair(t, 0, 1, cut)
	if got := roundTripTimes(t, c, IP4(1), 3, 50*time.Millisecond); len(got) != 0 {
		t.Fatalf("%d of 3 passed the partition", len(got))
	}
	r.impair(t, 0, 1, first)
	if got := roundTripTimes(t, c, IP4(1), 1, 50*time.Millisecond); len(got) != 0 {
		t.Errorf("the second packet passed")
	}
	if got := roundTripTimes(t, c, IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("%d of 3 passed afterwards", len(got))
	}
	r.impair(t, 0, 1, wire.Impairment{})
	if got := roundTripTimes(t, c, IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("%d of 3 passed after all was healed", len(got))
	}
}

// The test gives each of nine ports a different delay to each of the eight others. It checks the delays, and that all
// links are healthy after the delays are removed.
func TestLiveEveryLinkBetweenNineNodesCanHaveItsOwnDelay(t *testing.T) {
	const n = 9
	r := newTestSwitch(t, n)
	own := func(src, dst int) time.Duration { return time.Duration(5*((dst-src+n)%n)) * time.Millisecond }
	for src := range n {
		r.startEcho(t, src)
		for dst := range n {
			if src != dst {
				r.impair(t, src, dst, wire.Impairment{Delay: own(src, dst)})
			}
		}
	}
	for _, healthy := range []bool{false, true} {
		for src := range n {
			c := r.listenUDP(t, src, IP4(src), 0)
			for dst := range n {
				if src == dst {
					continue
				}
				want := own(src, dst) + own(dst, src)
				if healthy {
					r.impair(t, src, dst, wire.Impairment{})
					r.impair(t, dst, src, wire.Impairment{})
					want = 0
				}
				before, _ := r.Counters(src, dst)
				got := roundTripTimes(t, c, IP4(dst), 1, eventTimeout)
				if len(got) != 1 {
					t.Fatalf("%d to %d: no answer", src, dst)
				}
				// The RTT has only a lower bound, because a busy host can make round trips longer.
				after, _ := r.Counters(src, dst)
				if got[0] < want || healthy != (after.Wired == before.Wired) {
					t.Errorf("%d to %d: RTT %v, want %v; counters %+v, then %+v", src, dst, got, want, before, after)
				}
			}
		}
	}
}

func TestAddingADelayFailsIfTheLinkEmulatorCannotStart(t *testing.T) {
	r := newTestSwitch(t, 0)
	r.cfg.Exe = "/bin/false"
	r.addPort(t, 0)
	r.addPort(t, 1)
	for range 2 {
		if err := r.Impair(t.Context(), 0, 1, wire.Impairment{Delay: 1}); err == nil ||
			!strings.Contains(err.Error(), "start wire") {
			t.Errorf("err = %v", err)
		}
	}
	r.impair(t, 0, 1, wire.Impairment{Partition: true})
	r.impair(t, 0, 1, wire.Impairment{})
}

func TestSwitchWithoutBPFIsAPlainBridge(t *testing.T) {
	r := newTestSwitch(t, 0)
	r.steering.Close()
	r.steering, r.steeringErr = nil, &unsupported.Error{What: "eBPF steering", Why: "a test took it away", Cure: "none"}
	r.addPort(t, 0)
	r.addPort(t, 1)
	r.startEcho(t, 1)
	if got := roundTripTimes(t, r.listenUDP(t, 0, IP4(0), 0), IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("%d of 3 answered", len(got))
	}
	if err := r.Impair(t.Context(), 0, 1, wire.Impairment{Partition: true}); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a partition without BPF: %v", err)
	}
}

func TestSwitchRejectsUnavailablePortNumbers(t *testing.T) {
	r := newTestSwitch(t, 2)
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	if _, err := r.Plug(t.Context(), 1, "n9", ns); err == nil {
		t.Error("a port was given to two")
	}
	if _, err := r.Plug(t.Context(), MaxPorts, "n9", ns); err == nil {
		t.Error("a port beyond the last was given")
	}
	r.startEcho(t, 1)
	if got := roundTripTimes(t, r.listenUDP(t, 0, IP4(0), 0), IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("after that, %d of 3 answered", len(got))
	}
	last := r.addPort(t, MaxPorts-1)
	c := r.listenUDP(t, 2, last.IP4, 0)
	if got := roundTripTimes(t, c, IP4(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("the last port reaches another %d of 3 times", len(got))
	}
}

func TestSwitchEnablesIPv6IfItIsDisabled(t *testing.T) {
	r := newTestSwitch(t, 1)
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	r.ns = append(r.ns, ns)
	needs.Host(t, needs.File("/proc/sys/net/ipv6"))
	if err := link.SetSysctls(ns, link.SysctlSetting{Path: "ipv6/conf/default/disable_ipv6", Value: "1"}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Plug(t.Context(), 1, "n2", ns); err != nil {
		t.Fatal(err)
	}
	r.startEcho(t, 1)
	if got := roundTripTimes(t, r.listenUDP(t, 0, IP6(0), 0), IP6(1), 3, eventTimeout); len(got) != 3 {
		t.Errorf("%d of 3 answered", len(got))
	}
}

// The test changes the impairments of all links from many goroutines while all ports send. All links must be healthy at
// the end.
func TestLiveLinksRecoverAfterConcurrentFaultChanges(t *testing.T) {
	const n = 4
	r := newTestSwitch(t, n)
	for i := range n {
		r.startEcho(t, i)
	}
	imps := []wire.Impairment{
		{Delay: time.Millisecond},
		{Partition: true},
		{},
		{RateBitsPerSec: 1e6},
		wire.Compose(wire.Impairment{Delay: time.Millisecond}, wire.Impairment{RateBitsPerSec: 1e8},
			wire.Impairment{Loss: 0.1}),
	}
	var wg sync.WaitGroup
	end := time.Now().Add(time.Second)
	for src := range n {
		for dst := range n {
			if src == dst {
				continue
			}
			c := r.listenUDP(t, src, IP4(src), 0)
			wg.Go(func() {
				for time.Now().Before(end) {
					c.WriteToUDPAddrPort(make([]byte, 500), netip.AddrPortFrom(IP4(dst), echoPort))
					time.Sleep(time.Millisecond)
				}
			})
			wg.Go(func() {
				for i := src + dst; time.Now().Before(end); i++ {
					if err := r.Impair(t.Context(), src, dst, imps[i%len(imps)]); err != nil {
						t.Error(err)
						return
					}
					time.Sleep(3 * time.Millisecond)
				}
				if err := r.Impair(t.Context(), src, dst, wire.Impairment{}); err != nil {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
	for src := range n {
		c := r.listenUDP(t, src, IP4(src), 0)
		for dst := range n {
			if src == dst {
				continue
			}
			if got := roundTripTimes(t, c, IP4(dst), 3, eventTimeout); len(got) != 3 {
				t.Errorf("%d to %d: %d of 3 answered after all was healed", src, dst, len(got))
			}
			if imp := r.Impairment(src, dst); imp != (wire.Impairment{}) {
				t.Errorf("%d to %d: still %+v", src, dst, imp)
			}
		}
	}
	if st, _, err := r.WireStats(t.Context(), false); err != nil || st.Held != 0 {
		t.Errorf("the wire holds %d frames, %v", st.Held, err)
	}
}

func TestPortIsMutedWithoutEBPF(t *testing.T) {
	s := newTestSwitch(t, 2)
	steering := s.steering
	s.steering = nil
	defer func() { s.steering = steering }()
	s.startEcho(t, 1)
	conn := s.listenUDP(t, 0, IP4(0), 0)

	if err := s.SetMuted(1, true); err != nil {
		t.Fatal(err)
	}
	if replies := roundTripTimes(t, conn, IP4(1), 2, 50*time.Millisecond); replies != nil {
		t.Errorf("a muted port sent %d replies", len(replies))
	}

	if err := s.SetMuted(1, false); err != nil {
		t.Fatal(err)
	}
	if roundTripTimes(t, conn, IP4(1), 1, eventTimeout) == nil {
		t.Error("the port stayed muted")
	}
}

package network

import (
	"encoding/binary"
	"errors"
	"math"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/bpf"
	"brownout/internal/sys/link"
	"brownout/internal/wire"
)

// A tapEchoThread replaces the link emulator with a real-time thread that reads each frame from a TAP device, rewrites
// its addresses and writes it back at once. Its throughput is an upper bound for any emulator that moves frames with
// system calls on one thread.
type tapEchoThread struct {
	tap      *os.File
	frames   atomic.Uint64
	cpuNanos atomic.Int64
	stop     atomic.Bool
	done     chan struct{}
}

func (s *testSwitch) startTAPEchoThread(tb testing.TB) *tapEchoThread {
	tb.Helper()
	tap, err := link.CreateTap(s.Switch.ns, wireName)
	if err != nil {
		tb.Fatal(err)
	}
	index, err := s.conn.Index(wireName)
	for _, step := range []func() error{
		func() error { return err },
		func() error { return s.conn.SetMTUAndQueueLength(index, s.cfg.MTU, tapQueueLength) },
		func() error { return s.conn.DisableQdisc(index) },
		func() error { return s.conn.DisableLinkLocal(index) },
		func() error { return s.steering.AttachLinkEmulator(s.conn, index) },
		func() error { return s.conn.SetUp(index) },
	} {
		if err := step(); err != nil {
			tb.Fatal(err)
		}
	}
	e := &tapEchoThread{tap: tap, done: make(chan struct{})}
	go e.run(int(tap.Fd()))
	tb.Cleanup(func() {
		e.stop.Store(true)
		<-e.done
		tap.Close()
	})
	return e
}

// run echoes frames until e.stop is set. It sleeps as often as the link emulator does, or the kernel would consider the
// real-time thread stuck.
func (e *tapEchoThread) run(fd int) {
	defer close(e.done)
	runtime.LockOSThread() // never unlocked, so the real-time thread exits with this goroutine
	unix.SetNonblock(fd, true)
	unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 20, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
	b := make([]byte, 1<<17)
	rested := time.Now()
	for !e.stop.Load() {
		n, err := unix.Read(fd, b)
		if err == unix.EAGAIN {
			e.recordCPUTime()
			unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 20)
			rested = time.Now()
			continue
		}
		if err != nil {
			continue
		}
		const header = 10 // size of the virtio-net header in bytes
		dst, src := int(b[header])-1, int(b[header+1])-1
		copy(b[header:], bpf.PortMAC(dst))
		copy(b[header+6:], bpf.PortMAC(src))
		unix.Write(fd, b[:n])
		if e.frames.Add(1)%1024 == 0 && time.Since(rested) > 200*time.Millisecond {
			time.Sleep(50 * time.Microsecond)
			rested = time.Now()
		}
	}
	e.recordCPUTime()
}

func (e *tapEchoThread) recordCPUTime() {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_THREAD, &u) == nil {
		e.cpuNanos.Store(unix.TimevalToNsec(u.Utime) + unix.TimevalToNsec(u.Stime))
	}
}

// BenchmarkWireFrames floods a delayed pair with small datagrams. They are sent as GSO packets of 60 segments, or the
// sender would be the bottleneck. In the cases "single" and "sunk", the kernel splits the packets and the link emulator
// reads each datagram. In "split", the emulator splits them. The receiver's IP stack runs inside the emulator's write,
// except in "sunk", which drops the frames at the receiver's device. A tapEchoThread alternates with the emulator to
// measure the maximum throughput of this host's TAP and receive path.
func BenchmarkWireFrames(b *testing.B) {
	for _, bb := range []struct {
		name         string
		single, sunk bool
		imp          wire.Impairment
	}{
		{"single", true, false, wire.Impairment{Delay: time.Millisecond}},
		{"sunk", true, true, wire.Impairment{Delay: time.Millisecond}},
		{"split", false, false, wire.Impairment{Delay: time.Millisecond, Duplicate: 1e-12}},
	} {
		b.Run(bb.name, func(b *testing.B) {
			const segment, sends = 64, 150 // 9000 frames, all of which fit into the TAP's queue
			r := newTestSwitch(b, 2)
			r.impair(b, 0, 1, bb.imp)
			bare := newTestSwitch(b, 2)
			if bb.sunk {
				r.dropIncoming(b, 1)
				bare.dropIncoming(b, 1)
			}
			echo := bare.startTAPEchoThread(b)
			if err := bare.steering.Set(0, 1, bpf.Wire); err != nil {
				b.Fatal(err)
			}
			taps := []*os.File{echo.tap}
			if bb.single {
				taps = append(taps, r.tap)
			}
			for _, tap := range taps { // turn UDP segmentation offload off, so that the kernel splits the packets
				if err := unix.IoctlSetInt(int(tap.Fd()), unix.TUNSETOFFLOAD,
					unix.TUN_F_CSUM|unix.TUN_F_TSO4|unix.TUN_F_TSO6); err != nil {
					b.Fatal(err)
				}
			}
			sendBurst := [2]func(){r.newBurstSender(b, segment, sends), bare.newBurstSender(b, segment, sends)}
			wired := func() (uint64, time.Duration) {
				st, _, err := r.WireStats(b.Context(), false)
				if err != nil {
					b.Fatal(err)
				}
				return st.Writes, st.CPU
			}
			echoed := func() (uint64, time.Duration) { return echo.frames.Load(), time.Duration(echo.cpuNanos.Load()) }
			var n [2]uint64
			var cpu [2]time.Duration
			// Keep one rate per iteration, because another process sometimes takes the sender's CPU.
			var rates [2][]float64
			for b.Loop() {
				for i, count := range []func() (uint64, time.Duration){wired, echoed} {
					n0, c0 := count()
					t0 := time.Now()
					sendBurst[i]()
					n1, c1, idle := waitUntilDrained(count)
					n[i], cpu[i] = n[i]+n1-n0, cpu[i]+c1-c0
					rates[i] = append(rates[i], float64(n1-n0)/idle.Sub(t0).Seconds())
				}
			}
			st, _, _ := r.WireStats(b.Context(), false)
			for i, name := range []string{"frames/s", "echo-frames/s"} {
				slices.Sort(rates[i])
				b.ReportMetric(rates[i][len(rates[i])/2], name)
			}
			b.ReportMetric(cpu[0].Seconds()*1e6/float64(n[0]), "cpu-µs/frame")
			b.ReportMetric(cpu[1].Seconds()*1e6/float64(n[1]), "echo-cpu-µs/frame")
			b.ReportMetric(100*(cpu[1].Seconds()/float64(n[1]))/(cpu[0].Seconds()/float64(n[0])), "of-echo-%")
			b.ReportMetric(float64(st.Overruns), "overruns")
		})
	}
}

// dropIncoming drops all frames that arrive at port i's device.
func (s *testSwitch) dropIncoming(tb testing.TB, i int) {
	tb.Helper()
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "bo_sink", Type: ebpf.SchedCLS, Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, 2 /* TC_ACT_SHOT */), asm.Return()}})
	if err != nil {
		tb.Fatal(err)
	}
	defer p.Close() // the device keeps a reference to the program
	c, err := link.OpenIn(s.ns[i])
	if err != nil {
		tb.Fatal(err)
	}
	defer c.Close()
	index, err := c.Index("eth0")
	if err == nil {
		err = c.Program(index, p.FD(), "bo_sink")
	}
	if err != nil {
		tb.Fatal(err)
	}
}

// newBurstSender returns a function that sends the given number of GSO packets from port 0 to port 1. The receiving
// socket is never read, so that the receiver's work is not counted as the link emulator's.
func (s *testSwitch) newBurstSender(tb testing.TB, segment, sends int) func() {
	in := s.listenUDP(tb, 1, IP4(1), echoPort)
	in.SetReadBuffer(4096)
	out := s.listenUDP(tb, 0, IP4(0), 0)
	raw, err := out.SyscallConn()
	if err != nil {
		tb.Fatal(err)
	}
	raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, segment)
	})
	if errors.Is(err, unix.ENOPROTOOPT) {
		tb.Skip("needs UDP segmentation (Linux 4.18)")
	}
	if err != nil {
		tb.Fatal(err)
	}
	buf := make([]byte, 60*segment)
	dst := &unix.SockaddrInet4{Port: echoPort, Addr: IP4(1).As4()}
	return func() {
		raw.Control(func(fd uintptr) {
			for range sends {
				unix.Sendto(int(fd), buf, 0, dst)
			}
		})
	}
}

// waitUntilDrained waits until count stops growing. It returns the final count and CPU time, and the time at which that
// count was first seen.
func waitUntilDrained(count func() (uint64, time.Duration)) (n uint64, cpu time.Duration, at time.Time) {
	const quiet = 5 * time.Millisecond
	n, cpu = count()
	at = time.Now()
	for time.Since(at) < quiet {
		time.Sleep(200 * time.Microsecond)
		if m, c := count(); m != n {
			n, cpu, at = m, c, time.Now()
		} else {
			cpu = c
		}
	}
	return n, cpu, at
}

// BenchmarkWireCPU measures the link emulator's CPU usage in three phases: with 2000 frames a second through a delay of
// 10 ms, without traffic, and with the same traffic while no pair is impaired.
func BenchmarkWireCPU(b *testing.B) {
	r := newTestSwitch(b, 2)
	stats := func() wire.Stats {
		st, _, err := r.WireStats(b.Context(), false)
		if err != nil {
			b.Fatal(err)
		}
		return st
	}
	const frames, gap = 2000, 500 * time.Microsecond
	var cpu, took [3]time.Duration
	var spun time.Duration
	phase := func(i int, f func()) {
		s0, t0 := stats(), time.Now()
		f()
		s1 := stats()
		cpu[i], took[i] = cpu[i]+s1.CPU-s0.CPU, took[i]+time.Since(t0)
		if i == 0 {
			spun += s1.Spun - s0.Spun
		}
	}
	for b.Loop() {
		r.impair(b, 0, 1, wire.Impairment{Delay: 10 * time.Millisecond})
		phase(0, func() { r.sendPaced(b, 0, 1, frames, 64, gap) })
		phase(1, func() { time.Sleep(500 * time.Millisecond) })
		r.impair(b, 0, 1, wire.Impairment{})
		phase(2, func() { r.sendPaced(b, 0, 1, frames, 64, gap) })
	}
	for i, name := range []string{"cpu-%", "idle-cpu-%", "healthy-cpu-%"} {
		b.ReportMetric(100*float64(cpu[i])/float64(took[i]), name)
	}
	b.ReportMetric(100*float64(spun)/float64(took[0]), "spun-%")
}

// BenchmarkShares sends 20 000 datagrams through each impairment that affects a random fraction of packets, and
// measures that fraction at the receiver. Each case runs twice with the same seed.
func BenchmarkShares(b *testing.B) {
	const n = 20_000
	// The delay is longer than a stall of the host, so a datagram that arrives sooner was reordered.
	const reorderDelay = 50 * time.Millisecond
	for _, bb := range []struct {
		name        string
		imp         wire.Impairment
		share       float64
		sigmaFactor float64 // factor by which correlation between packets increases the standard deviation
		affected    func(copies int, latency time.Duration) bool
	}{
		{"loss-5%", wire.Impairment{Loss: 0.05}, 0.05, 1, func(c int, _ time.Duration) bool { return c == 0 }},
		{
			"gilbert-elliott-9.1%",
			wire.Impairment{GE: wire.GE{ToBad: 0.05, ToGood: 0.5, LossBad: 1}},
			0.05 / 0.55, math.Sqrt(1.45 / 0.55),
			func(c int, _ time.Duration) bool { return c == 0 },
		},
		{"duplicate-2%", wire.Impairment{Duplicate: 0.02}, 0.02, 1, func(c int, _ time.Duration) bool { return c == 2 }},
		{"reorder-25%", wire.Impairment{Reorder: 0.25, Delay: reorderDelay}, 0.25, 1, func(_ int, latency time.Duration) bool { return latency < reorderDelay }},
	} {
		b.Run(bb.name, func(b *testing.B) {
			var outcomes [2][]bool
			for b.Loop() {
				for i := range outcomes {
					r := newTestSwitch(b, 2)
					r.impair(b, 0, 1, bb.imp)
					outcomes[i] = make([]bool, n)
					copies, latency := r.sendNumbered(b, 0, 1, n)
					for j := range n {
						outcomes[i][j] = bb.affected(copies[j], latency[j])
					}
					r.Close()
				}
			}
			k := 0
			for _, hit := range outcomes[0] {
				if hit {
					k++
				}
			}
			sigma := bb.sigmaFactor * math.Sqrt(bb.share*(1-bb.share)/n)
			b.ReportMetric(100*float64(k)/n, "share-%")
			b.ReportMetric(math.Abs(float64(k)/n-bb.share)/sigma, "off-sigmas")
			differ := 0
			for j := range n {
				if outcomes[0][j] != outcomes[1][j] {
					differ++
				}
			}
			b.ReportMetric(float64(differ), "differ-by-seed")
			b.ReportMetric(n, "n")
		})
	}
}

// sendNumbered sends n numbered datagrams in small bursts. For each, it returns how many copies arrived and the latency
// of the first copy, measured with the kernel's receive timestamp.
func (s *testSwitch) sendNumbered(tb testing.TB, from, to, n int) (copies []int, latency []time.Duration) {
	tb.Helper()
	in, out := s.listenUDP(tb, to, IP4(to), echoPort), s.listenUDP(tb, from, IP4(from), 0)
	defer in.Close()
	defer out.Close()
	raw, err := out.SyscallConn()
	if err != nil {
		tb.Fatal(err)
	}
	sent := make([]int64, n)
	copies, latency = make([]int, n), make([]time.Duration, n)
	done := make(chan struct{})
	go func() {
		defer close(done)
		dst := &unix.SockaddrInet4{Port: echoPort, Addr: IP4(to).As4()}
		buf := make([]byte, 64)
		raw.Control(func(fd uintptr) {
			for i := range n {
				binary.LittleEndian.PutUint64(buf, uint64(i))
				atomic.StoreInt64(&sent[i], time.Now().UnixNano())
				unix.Sendto(int(fd), buf, 0, dst)
				if i%20 == 19 {
					time.Sleep(500 * time.Microsecond)
				}
			}
		})
	}()
	buf := make([]byte, 64)
	for {
		idleTimeout := 500 * time.Millisecond
		in.SetReadDeadline(time.Now().Add(idleTimeout))
		at, err := readWithTimestamp(in, buf)
		if err != nil {
			break
		}
		i := int(binary.LittleEndian.Uint64(buf))
		if copies[i]++; copies[i] == 1 {
			latency[i] = time.Duration(at.UnixNano() - atomic.LoadInt64(&sent[i]))
		}
	}
	<-done
	return copies, latency
}

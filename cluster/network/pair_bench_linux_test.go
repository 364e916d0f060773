package network

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// BenchmarkHealthyPair measures the round-trip time of a healthy pair of ports in four cases: on a bridge without eBPF
// programs, on an idle switch, while another pair carries 2000 frames a second, and while that other pair is also
// impaired. The cases alternate. Both ends run on one CPU, so that the time to wake another CPU is not included.
func BenchmarkHealthyPair(b *testing.B) {
	r := newTestSwitch(b, 3)
	bare := newTestSwitch(b, 0)
	bare.steering.Close()
	bare.steering = nil
	bare.addPort(b, 0)
	bare.addPort(b, 1)
	with, without := r.newPingPong(b, 0, 1), bare.newPingPong(b, 0, 1)
	with.roundTripTimes(200)
	without.roundTripTimes(200)
	const bridge, clean, busy, impaired = 0, 1, 2, 3
	var all [4][]time.Duration
	var addedByFault, addedBySwitch []time.Duration // differences of the medians, one for each iteration
	for b.Loop() {
		var medians [4]time.Duration
		round := func(i int, p *pingPong) {
			got := p.roundTripTimes(500)
			slices.Sort(got)
			medians[i] = got[len(got)/2]
			all[i] = append(all[i], got...)
		}
		measureUnderTraffic := func(i int) {
			traffic := make(chan struct{})
			go func() {
				defer close(traffic)
				r.sendPaced(b, 0, 2, 100, 64, 500*time.Microsecond)
			}()
			for done := false; !done; {
				round(i, with)
				select {
				case <-traffic:
					done = true
				default:
				}
			}
		}
		round(bridge, without)
		round(clean, with)
		measureUnderTraffic(busy)
		r.impair(b, 0, 2, wire.Impairment{Delay: 10 * time.Millisecond})
		measureUnderTraffic(impaired)
		r.impair(b, 0, 2, wire.Impairment{})
		addedByFault, addedBySwitch = append(addedByFault, medians[impaired]-medians[busy]), append(addedBySwitch,
			medians[clean]-medians[bridge])
	}
	for i, name := range []string{"bridge-p50-µs", "clean-p50-µs", "busy-p50-µs", "impaired-p50-µs"} {
		slices.Sort(all[i])
		b.ReportMetric(quantileMicros(all[i], 0.5), name)
	}
	slices.Sort(addedByFault)
	slices.Sort(addedBySwitch)
	b.ReportMetric(quantileMicros(addedByFault, 0.5), "added-by-fault-µs")
	b.ReportMetric(quantileMicros(addedBySwitch, 0.5), "added-by-switch-µs")
	b.ReportMetric(float64(len(all[impaired])), "n")
}

// A pingPong is a UDP client and an echo server, each on a locked thread on the first CPU. Both use blocking system
// calls, because the Go poller or waking another CPU would cost more than the links being compared.
type pingPong struct{ clientFD, serverFD int }

func (s *testSwitch) newPingPong(tb testing.TB, i, j int) *pingPong {
	tb.Helper()
	open := func(i, port int) (fd int) {
		err := netns.Do(s.ns[i], func() (err error) {
			if fd, err = unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0); err != nil {
				return err
			}
			limit := unix.NsecToTimeval(int64(time.Second))
			unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit)
			return unix.Bind(fd, &unix.SockaddrInet4{Port: port})
		})
		if err != nil {
			tb.Fatal(err)
		}
		return fd
	}
	p := &pingPong{clientFD: open(i, 0), serverFD: open(j, echoPort)}
	if err := unix.Connect(p.clientFD, &unix.SockaddrInet4{Port: echoPort, Addr: IP4(j).As4()}); err != nil {
		tb.Fatal(err)
	}
	done, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		defer pinToFirstCPU()()
		buf := make([]byte, 64)
		for {
			select {
			case <-done:
				return
			default:
			}
			n, from, err := unix.Recvfrom(p.serverFD, buf, 0)
			if err == nil {
				unix.Sendto(p.serverFD, buf[:n], 0, from)
			}
		}
	}()
	tb.Cleanup(func() {
		close(done)
		<-stopped
		unix.Close(p.clientFD)
		unix.Close(p.serverFD)
	})
	return p
}

func (p *pingPong) roundTripTimes(n int) []time.Duration {
	defer pinToFirstCPU()()
	all := make([]time.Duration, 0, n)
	buf := make([]byte, 64)
	for range n {
		t0 := time.Now()
		unix.Write(p.clientFD, buf)
		if _, err := unix.Read(p.clientFD, buf); err == nil {
			all = append(all, time.Since(t0))
		}
	}
	return all
}

// pinToFirstCPU keeps the calling goroutine on the first allowed CPU until it calls the returned function.
func pinToFirstCPU() func() {
	runtime.LockOSThread()
	var was, one unix.CPUSet
	unix.SchedGetaffinity(0, &was)
	for i := range 1024 {
		if was.IsSet(i) {
			one.Set(i)
			break
		}
	}
	unix.SchedSetaffinity(0, &one)
	return func() {
		unix.SchedSetaffinity(0, &was)
		runtime.UnlockOSThread()
	}
}

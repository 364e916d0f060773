package net

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/netns"
)

// A tcpProbe is a test connection between the namespaces of a link. A fault affects it like the connections of the
// system under test. The near (dialing) end sends a byte periodically, and the far (listening) end echoes it.
type tcpProbe struct {
	link     fault.Link
	ns       *os.File // network namespace of the dialing end
	port     uint16   // local port of the dialing end; 0 for any
	listener net.Listener
	// dialTimeout is the timeout of one attempt to connect.
	dialTimeout time.Duration

	mu            sync.Mutex
	connected     bool
	deliveryTimes []time.Time // when bytes arrived at the listening end
	echoTimes     []time.Time // when the echoed bytes arrived back at the dialing end
	endings       []connEnding

	unansweredBytes atomic.Int64 // bytes sent since the last echo arrived
}

const (
	tcpProbeSendInterval  = 20 * time.Millisecond
	tcpProbeDialTimeout   = 300 * time.Millisecond // timeout for connecting on a link without delay
	tcpProbeRedialDelay   = 5 * time.Millisecond
	maxTCPProbeTimestamps = 1 << 14 // number of arrival times that are kept per direction
)

// newTCPProbe returns a tcpProbe that listens at the receiving end of a link, but is not connected yet.
func newTCPProbe(ctx context.Context, at endpointResolver, l fault.Link) (*tcpProbe, error) {
	_, near, err := at.Endpoint(l.From)
	if err != nil {
		return nil, err
	}
	_, far, err := at.Endpoint(l.To)
	if err != nil {
		return nil, err
	}
	ip := addrOf(at, l.To)
	ln, err := netns.ListenProbe(ctx, far, "tcp4", netip.AddrPortFrom(ip, 0).String())
	if err != nil {
		return nil, fmt.Errorf("listen at %s: %w", l.To, err)
	}
	c := &tcpProbe{link: l, ns: near, listener: ln, dialTimeout: tcpProbeDialTimeout}
	if b, ok := at.(interface {
		linkDelay(fault.Link) time.Duration
	}); ok { // allow for the delay of other faults
		c.dialTimeout += 2 * (b.linkDelay(l) + b.linkDelay(fault.Link{From: l.To, To: l.From}))
	}
	return c, nil
}

func (p *tcpProbe) close() { p.listener.Close() }

// connect opens a connection and returns both ends of it.
func (p *tcpProbe) connect(ctx context.Context) (near, far *net.TCPConn, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.dialTimeout)
	defer cancel()
	conn, err := netns.DialProbeFrom(ctx, p.ns, p.port, p.listener.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	near = conn.(*net.TCPConn)
	if err := p.listener.(*net.TCPListener).SetDeadline(time.Now().Add(p.dialTimeout)); err != nil {
		near.Close()
		return nil, nil, err
	}
	for { // skip the connections of earlier attempts that timed out or were reset
		conn, err := p.listener.Accept()
		if err != nil {
			near.Close()
			return nil, nil, err
		}
		far = conn.(*net.TCPConn)
		// With a fixed port, all attempts have the same addresses, and only their state tells them apart.
		isStale := !isConnected(far) && isConnected(near)
		if far.RemoteAddr().String() == near.LocalAddr().String() && !isStale {
			return near, far, nil
		}
		far.Close()
	}
}

// isConnected reports whether a connection is still open and has not been reset.
func isConnected(c *net.TCPConn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) { _, peerErr = syscall.Getpeername(int(fd)) })
	return err == nil && peerErr == nil
}

// run keeps a connection open until ctx ends, and reconnects whenever it breaks. It calls ready after each successful
// connect.
func (p *tcpProbe) run(ctx context.Context, ready func()) {
	for ctx.Err() == nil {
		near, far, err := p.connect(ctx)
		if err != nil {
			clock.Sleep(ctx, tcpProbeRedialDelay)
			continue
		}
		p.mu.Lock()
		p.connected = true
		p.mu.Unlock()
		ready()
		e := p.echoLoop(ctx, near, far)
		near.Close()
		far.Close()
		p.mu.Lock()
		p.connected = false
		if ctx.Err() == nil {
			p.endings = append(p.endings, e)
		}
		p.mu.Unlock()
	}
}

// echoLoop sends bytes and echoes them until either end gets an error or ctx ends.
func (p *tcpProbe) echoLoop(ctx context.Context, near, far *net.TCPConn) (e connEnding) {
	defer context.AfterFunc(ctx, func() { near.SetDeadline(time.Unix(1, 0)); far.SetDeadline(time.Unix(1, 0)) })()
	var once sync.Once
	failed := make(chan struct{})
	markFailed := func() { once.Do(func() { e.At = time.Now(); close(failed) }) }
	// After one end fails, the other may notice a moment later, or never.
	const otherEndTimeout = 500 * time.Millisecond
	var wg sync.WaitGroup
	wg.Go(func() {
		buf := make([]byte, 64)
		for {
			n, err := far.Read(buf)
			if err == nil {
				p.recordArrival(&p.deliveryTimes)
				_, err = far.Write(buf[:n]) // a reset is reported only once, to the next Read or Write
			}
			if err != nil {
				e.FarErr = err.Error()
				e.Reset = errors.Is(err, syscall.ECONNRESET)
				e.Aborted = errors.Is(err, syscall.ECONNABORTED)
				break
			}
		}
		markFailed()
		near.SetReadDeadline(time.Now().Add(otherEndTimeout))
	})
	wg.Go(func() {
		buf := make([]byte, 64)
		for {
			if _, err := near.Read(buf); err != nil {
				e.NearErr = err.Error()
				break
			}
			p.recordArrival(&p.echoTimes)
			p.unansweredBytes.Store(0)
		}
		markFailed()
		far.SetReadDeadline(time.Now().Add(otherEndTimeout))
	})
	tick := time.NewTicker(tcpProbeSendInterval)
	defer tick.Stop()
	for {
		p.unansweredBytes.Add(1)
		_, _ = near.Write([]byte{1}) // the Read above reports any failure
		select {
		case <-tick.C:
			continue
		case <-failed:
		case <-ctx.Done():
		}
		break
	}
	wg.Wait()
	return e
}

// recordArrival appends the current time to times, and drops the older half of a full list.
func (p *tcpProbe) recordArrival(times *[]time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(*times) == maxTCPProbeTimestamps {
		*times = append((*times)[:0], (*times)[maxTCPProbeTimestamps/2:]...)
	}
	*times = append(*times, time.Now())
}

// sample returns the bytes that arrived within the time ranges w, and all endings since the probe started.
func (p *tcpProbe) sample(w fault.Spans) connSample {
	p.mu.Lock()
	defer p.mu.Unlock()
	return connSample{
		Link:      p.link,
		Delivered: w.Count(p.deliveryTimes),
		Echoed:    w.Count(p.echoTimes),
		Endings:   slices.Clone(p.endings),
	}
}

// sampleAsControl returns whether the probe's first connection is still up and still returns echoes.
func (p *tcpProbe) sampleAsControl() controlConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return controlConn{
		Link:       p.link,
		Ended:      len(p.endings) > 0,
		Unanswered: time.Duration(p.unansweredBytes.Load()) * tcpProbeSendInterval,
		Timeout:    p.dialTimeout,
	}
}

// A quietConn is a probe connection that sends nothing until it is tested, not even keepalives. Its retransmission
// timer has therefore not backed off by the time it is used to verify a heal.
type quietConn struct {
	probe     *tcpProbe
	near, far *net.TCPConn
}

// openQuietConn opens a connection on l that the meter's filter selects.
func (m *linkMeter) openQuietConn(ctx context.Context, l fault.Link) (*quietConn, error) {
	c, err := newTCPProbe(ctx, m.b, l)
	if err != nil {
		return nil, err
	}
	defer c.close()
	c.port = m.filter.Ports[0]
	f := &quietConn{probe: c}
	if f.near, f.far, err = c.connect(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", l, err)
	}
	for _, end := range []*net.TCPConn{f.near, f.far} {
		end.SetKeepAlive(false)
		end.SetLinger(0) // close with an RST, which leaves no socket behind
	}
	return f, nil
}

// echo sends a byte in each direction.
func (c *quietConn) echo() error {
	buf := []byte{1}
	for _, ends := range [][2]*net.TCPConn{{c.near, c.far}, {c.far, c.near}} {
		ends[1].SetReadDeadline(time.Now().Add(time.Second))
		if _, err := ends[0].Write(buf); err != nil {
			return err
		}
		if _, err := ends[1].Read(buf); err != nil {
			return err
		}
	}
	return nil
}

func (c *quietConn) close() {
	if c != nil {
		c.near.Close()
		c.far.Close()
	}
}

// A tcpProbeSet holds one tcpProbe for each of several links.
type tcpProbeSet struct {
	probes []*tcpProbe
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// startTCPProbes starts a tcpProbe on every link, and returns when all are connected.
func startTCPProbes(
	ctx context.Context, at endpointResolver, links []fault.Link, port uint16,
) (_ *tcpProbeSet, err error) {
	f := &tcpProbeSet{}
	runCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	f.cancel = cancel
	defer func() {
		if err != nil {
			f.close()
		}
	}()
	var ready sync.WaitGroup
	for _, l := range links {
		c, err := newTCPProbe(ctx, at, l)
		if err != nil {
			return nil, err
		}
		c.port = port
		f.probes = append(f.probes, c)
		ready.Add(1)
		f.wg.Go(func() { c.run(runCtx, sync.OnceFunc(ready.Done)) })
	}
	all := make(chan struct{})
	go func() { ready.Wait(); close(all) }()
	select {
	case <-all:
		return f, nil
	case <-ctx.Done():
	}
	for _, c := range f.probes {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.connected {
			return nil, fmt.Errorf("%s: no connection: %w", c.link, ctx.Err())
		}
	}
	return nil, ctx.Err()
}

func (s *tcpProbeSet) close() {
	if s == nil {
		return
	}
	s.cancel()
	s.wg.Wait()
	for _, c := range s.probes {
		c.close()
	}
}

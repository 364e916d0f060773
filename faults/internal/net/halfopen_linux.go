package net

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/tcpdiag"
)

func (b *Bench) probeSwitch(ctx context.Context) error { return cluster.ProbeSwitch(ctx) }

// A portFlow is a flow at the port where it comes in.
type portFlow struct {
	port int
	cluster.Flow
}

// injectHalfOpen makes the switch drop the packets of the connections that are established now. Each flow has its
// own ledger entry, so that two such faults compose.
func (b *Bench) injectHalfOpen(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if len(site.Links) == 0 {
		return nil, errors.New("no links whose connections could be blackholed")
	}
	flows, err := b.flowsOf(site.Links, d)
	if err != nil {
		return nil, err
	}
	return b.flows.Inject(ctx, flows, d, func(fault.Dose) (bool, error) { return true, nil })
}

// flowsOf lists what a half-open fault drops: the connections on the links,
// whoever opened them, and the beginnings of new ones if asked for.
func (b *Bench) flowsOf(links []fault.Link, d fault.Dose) (flows []portFlow, err error) {
	oneWay := d.Bool("one_way")
	for _, l := range links {
		src, ns, err := b.Endpoint(l.From)
		if err != nil {
			return nil, err
		}
		dst, _, err := b.Endpoint(l.To)
		if err != nil {
			return nil, err
		}
		add := func(from, to netip.AddrPort) {
			flows = append(flows, portFlow{src, cluster.Flow{Src: from, Dst: to}})
			if !oneWay {
				flows = append(flows, portFlow{dst, cluster.Flow{Src: to, Dst: from}})
			}
		}
		peers := b.addrs(l.To)
		conns, err := connsIn(ns)
		if err != nil {
			return nil, fmt.Errorf("list connections of %s: %w", l.From, err)
		}
		for _, c := range conns {
			if slices.Contains(peers, c.Remote.Addr().Unmap()) {
				add(netip.AddrPortFrom(c.Local.Addr().Unmap(), c.Local.Port()), netip.AddrPortFrom(c.Remote.Addr().Unmap(), c.Remote.Port()))
			}
		}
		if d.String("new") == "drop" {
			for _, mine := range b.addrs(l.From) {
				for _, peer := range peers {
					if mine.Is4() == peer.Is4() {
						add(netip.AddrPortFrom(mine, 0), netip.AddrPortFrom(peer, 0))
					}
				}
			}
		}
	}
	slices.SortFunc(flows, func(a, b portFlow) int { return cmp.Or(a.Src.Compare(b.Src), a.Dst.Compare(b.Dst)) })
	return slices.Compact(flows), nil
}

// setFlow has the switch drop a flow while anybody asks for it.
func (b *Bench) setFlow(ctx context.Context, f portFlow, asked []bool) error {
	if len(asked) == 0 {
		return b.Cluster.Switch().HealFlow(f.Flow)
	}
	return b.Cluster.Switch().CutFlow(ctx, f.port, f.Flow)
}

// A halfOpenMeter checks that connections opened before the fault carry no data and stay open, and tries new ones.
type halfOpenMeter struct {
	linkMeter
	dose  fault.Dose
	old   *canarySet
	fresh []*fresh
	stop  context.CancelFunc
	tries sync.WaitGroup
	mu    sync.Mutex
	dials []dial
}

// A dial is one attempt to connect anew.
type dial struct {
	from, to time.Time
	link     fault.Link
	ok       bool
}

// A fresh connection is one that nothing was sent on while it was cut, so that no
// retransmission timer has backed off when it is to tell that it is healed.
type fresh struct {
	c         *canary
	near, far *net.TCPConn
}

func meterHalfOpen(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site)
	if !d.Bool("one_way") {
		for _, l := range site.Links {
			m.paths = append(slices.Clip(m.paths), fault.Link{From: l.To, To: l.From})
		}
	}
	return &halfOpenMeter{linkMeter: m, dose: d}, err
}

const (
	dialPace   = 150 * time.Millisecond // between attempts on each link
	halfLate   = 2                      // bytes that were there before, and are read only now
	halfPasses = 0.8                    // of probes and attempts, where they are to pass
)

func (m *halfOpenMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	r, err = m.begin(ctx, pace(len(m.links)+len(m.others), probePaceLo, probePace/2, probeSum), 1, probeSize)
	if err != nil {
		return r, err
	}
	if m.old, err = openCanaries(ctx, m.b, m.links); err != nil { // after the real ones were counted
		return r, err
	}
	for _, l := range m.links {
		c, err := newCanary(ctx, m.b, l)
		if err != nil {
			return r, err
		}
		f := &fresh{c: c}
		m.fresh = append(m.fresh, f)
		near, far, err := c.connect(ctx)
		if err != nil {
			return r, fmt.Errorf("%s: %w", l, err)
		}
		f.near = near
		f.far = far
	}
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	m.stop = cancel
	for _, l := range m.links {
		c, err := newCanary(ctx, m.b, l)
		if err != nil {
			return r, err
		}
		m.tries.Go(func() { defer c.close(); m.dialOn(own, c) })
	}
	return r, nil
}

// dialOn tries to connect anew, again and again.
func (m *halfOpenMeter) dialOn(ctx context.Context, c *canary) {
	for fault.Sleep(ctx, dialPace) {
		d := dial{from: time.Now(), link: c.link}
		near, far, err := c.connect(ctx)
		if d.ok = err == nil; d.ok {
			near.SetLinger(0) // leaves nothing behind
			near.Close()
			far.Close()
		}
		d.to = time.Now()
		m.mu.Lock()
		m.dials = append(m.dials, d)
		m.mu.Unlock()
	}
}

func (m *halfOpenMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.watch(ctx, d)
	var bad []string
	silent := 0
	for _, c := range m.old.canaries {
		// What was on its way when it was cut, on a slow link for long.
		under := m.b.slowness(c.link) + m.b.slowness(fault.Link{From: c.link.To, To: c.link.From})
		c.mu.Lock()
		there := m.looks.Past(under).Count(c.there)
		back := m.looks.Past(under).Count(c.back)
		switch {
		case there > halfLate:
			bad = append(bad, fmt.Sprintf("%s: an established connection still delivered %d bytes", c.link, there))
		case back > halfLate && !d.Bool("one_way"):
			bad = append(bad, fmt.Sprintf("%s: an established connection still returned %d bytes", c.link, back))
		case len(c.ends) > 0:
			bad = append(bad, fmt.Sprintf("%s: an established connection was closed: %v locally, %v remotely", c.link,
				c.ends[0].near, c.ends[0].far))
		default:
			silent++
		}
		c.mu.Unlock()
	}
	tried := 0
	made := 0
	m.mu.Lock()
	for _, at := range m.dials {
		if m.looks.Hold(at.from, at.to) {
			tried++
			if at.ok {
				made++
			}
		}
	}
	m.mu.Unlock()
	drop := d.String("new") == "drop"
	switch {
	case tried == 0:
		bad = append(bad, fmt.Sprintf("no connection attempt in %s", fault.Short(m.looks.Length())))
	case drop && made > 0:
		bad = append(bad, fmt.Sprintf("%d of %d connection attempts succeeded", made, tried))
	case !drop && float64(made) < halfPasses*float64(tried):
		bad = append(bad, fmt.Sprintf("only %d of %d connection attempts succeeded", made, tried))
	}
	var udp share
	for i := range m.probes.links {
		s := shareOf(m.untouched(i, arriveBy), func(p *datagram) bool { return !p.lost() })
		udp.k += s.k
		udp.n += s.n
	}
	if udp.n > 0 && udp.of() < halfPasses {
		bad = append(bad, fmt.Sprintf("only %d of %d UDP probes arrived, so more than TCP is affected", udp.k, udp.n))
	}
	left := len(m.tcp.surviving(m.tcp.conns()))
	values := map[string]any{
		"silent": silent, "n": len(m.old.canaries), "connects": made, "connects_n": tried,
		"udp_passed": udp.k, "udp_n": udp.n, "tcp_conns": len(m.tcp.base), "tcp_open": left,
	}
	why := fmt.Sprintf("%d of %d probe connections are half-open; %d of %d new connections succeeded, %d of %d UDP "+
		"probes arrived; %d of the target's %d connections are still open", silent, len(m.old.canaries), made, tried,
		udp.k, udp.n, left, len(m.tcp.base))
	return fault.Judge(values, why, bad)
}

func (m *halfOpenMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	buf := make([]byte, 1)
	for _, f := range m.fresh {
		within := time.Now().Add(time.Second)
		f.near.SetDeadline(within)
		f.far.SetDeadline(within)
		_, err := f.near.Write([]byte{1})
		if err == nil {
			_, err = f.far.Read(buf)
		}
		if err == nil {
			_, err = f.far.Write(buf)
		}
		if err == nil {
			_, err = f.near.Read(buf)
		}
		if err != nil {
			return fault.No(map[string]any{"n": len(m.fresh)}, "%s: a blackholed connection still carries no data: %v",
				f.c.link, err)
		}
	}
	why := fmt.Sprintf("all %d blackholed probe connections carry data again", len(m.fresh))
	return fault.Reading{Values: map[string]any{"n": len(m.fresh)}}, fault.Answer{Yes: true, Why: why}, ctx.Err()
}

func (m *halfOpenMeter) Close() error {
	if m.stop != nil {
		m.stop()
	}
	m.tries.Wait()
	m.old.close()
	for _, f := range m.fresh {
		if f.near != nil {
			f.near.Close()
			f.far.Close()
		}
		f.c.close()
	}
	return m.linkMeter.Close()
}

// connsIn lists the established connections of a namespace.
func connsIn(ns *os.File) ([]tcpdiag.Conn, error) {
	s, err := tcpdiag.Open(ns)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return s.Conns()
}

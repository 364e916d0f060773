package net

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
)

func (b *Bench) probeSwitch(ctx context.Context) error { return cluster.ProbeSwitch(ctx) }

// A portFlow is a flow together with the switch port at which its packets enter.
type portFlow struct {
	port int
	cluster.Flow
}

// injectHalfOpen makes the switch drop the packets of the connections that are established now. Each flow has its
// own ledger entry, so that two such faults compose.
func (b *Bench) injectHalfOpen(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if d.Has("idle_ns") {
		return b.injectIdle(ctx, site, d, false)
	}
	watch, err := b.watchSelected(site.Links, d)
	if err != nil {
		return nil, err
	}
	defer watch.close()
	var flows []portFlow
	for _, c := range watch.onLinks() {
		flows = append(flows, b.directions(c.link, flowOf(c), d)...)
	}
	if d.String("new") == "drop" {
		for _, l := range site.Links {
			for _, f := range b.newFlows(l, watch.filter.PortList()) {
				flows = append(flows, b.directions(l, f, d)...)
			}
		}
	}
	slices.SortFunc(flows, func(a, b portFlow) int { return cmp.Or(a.Src.Compare(b.Src), a.Dst.Compare(b.Dst)) })
	b.drops.addRound(watch)
	return b.cutFlows(ctx, slices.Compact(flows))
}

func (b *Bench) cutFlows(ctx context.Context, flows []portFlow) (fault.Injection, error) {
	return b.flows.Inject(ctx, flows, nil, func(fault.Dose) (bool, error) { return true, nil })
}

// directions returns the flow f on a link, and its reverse unless the fault is one_way.
func (b *Bench) directions(l fault.Link, f cluster.Flow, d fault.Dose) []portFlow {
	src, dst, _ := b.ports(l) // watchSelected has already validated the link
	if d.Bool("one_way") {
		return []portFlow{{src, f}}
	}
	return []portFlow{{src, f}, {dst, cluster.Flow{Src: f.Dst, Dst: f.Src}}}
}

// synFlows returns the flows that match the SYN packets on a link from or to the given ports, or on any port if there
// are none.
func (b *Bench) newFlows(l fault.Link, ports []uint16) (flows []cluster.Flow) {
	if len(ports) == 0 {
		ports = []uint16{0}
	}
	addrs := func(name string) []netip.Addr {
		if n, ok := b.Cluster.Node(name); ok {
			return n.NextAddrs(3) // the pairs of all reserved addresses would not fit into the switch's table
		}
		return b.addrs(name)
	}
	for _, mine := range addrs(l.From) {
		for _, peer := range addrs(l.To) {
			if mine.Is4() != peer.Is4() {
				continue
			}
			for _, port := range ports {
				flows = append(flows,
					cluster.Flow{Src: netip.AddrPortFrom(mine, port), Dst: netip.AddrPortFrom(peer, 0)},
					cluster.Flow{Src: netip.AddrPortFrom(mine, 0), Dst: netip.AddrPortFrom(peer, port)})
			}
		}
	}
	return flows
}

// setFlow makes the switch drop a flow as long as any fault requests it.
func (b *Bench) setFlow(ctx context.Context, f portFlow, asked []bool) error {
	if len(asked) == 0 {
		return b.Cluster.Switch().HealFlow(f.Flow)
	}
	return b.Cluster.Switch().CutFlow(ctx, f.port, f.Flow)
}

// A halfOpenMeter checks that connections opened before the fault stay open but carry no data. It also checks whether
// new connections can be opened.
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

// A dialAttempt is one attempt to open a new connection.
type dial struct {
	from, to time.Time
	link     fault.Link
	ok       bool
}

func meterHalfOpen(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if d.Has("idle_ns") {
		return meterIdle(b, site, d, false)
	}
	m, err := newConnMeter(b, site, d)
	if !d.Bool("one_way") {
		for _, l := range site.Links {
			m.paths = append(slices.Clip(m.paths), fault.Link{From: l.To, To: l.From})
		}
	}
	return &halfOpenMeter{linkMeter: m, dose: d}, err
}

const (
	dialPace = 150 * time.Millisecond // time between connection attempts on each link
	halfLate = 2                      // bytes that may have arrived before the fault and be read only after it began
	// fraction of UDP probes and connection attempts that must succeed if unaffected
	halfPasses = 0.8
)

func (m *halfOpenMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	r, err = m.begin(ctx, pace(len(m.links)+len(m.others), probePaceLo, probePace/2, probeSum), 1, probeSize)
	if err != nil {
		return r, err
	}
	// Open the probe connections only after begin has counted the target's connections.
	if m.old, err = openCanaries(ctx, m.b, m.links, m.filter.Ports[0]); err != nil {
		return r, err
	}
	for _, l := range m.links {
		f, err := m.openFresh(ctx, l)
		if err != nil {
			return r, err
		}
		m.fresh = append(m.fresh, f)
	}
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	m.stop = cancel
	for _, l := range m.links {
		m.tries.Go(func() { m.dialOn(own, l) })
	}
	return r, nil
}

// dialLoop repeatedly tries to open a new connection on l and records the results, until ctx ends.
func (m *halfOpenMeter) dialOn(ctx context.Context, l fault.Link) {
	for fault.Sleep(ctx, dialPace) {
		d := dial{from: time.Now(), link: l}
		f, err := m.openFresh(ctx, l)
		f.close()
		d.ok = err == nil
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
		// Ignore bytes that were in flight at the injection. On a slow link they take a while to arrive.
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
	for _, f := range m.fresh {
		if err := f.echo(); err != nil {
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
		f.close()
	}
	return m.linkMeter.Close()
}

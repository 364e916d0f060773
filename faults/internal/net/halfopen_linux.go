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

// injectHalfOpen makes the virtual switch drop the packets of the connections that are currently established. Each flow
// is tracked separately, so that two such faults can overlap.
func (b *Bench) injectHalfOpen(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if d.Has("idle_ns") {
		return b.injectIdle(ctx, site, d, false)
	}
	watch, err := b.watchSelectedConns(site.Links, d)
	if err != nil {
		return nil, err
	}
	defer watch.close()
	var flows []portFlow
	for _, c := range watch.linkConns() {
		flows = append(flows, b.flowDirections(c.link, flowOf(c), d)...)
	}
	if d.String("new") == "drop" {
		for _, l := range site.Links {
			for _, f := range b.synFlows(l, watch.filter.PortList()) {
				flows = append(flows, b.flowDirections(l, f, d)...)
			}
		}
	}
	slices.SortFunc(flows, func(a, b portFlow) int { return cmp.Or(a.Src.Compare(b.Src), a.Dst.Compare(b.Dst)) })
	b.connDrops.addDropOfAll(watch)
	return b.dropFlows(ctx, slices.Compact(flows))
}

func (b *Bench) dropFlows(ctx context.Context, flows []portFlow) (fault.Injection, error) {
	return b.flowFaults.Inject(ctx, flows, nil, func(fault.Dose) (bool, error) { return true, nil })
}

// flowDirections returns the flow f on a link, and its reverse unless the fault is one_way.
func (b *Bench) flowDirections(l fault.Link, f cluster.Flow, d fault.Dose) []portFlow {
	src, dst, _ := b.switchPorts(l) // watchSelectedConns has already validated the link
	if d.Bool("one_way") {
		return []portFlow{{src, f}}
	}
	return []portFlow{{src, f}, {dst, cluster.Flow{Src: f.Dst, Dst: f.Src}}}
}

// synFlows returns the flows that match the SYN packets on a link from or to the given ports, or on any port if there
// are none.
func (b *Bench) synFlows(l fault.Link, ports []uint16) (flows []cluster.Flow) {
	if len(ports) == 0 {
		ports = []uint16{0}
	}
	addrs := func(name string) []netip.Addr {
		if n, ok := b.Cluster.Node(name); ok {
			// only the next few addresses, since flows for all reserved addresses would not fit into the switch's table
			return n.NextAddrs(3)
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

// applyFlowDrop makes the virtual switch drop the packets of a flow as long as any fault requests that.
func (b *Bench) applyFlowDrop(ctx context.Context, f portFlow, requests []bool) error {
	if len(requests) == 0 {
		return b.Cluster.Switch().HealFlow(f.Flow)
	}
	return b.Cluster.Switch().CutFlow(ctx, f.port, f.Flow)
}

// A halfOpenMeter checks that connections opened before the fault stay open but carry no data. It also checks whether
// new connections can be opened.
type halfOpenMeter struct {
	linkMeter
	params           fault.Dose
	establishedConns *tcpProbeSet
	quietConns       []*quietConn
	stop             context.CancelFunc
	dialers          sync.WaitGroup
	mu               sync.Mutex
	dials            []dialAttempt
}

// A dialAttempt is one attempt to open a new connection.
type dialAttempt struct {
	from, to time.Time
	link     fault.Link
	ok       bool
}

func newHalfOpenMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if d.Has("idle_ns") {
		return newIdleMeter(b, site, d, false)
	}
	m, err := newConnMeter(b, site, d)
	if !d.Bool("one_way") {
		for _, l := range site.Links {
			m.allFaultLinks = append(slices.Clip(m.allFaultLinks), fault.Link{From: l.To, To: l.From})
		}
	}
	return &halfOpenMeter{linkMeter: m, params: d}, err
}

const (
	dialInterval = 150 * time.Millisecond // time between connection attempts on each link
	maxLateBytes = 2                      // bytes that may have arrived before the fault and be read only after it began
	// minHalfOpenPassRate is the fraction of the UDP probes and of the unaffected connection attempts that must
	// succeed.
	minHalfOpenPassRate = 0.8
)

func (m *halfOpenMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	r, err = m.startProbing(ctx, ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate/2,
		totalProbeRate), 1, probeSize)
	if err != nil {
		return r, err
	}
	// Open the probe connections only after startProbing has counted the target's connections.
	if m.establishedConns, err = startTCPProbes(ctx, m.b, m.links, m.filter.Ports[0]); err != nil {
		return r, err
	}
	for _, l := range m.links {
		f, err := m.openQuietConn(ctx, l)
		if err != nil {
			return r, err
		}
		m.quietConns = append(m.quietConns, f)
	}
	dialCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	m.stop = cancel
	for _, l := range m.links {
		m.dialers.Go(func() { m.dialLoop(dialCtx, l) })
	}
	return r, nil
}

// dialLoop repeatedly tries to open a new connection on l and records the results, until ctx ends.
func (m *halfOpenMeter) dialLoop(ctx context.Context, l fault.Link) {
	for fault.Sleep(ctx, dialInterval) {
		d := dialAttempt{from: time.Now(), link: l}
		f, err := m.openQuietConn(ctx, l)
		f.close()
		d.ok = err == nil
		d.to = time.Now()
		m.mu.Lock()
		m.dials = append(m.dials, d)
		m.mu.Unlock()
	}
}

func (m *halfOpenMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.observe(ctx, d)
	var bad []string
	silent := 0
	for _, c := range m.establishedConns.probes {
		// Ignore bytes that were in flight at the injection. On a slow link they take a while to arrive.
		inFlightTime := m.b.linkDelay(c.link) + m.b.linkDelay(fault.Link{From: c.link.To, To: c.link.From})
		c.mu.Lock()
		delivered := m.measuredSpans.TrimStart(inFlightTime).Count(c.deliveryTimes)
		echoed := m.measuredSpans.TrimStart(inFlightTime).Count(c.echoTimes)
		switch {
		case delivered > maxLateBytes:
			bad = append(bad, fmt.Sprintf("%s: an established connection still delivered %d bytes", c.link, delivered))
		case echoed > maxLateBytes && !d.Bool("one_way"):
			bad = append(bad, fmt.Sprintf("%s: an established connection still returned %d bytes", c.link, echoed))
		case len(c.endings) > 0:
			bad = append(bad, fmt.Sprintf("%s: an established connection was closed: %v locally, %v remotely", c.link,
				c.endings[0].nearErr, c.endings[0].farErr))
		default:
			silent++
		}
		c.mu.Unlock()
	}
	tried := 0
	succeeded := 0
	m.mu.Lock()
	for _, at := range m.dials {
		if m.measuredSpans.Contain(at.from, at.to) {
			tried++
			if at.ok {
				succeeded++
			}
		}
	}
	m.mu.Unlock()
	drop := d.String("new") == "drop"
	switch {
	case tried == 0:
		bad = append(bad, fmt.Sprintf("no connection attempt in %s", fault.FormatDuration(m.measuredSpans.Length())))
	case drop && succeeded > 0:
		bad = append(bad, fmt.Sprintf("%d of %d connection attempts succeeded", succeeded, tried))
	case !drop && float64(succeeded) < minHalfOpenPassRate*float64(tried):
		bad = append(bad, fmt.Sprintf("only %d of %d connection attempts succeeded", succeeded, tried))
	}
	var udp proportion
	for i := range m.probes.links {
		s := countProbes(m.faultFreeProbes(i, arrivalTimeout), func(p *probeRecord) bool { return !p.lost() })
		udp.k += s.k
		udp.n += s.n
	}
	if udp.n > 0 && udp.fraction() < minHalfOpenPassRate {
		bad = append(bad, fmt.Sprintf("only %d of %d UDP probes arrived, so more than TCP is affected", udp.k, udp.n))
	}
	left := len(m.tcp.survivingConns(m.tcp.conns()))
	values := map[string]any{
		"silent": silent, "n": len(m.establishedConns.probes), "connects": succeeded, "connects_n": tried,
		"udp_passed": udp.k, "udp_n": udp.n, "tcp_conns": len(m.tcp.baselineConns), "tcp_open": left,
	}
	why := fmt.Sprintf("%d of %d probe connections are half-open; %d of %d new connections succeeded, %d of %d UDP "+
		"probes arrived; %d of the target's %d connections are still open", silent, len(m.establishedConns.probes),
		succeeded, tried,
		udp.k, udp.n, left, len(m.tcp.baselineConns))
	return fault.AnswerFromDeviations(values, why, bad)
}

func (m *halfOpenMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, f := range m.quietConns {
		if err := f.echo(); err != nil {
			return fault.AnswerNo(map[string]any{"n": len(m.quietConns)},
				"%s: a blackholed connection still carries no data: %v",
				f.probe.link, err)
		}
	}
	why := fmt.Sprintf("all %d blackholed probe connections carry data again", len(m.quietConns))
	return fault.Reading{Values: map[string]any{"n": len(m.quietConns)}}, fault.Answer{Yes: true, Why: why}, ctx.Err()
}

func (m *halfOpenMeter) Close() error {
	if m.stop != nil {
		m.stop()
	}
	m.dialers.Wait()
	m.establishedConns.close()
	for _, f := range m.quietConns {
		f.close()
	}
	return m.linkMeter.Close()
}

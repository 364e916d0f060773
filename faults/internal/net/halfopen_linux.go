package net

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"brownout/cluster/network"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

func (b *Bench) probeSwitch(ctx context.Context) error { return network.ProbeSwitch(ctx) }

// A portFlow is a flow together with the switch port at which its packets enter.
type portFlow struct {
	port int
	network.Flow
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
func (b *Bench) flowDirections(l fault.Link, f network.Flow, d fault.Dose) []portFlow {
	src, dst, _ := b.switchPorts(l) // watchSelectedConns has already validated the link
	if d.Bool("one_way") {
		return []portFlow{{src, f}}
	}
	return []portFlow{{src, f}, {dst, network.Flow{Src: f.Dst, Dst: f.Src}}}
}

// synFlows returns the flows that match the SYN packets on a link from or to the given ports, or on any port if there
// are none.
func (b *Bench) synFlows(l fault.Link, ports []uint16) (flows []network.Flow) {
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
					network.Flow{Src: netip.AddrPortFrom(mine, port), Dst: netip.AddrPortFrom(peer, 0)},
					network.Flow{Src: netip.AddrPortFrom(mine, 0), Dst: netip.AddrPortFrom(peer, port)})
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

const dialInterval = 150 * time.Millisecond // time between connection attempts on each link

func (m *halfOpenMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	r = m.watchConns(m.links) // before the probes connect, so that only the target's connections count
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
	for clock.Sleep(ctx, dialInterval) {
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
	m.observe(ctx)

	s := halfOpenSamples{Duration: m.measuredSpans.Length()}
	for _, c := range m.establishedConns.probes {
		// Ignore bytes that were in flight at the injection. On a slow link they take a while to arrive.
		inFlightTime := m.b.linkDelay(c.link) + m.b.linkDelay(fault.Link{From: c.link.To, To: c.link.From})
		s.Conns = append(s.Conns, c.sample(m.measuredSpans.TrimStart(inFlightTime)))
	}
	s.Dials = m.countDials()
	s.Survivors = m.tcp.countSurvivors()
	return fault.Judge(judgeHalfOpen, s, d)
}

// countDials returns how many of the connection attempts during the measurement succeeded.
func (m *halfOpenMeter) countDials() (succeeded proportion) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, dial := range m.dials {
		if !m.measuredSpans.Contain(dial.from, dial.to) {
			continue
		}
		succeeded.N++
		if dial.ok {
			succeeded.K++
		}
	}
	return succeeded
}

func (m *halfOpenMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	s := echoSamples{Conns: len(m.quietConns)}
	for _, f := range m.quietConns {
		if err := f.echo(); err != nil {
			s.FailedLink = f.probe.link
			s.Failure = err.Error()
			break
		}
	}

	r, answer, err := fault.JudgeHeal(judgeHalfOpenHeal, s)
	if answer.Yes {
		err = ctx.Err()
	}
	return r, answer, err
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

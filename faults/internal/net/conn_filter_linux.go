package net

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"brownout/cluster/network"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// isTargetConn reports whether a socket belongs to the system under test or to one of its clients, and not to a probe.
func isTargetConn(c linkConn) bool { return c.Mark != netns.ProbeMark && c.Mark != netns.DialMark }

func flowOf(c linkConn) network.Flow { return network.Flow{Src: c.Local, Dst: c.Remote} }

// connFilterOf is like [packetFilterOf] for a fault on TCP connections, for which only the ports matter.
func connFilterOf(d fault.Dose) (wire.Filter, error) {
	f, err := packetFilterOf(d)
	return wire.Filter{Ports: f.Ports}, err
}

// watchSelectedConns returns a watcher for the TCP connections on links that the fault's parameters d select.
func (b *Bench) watchSelectedConns(links []fault.Link, d fault.Dose) (*tcpWatcher, error) {
	f, err := connFilterOf(d)
	if err != nil {
		return nil, err
	}
	if len(links) == 0 {
		return nil, errors.New("no links")
	}
	w := newTCPWatcher(b, links)
	w.filter = f
	for _, l := range links {
		if _, _, err = b.switchPorts(l); err == nil && w.diagSockets[l.From] == nil {
			err = fmt.Errorf("cannot list the connections of %s", l.From)
		}
		if err != nil {
			w.close()
			return nil, err
		}
	}
	return w, nil
}

// newConnMeter is like [newLinkMeter] for a fault on TCP connections.
func newConnMeter(b *Bench, site fault.Site, d fault.Dose) (m linkMeter, err error) {
	if m, err = newLinkMeter(b, site, nil); err == nil {
		m.filter, err = connFilterOf(d)
	}
	return m, err
}

// connDropCounts counts how often faults have dropped TCP connections. For a fault on idle connections, whose key has
// an idle time, it counts each dropped connection of the system under test. Other faults drop all selected connections
// at once, which counts as one drop.
type connDropCounts struct {
	mu     sync.Mutex
	counts map[connDropKey]int
}

type connDropKey struct {
	link   fault.Link
	filter wire.Filter
	idle   time.Duration
}

func (c *connDropCounts) add(k connDropKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[connDropKey]int{}
	}
	c.counts[k]++
}

// addDropOfAll counts one drop of all the connections that w selects.
func (c *connDropCounts) addDropOfAll(w *tcpWatcher) {
	for _, l := range w.links {
		c.add(connDropKey{link: l.Link, filter: w.filter})
	}
}

func (c *connDropCounts) count(links []fault.Link, f wire.Filter, idle time.Duration) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range links {
		n += c.counts[connDropKey{l, f, idle}]
	}
	return n
}

// A connFilterMeter wraps the meter of a fault on TCP connections. It also verifies that the fault does not affect
// connections that are busy or on another port, and that the system under test has a connection that the fault could
// drop.
type connFilterMeter struct {
	meterWrapper
	idleTimeout      time.Duration
	watcher          *tcpWatcher
	maxMatchingConns int // highest number of matching connections that the target had open at one time
	controlConns     *tcpProbeSet
	startTime        time.Time
	dropsAtBaseline  int // result of countUnfilteredDrops at the baseline
}

// withConnFilter wraps the constructor create so that its meters also verify that the fault drops only the connections
// that its port and idle parameters select.
func withConnFilter(create meterConstructor) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		inner, err := create(b, site, d)
		if err != nil || (!d.Has("port") && !d.Has("idle_ns")) {
			return inner, err
		}
		watch, err := b.watchSelectedConns(site.Links, d)
		if err != nil {
			return nil, err
		}
		w := meterWrapper{inner, b, site.Links, watch.filter}
		return &connFilterMeter{meterWrapper: w, idleTimeout: d.Duration("idle"), watcher: watch}, nil
	}
}

func (m *connFilterMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	if r, err = m.Meter.Baseline(ctx); err != nil {
		return r, err
	}
	m.startTime = time.Now()
	m.dropsAtBaseline = m.countUnfilteredDrops()
	var port uint16
	if m.idleTimeout > 0 {
		port = m.filter.Ports[0]
	}
	m.controlConns, err = startTCPProbes(ctx, m.bench, m.links, port)
	m.updateMaxMatchingConns()
	return r, err
}

// countUnfilteredDrops returns how often faults without a filter have dropped all connections on the meter's links.
func (m *connFilterMeter) countUnfilteredDrops() int {
	return m.bench.connDrops.count(withReverseLinks(m.links), wire.Filter{}, 0)
}

func (m *connFilterMeter) updateMaxMatchingConns() {
	conns := slices.DeleteFunc(m.watcher.linkConns(), func(c linkConn) bool { return !isTargetConn(c) })
	m.maxMatchingConns = max(m.maxMatchingConns, len(conns))
}

func (m *connFilterMeter) Fires() {
	m.maxMatchingConns = 0
	m.updateMaxMatchingConns()
	m.meterWrapper.Fires()
}

// impairmentsOf returns the impairments that other faults have applied to the packets of the probe connection c.
func (m *connFilterMeter) impairmentsOf(c *tcpProbe) (all []wire.Impairment) {
	for _, l := range withReverseLinks([]fault.Link{c.link}) {
		all = append(all, m.bench.linkFaults.Timeline(l).Since(m.startTime)...)
		all = append(all, m.bench.netemFaults.Timeline(l).Since(m.startTime)...)
	}
	packet := wire.Packet{Protocol: wire.TCP, Port: c.port}
	return slices.DeleteFunc(all, func(imp wire.Impairment) bool { return !imp.Match.Matches(packet) })
}

func (m *connFilterMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var sampling sync.WaitGroup
	if m.idleTimeout > 0 || d.Has("every_ns") { // such faults also drop connections that are opened later
		sampling.Go(func() {
			for m.maxMatchingConns == 0 && clock.Sleep(ctx, fault.WatchInterval) {
				m.updateMaxMatchingConns()
			}
		})
	}
	r, answer, err := m.Meter.Measure(ctx, d)
	sampling.Wait()
	if err != nil || !answer.Yes {
		return r, answer, err
	}

	s := connFilterSamples{
		Selected:    newPassedCheck(r, answer),
		SelectsIdle: m.idleTimeout > 0,
		AllDropped:  m.countUnfilteredDrops() > m.dropsAtBaseline,
	}
	for _, c := range m.controlConns.probes {
		control := c.sampleAsControl()
		control.Impairments = m.impairmentsOf(c)
		s.Controls = append(s.Controls, control)
	}
	s.Target = m.bench.sampleTarget(m.links, m.filter, int64(m.maxMatchingConns))
	return fault.Judge(judgeConnFilter, s, d)
}

func (m *connFilterMeter) Close() error {
	m.controlConns.close()
	m.watcher.close()
	return m.Meter.Close()
}

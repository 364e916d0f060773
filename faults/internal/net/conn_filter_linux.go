package net

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// isTargetConn reports whether a socket belongs to the system under test or to one of its clients, and not to a probe.
func isTargetConn(c linkConn) bool { return c.Mark != netns.ProbeMark && c.Mark != netns.OwnMark }

func flowOf(c linkConn) cluster.Flow { return cluster.Flow{Src: c.Local, Dst: c.Remote} }

// connFilterOf is like [packetFilterOf] for a fault on TCP connections, for which only the ports matter.
func connFilterOf(d fault.Dose) (wire.Filter, error) {
	f, err := filterOf(d)
	return wire.Filter{Ports: f.Ports}, err
}

// watchSelectedConns returns a watcher for the TCP connections on links that the fault's parameters d select.
func (b *Bench) watchSelected(links []fault.Link, d fault.Dose) (*tcpWatch, error) {
	f, err := connFilterOf(d)
	if err != nil {
		return nil, err
	}
	if len(links) == 0 {
		return nil, errors.New("no links")
	}
	w := watchTCP(b, links)
	w.filter = f
	for _, l := range links {
		if _, _, err = b.ports(l); err == nil && w.diag[l.From] == nil {
			err = fmt.Errorf("cannot list the connections of %s", l.From)
		}
		if err != nil {
			w.close()
			return nil, err
		}
	}
	return w, nil
}

// newConnMeter is like [newLinkMeter] for a fault on TCP connections. The fault's filter applies only to connections,
// not to the meter's packet probes.
func newConnMeter(b *Bench, site fault.Site, d fault.Dose) (m linkMeter, err error) {
	if m, err = newLinkMeter(b, site, nil); err == nil {
		m.filter, err = connFilterOf(d)
	}
	return m, err
}

// connDropCounts counts the effects of faults on TCP connections. For a key with an idle time, it counts the dropped
// connections of the system under test. For a key without an idle time, it counts how often all selected connections
// were dropped together.
type dropCounts struct {
	mu sync.Mutex
	n  map[dropKey]int
}

type dropKey struct {
	link   fault.Link
	filter wire.Filter
	idle   time.Duration
}

func (c *dropCounts) add(k dropKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n == nil {
		c.n = map[dropKey]int{}
	}
	c.n[k]++
}

// addDropOfAll counts one drop of all the connections that w selects.
func (c *dropCounts) addRound(w *tcpWatch) {
	for _, l := range w.links {
		c.add(dropKey{link: l.Link, filter: w.filter})
	}
}

func (c *dropCounts) count(links []fault.Link, f wire.Filter, idle time.Duration) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range links {
		n += c.n[dropKey{l, f, idle}]
	}
	return n
}

// A connFilterMeter wraps the meter of a fault on TCP connections. It also verifies that the fault does not affect
// connections that are busy or on another port, and that the system under test has a connection that the fault could
// drop.
type connFilterMeter struct {
	meterWrapper
	idle             time.Duration
	watch            *tcpWatch
	maxSelected      int // highest number of matching connections that the target had open at one time
	controlConns     *canarySet
	began            time.Time
	roundsAtBaseline int // result of countUnfilteredDrops at the baseline
}

// withConnFilter wraps the constructor create so that its meters also verify that the fault drops only the connections
// that its port and idle parameters select.
func withConnFilter(create meterFunc) meterFunc {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		inner, err := create(b, site, d)
		if err != nil || (!d.Has("port") && !d.Has("idle_ns")) {
			return inner, err
		}
		watch, err := b.watchSelected(site.Links, d)
		if err != nil {
			return nil, err
		}
		w := meterWrapper{inner, b, site.Links, watch.filter}
		return &connFilterMeter{meterWrapper: w, idle: d.Duration("idle"), watch: watch}, nil
	}
}

func (m *connFilterMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	if r, err = m.Meter.Baseline(ctx); err != nil {
		return r, err
	}
	m.began = time.Now()
	m.roundsAtBaseline = m.unfilteredRounds()
	var port uint16
	if m.idle > 0 {
		port = m.filter.Ports[0]
	}
	m.controlConns, err = openCanaries(ctx, m.b, m.links, port)
	m.countSelected()
	return r, err
}

// countUnfilteredDrops returns how often faults without a filter have dropped all connections on the meter's links.
func (m *connFilterMeter) unfilteredRounds() int {
	return m.b.drops.count(bothWays(m.links), wire.Filter{}, 0)
}

func (m *connFilterMeter) countSelected() {
	conns := slices.DeleteFunc(m.watch.onLinks(), func(c linkConn) bool { return !isTargetConn(c) })
	m.maxSelected = max(m.maxSelected, len(conns))
}

func (m *connFilterMeter) Fires() {
	m.maxSelected = 0
	m.countSelected()
	m.meterWrapper.Fires()
}

// hitByOtherFault reports whether another fault may have stopped the probe connection c.
func (m *connFilterMeter) disturbed(c *canary) bool {
	view := linkMeter{b: m.b, packet: wire.Packet{Protocol: wire.TCP, Port: c.port}}
	for _, l := range bothWays([]fault.Link{c.link}) {
		for _, s := range view.impairmentHistory(l, m.began, time.Now()) {
			if imp := wire.Compose(s.Asked...); imp.Partition || lossRate(imp) > 0 || imp.RateBitsPerSec > 0 {
				return true
			}
		}
	}
	return false
}

func (m *connFilterMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var sampling sync.WaitGroup
	if m.idle > 0 || d.Has("every_ns") { // such faults also drop connections that are opened later
		sampling.Go(func() {
			for m.maxSelected == 0 && fault.Sleep(ctx, fault.WatchEvery) {
				m.countSelected()
			}
		})
	}
	r, answer, err := m.Meter.Measure(ctx, d)
	sampling.Wait()
	if err != nil || !answer.Yes {
		return r, answer, err
	}
	name := "probe connections on another port"
	if m.idle > 0 {
		name = "busy probe connections"
	}
	var bad []string
	spared := 0
	overlapped := m.unfilteredRounds() > m.roundsAtBaseline
	for _, c := range m.controlConns.canaries {
		switch {
		case c.intact():
			spared++
		case !overlapped && !m.disturbed(c):
			bad = append(bad, fmt.Sprintf("%s: %s should be unaffected, but one was dropped", c.link, name))
		}
	}
	r.Values["control_n"] = spared
	if bad == nil && m.maxSelected == 0 && m.b.Played {
		return m.noMatch(r, "had no "+describeFilter(m.filter, "TCP connection"))
	}
	why := fmt.Sprintf("%s; %d of %d %s were unaffected", answer.Why, spared, len(m.controlConns.canaries), name)
	return fault.Judge(r.Values, why, bad)
}

func (m *connFilterMeter) Close() error {
	m.controlConns.close()
	m.watch.close()
	return m.Meter.Close()
}

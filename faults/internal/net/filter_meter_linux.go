package net

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// A meterConstructor creates the meter of a fault.
type meterConstructor = func(*Bench, fault.Site, fault.Dose) (fault.Meter, error)

// A meterWrapper is the common part of the meters that add the checks of a filter to another meter. The embedded meter
// measures the traffic that the filter selects.
type meterWrapper struct {
	fault.Meter
	bench  *Bench
	links  []fault.Link
	filter wire.Filter
}

// About returns the wrapped meter.
func (w *meterWrapper) About() fault.Meter { return w.Meter }

func (w *meterWrapper) Undone(ctx context.Context, d fault.Dose) string {
	// the assertion holds because every wrapped meter embeds a linkMeter
	return w.Meter.(fault.UndoDetector).Undone(ctx, d)
}

func (w *meterWrapper) Fires() {
	if m, ok := w.Meter.(fault.PreInjectionHook); ok {
		m.Fires()
	}
}

func (w *meterWrapper) Relapse(ctx context.Context) string {
	if m, ok := w.Meter.(fault.RecurringMeter); ok {
		return m.Relapse(ctx)
	}
	return ""
}

// sampleTarget describes the target's traffic, of which the filter has matched this many packets or connections.
func (w *meterWrapper) sampleTarget(matched int64) targetTraffic {
	t := targetTraffic{Filter: w.filter, Matched: matched, InRealRun: w.bench.Played}
	if t.isMissed() && len(w.filter.PortList()) > 0 {
		t.PortsInUse = w.portsInUse()
	}
	return t
}

// portsInUse returns the server ports of the target's connections on the links, as a hint for the user.
func (w *meterWrapper) portsInUse() []uint16 {
	watch := newTCPWatcher(w.bench, withReverseLinks(w.links))
	defer watch.close()
	var ports []uint16
	conns := watch.linkConns()
	for node, diag := range watch.diagSockets {
		listening, _ := diag.ListeningAddrs() // after an error, these ports are left out of the hint
		for _, at := range listening {
			accepted := func(c linkConn) bool {
				return c.link.From == node && c.Local.Port() == at.Port() && isTargetConn(c)
			}
			if slices.ContainsFunc(conns, accepted) {
				ports = append(ports, at.Port())
			}
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// withReverseLinks returns links together with the opposite direction of each link.
func withReverseLinks(links []fault.Link) []fault.Link {
	all := slices.Clone(links)
	for _, l := range links {
		all = fault.AppendLinks(all, []string{l.To}, []string{l.From})
	}
	return all
}

// A filterMeter verifies that a fault does not affect the packets that its filter does not select, and that the system
// under test sent some packets that the filter does select.
type filterMeter struct {
	meterWrapper
	controls      []*controlProbe
	matchedBefore uint64 // number of packets that had matched the filter before the fault
}

// A controlProbe sends packets that fail one condition of a filter, and so must stay unaffected.
type controlProbe struct {
	linkMeter
	name                   string
	payloadSize, batchSize int
}

// withPacketFilter wraps create so that its meters also verify the fault's filter, if it has one.
func withPacketFilter(create meterConstructor) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		inner, err := create(b, site, d)
		f, _ := packetFilterOf(d) // if the filter is invalid, the call above has returned an error
		if err != nil || f == (wire.Filter{}) {
			return inner, err
		}
		m := &filterMeter{meterWrapper: meterWrapper{inner, b, site.Links, f}}
		matchingPacket := chooseProbePacket(f, b.plannedFilters.list())
		size := max(probeSize, matchingPacket.Size-ipUDPHeadersLen)
		batch := 1
		// a rate limit delays only back-to-back packets, not a single packet
		if limit, err := rateImpairment(paramsAtPeakRate(d)); err == nil {
			shape := b.trainShapeFor(float64(limit.RateBitsPerSec), 0, matchingPacket)
			size = shape.Size
			batch = min(shape.Count, maxControlTrainLen)
		}
		add := func(name string, protocol uint8, port uint16, size int) {
			probes := linkMeter{
				b: b, controlLinks: sampleLinks(site.Links), filter: f, sendsTrains: batch > 1,
				packet: wire.Packet{Protocol: protocol, Port: port},
			}
			m.controls = append(m.controls, &controlProbe{probes, name, size, batch})
		}
		if len(f.PortList()) > 0 {
			add("another port", matchingPacket.Protocol, unlistedPort(append(b.plannedFilters.list(), f)), size)
		}
		if f.Protocol != 0 {
			add("another protocol", wire.TCP+wire.UDP-f.Protocol, matchingPacket.Port, size)
		}
		if f.Above > 0 {
			add(fmt.Sprintf("%dB", f.Above), matchingPacket.Protocol, matchingPacket.Port, f.Above-ipUDPHeadersLen)
		}
		return m, nil
	}
}

const maxControlTrainLen = 32 // limit on the packets that a control probe sends back to back

func (m *filterMeter) Baseline(ctx context.Context) (r fault.Reading, _ error) {
	var g errgroup.Group
	for _, c := range m.controls {
		g.Go(func() error {
			each := max(ratePerLink(len(c.controlLinks), minProbeRate, probeRate/2, totalProbeRate/2),
				float64(minProbeRate*c.batchSize))
			_, err := c.startProbing(ctx, each, c.batchSize, c.payloadSize)
			return err
		})
	}
	g.Go(func() (err error) {
		r, err = m.Meter.Baseline(ctx)
		return err
	})
	err := g.Wait()
	m.matchedBefore = m.matchedPackets()
	return r, err
}

// matchedPackets returns how many packets on the links have matched the filter so far.
func (m *filterMeter) matchedPackets() (packets uint64) {
	for _, l := range m.links {
		if from, to, err := m.bench.switchPorts(l); err == nil {
			packets += m.bench.Cluster.Switch().Matched(from, to, m.filter)
		}
	}
	return packets
}

// Fires is called just before the fault is injected. It restarts the count of matched packets, because an earlier fault
// may have had the same filter.
func (m *filterMeter) Fires() {
	m.matchedBefore = m.matchedPackets()
	m.meterWrapper.Fires()
}

func (m *filterMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	r, answer, err := m.Meter.Measure(ctx, d)
	for _, c := range m.controls {
		c.measuredSpans.Add(from, time.Now())
	}
	if err != nil || !answer.Yes {
		return r, answer, err
	}

	matched := m.matchedPackets() - m.matchedBefore
	s := packetFilterSamples{Selected: newPassedCheck(r, answer)}
	for _, c := range m.controls {
		s.Controls = append(s.Controls, c.sample())
	}
	s.Target = m.sampleTarget(int64(matched))
	return fault.Judge(judgePacketFilter, s, d)
}

func (c *controlProbe) sample() controlPackets {
	if !c.baselineComplete {
		c.computeBaseline()
	}

	s := controlPackets{Name: c.name}
	for i, l := range c.sampleControlDelays() {
		seen := c.faultFreeProbes(i, arrivalTimeout+c.delayDists.of(l.FaultFree)(0.999))
		affected := countProbes(seen, func(p *probeRecord) bool { return p.copies != 1 })
		s.Links = append(s.Links, controlPacketLink{l, affected})
	}
	return s
}

// Again discards the control probes' measurements of the previous fault.
func (m *filterMeter) Again() {
	for _, c := range m.controls {
		c.reset()
	}
}

func (m *filterMeter) Close() error {
	for _, c := range m.controls {
		c.Close()
	}
	return m.Meter.Close()
}

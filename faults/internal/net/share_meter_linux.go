package net

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// A packetEffectMeter measures an effect on a fraction of the packets: loss, duplication, reordering or corruption. It
// counts probes, which it sends in bursts so that the link emulator wakes up less often.
type packetEffectMeter struct {
	linkMeter
	effect        packetEffect
	ownImpairment wire.Impairment  // the fault's impairment, from the latest call of requestedFraction
	probeRate     float64          // probes per second on each link
	checksums     *checksumCounter // nil unless the meter measures corruption
	wasVerified   bool             // whether the latest measurement verified the fault
}

// The probe rates and limits of a packetEffectMeter. The meter aims at targetHitsPerSecond affected probes, within a
// minimum and a maximum rate per link and a total for all links. Rates are in probes per second.
const (
	targetHitsPerSecond = 40.0
	maxBurstProbeRate   = 2000
	minBurstProbeRate   = 400
	totalBurstProbeRate = 4000
	idleBurstProbeRate  = 16_000  // probe rate per link if the cluster has no load
	idleMaxCatchUpTicks = 32      // number of missed bursts that are sent at once if the cluster has no load
	idleMaxKeptProbes   = 1 << 19 // probes kept per link if the cluster has no load; enough for a whole measurement
)

func newPacketEffectMeter(
	b *Bench, site fault.Site, effect packetEffect, impairmentOf func(fault.Dose) (wire.Impairment, error), d fault.Dose,
) (*packetEffectMeter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	m.impairmentOf = impairmentOf
	s := &packetEffectMeter{linkMeter: m, effect: effect}
	want, _, err := s.requestedFraction(d)
	if err != nil {
		return nil, err
	}
	s.probeRate = min(ratePerLink(len(m.links)+len(m.controlLinks), 50, maxBurstProbeRate, totalBurstProbeRate),
		max(minBurstProbeRate, targetHitsPerSecond/want))
	if b.Idle {
		s.probeRate = idleBurstProbeRate
		s.maxCatchUpTicks = idleMaxCatchUpTicks
		s.maxKeptProbes = idleMaxKeptProbes
	}
	return s, nil
}

// requestedFraction returns the fraction of packets that the parameters d affect, and the factor by which bursts
// increase its standard error. It also stores the impairment in m.ownImpairment.
func (m *packetEffectMeter) requestedFraction(d fault.Dose) (want, errorFactor float64, err error) {
	imp, err := m.impairmentOf(d)
	if err != nil {
		return 0, 0, err
	}
	m.ownImpairment = imp
	want = max(lossRate(imp), imp.Duplicate, imp.Reorder)
	if !(want > 0 && want <= 1) {
		return 0, 0, fmt.Errorf("a packet share of %v cannot be measured", want)
	}
	return want, burstErrorFactor(imp), nil
}

func (m *packetEffectMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	size := probeSize
	if m.checksums != nil {
		size = corruptProbeSize
	}
	r, err := m.startProbing(ctx, m.probeRate, burstLen, size)
	if err == nil && m.checksums != nil {
		m.checksums.probes = m.probes
		err = m.checksums.takeBaseline(m.b, m.links)
	}
	return r, err
}

func (m *packetEffectMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	requested, _, err := m.requestedFraction(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.observe(ctx, d)
	reading, answer, err := fault.Judge(judgePacketEffect, m.sample(requested, 0), d)
	if fault.WasRemoved(ctx) && !m.wasVerified && !answer.Yes {
		// The fault gets no more probes, so wait until its last ones count too.
		const wait = arrivalTimeout * 9 / 10
		fault.Sleep(context.WithoutCancel(ctx), wait)
		reading, answer, err = fault.Judge(judgePacketEffect, m.sample(requested, wait), d)
	}
	m.wasVerified = answer.Yes

	// Loss in bursts, or beside other loss, has the standard error of fewer hits.
	sigmas := 100 * requested / max(fault.Dose(reading.Values).Float("sigma_percent"), 1e-9)
	m.slowDown(answer, min(sigmas*sigmas, fault.Dose(reading.Values).Float("hits")), enoughHits)
	return reading, answer, err
}

// sample counts the affected probes. waited is how long they have had to arrive since the measurement ended.
func (m *packetEffectMeter) sample(requested float64, waited time.Duration) packetEffectSamples {
	s := packetEffectSamples{
		Effect: m.effect, Requested: requested, ProbeRate: m.probeRate, Duration: m.measuredSpans.Length(),
	}

	var delays []time.Duration
	for i := range m.links {
		l := linkEffect{probedLink: m.probedLink(i)}
		if !l.Others.Partition {
			seen := m.probes.completedIn(i, m.measuredSpans, l.lossTimeout()-waited)
			l.Affected = m.effect.count(seen)
			l.Corrupted = countProbes(seen, func(p *probeRecord) bool { return p.corrupted }).K
			delays = append(delays, probeDelays(seen)...)
		}
		s.Links = append(s.Links, l)
	}
	s.MedianDelay = stats.Quantile(delays, 0.5)

	for j := range m.controlLinks {
		i := len(m.links) + j
		l := linkEffect{probedLink: m.probedLink(i)}
		l.Affected = m.effect.count(m.faultFreeProbes(i, l.lossTimeout()))
		s.Controls = append(s.Controls, l)
	}

	s.TCP = m.tcp.summarize()
	if m.checksums != nil {
		s.Checksums = m.checksums.sample()
	}
	return s
}

func (m *packetEffectMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	m.resumeFullRate()
	from := time.Now()
	// Measure long enough to detect the effect if the fault were still active.
	links := float64(len(m.links))
	perSecond := m.allowedProbeRate(m.probeRate, m.links...) * links
	var with, without float64
	for i, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, from, from)
		others, _ := m.b.composeImpairments(l, asked, wire.Impairment{})
		m.setOthers(i, others)
		e := m.probedLink(i).expectedRates(m.effect, 1)
		with += e.withFault / links
		without += e.withoutFault / links
	}
	need := time.Duration(2 * minExpectedHits / (max(with-without, 1e-4) * perSecond) * float64(time.Second))
	timeout := arrivalTimeout + m.maxDelay()
	fault.Sleep(ctx, min(max(need, healCheckDuration), 4*time.Second)+timeout)
	to := time.Now()

	s := packetEffectHealSamples{
		Effect:      m.effect,
		PlannedHits: (with - without) * perSecond * to.Sub(from).Seconds(),
	}
	for i := range m.links {
		for _, p := range m.impairmentPeriods(i, from, to) {
			if p.impairment.Partition {
				continue
			}
			m.setOthers(i, p.impairment)
			affected := m.effect.count(m.probes.sentIn(i, p.Spans, timeout))
			s.Periods = append(s.Periods, linkEffect{probedLink: m.probedLink(i), Affected: affected})
		}
	}
	s.Interrupted = ctx.Err() != nil
	return fault.JudgeHeal(judgePacketEffectHeal, s)
}

// setOthers stores the impairment that link i has apart from the measured fault, and the combination of the two.
func (m *packetEffectMeter) setOthers(i int, others wire.Impairment) {
	m.impairments[i].Others = others
	m.impairments[i].Combined = wire.Compose(others, m.ownImpairment)
}

// NewDuplicationMeter returns a meter for the fraction of packets that arrive twice.
func NewDuplicationMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newPacketEffectMeter(b, site, effectDuplicated, duplicateImpairment, d)
}

// NewReorderMeter returns a meter for the fraction of packets that arrive out of order.
func NewReorderMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newPacketEffectMeter(b, site, effectReordered, reorderImpairment, d)
}

// NewCorruptionMeter returns a meter that measures corruption as packet loss, and checks that checksum errors explain
// the loss.
func NewCorruptionMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newPacketEffectMeter(b, site, effectLost, corruptImpairment, d)
	if err != nil {
		return nil, err
	}
	m.checksums = new(checksumCounter)
	return m, nil
}

// NewLossMeter returns a meter for the mean rate of packet loss.
func NewLossMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	imp, err := lossImpairment(d)
	if err != nil {
		return nil, err
	}
	if imp.LossFirst > 0 {
		m, err := newLinkMeter(b, site, d)
		m.impairmentOf = lossImpairment
		return &firstLossMeter{linkMeter: m, requestedLosses: int(imp.LossFirst)}, err
	}
	return newPacketEffectMeter(b, site, effectLost, lossImpairment, d)
}

// A firstLossMeter verifies a fault that drops only the first packets of a link.
type firstLossMeter struct {
	linkMeter
	requestedLosses int
	probesCountFrom time.Time // when the baseline ended
}

func (m *firstLossMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	each := ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate, totalProbeRate)
	if m.b.Idle {
		each = idleProbeRate
	}
	r, err := m.startProbing(ctx, each, 1, probeSize)
	m.probesCountFrom = time.Now()
	return r, err
}

func (m *firstLossMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.observe(ctx, d)
	w := fault.Spans{{From: m.probesCountFrom, To: time.Now().Add(-inFlightMargin)}}

	s := firstLossSamples{Requested: m.requestedLosses}
	for i, link := range m.links {
		seen := m.probes.completedIn(i, w, arrivalTimeout+2*stats.Quantile(m.baselineDelays[i], 1))
		l := firstLossLink{Link: link, Others: m.impairments[i].Others, Lost: effectLost.count(seen)}
		for j, p := range seen {
			if p.lost() {
				l.LastLost = j + 1
			}
		}
		s.Links = append(s.Links, l)
	}
	return fault.Judge(judgeFirstLoss, s, d)
}

func (m *firstLossMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.checkDelayHealed(ctx, delayAbsTolerance)
}

// A checksumCounter counts the packets that the receivers discarded because of a wrong checksum.
type checksumCounter struct {
	receivers []receiver
	probes    *prober
	baseline  int64
}

// A receiver is the endpoint at which a link ends, with its network namespace.
type receiver struct {
	name string
	ns   *os.File
}

// corruptProbeSize is the payload size of the probes that measure corruption. At this size, nearly all bits of a frame
// belong to the UDP datagram.
const corruptProbeSize = 512

func (c *checksumCounter) takeBaseline(b *Bench, links []fault.Link) (err error) {
	if c.receivers, err = b.receivers(links); err == nil {
		c.baseline, err = c.count()
	}
	return err
}

// receivers returns the distinct receiving ends of links.
func (b *Bench) receivers(links []fault.Link) (all []receiver, err error) {
	for _, l := range links {
		_, ns, err := b.Endpoint(l.To)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(all, func(p receiver) bool { return p.name == l.To }) {
			all = append(all, receiver{l.To, ns})
		}
	}
	return all, nil
}

func (c *checksumCounter) count() (sum int64, err error) {
	for _, p := range c.receivers {
		// The kernel does not verify the checksums of a craftedSocket's probes, so the socket counts the errors itself.
		if s, ok := c.probes.sockets[p.name].(craftedSocket); ok {
			sum += s.Corrupted.Load()
			continue
		}
		n, err := checksumErrors(p.ns)
		if err != nil {
			return 0, fmt.Errorf("read the checksum errors of %s: %w", p.name, err)
		}
		sum += n
	}
	return sum, nil
}

func (c *checksumCounter) sample() *checksumSample {
	now, err := c.count()
	if err != nil {
		return &checksumSample{Failure: err.Error()}
	}
	return &checksumSample{Discarded: now - c.baseline}
}

// checksumErrors returns the number of IPv4 and UDP packets that a network namespace discarded as corrupted.
func checksumErrors(ns *os.File) (n int64, err error) {
	err = netns.Do(ns, func() error {
		b, err := os.ReadFile("/proc/thread-self/net/snmp")
		if err != nil {
			return err
		}
		n = snmpCounter(string(b), "Ip", "InHdrErrors") + snmpCounter(string(b), "Ip", "InAddrErrors") +
			snmpCounter(string(b), "Udp", "InErrors")
		b, err = os.ReadFile("/proc/thread-self/net/netstat")
		if err == nil {
			n += snmpCounter(string(b), "IpExt", "InCsumErrors")
		}
		return err
	})
	return n, err
}

// snmpCounter returns a counter from the text of /proc/net/snmp or /proc/net/netstat, or 0 if it is missing. Each group
// in these files has a line of names followed by a line of values.
func snmpCounter(text, group, name string) int64 {
	var names []string
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) == 0 || f[0] != group+":" {
			continue
		}
		if names == nil {
			names = f
			continue
		}
		for i := range min(len(f), len(names)) {
			if names[i] == name {
				v, _ := strconv.ParseInt(f[i], 10, 64)
				return v
			}
		}
	}
	return 0
}

// Again resets the meter for the next fault on the same links.
func (m *packetEffectMeter) Again() {
	m.reset()
	if m.checksums != nil {
		if now, err := m.checksums.count(); err == nil {
			m.checksums.baseline = now
		}
	}
}

// Again resets the meter for the next fault on the same links.
func (m *firstLossMeter) Again() { m.reset(); m.probesCountFrom = time.Now() }

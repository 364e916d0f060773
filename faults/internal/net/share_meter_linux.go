package net

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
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
}

// A packetEffect is an effect on packets that probes can count.
type packetEffect struct {
	adjective string // describes an affected probe in messages, such as "lost"
	count     func([]probeRecord) proportion
	// expectedRate returns the fraction of probes on which an impairment's effect is visible.
	expectedRate func(wire.Impairment) float64
}

// burstLen is the number of probes sent back to back.
const burstLen = 10

var (
	effectLost = packetEffect{
		"lost", func(ps []probeRecord) proportion { return countProbes(ps, (*probeRecord).lost) },
		lossRate,
	}
	effectDuplicated = packetEffect{"duplicated", func(ps []probeRecord) (s proportion) {
		for _, p := range ps {
			if !p.lost() {
				s.n++
				if p.copies > 1 {
					s.k++
				}
			}
		}
		return s
	}, duplicateRate}
	effectReordered = packetEffect{
		"reordered", countReordered,
		func(imp wire.Impairment) float64 { return visibleReorderRate(imp.Reorder) },
	}
)

// countReordered counts the probes that arrived before an earlier probe of the same burst. The first probe of a burst
// cannot overtake another probe, and is left out.
func countReordered(ps []probeRecord) (s proportion) {
	var latest time.Duration // latest arrival in this burst so far
	for i, p := range ps {
		if i == 0 || p.sentWall != ps[i-1].sentWall {
			latest = 0
		}
		if p.lost() {
			continue
		}
		if latest > 0 {
			s.n++
			if p.arrivedWall < latest {
				s.k++
			}
		}
		latest = max(latest, p.arrivedWall)
	}
	return s
}

// visibleReorderRate returns the expected result of countReordered if each packet skips the delay with probability p.
// Such a packet counts as reordered unless all earlier packets of its burst skipped the delay too.
func visibleReorderRate(p float64) (mean float64) {
	for i := 1; i < burstLen; i++ {
		mean += p * (1 - math.Pow(p, float64(i))) / (burstLen - 1)
	}
	return mean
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
	minExpectedHits     = 8       // smallest expected number of affected probes that allows a conclusion
	hostNoiseFraction   = 0.002   // fraction of probes that a busy host may affect without any fault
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

// expectedRates holds the fraction of affected probes that is expected on a link with a fault and without it, and the
// standard error of each.
type expectedRates struct{ withFault, withoutFault, stdErrWith, stdErrWithout float64 }

// expectedRatesFor returns the expected fractions of affected probes for n probes on link i.
func (m *packetEffectMeter) expectedRatesFor(i, n int) (e expectedRates) {
	c := m.impairments[i]
	hostLoss := 0.0
	baselineStdErr := 0.0
	// Allow for the host's own packet loss, and for the error with which the baseline measured that loss.
	if m.effect.adjective == effectLost.adjective {
		was := m.baselineLoss[i]
		baselineStdErr = lossStdErr(c.atBaseline, was.fraction(), was.n)
		if off := was.fraction() - m.effect.expectedRate(c.atBaseline); off > 3*lossStdErr(c.atBaseline,
			m.effect.expectedRate(c.atBaseline), was.n) {
			hostLoss = off
		} else {
			baselineStdErr = 0
		}
	}
	total := func(imp wire.Impairment) (float64, float64) {
		p := 1 - (1-hostLoss)*(1-m.effect.expectedRate(imp))
		if m.effect.adjective != effectLost.adjective {
			return p, fault.ProportionStdErr(p, n)
		}
		return p, math.Hypot(lossStdErr(imp, p, n), baselineStdErr)
	}
	e.withFault, e.stdErrWith = total(c.combined)
	e.withoutFault, e.stdErrWithout = total(c.others)
	return e
}

// merge returns the weighted mean of e, which covers count probes, and f, which covers n probes.
func (e expectedRates) merge(count int, f expectedRates, n int) expectedRates {
	a, b := float64(count)/float64(max(count+n, 1)), float64(n)/float64(max(count+n, 1))
	return expectedRates{
		withFault: a*e.withFault + b*f.withFault, withoutFault: a*e.withoutFault + b*f.withoutFault,
		stdErrWith: math.Hypot(a*e.stdErrWith, b*f.stdErrWith), stdErrWithout: math.Hypot(a*e.stdErrWithout,
			b*f.stdErrWithout),
	}
}

// distinguishable reports whether the standard errors are small enough to distinguish the fault from its absence.
func (e expectedRates) distinguishable() bool {
	return e.withFault-e.withoutFault >= 2*(e.stdErrWith+e.stdErrWithout)
}

// indicatesFault reports whether the measured fraction got is closer to the rate with the fault than to the rate
// without it, in standard errors.
func (e expectedRates) indicatesFault(got float64) bool {
	return got > e.withoutFault+(e.withFault-e.withoutFault)*e.stdErrWithout/max(e.stdErrWith+e.stdErrWithout, 1e-12)
}

// evaluate returns why the measurement s does not verify the fault. bad is set if s is evidence against the fault, and
// tooFew if there are too few probes for a conclusion. Both are "" if s verifies the fault.
func (e expectedRates) evaluate(s proportion, word string) (bad, tooFew string) {
	switch {
	case float64(s.n)*(e.withFault-e.withoutFault) < minExpectedHits:
		return "", fmt.Sprintf("%d probes are too few to detect a rate of %.3g%%", s.n,
			100*(e.withFault-e.withoutFault))
	case e.withoutFault > 0 && !e.distinguishable():
		return "", fmt.Sprintf("%d probes are too few to distinguish %.3g%% from the %.3g%% without this fault", s.n,
			100*e.withFault, 100*e.withoutFault)
	case !e.indicatesFault(s.fraction()):
		return fmt.Sprintf("%d of %d %s (%.3g%%), expected %.3g%% with this fault and %.3g%% without", s.k, s.n, word,
			100*s.fraction(), 100*e.withFault, 100*e.withoutFault), ""
	}
	return "", ""
}

func (m *packetEffectMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	asked, _, err := m.requestedFraction(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.observe(ctx, d)
	var all proportion
	var sum expectedRates
	var damaged float64
	var bad []string
	findings := &fault.Findings{}
	var allDelays []time.Duration
	masked := 0
	for i, l := range m.links {
		if m.impairments[i].partitionedByOthers() {
			masked++
			continue
		}
		seen := m.measuredProbes(i)
		if s := countProbes(seen, func(p *probeRecord) bool { return p.corrupted }); s.k > 0 {
			bad = append(bad, fmt.Sprintf("%s: %d probes arrived corrupted, undetected by checksums", l, s.k))
		}
		s := m.effect.count(seen)
		e := m.expectedRatesFor(i, s.n)
		sum = sum.merge(all.n, e, s.n)
		all.k += s.k
		all.n += s.n
		allDelays = append(allDelays, probeDelays(seen)...)
		damaged += float64(s.n) * m.impairments[i].combined.Corrupt * (1 - e.withoutFault)
		tol := 4*e.stdErrWith + hostNoiseFraction
		// whether there are too few probes is checked below, for all links together
		against, _ := e.evaluate(s, m.effect.adjective)
		switch {
		case len(m.baselineDelays[i]) == 0:
			bad = append(bad, fmt.Sprintf("%s: no probe arrived at baseline", l))
		case m.effect.adjective == effectReordered.adjective && jitterReorders(m.impairments[i].others):
			findings.Unknown(run.CauseOtherFault, "%s: the jitter of another fault reorders packets, too", l)
		case float64(s.n)*e.withFault < minExpectedHits/float64(len(m.links)):
			findings.TooFewSamples(m.timeNeeded(i, e, s.n*len(m.links)),
				"%s: %d probes in %s are too few to detect a rate of %.3g%%",
				l, s.n, fault.FormatDuration(max(m.measuredSpans.Length(), 0)), 100*e.withFault)
		case math.Abs(s.fraction()-e.withFault) > tol:
			bad = append(bad, fmt.Sprintf("%s: %d of %d %s (%.3g%%), expected %.3g%%, tolerance %.2g", l, s.k, s.n,
				m.effect.adjective, 100*s.fraction(), 100*e.withFault, 100*tol))
		case against != "" && m.checksums == nil:
			bad = append(bad, fmt.Sprintf("%s: %s", l, against))
		}
	}
	want := sum.withFault
	sd := sum.stdErrWith
	// Check all links together. Corruption is verified by checksum errors instead.
	if bad == nil && findings.IsEmpty() && masked < len(m.links) && m.checksums == nil {
		against, tooFew := sum.evaluate(all, m.effect.adjective)
		if against != "" {
			bad = append(bad, against)
		}
		if tooFew != "" {
			findings.TooFewSamples(m.timeNeeded(0, sum, all.n), "%s", tooFew)
		}
	}
	m.checkControlLinks(asked, &bad)
	values := map[string]any{
		"percent": 100 * all.fraction(), "hits": all.k, "n": all.n, "expected_percent": 100 * want,
		"sigma_percent": 100 * sd,
		"off_sigmas":    (all.fraction() - want) / max(sd, 1e-9), "p50_ns": int64(stats.Quantile(allDelays, 0.5)),
	}
	why := fmt.Sprintf("%.4g%% of probes %s (requested %.4g%%); %d of %d, expected %.3g%%, sigma %.2g, %s%s",
		100*all.fraction(), m.effect.adjective, 100*asked, all.k, all.n, 100*want, 100*sd,
		quantity.Plural(len(m.links)-masked, "link"),
		m.tcp.summarize(values))
	if m.checksums != nil {
		m.checksums.check(damaged, values, &bad)
	}
	return judgeWithFindings(values, why, bad, m.noteIfAllMasked(findings, masked))
}

// timeNeeded returns how long the fault must last until the probes of all links can distinguish it from its absence. n
// is the number of probes so far, and i the link whose delay to allow for.
func (m *packetEffectMeter) timeNeeded(i int, e expectedRates, n int) time.Duration {
	diff := max(e.withFault-e.withoutFault, 1e-6)
	want := minExpectedHits / diff
	if e.withoutFault > 0 { // the standard errors shrink with the square root of n
		want = max(want, float64(n)*math.Pow(2*(e.stdErrWith+e.stdErrWithout)/diff, 2))
	}
	perSecond := m.probeRate * float64(len(m.links))
	if counted := m.measuredSpans.Length() - m.arrivalTimeout(i); n > 0 && counted > 0 {
		perSecond = min(perSecond, float64(n)/counted.Seconds())
	}
	return m.arrivalTimeout(i) + fault.EstimateSamplingTime(time.Second, perSecond, want)
}

// measuredProbes returns the probes of link i that were sent during the measurement and had the time to arrive.
func (m *packetEffectMeter) measuredProbes(i int) []probeRecord {
	return m.probes.completedIn(i, m.measuredSpans, m.arrivalTimeout(i))
}

// arrivalTimeout returns how long a probe on link i may take before it counts as lost.
func (m *packetEffectMeter) arrivalTimeout(i int) time.Duration {
	late := 2 * stats.Quantile(m.baselineDelays[i], 1)
	if i < len(m.links) {
		late = max(late, m.delayDist(m.impairments[i].combined)(0.999))
	}
	return arrivalTimeout + late
}

// checkControlLinks appends to bad each control link that shows the effect although it has no fault.
func (m *packetEffectMeter) checkControlLinks(requestedFraction float64, bad *[]string) {
	for j, l := range m.controlLinks {
		i := len(m.links) + j
		s := m.effect.count(m.faultFreeProbes(i, m.arrivalTimeout(i)))
		if base := m.baselineLoss[i].fraction(); s.fraction() > base+requestedFraction/2 && s.k >= minExpectedHits {
			*bad = append(*bad, fmt.Sprintf("%s should be unaffected: %d of %d probes %s", l, s.k, s.n,
				m.effect.adjective))
		}
	}
}

func (m *packetEffectMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	// Measure long enough to detect the effect if the fault were still active.
	links := float64(len(m.links))
	var with, without float64
	for i, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, from, from)
		others, _ := m.b.composeImpairments(l, asked, wire.Impairment{})
		e := m.expectedRatesWithOthers(i, 1, others)
		with += e.withFault / links
		without += e.withoutFault / links
	}
	need := time.Duration(2 * minExpectedHits / (max(with-without, 1e-4) * m.probeRate * links) * float64(time.Second))
	timeout := arrivalTimeout + m.maxDelay()
	fault.Sleep(ctx, min(max(need, healCheckDuration), 4*time.Second)+timeout)
	to := time.Now()
	var all proportion
	var sum expectedRates
	for i := range m.links {
		for _, s := range m.impairmentPeriods(i, from, to) {
			if s.impairment.Partition {
				continue
			}
			got := m.effect.count(m.probes.sentIn(i, s.Spans, timeout))
			sum = sum.merge(all.n, m.expectedRatesWithOthers(i, got.n, s.impairment), got.n)
			all.k += got.k
			all.n += got.n
		}
	}
	values := fault.Reading{Values: map[string]any{"percent": 100 * all.fraction(), "n": all.n}}
	if all.n == 0 && ctx.Err() == nil {
		return fault.AnswerUnknown(run.CauseOtherFault, values.Values,
			"other faults partition its links or change them too often")
	}
	// Finding no affected probe proves nothing if far fewer probes than planned were sent.
	planned := min(minExpectedHits, (with-without)*m.probeRate*links*to.Sub(from).Seconds()/4)
	if due := float64(all.n) * (sum.withFault - sum.withoutFault); all.k == 0 && all.n > 0 && due < planned {
		return fault.AnswerUnknown(run.CauseProbeStarved, values.Values, "the fault would hit only %.1f of %d probes",
			due,
			all.n)
	}
	why := fmt.Sprintf("%d of %d probes %s", all.k, all.n, m.effect.adjective)
	return values, fault.Answer{Yes: all.n > 0 && all.fraction() <= (sum.withFault+sum.withoutFault)/2, Why: why}, nil
}

// expectedRatesWithOthers is like expectedRatesFor, but first sets the impairment that link i has apart from the
// measured fault. It stores that impairment in m.impairments[i].
func (m *packetEffectMeter) expectedRatesWithOthers(i, n int, others wire.Impairment) expectedRates {
	m.impairments[i].others, m.impairments[i].combined = others, wire.Compose(others, m.ownImpairment)
	return m.expectedRatesFor(i, n)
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

// A firstLossMeter verifies a fault that drops only the first packets of a link. Some of these packets may be other
// traffic than probes. Therefore at least one probe and at most the requested number must be lost, and the losses must
// stop early.
type firstLossMeter struct {
	linkMeter
	requestedLosses int
	probesCountFrom time.Time // when the baseline ended
}

func (m *firstLossMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	r, err := m.startProbing(ctx, ratePerLink(len(m.links)+len(m.controlLinks), 50, maxBurstProbeRate,
		totalBurstProbeRate), 1, probeSize)
	m.probesCountFrom = time.Now()
	return r, err
}

func (m *firstLossMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.observe(ctx, d)
	w := fault.Spans{{From: m.probesCountFrom, To: time.Now().Add(-inFlightMargin)}}
	var all proportion
	var bad []string
	few := &fault.Findings{}
	for i, l := range m.links {
		if lossRate(m.impairments[i].others) > 0 || m.impairments[i].partitionedByOthers() {
			few.Unknown(run.CauseOtherFault, "%s: another fault drops packets, too", l)
			continue
		}
		seen := m.probes.completedIn(i, w, arrivalTimeout+2*stats.Quantile(m.baselineDelays[i], 1))
		lost := 0
		last := -1
		for j, p := range seen {
			if p.lost() {
				lost++
				last = j
			}
		}
		all.k += lost
		all.n += len(seen)
		switch {
		case lost == 0:
			bad = append(bad, fmt.Sprintf("%s: none of %d probes lost", l, len(seen)))
		case lost > m.requestedLosses:
			bad = append(bad, fmt.Sprintf("%s: %d probes lost, more than the requested %d packets", l, lost,
				m.requestedLosses))
		case len(seen)-1-last < lost && len(seen) > 2*m.requestedLosses:
			bad = append(bad, fmt.Sprintf("%s: losses continue up to probe %d of %d", l, last+1, len(seen)))
		}
	}
	values := map[string]any{"hits": all.k, "n": all.n}
	return judgeWithFindings(values, fmt.Sprintf("%d of %d probes lost (requested the first %d packets); %s",
		all.k, all.n,
		m.requestedLosses, quantity.Plural(len(m.links), "link")), bad, few)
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

// check appends a message to bad if the checksum errors since the baseline are fewer than half of the expected number
// of corrupted probes.
func (c *checksumCounter) check(expected float64, values map[string]any, bad *[]string) {
	now, err := c.count()
	if err != nil {
		*bad = append(*bad, err.Error())
		return
	}
	caught := now - c.baseline
	values["checksum_errors"] = caught
	if float64(caught)*2 < expected {
		*bad = append(*bad, fmt.Sprintf("expected %.0f corrupted probes, but counted only %d checksum errors", expected,
			caught))
	}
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

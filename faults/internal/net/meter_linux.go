package net

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

// A linkMeter is the common part of the meters that verify network faults. From the baseline on, it sends UDP probes on
// the fault's links and on control links that must stay unaffected.
type linkMeter struct {
	b            *Bench
	links        []fault.Link // the links with the fault, or a sample of them
	controlLinks []fault.Link // links without the fault, which must stay unaffected
	// impairmentOf converts the fault's parameters to an impairment. It is nil if the fault is not an impairment.
	impairmentOf func(fault.Dose) (wire.Impairment, error)
	filter       wire.Filter // the fault's packet filter
	// packet holds the protocol, port and size of the probes, which filters test; see chooseProbePacket.
	packet         wire.Packet
	probes         *prober
	baselineDelays [][]time.Duration // probe delays at the baseline, by link
	baselineLoss   []proportion      // lost probes at the baseline, by link
	tcp            *tcpWatcher
	// measuredSpans are the time ranges in which the fault was measured.
	measuredSpans    fault.Spans
	wakeupLatencies  []time.Duration   // the host's wake-up latencies during the measurement
	impairments      []linkImpairments // the impairments of each probed link, in the order of probes.links
	startTime        time.Time
	baselineEnd      time.Time    // when the baseline ended
	baselineComplete bool         // true once every baseline probe has had the time to arrive
	maxCatchUpTicks  int          // copied to prober.maxCatchUpTicks when probing starts
	maxKeptProbes    int          // copied to prober.maxKeptProbes when probing starts; 0 for the default
	allFaultLinks    []fault.Link // all links that the fault depends on, which Undone checks
	nextLinkToCheck  int          // index in allFaultLinks of the next link that Undone checks
	delayDists       distributionCache
	// probesAllLinks is set for a link graph, in which a single wrong link may connect a majority or disconnect it.
	probesAllLinks  bool
	sendsTrains     bool    // whether the probes measure a bandwidth
	roundsPerSecond float64 // how often each link is probed until slowDown is called
}

// newLinkMeter returns a meter for the site's links, with their reverse directions as control links.
func newLinkMeter(b *Bench, site fault.Site, d fault.Dose) (linkMeter, error) {
	f, err := packetFilterOf(d)
	m := linkMeter{
		b: b, links: site.Links, allFaultLinks: site.Links, filter: f,
		packet: chooseProbePacket(f, b.plannedFilters.list()),
	}
	if err != nil {
		return m, err
	}
	if len(m.links) == 0 {
		return m, errors.New("no links")
	}
	for _, l := range m.links {
		if r := (fault.Link{From: l.To, To: l.From}); !slices.Contains(m.links, r) {
			m.controlLinks = append(m.controlLinks, r)
		}
	}
	return m, nil
}

const (
	baselineDuration  = 400 * time.Millisecond
	healCheckDuration = 200 * time.Millisecond

	// read interval under load, when only a few hundred probes are sent in this time
	sparseReadInterval = 100 * time.Millisecond
	linksPerTick       = 8
)

// startProbing opens the probes and takes the baseline. It sends perLink probes per second on each link, in batches of
// batch probes with size bytes of payload.
func (m *linkMeter) startProbing(ctx context.Context, perLink float64, batch, size int) (fault.Reading, error) {
	m.packet.Size = size + ipUDPHeadersLen
	if err := m.openProbes(); err != nil {
		return fault.Reading{}, err
	}
	all := len(m.probes.links)
	m.roundsPerSecond = perLink / float64(batch)
	m.probes.maxCatchUpTicks = m.maxCatchUpTicks
	m.probes.maxKeptProbes = cmp.Or(m.maxKeptProbes, maxProbes)
	if !m.b.Idle {
		m.probes.readInterval = sparseReadInterval
	}
	// Send on the links in rotation, to avoid bursts. Each tick serves a few links, since waking up for a tick takes
	// more CPU time than sending a probe.
	tickLinks := min(all, linksPerTick)
	pacers := make([]pacer, all)
	m.probes.start(perLink*float64(all)/float64(batch*tickLinks), func(n int) {
		for i := range tickLinks {
			link := (n*tickLinks + i) % all
			if pacers[link].isDue(m.allowedProbeRate(perLink, m.probes.links[link]) / perLink) {
				m.probes.send(link, size, batch)
			}
		}
	})

	if fault.IsOnRequest(ctx) {
		m.takeQuickBaseline(ctx, batch, size)
	} else if fault.Sleep(ctx, baselineDuration) {
		m.baselineEnd = time.Now()
		m.computeBaseline()
	}
	if ctx.Err() != nil {
		return fault.Reading{}, ctx.Err()
	}

	var sum []time.Duration
	for _, ds := range m.baselineDelays {
		sum = append(sum, ds...)
	}
	values := map[string]any{"p50_ns": int64(stats.Quantile(sum, 0.5)), "n": len(sum)}
	m.tcp.recordBaseline(values)
	return fault.Reading{Values: values}, nil
}

// slowDown saves the host's CPU time once a fault is verified with more than enough samples. The probes then only have
// to notice if it ends early.
func (m *linkMeter) slowDown(answer fault.Answer, samples float64, enough int) {
	if answer.Yes && !m.b.Idle {
		m.probes.setStride(widenStride(m.probes.stride, samples/float64(enough), m.roundsPerSecond))
	}
}

// resumeFullRate undoes slowDown.
func (m *linkMeter) resumeFullRate() {
	if m.probes != nil {
		m.probes.setStride(1)
	}
}

// allowedProbeRate lowers a planned number of probes per second if netem limits the bandwidth of any of the links.
func (m *linkMeter) allowedProbeRate(perSecond float64, links ...fault.Link) float64 {
	for _, l := range links {
		for _, imp := range m.b.netemFaults.Timeline(l).At(time.Now()) {
			if imp.RateBitsPerSec > 0 && imp.Match.Matches(m.packet) {
				perSecond = probeRateUnderNetem(perSecond, float64(imp.RateBitsPerSec), etherHeaderLen+m.packet.Size)
			}
		}
	}
	return perSecond
}

// computeBaseline derives each link's baseline from the probes that were sent before the fault and have had the time to
// arrive. It uses the longest period in which the link's impairments did not change.
func (m *linkMeter) computeBaseline() {
	now := time.Now()
	m.baselineDelays = nil
	m.baselineLoss = nil
	m.impairments = nil
	m.baselineComplete = true
	for i, l := range m.probes.links {
		start, end, asked := m.longestStablePeriod(l, m.startTime, m.baselineEnd)
		atBaseline, _ := m.b.composeImpairments(l, asked, wire.Impairment{})
		timeout := baselineDuration/8 + m.delayDists.of(atBaseline)(0.999)
		if last := now.Add(-timeout); end.After(last) {
			end = last
			m.baselineComplete = false
		}
		w := fault.Spans{{From: start, To: end}}
		seen := m.probes.completedIn(i, w, 0)
		m.baselineDelays = append(m.baselineDelays, probeDelays(seen))
		m.baselineLoss = append(m.baselineLoss, countProbes(seen, (*probeRecord).lost))
		m.impairments = append(m.impairments, linkImpairments{AtBaseline: atBaseline})
	}
}

// maxFullyProbedLinks is the number of links up to which every link is probed. It covers all pairs of ten endpoints.
const maxFullyProbedLinks = 100

// maxTCPWatchedLinks is how many links have their TCP connections read if the fault's links are sampled.
const maxTCPWatchedLinks = 8

// sampleLinks returns links unchanged if all can be probed. Otherwise it returns about two outgoing and two incoming
// links of each endpoint.
func sampleLinks(links []fault.Link) (some []fault.Link) {
	if len(links) <= maxFullyProbedLinks {
		return links
	}
	out := map[string]int{}
	in := map[string]int{}
	take := func(wanted func(out, in int) bool) {
		for _, l := range links {
			if wanted(out[l.From], in[l.To]) {
				some = append(some, l)
				out[l.From]++
				in[l.To]++
			}
		}
	}
	take(func(out, in int) bool { return out < 2 && in < 2 })
	take(func(out, in int) bool { return out == 0 || in == 0 })
	return some
}

func (m *linkMeter) openProbes() (err error) {
	// An impairment is the same on each link, so a sample is enough; Undone checks all.
	if m.impairmentOf != nil && !m.probesAllLinks {
		m.links = sampleLinks(m.links)
		m.controlLinks = sampleLinks(m.controlLinks)
	}
	if m.probes, err = newProber(m.b, slices.Concat(m.links, m.controlLinks), m.probeFlow()); err != nil {
		return err
	}
	if m.sendsTrains {
		if err := m.probes.markTrains(); err != nil {
			return err
		}
	}

	watched := m.links
	// Watch only a few links, because reading a sender's connections walks the host's whole connection table.
	if m.impairmentOf != nil && len(m.allFaultLinks) > maxFullyProbedLinks {
		watched = watched[:min(maxTCPWatchedLinks, len(watched))]
	}
	m.tcp = newTCPWatcher(m.b, watched)
	m.tcp.filter = m.filter
	m.delayDists = distributionCache{}
	m.startTime = time.Now()
	return nil
}

func (m *linkMeter) Close() error {
	if m.probes != nil {
		m.probes.close()
	}
	m.tcp.close()
	return nil
}

// linksPerRevertCheck is how many links one call of Undone checks. Each link takes a few tenths of a millisecond.
const linksPerRevertCheck = 2

// Undone returns a reason if the links no longer pass through the virtual switch and its impairments, and "" otherwise.
// Probes alone cannot show this: if the fault is reverted near its end, most probes have already been counted, and a
// lost probe may have any cause.
func (m *linkMeter) Undone(ctx context.Context, _ fault.Dose) string {
	for range min(linksPerRevertCheck, len(m.allFaultLinks)) {
		l := m.allFaultLinks[m.nextLinkToCheck%len(m.allFaultLinks)]
		from, to, err := m.b.switchPorts(l)
		if err != nil {
			return ""
		}
		if why := cluster.Tampered(m.b.Cluster.Switch().Intact(ctx, from, to)); why != "" {
			return why // the next call checks the same link again
		}
		m.nextLinkToCheck++
	}
	return ""
}

// observe waits until ctx ends, and records that time range in m.measuredSpans and the links' impairments in
// m.impairments. If the impairments have changed since the previous call, it discards the earlier time ranges.
func (m *linkMeter) observe(ctx context.Context, d fault.Dose) {
	from := time.Now()
	<-ctx.Done()
	to := fault.MeasurementEnd(ctx).Add(-inFlightMargin)
	if fault.WasRemoved(ctx) && to.Before(from) && m.measuredSpans != nil {
		return // the links may be healed already
	}
	if !m.baselineComplete && m.baselineDelays != nil {
		m.computeBaseline()
		m.baselineComplete = true
	}
	var own wire.Impairment
	if m.impairmentOf != nil {
		own, _ = m.impairmentOf(d) // d was injected, so it is valid
	}
	if m.impairments == nil {
		m.impairments = make([]linkImpairments, len(m.links))
	}
	same := true
	for i, l := range m.links {
		start, end, asked := m.longestStablePeriod(l, from, to)
		if end.After(start) {
			from, to = fault.Latest(from, start), fault.Earliest(to, end)
		}
		was := m.impairments[i]
		m.impairments[i].Others, m.impairments[i].Combined = m.b.composeImpairments(l, asked, own)
		same = same && m.impairments[i] == was
	}
	if !same {
		m.resumeFullRate()
		m.measuredSpans = nil
		m.wakeupLatencies = nil
	}
	if last := len(m.measuredSpans) - 1; last >= 0 && m.impairmentsUnchanged(m.measuredSpans[last].From, to) {
		m.measuredSpans[last].To = to // merge the time ranges, since a packet's delay may be longer than either range
		return
	}
	m.measuredSpans.Add(from, to)
}

// impairmentsUnchanged reports whether the impairments of the fault's links stayed the same between from and to.
func (m *linkMeter) impairmentsUnchanged(from, to time.Time) bool {
	return !slices.ContainsFunc(m.links, func(l fault.Link) bool { return len(m.impairmentHistory(l, from, to)) != 1 })
}

// probedLink returns the baseline and the impairments of link i. The control links follow the fault's links.
func (m *linkMeter) probedLink(i int) probedLink {
	return probedLink{
		Link:            m.probes.links[i],
		linkImpairments: m.impairments[i],
		BaselineDelays:  m.baselineDelays[i],
		BaselineLoss:    m.baselineLoss[i],
		delayDists:      m.delayDists,
	}
}

func (m *linkMeter) sampleControlDelays() (controls []controlDelays) {
	for j, l := range m.controlLinks {
		i := len(m.links) + j
		controls = append(controls, controlDelays{
			probedLink: m.probedLink(i),
			FaultFree:  m.b.faultFreeImpairment(l),
			Delays:     probeDelays(m.faultFreeProbes(i, arrivalTimeout)),
		})
	}
	return controls
}

const (
	probeRate      = 200  // probes per second on one link
	idleProbeRate  = 1000 // probes per second on one link if the cluster has no load
	totalProbeRate = 1000 // probes per second on all links of a fault together
)

// ratePerLink divides a total of sum probes per second among the links, and clamps the result to the range lo..hi.
func ratePerLink(links int, lo, hi, sum float64) float64 {
	return min(hi, max(lo, sum/float64(max(links, 1))))
}

// maxDelay returns the highest p99.9 delay that the current impairments cause on any of the fault's links.
func (m *linkMeter) maxDelay() (d time.Duration) {
	now := time.Now()
	for _, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, now, now)
		imp, _ := m.b.composeImpairments(l, asked, wire.Impairment{})
		d = max(d, m.delayDists.of(imp)(0.999))
	}
	return d
}

// checkDelayHealed checks that probes arrive again, and that their median delay is at most tolerance above the
// baseline.
func (m *linkMeter) checkDelayHealed(
	ctx context.Context, tolerance time.Duration,
) (fault.Reading, fault.Answer, error) {
	m.resumeFullRate()
	from := time.Now()
	timeout := min(arrivalTimeout, tolerance+healCheckDuration/4) + m.maxDelay()
	// With many links each gets few probes, so wait long enough for about four.
	per := ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate, totalProbeRate)
	per = m.allowedProbeRate(per, m.links...)
	fault.Sleep(ctx, max(healCheckDuration, time.Duration(4/per*float64(time.Second)))+timeout)
	to := time.Now()

	s := linkHealSamples{Tolerance: tolerance}
	for i := range m.links {
		l := healedLink{probedLink: m.probedLink(i)}
		for _, p := range m.impairmentPeriods(i, from, to) {
			seen := m.probes.sentIn(i, p.Spans, timeout)
			l.Periods = append(l.Periods, periodArrivals{p.impairment, arrivalsOf(seen)})
		}
		s.Links = append(s.Links, l)
	}
	s.Interrupted = ctx.Err() != nil
	return fault.JudgeHeal(judgeLinkHeal, s)
}

// reset discards the measurements of the previous fault, but keeps the baseline.
func (m *linkMeter) reset() {
	m.resumeFullRate()
	m.measuredSpans = nil
	m.wakeupLatencies = nil
	if m.tcp != nil {
		for _, c := range m.tcp.conns() {
			m.tcp.baselineConns[c.Cookie] = c // count only the retransmits from now on
		}
	}
}

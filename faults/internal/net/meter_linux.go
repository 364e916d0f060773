package net

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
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
	delayDists       map[wire.Impairment]fault.Distribution
	// probesAllLinks is set for a link graph, in which a single wrong link may connect a majority or disconnect it.
	probesAllLinks bool
}

// delayDist returns delayDistribution(imp). It caches the result, which can be slow to compute.
func (m *linkMeter) delayDist(imp wire.Impairment) fault.Distribution {
	l, ok := m.delayDists[imp]
	if !ok {
		if m.delayDists == nil {
			m.delayDists = map[wire.Impairment]fault.Distribution{}
		}
		l = delayDistribution(imp)
		m.delayDists[imp] = l
	}
	return l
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
	arrivalTimeout    = 100 * time.Millisecond // longer than a packet takes on a healthy link on a busy host

	// read interval under load, when only a few hundred probes are sent in this time
	sparseReadInterval = 100 * time.Millisecond
	linksPerTick       = 4
)

// startProbing opens the probes and takes the baseline. It sends perLink probes per second on each link, in batches of
// batch probes with size bytes of payload.
func (m *linkMeter) startProbing(ctx context.Context, perLink float64, batch, size int) (fault.Reading, error) {
	m.packet.Size = size + ipUDPHeadersLen
	if err := m.openProbes(); err != nil {
		return fault.Reading{}, err
	}
	all := len(m.probes.links)
	m.probes.maxCatchUpTicks = m.maxCatchUpTicks
	m.probes.maxKeptProbes = cmp.Or(m.maxKeptProbes, maxProbes)
	if !m.b.Idle {
		m.probes.readInterval = sparseReadInterval
	}
	// Send on the links in rotation, to avoid bursts. Each tick serves a few links, since waking up for a tick takes
	// more CPU time than sending a probe.
	tickLinks := min(all, linksPerTick)
	m.probes.start(perLink*float64(all)/float64(batch*tickLinks), func(n int) {
		for i := range tickLinks {
			m.probes.send((n*tickLinks+i)%all, size, batch)
		}
	})
	if !fault.Sleep(ctx, baselineDuration) {
		return fault.Reading{}, ctx.Err()
	}
	m.baselineEnd = time.Now()
	m.computeBaseline()
	var sum []time.Duration
	for _, ds := range m.baselineDelays {
		sum = append(sum, ds...)
	}
	values := map[string]any{"p50_ns": int64(stats.Quantile(sum, 0.5)), "n": len(sum)}
	m.tcp.recordBaseline(values)
	return fault.Reading{Values: values}, nil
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
		timeout := baselineDuration/8 + m.delayDist(atBaseline)(0.999)
		if last := now.Add(-timeout); end.After(last) {
			end = last
			m.baselineComplete = false
		}
		w := fault.Spans{{From: start, To: end}}
		seen := m.probes.completedIn(i, w, 0)
		m.baselineDelays = append(m.baselineDelays, probeDelays(seen))
		m.baselineLoss = append(m.baselineLoss, countProbes(seen, (*probeRecord).lost))
		m.impairments = append(m.impairments, linkImpairments{atBaseline: atBaseline})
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

// describeProbed formats a count of n probed links. If the links are a sample, it adds the fault's total, as in "50 of
// 600 links".
func (m *linkMeter) describeProbed(n int, noun string) string {
	if len(m.links) < len(m.allFaultLinks) {
		return fmt.Sprintf("%d of %s", n, quantity.Plural(len(m.allFaultLinks), noun))
	}
	return quantity.Plural(n, noun)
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
	watched := m.links
	// Watch only a few links, because reading a sender's connections walks the host's whole connection table.
	if m.impairmentOf != nil && len(m.allFaultLinks) > maxFullyProbedLinks {
		watched = watched[:min(maxTCPWatchedLinks, len(watched))]
	}
	m.tcp = newTCPWatcher(m.b, watched)
	m.tcp.filter = m.filter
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
	to := time.Now().Add(-inFlightMargin)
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
		m.impairments[i].others, m.impairments[i].combined = m.b.composeImpairments(l, asked, own)
		same = same && m.impairments[i] == was
	}
	if !same {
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

// hostDelay returns the delay of link i that no impairment causes: the baseline delay minus the delay that was
// requested during the baseline. It compares quantile by quantile, since the distribution may have several modes.
func (m *linkMeter) hostDelay(i int) time.Duration {
	sorted := slices.Sorted(slices.Values(m.baselineDelays[i]))
	requested := m.delayDist(m.impairments[i].atBaseline)
	if len(sorted) == 0 {
		return 0
	}
	var excess []time.Duration
	for q := 0.1; q < 0.95; q += 0.1 {
		excess = append(excess, fault.NearestRankQuantile(sorted, q)-requested(q))
	}
	return stats.Quantile(excess, 0.5)
}

// faultDelays returns the part of each delay on link i that is due to the meter's fault. It subtracts the host's delay
// and the median delay of the other impairments.
func (m *linkMeter) faultDelays(i int, ds []time.Duration) []time.Duration {
	return subtractDelay(ds, m.hostDelay(i)+m.delayDist(m.impairments[i].others)(0.5))
}

// expectedFaultDelay returns the distribution that the results of [linkMeter.faultDelays] should have on link i.
func (m *linkMeter) expectedFaultDelay(i int) fault.Distribution {
	all := m.delayDist(m.impairments[i].combined)
	others := m.delayDist(m.impairments[i].others)(0.5)
	return func(q float64) time.Duration { return all(q) - others }
}

// noiseTolerance returns the extra tolerance for delays on link i. It covers the host's own jitter, and the uncertainty
// of a baseline that was taken with the jitter of other faults.
func (m *linkMeter) noiseTolerance(i int) time.Duration {
	requested := m.delayDist(m.impairments[i].atBaseline)
	spread := stats.Quantile(m.baselineDelays[i], 0.9) - stats.Quantile(m.baselineDelays[i],
		0.5) - (requested(0.9) - requested(0.5))
	uncertainty := 3.5 * 1.25 * float64(requested(0.84)-requested(0.16)) / 2 / math.Sqrt(float64(max(len(m.baselineDelays[i]), 1)))
	return min(max(spread, 0), 2*time.Millisecond) + time.Duration(uncertainty)
}

// judgeWithFindings is like [fault.AnswerFromDeviations], but also takes the findings that make the measurement
// inconclusive.
func judgeWithFindings(
	v map[string]any, why string, bad []string, findings *fault.Findings,
) (fault.Reading, fault.Answer, error) {
	for _, b := range bad {
		findings.Mismatch("%s", b)
	}
	return findings.Answer(v, why)
}

// The tolerances of one-way delays, and the probe rates. The tolerances are needed because the link emulator is late by
// tens of microseconds, and the probes' own path varies as much on a busy host.
const (
	delayRelTolerance = 0.05
	delayAbsTolerance = 300 * time.Microsecond
	maxControlDelay   = time.Millisecond // largest added delay that is accepted on a link without the fault
	probeRate         = 200              // probes per second on one link
	idleProbeRate     = 1000             // probes per second on one link if the cluster has no load
	minProbeRate      = 10
	totalProbeRate    = 1000 // probes per second on all links of a fault together
)

// ratePerLink divides a total of sum probes per second among the links, and clamps the result to the range lo..hi.
func ratePerLink(links int, lo, hi, sum float64) float64 {
	return min(hi, max(lo, sum/float64(max(links, 1))))
}

// delayCorrelation returns the correlation between the delays of consecutive packets. It assumes a high value for a
// recorded trace, which usually changes slowly and may be replayed only in part.
func delayCorrelation(imp wire.Impairment) float64 {
	const traceCorrelation = 0.95
	if imp.Trace != "" {
		return traceCorrelation
	}
	return imp.Corr
}

// fitsDistribution compares measured delays with the distribution want, quantile by quantile, and describes the first
// mismatch. The tolerance of each quantile is the sum of:
//
//   - 3.5 standard errors of its rank, which grow with corr, the correlation of consecutive delays;
//   - the larger of relTol and absTol;
//   - for the upper bound only, the quantile of host, the extra delay of a busy host.
func fitsDistribution(
	want fault.Distribution, got []time.Duration, corr float64, ordered bool, relTol float64, absTol time.Duration,
	host fault.Distribution,
) (string, bool) {
	got = slices.Sorted(slices.Values(got))
	qs := []float64{0.5, 0.25, 0.75}
	// the delay varies, so check more quantiles, but not the top ones, which host noise distorts
	if want(0.9)-want(0.1) > absTol {
		qs = []float64{0.5, 0.02, 0.1, 0.25, 0.75, 0.9}
	}
	n := float64(len(got)) * (1 - corr) / (1 + corr)
	for _, q := range qs {
		err := 3.5 * math.Sqrt(q*(1-q)/n)
		tol := max(time.Duration(relTol*float64(want(q))), absTol)
		lo, hi := want(max(q-err, 0))-tol, want(min(q+err, 1))+tol+host(q)
		if ordered { // packets may queue behind slower ones of other traffic
			hi = want(1) + tol + host(q)
		}
		if x := fault.NearestRankQuantile(got, q); x < lo || x > hi {
			return fmt.Sprintf("p%.0f %s, expected %s (%s to %s)", 100*q, fault.FormatDuration(x),
				fault.FormatDuration(want(q)),
				fault.FormatDuration(max(lo, 0)), fault.FormatDuration(hi)), false
		}
	}
	return "", true
}

// A delayMeter measures one-way delays and their distribution.
type delayMeter struct {
	linkMeter
	params fault.Dose
}

func newDelayMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	m.impairmentOf = delayImpairment
	return &delayMeter{m, d}, err
}

func (m *delayMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	each := ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate, totalProbeRate)
	if m.b.Idle {
		each = idleProbeRate
	}
	return m.startProbing(ctx, each, 1, probeSize)
}

// minProbes is the smallest number of probes on a link that allows a conclusion.
const minProbes = 3

func (m *delayMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	own, err := delayImpairment(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	wakeups := fault.StartWakeupProbe(true) // sample at real-time priority, which the link emulator also has
	m.observe(ctx, d)
	m.wakeupLatencies = append(m.wakeupLatencies, wakeups.Stop()...)
	var sum []time.Duration
	var bad []string
	findings := &fault.Findings{}
	var totalLost proportion
	masked := 0
	host := fault.DoubleWakeupJitter(m.wakeupLatencies)
	for i, l := range m.links {
		state := m.impairments[i]
		if state.partitionedByOthers() {
			masked++
			continue
		}
		seen := m.probes.completedIn(i, m.measuredSpans, m.delayDist(state.combined)(0.999)+arrivalTimeout)
		extra := m.faultDelays(i, probeDelays(seen))
		lost := proportion{len(seen) - len(extra), len(seen)}
		totalLost.k += lost.k
		totalLost.n += lost.n
		sum = append(sum, extra...)
		switch {
		case len(m.baselineDelays[i]) == 0:
			bad = append(bad, fmt.Sprintf("%s: no probe arrived at baseline", l))
		case len(seen) < minProbes:
			each := m.delayDist(state.combined)(0.999) + arrivalTimeout
			findings.TooFewSamples(each+time.Second, "%s: only %d probes in %s, and each needs %s to arrive",
				l, len(seen), fault.FormatDuration(max(m.measuredSpans.Length(), 0)), fault.FormatDuration(each))
		case len(extra) < minProbes:
			bad = append(bad, fmt.Sprintf("%s: %d of %d probes arrived in %s", l, len(extra), len(seen),
				fault.FormatDuration(m.measuredSpans.Length())))
		case m.hasUnexpectedLoss(i, lost):
			bad = append(bad, fmt.Sprintf("%s: %d of %d probes were lost, although no loss was requested", l, lost.k,
				lost.n))
		default:
			if why, ok := fitsDistribution(m.expectedFaultDelay(i), extra, delayCorrelation(state.combined),
				state.combined.Ordered, delayRelTolerance, delayAbsTolerance+m.noiseTolerance(i), host); !ok {
				bad = append(bad, fmt.Sprintf("%s: %s (n=%d)", l, why, len(extra)))
			}
		}
	}
	reverseDelay := m.checkControlDelays(&bad)
	values := map[string]any{
		"p50_ns": int64(stats.Quantile(sum, 0.5)), "p99_ns": int64(stats.Quantile(sum,
			0.99)), "max_ns": int64(stats.Quantile(sum, 1)),
		"sd_ns": int64(fault.StdDev(sum)), "n": len(sum),
	}
	if totalLost.k > 0 {
		values["lost"] = totalLost.k
	}
	if m.controlLinks != nil {
		values["reverse_p50_ns"] = int64(reverseDelay)
	}
	why := fmt.Sprintf("one-way latency %s (requested +%s); p99 %s, sd %s, n=%d on %s%s",
		fault.FormatSigned(stats.Quantile(sum, 0.5)), fault.FormatDuration(m.delayDist(own)(0.5)),
		fault.FormatSigned(stats.Quantile(sum, 0.99)),
		fault.FormatDuration(fault.StdDev(sum)), len(sum),
		m.describeProbed(len(m.links)-masked, "link"), m.tcp.summarize(values))
	if own.Ordered {
		why += "; order: keep, so packets queue behind slower ones"
	}
	if m.controlLinks != nil && bad == nil {
		why += fmt.Sprintf("; reverse direction %s", fault.FormatSigned(reverseDelay))
	}
	if bad != nil {
		bad[len(bad)-1] += fmt.Sprintf("; tolerance %.0f%% or %s, plus host noise", 100*delayRelTolerance,
			fault.FormatDuration(delayAbsTolerance))
	}
	return judgeWithFindings(values, why, bad, m.noteIfAllMasked(findings, masked))
}

// noteIfAllMasked adds an inconclusive finding if other faults partition all of the meter's links and so hide its
// fault. masked is the number of partitioned links. It returns its argument findings.
func (m *linkMeter) noteIfAllMasked(findings *fault.Findings, masked int) *fault.Findings {
	if masked == len(m.links) {
		findings.Unknown(run.CauseOtherFault, "another fault partitions all of its links and masks it")
	}
	return findings
}

// hasUnexpectedLoss reports whether link i lost more probes than its impairments and its baseline loss explain. It is
// false under a rate limit, whose full queue drops packets.
func (m *linkMeter) hasUnexpectedLoss(i int, lost proportion) bool {
	const tolerance = 0.05
	state := m.impairments[i]
	if state.combined.RateBitsPerSec > 0 {
		return false
	}
	hostLoss := max(m.baselineLoss[i].fraction()-lossRate(state.atBaseline), 0)
	expect := 1 - (1-hostLoss)*(1-lossRate(state.combined))
	return lost.fraction() > expect+4*lossStdErr(state.combined, expect, lost.n)+tolerance
}

// checkControlDelays appends to bad each control link whose delay rose while it had no fault. It returns the median
// added delay of the control links.
func (m *linkMeter) checkControlDelays(bad *[]string) time.Duration {
	var sum []time.Duration
	for j, l := range m.controlLinks {
		i := len(m.links) + j
		healthy := m.delayDist(m.b.faultFreeImpairment(l))(0.5)
		extra := subtractDelay(probeDelays(m.faultFreeProbes(i, arrivalTimeout)), m.hostDelay(i)+healthy)
		sum = append(sum, extra...)
		if got := stats.Quantile(extra, 0.5); len(extra) >= minProbes && got > maxControlDelay+m.noiseTolerance(i) {
			*bad = append(*bad, fmt.Sprintf("%s should be unaffected, but has %s more latency", l,
				fault.FormatDuration(got)))
		}
	}
	return stats.Quantile(sum, 0.5)
}

func (m *delayMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	own, err := delayImpairment(m.params)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return m.checkDelayHealed(ctx, max(min(m.delayDist(own)(0.5)/4, 10*time.Millisecond), delayAbsTolerance))
}

// maxDelay returns the highest p99.9 delay that the current impairments cause on any of the fault's links.
func (m *linkMeter) maxDelay() (d time.Duration) {
	now := time.Now()
	for _, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, now, now)
		imp, _ := m.b.composeImpairments(l, asked, wire.Impairment{})
		d = max(d, m.delayDist(imp)(0.999))
	}
	return d
}

// checkDelayHealed checks that probes arrive again, and that their median delay is at most tolerance above the
// baseline. It allows for the other faults that were on the link when each probe was sent.
func (m *linkMeter) checkDelayHealed(
	ctx context.Context, tolerance time.Duration,
) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	timeout := min(arrivalTimeout, tolerance+healCheckDuration/4) + m.maxDelay()
	// With many links each gets few probes, so wait long enough for about four.
	per := ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate, totalProbeRate)
	fault.Sleep(ctx, max(healCheckDuration, time.Duration(4/per*float64(time.Second)))+timeout)
	to := time.Now()
	var sum []time.Duration
	for i, l := range m.links {
		var extra []time.Duration
		var sent, pass, jitter float64
		for _, s := range m.impairmentPeriods(i, from, to) {
			if s.impairment.Partition {
				continue
			}
			seen := m.probes.sentIn(i, s.Spans, timeout)
			expected := m.delayDist(s.impairment)
			extra = append(extra, subtractDelay(probeDelays(seen), m.hostDelay(i)+expected(0.5))...)
			sent += float64(len(seen))
			pass += float64(len(seen)) * (1 - lossRate(s.impairment))
			jitter = max(jitter, float64(expected(0.84)-expected(0.16))/2)
		}
		if pass < 2 && ctx.Err() == nil {
			return fault.AnswerUnknown(run.CauseOtherFault, map[string]any{"n": len(extra)},
				"%s: other faults partition it or change it too often: of %.0f probes only %.0f were usable", l, sent,
				pass)
		}
		sum = append(sum, extra...)
		values := fault.Reading{Values: map[string]any{"p50_ns": int64(stats.Quantile(extra, 0.5)), "n": len(extra)}}
		tol := tolerance + m.noiseTolerance(i) + time.Duration(3.5*1.25*jitter/math.Sqrt(float64(max(len(extra), 1))))
		switch got := stats.Quantile(extra, 0.5); {
		case float64(len(extra))*2 <= pass:
			return fault.AnswerNo(values.Values, "%s: %d of %.0f probes arrived", l, len(extra), sent)
		case got > tol:
			return fault.AnswerNo(values.Values, "%s: latency is still %s above baseline (p50, n=%d, tolerance %s)", l,
				fault.FormatDuration(got), len(extra), fault.FormatDuration(tol))
		}
	}
	return fault.AnswerYes(map[string]any{"p50_ns": int64(stats.Quantile(sum, 0.5)), "n": len(sum)},
		"latency %s over baseline (p50, n=%d)", fault.FormatSigned(stats.Quantile(sum, 0.5)), len(sum))
}

// A partitionMeter checks that no packet passes a partitioned link, and that packets pass all other links. It therefore
// probes every pair of endpoints.
type partitionMeter struct{ linkMeter }

func newPartitionMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	m.controlLinks = slices.DeleteFunc(b.allLinks(), func(l fault.Link) bool { return slices.Contains(m.links, l) })
	m.impairmentOf = dropImpairment
	m.probesAllLinks = d.IsPartialPartition()
	return &partitionMeter{m}, nil
}

const (
	minPassRate          = 0.9 // fraction of the probes that must arrive on a link without a partition
	partitionLeakTimeout = 5 * time.Millisecond
)

func (m *partitionMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	size := max(probeSize, m.filter.Above+1-ipUDPHeadersLen)
	return m.startProbing(ctx, ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate/2, totalProbeRate),
		1, size)
}

func (m *partitionMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.observe(ctx, d)
	n := 0
	leaked := 0
	pass := 0
	passN := 0
	masked := 0
	var bad []string
	findings := &fault.Findings{}
	for i, l := range m.probes.links {
		timeout := max(arrivalTimeout/2, 2*stats.Quantile(m.baselineDelays[i], 1))
		if i < len(m.links) { // a short timeout is enough, because a probe that is not dropped arrives at once
			timeout = partitionLeakTimeout + m.delayDist(m.impairments[i].atBaseline)(0.999)
		}
		if i >= len(m.links) {
			if len(m.baselineDelays[i]) == 0 && !m.probesAllLinks { // another fault cut it during the baseline
				continue
			}
			seen := m.faultFreeProbes(i, timeout)
			arrived := len(probeDelays(seen))
			pass += arrived
			passN += len(seen)
			isDead := m.probesAllLinks && arrived == 0 && len(seen) >= minProbes
			isLossy := len(seen)-arrived > minProbes && float64(arrived) < minPassRate*float64(len(seen))
			if isDead || isLossy {
				bad = append(bad, fmt.Sprintf("%s should be unaffected, but lost %d of %d probes", l, len(seen)-arrived,
					len(seen)))
			}
			continue
		}
		seen := m.probes.completedIn(i, m.measuredSpans, timeout)
		arrived := len(probeDelays(seen))
		n += len(seen)
		leaked += arrived
		switch {
		case arrived > 0:
			bad = append(bad, fmt.Sprintf("%s: %d of %d probes arrived", l, arrived, len(seen)))
		case m.impairments[i].partitionedByOthers() || m.impairments[i].atBaseline.Partition:
			masked++
		case len(m.baselineDelays[i]) == 0:
			bad = append(bad, fmt.Sprintf("%s: no probe arrived at baseline either", l))
		case len(seen) < 3:
			findings.TooFewSamples(fault.EstimateSamplingTime(m.measuredSpans.Length(), float64(len(seen)), minProbes)+
				timeout,
				"%s: only %d probes in %s", l, len(seen), fault.FormatDuration(max(m.measuredSpans.Length(), 0)))
		}
	}
	values := map[string]any{
		"lost_percent": 100 * float64(n-leaked) / float64(max(n, 1)), "n": n, "links": len(m.allFaultLinks),
		"passed":   pass,
		"passed_n": passN,
	}
	noun := "partitioned link"
	if m.filter != (wire.Filter{}) {
		noun = "link"
	}
	why := fmt.Sprintf("%d of %d %s lost on %s", n-leaked, n, describeFilter(m.filter, "probes"),
		m.describeProbed(len(m.links), noun))
	if len(m.controlLinks) > 0 {
		why += fmt.Sprintf("; %d of %d arrived on the others", pass, passN)
	}
	why += m.tcp.summarize(values)
	return judgeWithFindings(values, why, bad, m.noteIfAllMasked(findings, masked))
}

func (m *partitionMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.checkDelayHealed(ctx, 10*time.Millisecond)
}

// A proportion is the number of probes with some property (k) out of all counted probes (n).
type proportion struct{ k, n int }

func countProbes(ps []probeRecord, match func(*probeRecord) bool) (s proportion) {
	for i := range ps {
		s.n++
		if match(&ps[i]) {
			s.k++
		}
	}
	return s
}

func (p proportion) fraction() float64 { return float64(p.k) / float64(max(p.n, 1)) }

// reset discards the measurements of the previous fault, but keeps the baseline.
func (m *linkMeter) reset() {
	m.measuredSpans = nil
	m.wakeupLatencies = nil
	if m.tcp != nil {
		for _, c := range m.tcp.conns() {
			m.tcp.baselineConns[c.Cookie] = c // count only the retransmits from now on
		}
	}
}

// Again resets the meter for the next fault on the same links.
func (m *delayMeter) Again() { m.reset() }

// Again resets the meter for the next fault on the same links.
func (m *partitionMeter) Again() { m.reset() }

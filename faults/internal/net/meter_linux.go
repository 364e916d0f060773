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
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

// A linkMeter is the common part of network meters. From the baseline on, it sends UDP probes on the fault's links and
// on control links that must stay unaffected.
type linkMeter struct {
	b      *Bench
	links  []fault.Link // the links with the fault, or a sample of them
	others []fault.Link // links without the fault, which must stay unaffected
	// converts the fault's parameters to an impairment; nil if the fault is not an impairment
	ask    func(fault.Dose) (wire.Impairment, error)
	filter wire.Filter // the fault's packet filter
	// the protocol, port and size of the probes, as filters see them; see probePacket
	packet wire.Packet
	probes *prober
	base   [][]time.Duration // probe delays at the baseline, by link
	before []share           // lost probes at the baseline, by link
	tcp    *tcpWatch
	// spans are the time ranges in which the fault was measured.
	looks fault.Spans
	late  []time.Duration // the host's wake-up latencies during the measurement
	with  []overlap       // all impairments of each probed link, in the order of probes.links
	began time.Time
	ready time.Time    // when the baseline ended
	sure  bool         // every baseline probe has had the time to arrive
	owed  int          // value for prober.maxCatchUp
	keep  int          // value for prober.maxKept; 0 for the default
	paths []fault.Link // all links that the fault depends on, which Undone checks
	next  int          // index in paths of the next link that Undone checks
	laws  map[wire.Impairment]fault.Distribution
}

// delayDist returns distributionOf(imp). It caches the result, which can be slow to compute.
func (m *linkMeter) law(imp wire.Impairment) fault.Distribution {
	l, ok := m.laws[imp]
	if !ok {
		if m.laws == nil {
			m.laws = map[wire.Impairment]fault.Distribution{}
		}
		l = distributionOf(imp)
		m.laws[imp] = l
	}
	return l
}

// newLinkMeter returns a meter for the site's links, with their reverse directions as control links.
func newLinkMeter(b *Bench, site fault.Site, d fault.Dose) (linkMeter, error) {
	f, err := filterOf(d)
	m := linkMeter{b: b, links: site.Links, paths: site.Links, filter: f, packet: probePacket(f, b.planned.list())}
	if err != nil {
		return m, err
	}
	if len(m.links) == 0 {
		return m, errors.New("no links")
	}
	for _, l := range m.links {
		if r := (fault.Link{From: l.To, To: l.From}); !slices.Contains(m.links, r) {
			m.others = append(m.others, r)
		}
	}
	return m, nil
}

const (
	netBase  = 400 * time.Millisecond
	netHeal  = 200 * time.Millisecond
	arriveBy = 100 * time.Millisecond // longer than a packet takes on a healthy link on a busy host

	sparseRead  = 100 * time.Millisecond // a run sends only a few hundred probes in this time
	linksAtOnce = 4
)

// startProbing opens the probes and takes the baseline. It sends perLink probes per second on each link, in batches of
// batch probes with size bytes of payload.
func (m *linkMeter) begin(ctx context.Context, perLink float64, batch, size int) (fault.Reading, error) {
	m.packet.Size = size + ipHeaders
	if err := m.open(); err != nil {
		return fault.Reading{}, err
	}
	all := len(m.probes.links)
	m.probes.owed = m.owed
	m.probes.keep = cmp.Or(m.keep, maxProbes)
	if !m.b.Idle {
		m.probes.readEvery = sparseRead
	}
	// Send on the links in rotation, to avoid bursts. A few links share each tick, since a wake-up costs more than a
	// probe.
	together := min(all, linksAtOnce)
	m.probes.start(perLink*float64(all)/float64(batch*together), func(n int) {
		for i := range together {
			m.probes.send((n*together+i)%all, size, batch)
		}
	})
	if !fault.Sleep(ctx, netBase) {
		return fault.Reading{}, ctx.Err()
	}
	m.ready = time.Now()
	m.settle()
	var sum []time.Duration
	for _, ds := range m.base {
		sum = append(sum, ds...)
	}
	values := map[string]any{"p50_ns": int64(stats.Quantile(sum, 0.5)), "n": len(sum)}
	m.tcp.baseline(values)
	return fault.Reading{Values: values}, nil
}

// computeBaseline derives each link's baseline from the probes that were sent before the fault and have had the time to
// arrive. It uses the longest period in which the link's impairments did not change.
func (m *linkMeter) settle() {
	now := time.Now()
	m.base = nil
	m.before = nil
	m.with = nil
	m.sure = true
	for i, l := range m.probes.links {
		start, end, asked := m.steady(l, m.began, m.ready)
		then, _ := m.b.beside(l, asked, wire.Impairment{})
		patience := netBase/8 + m.law(then)(0.999)
		if last := now.Add(-patience); end.After(last) {
			end = last
			m.sure = false
		}
		w := fault.Spans{{From: start, To: end}}
		seen := m.probes.look(i, w, 0)
		m.base = append(m.base, delays(seen))
		m.before = append(m.before, shareOf(seen, (*datagram).lost))
		m.with = append(m.with, overlap{then: then})
	}
}

// maxFullyProbedLinks is the number of links up to which every link is probed. It covers all pairs of ten endpoints.
const probeAll = 100

// maxTCPWatchedLinks is how many links have their TCP connections read if the fault's links are sampled.
const tcpSample = 8

// sampleLinks returns links unchanged if all can be probed. Otherwise it returns about two outgoing and two incoming
// links of each endpoint.
func sampleLinks(links []fault.Link) (some []fault.Link) {
	if len(links) <= probeAll {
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
func (m *linkMeter) probed(n int, noun string) string {
	if len(m.links) < len(m.paths) {
		return fmt.Sprintf("%d of %s", n, fault.Plural(len(m.paths), noun))
	}
	return fault.Plural(n, noun)
}

func (m *linkMeter) open() (err error) {
	if m.ask != nil { // an impairment is the same on each link, so a sample is enough; Undone checks all
		m.links = sampleLinks(m.links)
		m.others = sampleLinks(m.others)
	}
	if m.probes, err = openProbes(m.b, slices.Concat(m.links, m.others), m.flow()); err != nil {
		return err
	}
	watched := m.links
	// reading each sender's connections walks the host's whole connection table
	if m.ask != nil && len(m.paths) > probeAll {
		watched = watched[:min(tcpSample, len(watched))]
	}
	m.tcp = watchTCP(m.b, watched)
	m.tcp.filter = m.filter
	m.began = time.Now()
	return nil
}

func (m *linkMeter) Close() error {
	if m.probes != nil {
		m.probes.close()
	}
	m.tcp.close()
	return nil
}

// linksPerCheck is how many links one call of Undone checks. Each takes a few tenths of a millisecond.
const lookAtOnce = 2

// Undone checks that the links still pass through the switch and its impairments. Probes alone cannot show this: if the
// fault is reverted near its end, most of them have already been counted, and a lost probe may have any cause.
func (m *linkMeter) Undone(ctx context.Context, _ fault.Dose) string {
	for range min(lookAtOnce, len(m.paths)) {
		l := m.paths[m.next%len(m.paths)]
		from, to, err := m.b.ports(l)
		if err != nil {
			return ""
		}
		if why := cluster.Tampered(m.b.Cluster.Switch().Intact(ctx, from, to)); why != "" {
			return why // the next call checks the same link again
		}
		m.next++
	}
	return ""
}

// observe waits until ctx ends, and records that time in m.spans and the links' impairments in m.overlaps. If the
// impairments have changed since the previous call, it discards the earlier spans.
func (m *linkMeter) watch(ctx context.Context, d fault.Dose) {
	from := time.Now()
	<-ctx.Done()
	to := time.Now().Add(-probeSkip)
	if !m.sure && m.base != nil {
		m.settle()
		m.sure = true
	}
	var own wire.Impairment
	if m.ask != nil {
		own, _ = m.ask(d) // d was injected, so it is valid
	}
	if m.with == nil {
		m.with = make([]overlap, len(m.links))
	}
	same := true
	for i, l := range m.links {
		start, end, asked := m.steady(l, from, to)
		if end.After(start) {
			from, to = fault.Latest(from, start), fault.Earliest(to, end)
		}
		was := m.with[i]
		m.with[i].now, m.with[i].all = m.b.beside(l, asked, own)
		same = same && m.with[i] == was
	}
	if !same {
		m.looks = nil
		m.late = nil
	}
	if last := len(m.looks) - 1; last >= 0 && m.unchanged(m.looks[last].From, to) {
		m.looks[last].To = to // merge the spans, since a packet may take longer than either of them
		return
	}
	m.looks.Add(from, to)
}

// unchanged reports whether the impairments of the fault's links stayed the same between from and to.
func (m *linkMeter) unchanged(from, to time.Time) bool {
	return !slices.ContainsFunc(m.links, func(l fault.Link) bool { return len(m.onLink(l, from, to)) != 1 })
}

// hostDelay returns the delay of link i that no impairment causes: the baseline minus the delay requested at that time.
// It compares quantile by quantile, since the distribution may have several modes.
func (m *linkMeter) host(i int) time.Duration {
	sorted := slices.Sorted(slices.Values(m.base[i]))
	then := m.law(m.with[i].then)
	if len(sorted) == 0 {
		return 0
	}
	var off []time.Duration
	for q := 0.1; q < 0.95; q += 0.1 {
		off = append(off, fault.Nearest(sorted, q)-then(q))
	}
	return stats.Quantile(off, 0.5)
}

// faultDelays returns the part of each delay on link i that is due to the meter's fault. It subtracts the host's delay
// and the median delay of the other impairments.
func (m *linkMeter) own(i int, ds []time.Duration) []time.Duration {
	return beyond(ds, m.host(i)+m.law(m.with[i].now)(0.5))
}

// expectedFaultDelay returns the distribution that the results of [linkMeter.faultDelays] should have on link i.
func (m *linkMeter) wanted(i int) fault.Distribution {
	all := m.law(m.with[i].all)
	others := m.law(m.with[i].now)(0.5)
	return func(q float64) time.Duration { return all(q) - others }
}

// noise returns the extra tolerance for delays on link i. It covers the host's own jitter, and the uncertainty of a
// baseline that was taken with the jitter of other faults.
func (m *linkMeter) noise(i int) time.Duration {
	then := m.law(m.with[i].then)
	spread := stats.Quantile(m.base[i], 0.9) - stats.Quantile(m.base[i], 0.5) - (then(0.9) - then(0.5))
	unsure := 3.5 * 1.25 * float64(then(0.84)-then(0.16)) / 2 / math.Sqrt(float64(max(len(m.base[i]), 1)))
	return min(max(spread, 0), 2*time.Millisecond) + time.Duration(unsure)
}

// judgeWithFindings is like [fault.Judge], but also takes the findings that make the measurement inconclusive.
func settled(v map[string]any, why string, bad []string, few *fault.Findings) (fault.Reading, fault.Answer, error) {
	for _, b := range bad {
		few.Wrong("%s", b)
	}
	return few.Answer(v, why)
}

// Tolerances of one-way delays, and probe rates. The link emulator is late by tens of microseconds, and the probes' own
// path varies as much on a busy host.
const (
	delayShare  = 0.05
	delayLeast  = 300 * time.Microsecond
	otherMost   = time.Millisecond // added delay that a control link may have
	probePace   = 200              // probes per second on one link
	probeIdle   = 1000             // probes per second on one link if the cluster has no load
	probePaceLo = 10
	probeSum    = 1000 // probes per second on all links of a fault together
)

// ratePerLink divides a total of sum probes per second among the links, and clamps the result to the range lo..hi.
func pace(links int, lo, hi, sum float64) float64 {
	return min(hi, max(lo, sum/float64(max(links, 1))))
}

// delayCorrelation returns the correlation between the delays of consecutive packets. It assumes a high value for a
// recorded trace, which usually changes slowly and may be replayed only in part.
func inRow(imp wire.Impairment) float64 {
	const traces = 0.95
	if imp.Trace != "" {
		return traces
	}
	return imp.Corr
}

// fitsDistribution compares measured delays with the distribution want, quantile by quantile, and describes the first
// mismatch. A quantile may be off by 3.5 standard errors of its rank, which grow with the correlation corr of
// consecutive delays. The larger of the tolerances relTol and absTol is added to that. host is the extra delay of a
// busy host, and raises only the upper bound.
func fits(
	want fault.Distribution, got []time.Duration, corr float64, ordered bool, share float64, least time.Duration,
	host fault.Distribution,
) (string, bool) {
	got = slices.Sorted(slices.Values(got))
	qs := []float64{0.5, 0.25, 0.75}
	if want(0.9)-want(0.1) > least { // want has a spread: check more quantiles, but not the top, which host noise blurs
		qs = []float64{0.5, 0.02, 0.1, 0.25, 0.75, 0.9}
	}
	n := float64(len(got)) * (1 - corr) / (1 + corr)
	for _, q := range qs {
		err := 3.5 * math.Sqrt(q*(1-q)/n)
		tol := max(time.Duration(share*float64(want(q))), least)
		lo, hi := want(max(q-err, 0))-tol, want(min(q+err, 1))+tol+host(q)
		if ordered { // packets may queue behind slower ones of other traffic
			hi = want(1) + tol + host(q)
		}
		if x := fault.Nearest(got, q); x < lo || x > hi {
			return fmt.Sprintf("p%.0f %s, expected %s (%s to %s)", 100*q, fault.Short(x), fault.Short(want(q)),
				fault.Short(max(lo, 0)), fault.Short(hi)), false
		}
	}
	return "", true
}

// A delayMeter measures one-way delays and their distribution.
type delayMeter struct {
	linkMeter
	dose fault.Dose
}

func meterDelay(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	m.ask = delayOf
	return &delayMeter{m, d}, err
}

func (m *delayMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	each := pace(len(m.links)+len(m.others), probePaceLo, probePace, probeSum)
	if m.b.Idle {
		each = probeIdle
	}
	return m.begin(ctx, each, 1, probeSize)
}

// minProbes is the smallest number of probes on a link that allows a conclusion.
const delayProbes = 3

func (m *delayMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	own, err := delayOf(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	wakeups := fault.StartWakeupProbe(true) // real-time priority, like the link emulator
	m.watch(ctx, d)
	m.late = append(m.late, wakeups.Stop()...)
	var sum []time.Duration
	var bad []string
	few := &fault.Findings{}
	var gone share
	hidden := 0
	host := fault.DoubleWakeupJitter(m.late)
	for i, l := range m.links {
		with := m.with[i]
		if with.hidden() {
			hidden++
			continue
		}
		seen := m.probes.look(i, m.looks, m.law(with.all)(0.999)+arriveBy)
		extra := m.own(i, delays(seen))
		lost := share{len(seen) - len(extra), len(seen)}
		gone.k += lost.k
		gone.n += lost.n
		sum = append(sum, extra...)
		switch {
		case len(m.base[i]) == 0:
			bad = append(bad, fmt.Sprintf("%s: no probe arrived at baseline", l))
		case len(seen) < delayProbes:
			each := m.law(with.all)(0.999) + arriveBy
			few.TooFew(each+time.Second, "%s: only %d probes in %s, and each needs %s to arrive",
				l, len(seen), fault.Short(max(m.looks.Length(), 0)), fault.Short(each))
		case len(extra) < delayProbes:
			bad = append(bad, fmt.Sprintf("%s: %d of %d probes arrived in %s", l, len(extra), len(seen), fault.Short(m.looks.Length())))
		case m.vanish(i, lost):
			bad = append(bad, fmt.Sprintf("%s: %d of %d probes were lost, although no loss was requested", l, lost.k,
				lost.n))
		default:
			if why, ok := fits(m.wanted(i), extra, inRow(with.all), with.all.Ordered, delayShare, delayLeast+m.noise(i), host); !ok {
				bad = append(bad, fmt.Sprintf("%s: %s (n=%d)", l, why, len(extra)))
			}
		}
	}
	back := m.leftAlone(&bad)
	values := map[string]any{
		"p50_ns": int64(stats.Quantile(sum, 0.5)), "p99_ns": int64(stats.Quantile(sum,
			0.99)), "max_ns": int64(stats.Quantile(sum, 1)),
		"sd_ns": int64(fault.Deviation(sum)), "n": len(sum),
	}
	if gone.k > 0 {
		values["lost"] = gone.k
	}
	if m.others != nil {
		values["reverse_p50_ns"] = int64(back)
	}
	why := fmt.Sprintf("one-way latency %s (requested +%s); p99 %s, sd %s, n=%d on %s%s",
		fault.Signed(stats.Quantile(sum, 0.5)), fault.Short(m.law(own)(0.5)), fault.Signed(stats.Quantile(sum, 0.99)),
		fault.Short(fault.Deviation(sum)), len(sum),
		m.probed(len(m.links)-hidden, "link"), m.tcp.measured(values))
	if own.Ordered {
		why += "; order: keep, so packets queue behind slower ones"
	}
	if m.others != nil && bad == nil {
		why += fmt.Sprintf("; reverse direction %s", fault.Signed(back))
	}
	if bad != nil {
		bad[len(bad)-1] += fmt.Sprintf("; tolerance %.0f%% or %s, plus host noise", 100*delayShare,
			fault.Short(delayLeast))
	}
	return settled(values, why, bad, m.alsoHidden(few, hidden))
}

// noteIfAllMasked records an inconclusive finding if other faults partition all of the meter's links, and returns
// findings.
func (m *linkMeter) alsoHidden(few *fault.Findings, hidden int) *fault.Findings {
	if hidden == len(m.links) {
		few.Unknown(run.Overlapped, "another fault partitions all of its links and masks it")
	}
	return few
}

// hasUnexpectedLoss reports whether link i lost more probes than its impairments and its baseline loss explain. It is
// false under a rate limit, whose full queue drops packets.
func (m *linkMeter) vanish(i int, lost share) bool {
	const most = 0.05
	with := m.with[i]
	if with.all.RateBitsPerSec > 0 {
		return false
	}
	usual := max(m.before[i].of()-lostBy(with.then), 0)
	expect := 1 - (1-usual)*(1-lostBy(with.all))
	return lost.of() > expect+4*lossError(with.all, expect, lost.n)+most
}

// checkControlDelays appends to bad each control link whose delay rose while it had no fault. It returns the median
// added delay of the control links.
func (m *linkMeter) leftAlone(bad *[]string) time.Duration {
	var sum []time.Duration
	for j, l := range m.others {
		i := len(m.links) + j
		healthy := m.law(m.b.healthy(l))(0.5)
		extra := beyond(delays(m.untouched(i, arriveBy)), m.host(i)+healthy)
		sum = append(sum, extra...)
		if got := stats.Quantile(extra, 0.5); len(extra) >= delayProbes && got > otherMost+m.noise(i) {
			*bad = append(*bad, fmt.Sprintf("%s should be unaffected, but has %s more latency", l, fault.Short(got)))
		}
	}
	return stats.Quantile(sum, 0.5)
}

func (m *delayMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	own, err := delayOf(m.dose)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return m.healed(ctx, max(min(m.law(own)(0.5)/4, 10*time.Millisecond), delayLeast))
}

// maxDelay returns the highest p99.9 delay that the current impairments cause on any of the fault's links.
func (m *linkMeter) slowest() (d time.Duration) {
	now := time.Now()
	for _, l := range m.links {
		_, _, asked := m.steady(l, now, now)
		with, _ := m.b.beside(l, asked, wire.Impairment{})
		d = max(d, m.law(with)(0.999))
	}
	return d
}

// checkDelayHealed checks that probes arrive again, and that their median delay is at most tolerance above the
// baseline. It allows for the other faults that were on the link when each probe was sent.
func (m *linkMeter) healed(ctx context.Context, most time.Duration) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	patience := min(arriveBy, most+netHeal/4) + m.slowest()
	// With many links each gets few probes, so wait long enough for about four.
	per := pace(len(m.links)+len(m.others), probePaceLo, probePace, probeSum)
	fault.Sleep(ctx, max(netHeal, time.Duration(4/per*float64(time.Second)))+patience)
	to := time.Now()
	var sum []time.Duration
	for i, l := range m.links {
		var extra []time.Duration
		var sent, pass, blur float64
		for _, s := range m.periods(i, from, to) {
			if s.with.Partition {
				continue
			}
			seen := m.probes.sentIn(i, s.Spans, patience)
			usual := m.law(s.with)
			extra = append(extra, beyond(delays(seen), m.host(i)+usual(0.5))...)
			sent += float64(len(seen))
			pass += float64(len(seen)) * (1 - lostBy(s.with))
			blur = max(blur, float64(usual(0.84)-usual(0.16))/2)
		}
		if pass < 2 && ctx.Err() == nil {
			return fault.CannotTell(run.Overlapped, map[string]any{"n": len(extra)},
				"%s: other faults partition it or change it too often: of %.0f probes only %.0f were usable", l, sent,
				pass)
		}
		sum = append(sum, extra...)
		values := fault.Reading{Values: map[string]any{"p50_ns": int64(stats.Quantile(extra, 0.5)), "n": len(extra)}}
		tol := most + m.noise(i) + time.Duration(3.5*1.25*blur/math.Sqrt(float64(max(len(extra), 1))))
		switch got := stats.Quantile(extra, 0.5); {
		case float64(len(extra))*2 <= pass:
			return fault.No(values.Values, "%s: %d of %.0f probes arrived", l, len(extra), sent)
		case got > tol:
			return fault.No(values.Values, "%s: latency is still %s above baseline (p50, n=%d, tolerance %s)", l,
				fault.Short(got), len(extra), fault.Short(tol))
		}
	}
	return fault.Yes(map[string]any{"p50_ns": int64(stats.Quantile(sum, 0.5)), "n": len(sum)},
		"latency %s over baseline (p50, n=%d)", fault.Signed(stats.Quantile(sum, 0.5)), len(sum))
}

// A partitionMeter checks that no packet passes a partitioned link, and that packets pass all other links. So it probes
// every pair of endpoints.
type partitionMeter struct{ linkMeter }

func meterPartition(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	m.others = slices.DeleteFunc(b.allLinks(), func(l fault.Link) bool { return slices.Contains(m.links, l) })
	m.ask = dropOf
	return &partitionMeter{m}, nil
}

const (
	passes  = 0.9 // fraction of the probes that must arrive on a link without a partition
	cutSlip = 5 * time.Millisecond
)

func (m *partitionMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	size := max(probeSize, m.filter.Above+1-ipHeaders)
	return m.begin(ctx, pace(len(m.links)+len(m.others), probePaceLo, probePace/2, probeSum), 1, size)
}

func (m *partitionMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.watch(ctx, d)
	n := 0
	through := 0
	pass := 0
	passN := 0
	hidden := 0
	var bad []string
	few := &fault.Findings{}
	for i, l := range m.probes.links {
		patience := max(arriveBy/2, 2*stats.Quantile(m.base[i], 1))
		if i < len(m.links) { // a dropped probe never arrives, and a leaked one arrives at once
			patience = cutSlip + m.law(m.with[i].then)(0.999)
		}
		if i >= len(m.links) {
			if len(m.base[i]) == 0 { // another fault cut this link at the baseline
				continue
			}
			seen := m.untouched(i, patience)
			came := len(delays(seen))
			pass += came
			passN += len(seen)
			if lost := len(seen) - came; lost > delayProbes && float64(came) < passes*float64(len(seen)) {
				bad = append(bad, fmt.Sprintf("%s should be unaffected, but lost %d of %d probes", l, len(seen)-came,
					len(seen)))
			}
			continue
		}
		seen := m.probes.look(i, m.looks, patience)
		came := len(delays(seen))
		n += len(seen)
		through += came
		switch {
		case came > 0:
			bad = append(bad, fmt.Sprintf("%s: %d of %d probes arrived", l, came, len(seen)))
		case m.with[i].hidden() || m.with[i].then.Partition:
			hidden++
		case len(m.base[i]) == 0:
			bad = append(bad, fmt.Sprintf("%s: no probe arrived at baseline either", l))
		case len(seen) < 3:
			few.TooFew(fault.LongEnough(m.looks.Length(), float64(len(seen)), delayProbes)+patience,
				"%s: only %d probes in %s", l, len(seen), fault.Short(max(m.looks.Length(), 0)))
		}
	}
	values := map[string]any{
		"lost_percent": 100 * float64(n-through) / float64(max(n, 1)), "n": n, "links": len(m.paths), "passed": pass, "passed_n": passN,
	}
	noun := "partitioned link"
	if m.filter != (wire.Filter{}) {
		noun = "link"
	}
	why := fmt.Sprintf("%d of %d %s lost on %s", n-through, n, describe(m.filter, "probes"),
		m.probed(len(m.links), noun))
	if len(m.others) > 0 {
		why += fmt.Sprintf("; %d of %d arrived on the others", pass, passN)
	}
	why += m.tcp.measured(values)
	return settled(values, why, bad, m.alsoHidden(few, hidden))
}

func (m *partitionMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.healed(ctx, 10*time.Millisecond)
}

// A proportion is a count of k out of n probes.
type share struct{ k, n int }

func shareOf(ps []datagram, is func(*datagram) bool) (s share) {
	for i := range ps {
		s.n++
		if is(&ps[i]) {
			s.k++
		}
	}
	return s
}

func (s share) of() float64 { return float64(s.k) / float64(max(s.n, 1)) }

// reset discards the measurements of the previous fault, but keeps the baseline.
func (m *linkMeter) forget() {
	m.looks = nil
	m.late = nil
	if m.tcp != nil {
		for _, c := range m.tcp.conns() {
			m.tcp.base[c.Cookie] = c // count only the retransmits from now on
		}
	}
}

// Again resets the meter for the next fault on the same links.
func (m *delayMeter) Again() { m.forget() }

// Again resets the meter for the next fault on the same links.
func (m *partitionMeter) Again() { m.forget() }

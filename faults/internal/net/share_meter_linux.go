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
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// A packetEffectMeter measures an effect on a fraction of the packets: loss, duplication, reordering or corruption. It
// counts probes, which it sends in bursts so that the emulator that delays them wakes up less often.
type shareMeter struct {
	linkMeter
	kind   shareKind
	did    wire.Impairment // the fault's impairment, from the latest call of requestedRate
	rate   float64         // probes per second on each link
	damage *damage         // nil unless the meter measures corruption
}

// A packetEffect is an effect on packets that probes can count.
type shareKind struct {
	word string // describes an affected probe in messages, such as "lost"
	of   func([]datagram) share
	// expectedRate returns the fraction of probes on which an impairment's effect is visible.
	by func(wire.Impairment) float64
}

// burstLen is the number of probes sent back to back.
const burst = 10

var (
	kindLost = shareKind{"lost", func(ps []datagram) share { return shareOf(ps, (*datagram).lost) }, lostBy}
	kindTwin = shareKind{"duplicated", func(ps []datagram) (s share) {
		for _, p := range ps {
			if !p.lost() {
				s.n++
				if p.copies > 1 {
					s.k++
				}
			}
		}
		return s
	}, twinnedBy}
	kindAhead = shareKind{"reordered", overtaking, func(imp wire.Impairment) float64 { return overtakes(imp.Reorder) }}
)

// countReordered counts the probes that arrived before an earlier probe of the same burst. The first probe of a burst
// cannot overtake any, and is left out.
func overtaking(ps []datagram) (s share) {
	var latest time.Duration // latest arrival in this burst so far
	for i, p := range ps {
		if i == 0 || p.wall != ps[i-1].wall {
			latest = 0
		}
		if p.lost() {
			continue
		}
		if latest > 0 {
			s.n++
			if p.arrived < latest {
				s.k++
			}
		}
		latest = max(latest, p.arrived)
	}
	return s
}

// visibleReorderRate returns the expected result of countReordered if each packet skips the delay with probability p.
// Such a packet counts as reordered unless all earlier packets of its burst skipped the delay too.
func overtakes(p float64) (mean float64) {
	for i := 1; i < burst; i++ {
		mean += p * (1 - math.Pow(p, float64(i))) / (burst - 1)
	}
	return mean
}

// Probe rates and limits of a packetEffectMeter. It aims at targetHitsPerSecond affected probes, within a minimum and a
// maximum rate per link and a total for all links. Rates are in probes per second.
const (
	shareSeen  = 40.0
	sharePace  = 2000
	sharePaceL = 400
	shareSum   = 4000
	shareIdle  = 16_000  // probe rate per link if the cluster has no load
	shareOwed  = 32      // without load: missed bursts that are sent at once to catch up
	shareKeep  = 1 << 19 // without load: probes kept per link, enough for all of them
	shareCount = 8       // fewest expected hits that allow a conclusion
	shareLeast = 0.002   // fraction of probes that a busy host may affect without any fault
)

func newShareMeter(b *Bench, site fault.Site, kind shareKind, ask func(fault.Dose) (wire.Impairment, error), d fault.Dose) (*shareMeter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	m.ask = ask
	s := &shareMeter{linkMeter: m, kind: kind}
	want, _, err := s.asks(d)
	if err != nil {
		return nil, err
	}
	s.rate = min(pace(len(m.links)+len(m.others), 50, sharePace, shareSum), max(sharePaceL, shareSeen/want))
	if b.Idle {
		s.rate = shareIdle
		s.owed = shareOwed
		s.keep = shareKeep
	}
	return s, nil
}

// requestedRate returns the fraction of packets that the parameters d affect, and the factor by which bursts increase
// its standard error. It also stores the impairment in m.own.
func (m *shareMeter) asks(d fault.Dose) (want, stretch float64, err error) {
	imp, err := m.ask(d)
	if err != nil {
		return 0, 0, err
	}
	m.did = imp
	want = max(lostBy(imp), imp.Duplicate, imp.Reorder)
	if !(want > 0 && want <= 1) {
		return 0, 0, fmt.Errorf("a packet share of %v cannot be measured", want)
	}
	return want, burstiness(imp), nil
}

func (m *shareMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	size := probeSize
	if m.damage != nil {
		size = damageSize
	}
	r, err := m.begin(ctx, m.rate, burst, size)
	if err == nil && m.damage != nil {
		m.damage.probes = m.probes
		err = m.damage.begin(m.b, m.links)
	}
	return r, err
}

// expectedRates holds the fraction of affected probes that is expected on a link with a fault and without it, and the
// standard error of each.
type expectation struct{ with, without, err, errWithout float64 }

// expect returns the expected rates for n probes on link i.
func (m *shareMeter) expect(i, n int) (e expectation) {
	c := m.with[i]
	usual := 0.0
	err := 0.0
	// allow for the host's own loss, and for the error with which the baseline measured it
	if m.kind.word == kindLost.word {
		was := m.before[i]
		err = lossError(c.then, was.of(), was.n)
		if off := was.of() - m.kind.by(c.then); off > 3*lossError(c.then, m.kind.by(c.then), was.n) {
			usual = off
		} else {
			err = 0
		}
	}
	total := func(imp wire.Impairment) (float64, float64) {
		p := 1 - (1-usual)*(1-m.kind.by(imp))
		if m.kind.word != kindLost.word {
			return p, fault.Sigma(p, n)
		}
		return p, math.Hypot(lossError(imp, p, n), err)
	}
	e.with, e.err = total(c.all)
	e.without, e.errWithout = total(c.now)
	return e
}

// merge returns the weighted mean of e, which covers count probes, and f, which covers n probes.
func (e expectation) and(of int, f expectation, n int) expectation {
	a, b := float64(of)/float64(max(of+n, 1)), float64(n)/float64(max(of+n, 1))
	return expectation{
		with: a*e.with + b*f.with, without: a*e.without + b*f.without,
		err: math.Hypot(a*e.err, b*f.err), errWithout: math.Hypot(a*e.errWithout, b*f.errWithout),
	}
}

// distinguishable reports whether the standard errors are small enough to tell the fault from its absence.
func (e expectation) tells() bool { return e.with-e.without >= 2*(e.err+e.errWithout) }

// indicatesFault reports whether the measured fraction got is closer to the rate with the fault than to the rate
// without it, in standard errors.
func (e expectation) nearer(got float64) bool {
	return got > e.without+(e.with-e.without)*e.errWithout/max(e.err+e.errWithout, 1e-12)
}

// evaluate returns why the measurement s does not verify the fault. bad is set if s is evidence against the fault, and
// tooFew if there are too few probes for a conclusion. Both are "" if s verifies the fault.
func (e expectation) doubt(s share, word string) (bad, few string) {
	switch {
	case float64(s.n)*(e.with-e.without) < shareCount:
		return "", fmt.Sprintf("%d probes are too few to detect a rate of %.3g%%", s.n, 100*(e.with-e.without))
	case e.without > 0 && !e.tells():
		return "", fmt.Sprintf("%d probes are too few to distinguish %.3g%% from the %.3g%% without this fault", s.n,
			100*e.with, 100*e.without)
	case !e.nearer(s.of()):
		return fmt.Sprintf("%d of %d %s (%.3g%%), expected %.3g%% with this fault and %.3g%% without", s.k, s.n, word,
			100*s.of(), 100*e.with, 100*e.without), ""
	}
	return "", ""
}

func (m *shareMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	asked, _, err := m.asks(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.watch(ctx, d)
	var all share
	var sum expectation
	var damaged float64
	var bad []string
	few := &fault.Findings{}
	var way []time.Duration
	hidden := 0
	for i, l := range m.links {
		if m.with[i].hidden() {
			hidden++
			continue
		}
		seen := m.look(i)
		if s := shareOf(seen, func(p *datagram) bool { return p.damaged }); s.k > 0 {
			bad = append(bad, fmt.Sprintf("%s: %d probes arrived corrupted, undetected by checksums", l, s.k))
		}
		s := m.kind.of(seen)
		e := m.expect(i, s.n)
		sum = sum.and(all.n, e, s.n)
		all.k += s.k
		all.n += s.n
		way = append(way, delays(seen)...)
		damaged += float64(s.n) * m.with[i].all.Corrupt * (1 - e.without)
		tol := 4*e.err + shareLeast
		against, _ := e.doubt(s, m.kind.word) // too few probes are checked below, for all links together
		switch {
		case len(m.base[i]) == 0:
			bad = append(bad, fmt.Sprintf("%s: no probe arrived at baseline", l))
		case m.kind.word == kindAhead.word && scrambled(m.with[i].now):
			few.Unknown(run.Overlapped, "%s: the jitter of another fault reorders packets, too", l)
		case float64(s.n)*e.with < shareCount/float64(len(m.links)):
			few.TooFew(m.timeFor(i, e, s.n*len(m.links)), "%s: %d probes in %s are too few to detect a rate of %.3g%%",
				l, s.n, fault.Short(max(m.looks.Length(), 0)), 100*e.with)
		case math.Abs(s.of()-e.with) > tol:
			bad = append(bad, fmt.Sprintf("%s: %d of %d %s (%.3g%%), expected %.3g%%, tolerance %.2g", l, s.k, s.n,
				m.kind.word, 100*s.of(), 100*e.with, 100*tol))
		case against != "" && m.damage == nil:
			bad = append(bad, fmt.Sprintf("%s: %s", l, against))
		}
	}
	want := sum.with
	sd := sum.err
	// Check all links together. Corruption is verified by checksum errors instead.
	if bad == nil && few.None() && hidden < len(m.links) && m.damage == nil {
		against, little := sum.doubt(all, m.kind.word)
		if against != "" {
			bad = append(bad, against)
		}
		if little != "" {
			few.TooFew(m.timeFor(0, sum, all.n), "%s", little)
		}
	}
	m.elsewhere(asked, &bad)
	values := map[string]any{
		"percent": 100 * all.of(), "hits": all.k, "n": all.n, "expected_percent": 100 * want, "sigma_percent": 100 * sd,
		"off_sigmas": (all.of() - want) / max(sd, 1e-9), "p50_ns": int64(stats.Quantile(way, 0.5)),
	}
	why := fmt.Sprintf("%.4g%% of probes %s (requested %.4g%%); %d of %d, expected %.3g%%, sigma %.2g, %s%s",
		100*all.of(), m.kind.word, 100*asked, all.k, all.n, 100*want, 100*sd, fault.Plural(len(m.links)-hidden, "link"),
		m.tcp.measured(values))
	if m.damage != nil {
		m.damage.judge(damaged, values, &bad)
	}
	return settled(values, why, bad, m.alsoHidden(few, hidden))
}

// timeNeeded returns how long the fault must last until the probes of all links can distinguish it from its absence. n
// is the number of probes so far, and i the link whose delay to allow for.
func (m *shareMeter) timeFor(i int, e expectation, n int) time.Duration {
	diff := max(e.with-e.without, 1e-6)
	want := shareCount / diff
	if e.without > 0 { // the standard errors shrink with the square root of n
		want = max(want, float64(n)*math.Pow(2*(e.err+e.errWithout)/diff, 2))
	}
	perSecond := m.rate * float64(len(m.links))
	if counted := m.looks.Length() - m.patience(i); n > 0 && counted > 0 {
		perSecond = min(perSecond, float64(n)/counted.Seconds())
	}
	return m.patience(i) + fault.LongEnough(time.Second, perSecond, want)
}

// measuredProbes returns the probes of link i that were sent during the measurement and had the time to arrive.
func (m *shareMeter) look(i int) []datagram { return m.probes.look(i, m.looks, m.patience(i)) }

// arrivalTimeout returns how long a probe on link i may take before it counts as lost.
func (m *shareMeter) patience(i int) time.Duration {
	late := 2 * stats.Quantile(m.base[i], 1)
	if i < len(m.links) {
		late = max(late, m.law(m.with[i].all)(0.999))
	}
	return arriveBy + late
}

// checkControlLinks appends to bad each control link that shows the effect although it has no fault.
func (m *shareMeter) elsewhere(asked float64, bad *[]string) {
	for j, l := range m.others {
		i := len(m.links) + j
		s := m.kind.of(m.untouched(i, m.patience(i)))
		if base := m.before[i].of(); s.of() > base+asked/2 && s.k >= shareCount {
			*bad = append(*bad, fmt.Sprintf("%s should be unaffected: %d of %d probes %s", l, s.k, s.n, m.kind.word))
		}
	}
}

func (m *shareMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	// Measure long enough to detect the effect if the fault were still active.
	links := float64(len(m.links))
	var with, without float64
	for i, l := range m.links {
		_, _, asked := m.steady(l, from, from)
		others, _ := m.b.beside(l, asked, wire.Impairment{})
		e := m.expectBeside(i, 1, others)
		with += e.with / links
		without += e.without / links
	}
	need := time.Duration(2 * shareCount / (max(with-without, 1e-4) * m.rate * links) * float64(time.Second))
	patience := arriveBy + m.slowest()
	fault.Sleep(ctx, min(max(need, netHeal), 4*time.Second)+patience)
	to := time.Now()
	var all share
	var sum expectation
	for i := range m.links {
		for _, s := range m.periods(i, from, to) {
			if s.with.Partition {
				continue
			}
			got := m.kind.of(m.probes.sentIn(i, s.Spans, patience))
			sum = sum.and(all.n, m.expectBeside(i, got.n, s.with), got.n)
			all.k += got.k
			all.n += got.n
		}
	}
	values := fault.Reading{Values: map[string]any{"percent": 100 * all.of(), "n": all.n}}
	if all.n == 0 && ctx.Err() == nil {
		return fault.CannotTell(run.Overlapped, values.Values,
			"other faults partition its links or change them too often")
	}
	// Zero hits prove nothing if far fewer probes than planned were sent.
	planned := min(shareCount, (with-without)*m.rate*links*to.Sub(from).Seconds()/4)
	if due := float64(all.n) * (sum.with - sum.without); all.k == 0 && all.n > 0 && due < planned {
		return fault.CannotTell(run.ProbeStarved, values.Values, "the fault would hit only %.1f of %d probes", due,
			all.n)
	}
	why := fmt.Sprintf("%d of %d probes %s", all.k, all.n, m.kind.word)
	return values, fault.Answer{Yes: all.n > 0 && all.of() <= (sum.with+sum.without)/2, Why: why}, nil
}

// expectWithOthers returns the expected rates for n probes on link i, if the link's impairment without the fault is
// others. It updates m.overlaps[i].
func (m *shareMeter) expectBeside(i, n int, others wire.Impairment) expectation {
	m.with[i].now, m.with[i].all = others, wire.Compose(others, m.did)
	return m.expect(i, n)
}

// MeterDuplicate returns a meter for the fraction of packets that arrive twice.
func MeterDuplicate(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newShareMeter(b, site, kindTwin, duplicateOf, d)
}

// MeterReorder returns a meter for the fraction of packets that arrive out of order.
func MeterReorder(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newShareMeter(b, site, kindAhead, reorderOf, d)
}

// MeterCorrupt measures corruption as loss, and checks that checksum errors explain it.
func MeterCorrupt(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newShareMeter(b, site, kindLost, corruptOf, d)
	if err != nil {
		return nil, err
	}
	m.damage = new(damage)
	return m, nil
}

// MeterLoss measures the mean loss rate.
func MeterLoss(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	imp, err := lossOf(d)
	if err != nil {
		return nil, err
	}
	if imp.LossFirst > 0 {
		m, err := newLinkMeter(b, site, d)
		m.ask = lossOf
		return &firstMeter{linkMeter: m, first: int(imp.LossFirst)}, err
	}
	return newShareMeter(b, site, kindLost, lossOf, d)
}

// A firstLossMeter verifies a fault that drops only the first packets of a link. Some of these packets may be the
// link's own traffic. So at least one probe and at most the requested number must be lost, and the losses must stop
// early.
type firstMeter struct {
	linkMeter
	first int
	from  time.Time // when the baseline ended
}

func (m *firstMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	r, err := m.begin(ctx, pace(len(m.links)+len(m.others), 50, sharePace, shareSum), 1, probeSize)
	m.from = time.Now()
	return r, err
}

func (m *firstMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.watch(ctx, d)
	w := fault.Spans{{From: m.from, To: time.Now().Add(-probeSkip)}}
	var all share
	var bad []string
	few := &fault.Findings{}
	for i, l := range m.links {
		if lostBy(m.with[i].now) > 0 || m.with[i].hidden() {
			few.Unknown(run.Overlapped, "%s: another fault drops packets, too", l)
			continue
		}
		seen := m.probes.look(i, w, arriveBy+2*stats.Quantile(m.base[i], 1))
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
		case lost > m.first:
			bad = append(bad, fmt.Sprintf("%s: %d probes lost, more than the requested %d packets", l, lost, m.first))
		case len(seen)-1-last < lost && len(seen) > 2*m.first:
			bad = append(bad, fmt.Sprintf("%s: losses continue up to probe %d of %d", l, last+1, len(seen)))
		}
	}
	values := map[string]any{"hits": all.k, "n": all.n}
	return settled(values, fmt.Sprintf("%d of %d probes lost (requested the first %d packets); %s", all.k, all.n,
		m.first, fault.Plural(len(m.links), "link")), bad, few)
}

func (m *firstMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.healed(ctx, delayLeast)
}

// A checksumCounter counts the packets that the receivers discarded because of a wrong checksum.
type damage struct {
	at     []place
	probes *prober
	before int64
}

// A receiver is the endpoint at which a link ends, with its network namespace.
type place struct {
	name string
	ns   *os.File
}

// corruptProbeSize is the payload size of the probes that measure corruption. At this size, nearly all bits of a frame
// belong to the UDP datagram.
const damageSize = 512

func (d *damage) begin(b *Bench, links []fault.Link) (err error) {
	if d.at, err = b.receivers(links); err == nil {
		d.before, err = d.count()
	}
	return err
}

// receivers returns the distinct receiving ends of links.
func (b *Bench) receivers(links []fault.Link) (all []place, err error) {
	for _, l := range links {
		_, ns, err := b.Endpoint(l.To)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(all, func(p place) bool { return p.name == l.To }) {
			all = append(all, place{l.To, ns})
		}
	}
	return all, nil
}

func (d *damage) count() (sum int64, err error) {
	for _, p := range d.at {
		// the kernel does not verify the checksums of crafted probes
		if s, ok := d.probes.ends[p.name].(craftedSocket); ok {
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

// check appends to bad if the checksum errors since the baseline are fewer than half of the expected number of
// corrupted probes.
func (d *damage) judge(asked float64, values map[string]any, bad *[]string) {
	now, err := d.count()
	if err != nil {
		*bad = append(*bad, err.Error())
		return
	}
	caught := now - d.before
	values["checksum_errors"] = caught
	if float64(caught)*2 < asked {
		*bad = append(*bad, fmt.Sprintf("expected %.0f corrupted probes, but counted only %d checksum errors", asked,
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
		n = snmp(string(b), "Ip", "InHdrErrors") + snmp(string(b), "Ip", "InAddrErrors") + snmp(string(b), "Udp", "InErrors")
		b, err = os.ReadFile("/proc/thread-self/net/netstat")
		if err == nil {
			n += snmp(string(b), "IpExt", "InCsumErrors")
		}
		return err
	})
	return n, err
}

// snmpCounter returns a counter from the text of /proc/net/snmp or /proc/net/netstat, or 0 if it is missing. Each group
// in these files has a line of names followed by a line of values.
func snmp(text, group, name string) int64 {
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
func (m *shareMeter) Again() {
	m.forget()
	if m.damage != nil {
		if now, err := m.damage.count(); err == nil {
			m.damage.before = now
		}
	}
}

// Again resets the meter for the next fault on the same links.
func (m *firstMeter) Again() { m.forget(); m.from = time.Now() }

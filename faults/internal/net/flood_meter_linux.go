package net

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/internal/sys/netns"
)

// A floodMeter measures how much more traffic than at the baseline arrives at the receivers' network devices. It also
// measures the effect on other traffic, as the delay and loss of probes.
type floodMeter struct {
	linkMeter
	capacity      float64 // bandwidth of the slowest link in bits per second; 0 if unknown
	trainShape    trainShape
	receivers     []receiver
	baselineRates []float64 // each receiver's traffic at the baseline, in bits per second
	totals        floodTotals
}

// floodTotals are the counts summed over all measurements of a flood.
type floodTotals struct {
	receivedBits []float64 // bits that arrived at each receiver
	elapsed      time.Duration
	sentBits     float64 // bits that the virtual switch forwarded or dropped on the links; 0 if it has no counters
}

func newFloodMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	f := &floodMeter{linkMeter: m, trainShape: b.trainShapeFor(d.Float("limit_bits_per_s"), 0, m.packet)}
	if f.receivers, err = b.receivers(m.links); err != nil {
		return nil, err
	}
	f.totals.receivedBits = make([]float64, len(f.receivers))
	return f, nil
}

const (
	floodTolerance      = 0.2 // fraction by which the flood may fall short of the requested rate
	ampleCapacityFactor = 1.2 // a link's capacity is ignored if it is at least this multiple of the flood's rate
)

func (m *floodMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	from := time.Now()
	bits, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, err
	}
	r, err := m.startProbing(ctx, ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate/2,
		totalProbeRate), 1, probeSize)
	if err != nil {
		return r, err
	}
	after, err := m.receivedBits()
	if err != nil {
		return r, err
	}
	for i := range after {
		m.baselineRates = append(m.baselineRates, (after[i]-bits[i])/time.Since(from).Seconds())
	}
	// Measure the capacity last, so that the packets of that measurement do not count as baseline traffic.
	for i, l := range m.links {
		c, err := m.measureCapacity(ctx, i)
		if err != nil {
			return r, fmt.Errorf("%s: %w", l, err)
		}
		if m.capacity == 0 || c < m.capacity {
			m.capacity = c
		}
	}
	r.Values["capacity_bits_per_s"] = m.capacity
	return r, nil
}

// measureCapacity measures the capacity of link i in bits per second, before the flood.
func (m *floodMeter) measureCapacity(ctx context.Context, i int) (float64, error) {
	const tries = 3
	var got []float64
	for range tries {
		first := m.probes.send(i, m.trainShape.size, m.trainShape.count)
		for end := time.Now().Add(time.Second); ; {
			m.probes.read()
			m.probes.mu.Lock()
			at := int(first - m.probes.firstSeq[i])
			run := append([]probeRecord(nil), m.probes.sent[i][at:at+m.trainShape.count]...)
			m.probes.mu.Unlock()
			arrived := len(probeDelays(run))
			if arrived == len(run) || (arrived > 0 && time.Since(run[0].sentAt) > arrivalTimeout) {
				if r, ok := arrivalRate(run, m.trainShape.size+frameHeadersLen); ok {
					got = append(got, r)
				}
				break
			}
			if time.Now().After(end) || !fault.Sleep(ctx, time.Millisecond) {
				break
			}
		}
	}
	if got == nil {
		return 0, errors.New("no probe train arrived at baseline")
	}
	return stats.Quantile(got, 0.5), ctx.Err()
}

// receivedBits returns the total number of bits that each receiver's devices have received.
func (m *floodMeter) receivedBits() (bits []float64, err error) {
	for _, p := range m.receivers {
		n, err := receivedBytes(p.ns)
		if err != nil {
			return nil, fmt.Errorf("read the receive counters of %s: %w", p.name, err)
		}
		bits = append(bits, 8*float64(n))
	}
	return bits, nil
}

// offeredBits returns the total number of bits that entered the virtual switch on the links, or 0 if the switch has no
// counters.
func (m *floodMeter) offeredBits() (bits float64) {
	for _, l := range m.links {
		from, to, err := m.b.switchPorts(l)
		if err != nil {
			return 0
		}
		c, err := m.b.Cluster.Switch().Counters(from, to)
		if err != nil {
			return 0
		}
		bits += 8 * float64(c.Bytes)
	}
	return bits
}

func (m *floodMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	sent := m.offeredBits()
	before, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.observe(ctx, d)
	after, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	took := time.Since(from)
	if len(m.measuredSpans) == 1 { // start over, because this is the first measurement or other faults have changed
		m.totals = floodTotals{receivedBits: make([]float64, len(m.receivers))}
	}
	m.totals.elapsed += took
	m.totals.sentBits += m.offeredBits() - sent
	links := map[string]int{}
	for _, l := range m.links {
		links[l.To]++
	}
	limit := d.Float("limit_bits_per_s")
	capacity := m.capacity
	for _, state := range m.impairments { // a rate limit may have been injected since the baseline
		if r := float64(state.others.RateBitsPerSec); r > 0 {
			capacity = min(capacity, r)
		}
	}
	ratePerFloodedLink := limit
	if capacity < ampleCapacityFactor*limit { // the link's capacity limits the flood
		ratePerFloodedLink = min(capacity, limit)
	}
	seconds := m.totals.elapsed.Seconds()
	var goodput, expected float64
	var bad []string
	for i, p := range m.receivers {
		m.totals.receivedBits[i] += after[i] - before[i]
		got, want := m.totals.receivedBits[i]/seconds, ratePerFloodedLink*float64(links[p.name])
		extra := got - m.baselineRates[i]
		if ratePerFloodedLink < limit {
			extra = got // the flood shares the saturated link with the baseline traffic
		}
		goodput += extra
		expected += want
		if extra < (1-floodTolerance)*want {
			bad = append(bad, fmt.Sprintf("%s received %s of flood traffic (expected %s)", p.name,
				fault.FormatBitRate(extra),
				fault.FormatBitRate(want)))
		}
	}
	var addedDelays []time.Duration
	var lost proportion
	for i := range m.links {
		seen := m.probes.completedIn(i, m.measuredSpans, time.Second/2)
		s := countProbes(seen, (*probeRecord).lost)
		lost.k += s.k
		lost.n += s.n
		addedDelays = append(addedDelays, subtractDelay(probeDelays(seen), stats.Quantile(m.baselineDelays[i], 0.5))...)
	}
	values := map[string]any{
		"bits_per_s": goodput, "asked_bits_per_s": expected, "sent_bits_per_s": m.totals.sentBits / seconds,
		"capacity_bits_per_s": capacity,
		"p50_ns":              int64(stats.Quantile(addedDelays, 0.5)), "p99_ns": int64(stats.Quantile(addedDelays,
			0.99)), "lost_percent": 100 * lost.fraction(), "n": lost.n,
	}
	why := fmt.Sprintf("flood %s (requested %s); link capacity %s; probe latency %s (p50), %s (p99), "+
		"%d of %d probes lost%s",
		fault.FormatBitRate(goodput), fault.FormatBitRate(limit*float64(len(m.links))), fault.FormatBitRate(capacity),
		fault.FormatSigned(stats.Quantile(addedDelays, 0.5)), fault.FormatSigned(stats.Quantile(addedDelays, 0.99)),
		lost.k, lost.n,
		m.tcp.summarize(values))
	if ratePerFloodedLink < limit {
		taken := 100 * goodput / (ratePerFloodedLink * float64(len(m.links)))
		values["taken_percent"] = taken
		why += fmt.Sprintf("; the flood uses %.0f%% of the capacity", taken)
	}
	return fault.AnswerFromDeviations(values, why, bad)
}

func (m *floodMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	before, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	from := time.Now()
	r, answer, err := m.checkDelayHealed(ctx, 10*time.Millisecond)
	if err != nil || !answer.Yes {
		return r, answer, err
	}
	after, err := m.receivedBits()
	if err != nil {
		return r, answer, err
	}
	for i, p := range m.receivers {
		// After the heal, the target may send more than at the baseline for a while.
		if got, was := (after[i]-before[i])/time.Since(from).Seconds(), m.totals.receivedBits[i]/max(m.totals.elapsed.Seconds(), 1e-3); got > max(was, 2*m.baselineRates[i])/2+1e6 {
			return fault.AnswerNo(r.Values, "%s still receives %s", p.name, fault.FormatBitRate(got))
		}
	}
	return r, answer, nil
}

// receivedBytes returns how many bytes the devices of a network namespace have received, excluding loopback.
func receivedBytes(ns *os.File) (n int64, err error) {
	err = netns.Do(ns, func() error {
		b, err := os.ReadFile("/proc/thread-self/net/dev")
		if err == nil {
			n, err = parseReceivedBytes(string(b))
		}
		return err
	})
	return n, err
}

// parseReceivedBytes sums the received bytes in the text of /proc/net/dev, excluding loopback.
func parseReceivedBytes(text string) (sum int64, err error) {
	for line := range strings.Lines(text) {
		name, rest, ok := strings.Cut(line, ":")
		if f := strings.Fields(rest); ok && strings.TrimSpace(name) != "lo" && len(f) > 0 {
			n, err := strconv.ParseInt(f[0], 10, 64)
			if err != nil {
				return 0, fmt.Errorf("bytes of device %s: %w", strings.TrimSpace(name), err)
			}
			sum += n
		}
	}
	return sum, nil
}

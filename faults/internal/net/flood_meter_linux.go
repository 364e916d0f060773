package net

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/stats"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/stamp"
)

// A floodMeter measures how much more traffic than at the baseline arrives at the receivers' network devices. It also
// measures the effect on other traffic, as the delay and loss of probes.
type floodMeter struct {
	linkMeter
	probes         *prober
	baselineDelays []time.Duration // the median of each link
	capacity       float64         // bandwidth of the slowest link in bits per second; 0 if unknown
	trainShape     trainShape
	receivers      []receiver
	baselineRates  []float64 // each receiver's traffic at the baseline, in bits per second
	totals         floodTotals
	requested      float64 // the rate on each link in the latest measurement, in bits per second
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
	f := &floodMeter{linkMeter: m, trainShape: b.trainShapeFor(d.Float("limit_bits_per_s"), 0)}
	if f.receivers, err = b.receivers(m.links); err != nil {
		return nil, err
	}
	f.totals.receivedBits = make([]float64, len(f.receivers))
	return f, nil
}

func (m *floodMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	from := time.Now()
	bits, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, err
	}
	r := m.watchConns(m.links)
	if m.probes, err = newProber(m.b, m.links, stamp.Flow{}); err != nil {
		return r, err
	}
	m.probes.startSparse()
	clock.Sleep(ctx, baselineDuration)
	for i := range m.links {
		probes := m.probes.completedIn(i, fault.Spans{{To: time.Now()}}, 0)
		m.baselineDelays = append(m.baselineDelays, stats.Quantile(probeDelays(probes), 0.5))
	}

	after, err := m.receivedBits()
	if err != nil {
		return r, err
	}
	for i := range after {
		m.baselineRates = append(m.baselineRates, (after[i]-bits[i])/time.Since(from).Seconds())
	}

	// Measure the capacity last, so that the packets of that measurement do not count as baseline traffic.
	trains, err := newProber(m.b, m.links, stamp.Flow{})
	if err != nil {
		return r, err
	}
	defer trains.close()
	if err := trains.markTrains(); err != nil {
		return r, err
	}
	for i, l := range m.links {
		c, err := m.measureCapacity(ctx, trains, i)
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
func (m *floodMeter) measureCapacity(ctx context.Context, trains *prober, i int) (float64, error) {
	const tries = 3
	var got []float64
	for range tries {
		first := trains.send(i, m.trainShape.Size, m.trainShape.Count)
		for end := time.Now().Add(time.Second); ; {
			trains.read()
			trains.mu.Lock()
			at := int(first - trains.firstSeq[i])
			run := append([]probeRecord(nil), trains.sent[i][at:at+m.trainShape.Count]...)
			trains.mu.Unlock()
			arrived := len(probeDelays(run))
			if arrived == len(run) || (arrived > 0 && time.Since(run[0].sentAt) > arrivalTimeout) {
				if r, ok := arrivalRate(arrivalsOf(run), m.trainShape.frameBytes()); ok {
					got = append(got, r)
				}
				break
			}
			if time.Now().After(end) || !clock.Sleep(ctx, time.Millisecond) {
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
		bits += 8 * float64(m.b.counters(l).Bytes)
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
	m.observe(ctx)
	after, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	took := time.Since(from)

	if len(m.measuredSpans) == 1 { // start over, because this is the first measurement or other faults have changed
		m.totals = floodTotals{receivedBits: make([]float64, len(m.receivers))}
	}
	m.requested = d.Float("limit_bits_per_s")
	m.totals.elapsed += took
	m.totals.sentBits += m.offeredBits() - sent
	for i := range m.receivers {
		m.totals.receivedBits[i] += after[i] - before[i]
	}

	seconds := m.totals.elapsed.Seconds()
	s := floodSamples{Receivers: m.receiverRates(seconds), Capacity: m.capacity, SentRate: m.totals.sentBits / seconds}
	for i, l := range m.links {
		seen := m.probes.completedIn(i, m.measuredSpans, time.Second/2)
		s.Links = append(s.Links, floodedLink{l, m.impairments[i].RateBitsPerSec, m.baselineDelays[i], arrivalsOf(seen)})
	}
	s.TCP = m.tcp.summarize()
	return fault.Judge(judgeFlood, s, d)
}

// receiverRates returns each receiver's traffic at the baseline and during a flood that was measured for this long.
func (m *floodMeter) receiverRates(seconds float64) (all []floodReceiver) {
	for i, p := range m.receivers {
		all = append(all, floodReceiver{
			Name: p.name, BaselineRate: m.baselineRates[i], FloodRate: m.totals.receivedBits[i] / seconds,
		})
	}
	return all
}

func (m *floodMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	before, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	from := time.Now()
	clock.Sleep(ctx, healCheckDuration)
	after, err := m.receivedBits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	receivers := m.receiverRates(max(m.totals.elapsed.Seconds(), 1e-3))
	for i := range receivers {
		receivers[i].HealedRate = (after[i] - before[i]) / time.Since(from).Seconds()
	}
	s := floodHealSamples{Receivers: receivers, Requested: m.requested}
	return fault.JudgeHeal(judgeFloodHeal, s)
}

func (m *floodMeter) Close() error {
	m.probes.close()
	return m.linkMeter.Close()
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

// A receiver is the endpoint at which a link ends, with its network namespace.
type receiver struct {
	name string
	ns   *os.File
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

package net

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

// A rateMeter verifies a bandwidth limit by the target's own throughput. Since the target may not reach the limit, it
// also measures the dispersion of packet trains. A train is a series of packets that are sent back to back. They leave
// a queue at its rate, whatever else is in it (C. Dovrolis et al., IEEE/ACM Trans. Networking 12(6), 2004).
type rateMeter struct {
	linkMeter
	limitBitsPerSec float64 // requested rate limit, in bits per second
	baselineRate    float64 // bandwidth of the slowest link at the baseline, in bits per second
	received        *throughputCounter
	verified        bool // whether the latest measurement verified the limit

	trainShape
	pacers            []pacer        // select the ticks at which each link gets a periodic train
	sendPeriodicTrain func(link int) // sends the periodic packet train on a link; called from one goroutine
	trains            [][]packetTrain
	mu                sync.Mutex // guards trains
	sendMu            sync.Mutex // ensures that only one train is sent at a time
	trainBytes        []int64    // sent on each link; guarded by sendMu
	offered           []offeredLoad
}

// A packetTrain is a series of probes that were sent back to back on one link. firstSeq is the sequence number of its
// first probe.
type packetTrain struct {
	sentAt   time.Time
	firstSeq uint32
}

func newRateMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	m.controlLinks = nil
	m.sendsTrains = true
	m.impairmentOf = rateImpairment
	d = paramsAtPeakRate(d)
	r := &rateMeter{
		linkMeter: m, limitBitsPerSec: d.Float("limit_bits_per_s"),
		trains: make([][]packetTrain, len(m.links)), pacers: make([]pacer, len(m.links)),
		trainBytes: make([]int64, len(m.links)), offered: make([]offeredLoad, len(m.links)),
	}
	r.trainShape = b.trainShapeFor(r.limitBitsPerSec, queueBytesOf(d), m.packet)
	r.packet.Size = r.Size + ipUDPHeadersLen
	r.sendPeriodicTrain = func(i int) {
		if r.pacers[i].isDue(r.periodicTrainRate(i, d.Float("limit_bits_per_s")) / r.TrainsPerSecond) {
			r.sendTrain(i)
		}
	}
	if d.Has("trace") {
		return newRateTraceMeter(r, d)
	}
	return r, nil
}

// periodicTrainRate returns the trains per second on link i. A link whose delay varies needs many, and only the link
// emulator can limit such a link.
func (m *rateMeter) periodicTrainRate(i int, limit float64) float64 {
	if m.b.Idle {
		return m.TrainsPerSecond
	}

	now := time.Now()
	_, _, requests := m.longestStablePeriod(m.links[i], now, now)
	imp, _ := m.b.composeImpairments(m.links[i], requests, wire.Impairment{})
	if delayVaries(imp) {
		return m.denseRate(len(m.links))
	}
	return m.sparseRate(limit, len(m.links))
}

func (m *rateMeter) Close() error {
	if m.received != nil {
		m.received.receivers.close()
	}
	return m.linkMeter.Close()
}

func (m *rateMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if err := m.openProbes(); err != nil {
		return fault.Reading{}, err
	}
	m.received = newThroughputCounter(m.b, m.tcp.links, m.filter)

	m.sendTrains()
	m.sendTrains() // send twice, so that there is a baseline even if periodic trains are rare
	perSecond := m.TrainsPerSecond * float64(len(m.links))
	// Before the limit applies, packet trains of this size are a negligible load, so the baseline sends extra trains.
	m.probes.start(perSecond, func(n int) { m.sendPeriodicTrain(n % len(m.links)) })
	pause, lastPause := m.baselinePauses(ctx)
	for range 3 {
		if !fault.Sleep(ctx, pause) {
			return fault.Reading{}, ctx.Err()
		}
		m.sendTrains()
	}
	if !fault.Sleep(ctx, lastPause) {
		return fault.Reading{}, ctx.Err()
	}
	w := fault.Spans{{From: m.startTime, To: time.Now()}}
	n, hasLimitedLink := 0, false
	for i, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, m.startTime, time.Now())
		imp, _ := m.b.composeImpairments(l, asked, wire.Impairment{})
		m.impairments = append(m.impairments, linkImpairments{AtBaseline: imp, Others: imp, Combined: imp})
		got := m.newSamples().estimate(m.sampleLink(i, w))
		n += got.trains
		isLimited := imp.RateBitsPerSec > 0
		hasLimitedLink = hasLimitedLink || isLimited
		if got.trains > 0 && !isLimited && (m.baselineRate == 0 || got.bitsPerSec < m.baselineRate) {
			m.baselineRate = got.bitsPerSec
		}
	}
	if n == 0 && !hasLimitedLink {
		return fault.Reading{}, errors.New("no probe train arrived")
	}
	values := map[string]any{"bits_per_s": m.baselineRate, "n": n}
	m.tcp.recordBaseline(values)
	return fault.Reading{Values: values}, nil
}

// baselinePauses returns the time between the trains of the baseline, and the time for the last train to arrive.
func (m *rateMeter) baselinePauses(ctx context.Context) (between, last time.Duration) {
	const usual, emulatorLatency = baselineDuration / 4, 10 * time.Millisecond
	if !fault.IsOnRequest(ctx) {
		return usual, usual
	}

	now := time.Now()
	for _, l := range m.links {
		_, _, requests := m.longestStablePeriod(l, now, now)
		imp, _ := m.b.composeImpairments(l, requests, wire.Impairment{})
		if imp.RateBitsPerSec > 0 || delayVaries(imp) {
			return usual, usual + m.maxDelay()
		}
		if imp != (wire.Impairment{}) && !imp.Partition {
			last = max(last, imp.Delay+emulatorLatency)
		}
	}
	return 0, max(last, time.Millisecond)
}

// sendTrains sends one train of back-to-back probes on every link.
func (m *rateMeter) sendTrains() {
	for i := range m.links {
		m.sendTrain(i)
	}
}

func (m *rateMeter) sendTrain(i int) {
	m.sendMu.Lock()
	defer m.sendMu.Unlock()
	t := packetTrain{sentAt: time.Now()}
	t.firstSeq = m.probes.send(i, m.Size, m.Count)
	m.trainBytes[i] += int64(m.Count * m.frameBytes())
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.trains[i]) == maxProbes/m.Count+1 { // drop the oldest train
		m.trains[i] = m.trains[i][1:]
	}
	m.trains[i] = append(m.trains[i], t)
}

// trainsIn returns the packet trains of link i that were sent and received within one of the time ranges w. It does not
// matter how long they were queued.
func (m *rateMeter) trainsIn(i int, w fault.Spans) (out []arrivals) {
	m.mu.Lock()
	starts := slices.Clone(m.trains[i])
	m.mu.Unlock()
	m.probes.read()
	m.probes.mu.Lock()
	defer m.probes.mu.Unlock()
	for _, t := range starts {
		at := int(t.firstSeq) - int(m.probes.firstSeq[i])
		if at < 0 || at+m.Count > len(m.probes.sent[i]) {
			continue
		}
		train := arrivalsOf(m.probes.sent[i][at : at+m.Count])
		if w.Contain(t.sentAt, t.sentAt.Add(stats.Quantile(train.Delays, 1))) {
			out = append(out, train)
		}
	}
	return out
}

// newSamples returns samples that have no links yet.
func (m *rateMeter) newSamples() rateSamples {
	return rateSamples{Shape: m.trainShape, Limit: m.limitBitsPerSec, BaselineRate: m.baselineRate}
}

func (m *rateMeter) sampleLink(i int, w fault.Spans) linkTrains {
	return linkTrains{Link: m.links[i], linkImpairments: m.impairments[i], Trains: m.trainsIn(i, w)}
}

func (m *rateMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.limitBitsPerSec = d.Float("limit_bits_per_s")
	var sampling sync.WaitGroup
	if !m.verified {
		sampling.Go(func() { m.sendOpeningTrains(ctx, queueBytesOf(d)) })
	}
	linkDelay := m.maxDelay()
	sampling.Go(func() { m.countThroughput(ctx, linkDelay) })
	sampling.Go(func() { m.countOfferedLoad(ctx) })
	m.observe(ctx, d)
	sampling.Wait()

	s := m.newSamples()
	s.Duration = m.measuredSpans.Length()
	m.probes.mu.Lock()
	s.SentBytes = m.probes.sentBytes
	m.probes.mu.Unlock()
	for i, link := range m.links {
		l := m.sampleLink(i, m.measuredSpans)
		l.Received, l.Offered = m.received.total(link), m.offered[i]
		s.Links = append(s.Links, l)
	}
	s.TCP = m.tcp.summarize()

	reading, answer, err := fault.Judge(judgeRate, s, d)
	m.verified = answer.Yes
	return reading, answer, err
}

// sendOpeningTrains sends enough trains for a verdict, for which the periodic ones would take seconds.
func (m *rateMeter) sendOpeningTrains(ctx context.Context, queueBytes int) {
	// One stall of the host must not distort all trains, and the emulator cannot time fast trains on all links at once.
	pause := max(40*time.Millisecond/time.Duration(len(m.links)), trainDuration)
	if fullQueueSeconds := float64(8*queueBytes) / m.limitBitsPerSec; fullQueueSeconds > 1 {
		// The target soon fills this queue, and later trains would arrive after the fault.
		pause = trainDuration / time.Duration(len(m.links))
	}

	for i := 0; i < (minTrains+1)*len(m.links) && fault.Sleep(ctx, pause); i++ {
		m.sendTrain(i % len(m.links))
	}
}

// countThroughput counts the target's traffic until shortly before the deadline of ctx, at which the limit may end.
func (m *rateMeter) countThroughput(ctx context.Context, linkDelay time.Duration) {
	const snapshotTime = 50 * time.Millisecond

	since := m.received.since
	if since.IsZero() || !m.impairmentsUnchanged(since, time.Now()) {
		m.received.reset()
		if !fault.Sleep(ctx, linkDelay) { // packets from before the limit are still in flight
			return
		}
		m.received.add(m.received.snapshot())
	}

	deadline, ok := ctx.Deadline()
	if !ok || !fault.Sleep(ctx, time.Until(deadline)-snapshotTime) {
		return
	}
	s := m.received.snapshot()
	isInTime := ctx.Err() == nil && s.to.Before(deadline)
	if isInTime && m.impairmentsUnchanged(m.received.since, s.to) {
		m.received.add(s)
	}
}

func (m *rateMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	rounds := minTrains
	for i, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, from, from)
		m.impairments[i].Combined, _ = m.b.composeImpairments(l, asked, wire.Impairment{})
		if jitterReorders(m.impairments[i].Combined) {
			rounds = 4 * minTrains
		}
	}
	for range rounds {
		m.sendTrains()
		fault.Sleep(ctx, 30*time.Millisecond)
	}
	fault.Sleep(ctx, m.maxDelay())
	to := time.Now()

	s := m.newSamples()
	for i, l := range m.links {
		start, end, asked := m.longestStablePeriod(l, from, to) // other faults may have begun or ended meanwhile
		m.impairments[i].Combined, _ = m.b.composeImpairments(l, asked, wire.Impairment{})
		trains := m.sampleLink(i, fault.Spans{{From: start, To: end}})
		trains.CutShort = !end.Equal(to)
		s.Links = append(s.Links, trains)
	}
	return fault.JudgeHeal(judgeRateHeal, s)
}

// Again resets the meter for the next fault on the same links.
func (m *rateMeter) Again() {
	m.reset()
	m.verified = false
}

// Raised verifies that the rate limit was raised. It sends packet trains until every link is clearly faster than the
// old limit, or until ctx ends.
func (m *rateMeter) Raised(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	const pause = 100 * time.Millisecond
	from := time.Now()
	for {
		m.sendTrains()
		more := fault.Sleep(ctx, pause)

		s := m.newSamples()
		for i := range m.links {
			s.Links = append(s.Links, m.sampleLink(i, fault.Spans{{From: from, To: time.Now()}}))
		}
		if r, answer, err := fault.Judge(judgeRateRaise, s, d); answer.Yes || !more {
			return r, answer, err
		}
	}
}

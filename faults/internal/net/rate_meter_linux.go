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

// A rateMeter measures the bandwidth of a link by the dispersion of packet trains. A train is a series of packets that
// are sent back to back. They leave a queue at its rate, whatever else is in it (C. Dovrolis et al., IEEE/ACM Trans.
// Networking 12(6), 2004).
type rateMeter struct {
	linkMeter
	limitBitsPerSec float64 // requested rate limit, in bits per second
	baselineRate    float64 // bandwidth of the slowest link at the baseline, in bits per second
	trainShape
	sendPeriodicTrain func(link int) // sends the periodic packet train on a link; called from one goroutine
	trains            [][]packetTrain
	mu                sync.Mutex // guards trains
	sendMu            sync.Mutex // ensures that only one train is sent at a time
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
	m.impairmentOf = rateImpairment
	d = paramsAtPeakRate(d)
	r := &rateMeter{
		linkMeter: m, limitBitsPerSec: d.Float("limit_bits_per_s"),
		trains: make([][]packetTrain, len(m.links)),
	}
	r.trainShape = b.trainShapeFor(r.limitBitsPerSec, queueBytesOf(d), m.packet)
	r.packet.Size = r.Size + ipUDPHeadersLen
	r.sendPeriodicTrain = r.sendTrain
	if d.Has("trace") {
		return newRateTraceMeter(r, d)
	}
	return r, nil
}

func (m *rateMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if err := m.openProbes(); err != nil {
		return fault.Reading{}, err
	}
	m.sendTrains()
	m.sendTrains() // send twice, so that there is a baseline even if periodic trains are rare
	perSecond := m.TrainsPerSecond * float64(len(m.links))
	// Before the limit applies, packet trains of this size are a negligible load, so the baseline sends extra trains.
	m.probes.start(perSecond, func(n int) { m.sendPeriodicTrain(n % len(m.links)) })
	for range 3 {
		if !fault.Sleep(ctx, baselineDuration/4) {
			return fault.Reading{}, ctx.Err()
		}
		m.sendTrains()
	}
	if !fault.Sleep(ctx, baselineDuration/4) {
		return fault.Reading{}, ctx.Err()
	}
	w := fault.Spans{{From: m.startTime, To: time.Now()}}
	n := 0
	for i, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, m.startTime, time.Now())
		imp, _ := m.b.composeImpairments(l, asked, wire.Impairment{})
		m.impairments = append(m.impairments, linkImpairments{AtBaseline: imp, Others: imp, Combined: imp})
		got := m.newSamples().estimate(m.sampleLink(i, w))
		n += got.trains
		if got.trains > 0 && (m.baselineRate == 0 || got.bitsPerSec < m.baselineRate) {
			m.baselineRate = got.bitsPerSec
		}
	}
	if n == 0 {
		return fault.Reading{}, errors.New("no probe train arrived")
	}
	values := map[string]any{"bits_per_s": m.baselineRate, "n": n}
	m.tcp.recordBaseline(values)
	return fault.Reading{Values: values}, nil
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
	var early sync.WaitGroup
	fullQueueSeconds := float64(8*queueBytesOf(d)) / m.limitBitsPerSec
	if len(m.measuredSpans) == 0 && (m.TrainsPerSecond < minTrainRate || fullQueueSeconds > 1) {
		// Send some packet trains at once. On such a slow link, the system under test soon fills the queue, and later
		// trains are dropped or arrive after the fault.
		early.Go(func() {
			for i := 0; i <= minTrains && fault.Sleep(ctx, trainDuration); i++ {
				m.sendTrains()
			}
		})
	}
	m.observe(ctx, d)
	early.Wait()

	s := m.newSamples()
	s.Duration = m.measuredSpans.Length()
	m.probes.mu.Lock()
	s.SentBytes = m.probes.sentBytes
	m.probes.mu.Unlock()
	for i := range m.links {
		s.Links = append(s.Links, m.sampleLink(i, m.measuredSpans))
	}
	s.TCP = m.tcp.summarize()
	return fault.Judge(judgeRate, s, d)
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
func (m *rateMeter) Again() { m.reset() }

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

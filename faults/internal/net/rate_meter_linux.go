package net

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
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

// A trainShape describes the packet trains (series of back-to-back probes) that measure one bandwidth.
type trainShape struct {
	size, count     int     // payload bytes per packet, and packets per train
	trainsPerSecond float64 // trains per second on each link
}

// A packetTrain is a series of probes that were sent back to back on one link. firstSeq is the sequence number of its
// first probe.
type packetTrain struct {
	sentAt   time.Time
	firstSeq uint32
}

// The parameters of packet trains, which are series of back-to-back probes. A train lasts long enough to be timed to
// within 1 %, if the queue can hold it. Trains use at most 5 % of a link's rate, or 10 % on a slow link.
const (
	trainDuration        = 5 * time.Millisecond
	minTrainPackets      = 4 // smallest number of packets in a train
	maxTrainBytes        = 1 << 20
	maxTrainLoad         = 0.05
	minTrainRate         = 2.0 // packet trains per second, unless they would exceed maxTrainLoadSlowLink
	maxTrainLoadSlowLink = 0.1
	rateTolerance        = 0.05
	minTrains            = 3                      // smallest number of packet trains that allows a conclusion
	maxRateError         = 0.35                   // a measurement with a larger relative error is inconclusive
	trainTimingError     = 100 * time.Microsecond // timing error of a train's first or last packet
)

// trainShapeFor returns the shape of the packet trains for a link with a rate of limit bits per second and a queue of
// queue bytes. Each packet has between minSize and maxSize bytes of payload.
func trainShapeFor(limit float64, queue, minSize, maxSize int) trainShape {
	bytes := limit * trainDuration.Seconds() / 8
	s := trainShape{size: min(maxSize, max(int(bytes/8)-frameHeadersLen, minSize))} // aim for eight packets per train
	frame := s.size + frameHeadersLen
	maxBytes := maxTrainBytes
	if queue > 0 {
		maxBytes = min(maxBytes, queue*2/3)
	}
	s.count = max(min(int(bytes)/frame+1, maxBytes/frame), minTrainPackets)
	bits := float64(s.count * frame * 8)
	s.trainsPerSecond = min(max(limit*maxTrainLoad/bits, min(minTrainRate, limit*maxTrainLoadSlowLink/bits)), 20)
	return s
}

// queueBytesOf returns the queue size of a rate limit in bytes, or 0 if d does not specify one.
func queueBytesOf(d fault.Dose) int {
	if t := d.Duration("queue_time"); t > 0 {
		return int(d.Float("limit_bits_per_s") * t.Seconds() / 8)
	}
	return int(d.Float("queue_bytes"))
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
	r.packet.Size = r.size + ipUDPHeadersLen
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
	perSecond := m.trainsPerSecond * float64(len(m.links))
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
		m.impairments = append(m.impairments, linkImpairments{atBaseline: imp, others: imp, combined: imp})
		got := m.estimateRate(i, w)
		n += got.n
		if got.n > 0 && (m.baselineRate == 0 || got.bitsPerSec < m.baselineRate) {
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
	t.firstSeq = m.probes.send(i, m.size, m.count)
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.trains[i]) == maxProbes/m.count+1 { // drop the oldest train
		m.trains[i] = m.trains[i][1:]
	}
	m.trains[i] = append(m.trains[i], t)
}

// trainsIn returns the packet trains of link i that were sent and received within one of the time ranges w. It does not
// matter how long they were queued.
func (m *rateMeter) trainsIn(i int, w fault.Spans) (out [][]probeRecord) {
	m.mu.Lock()
	starts := slices.Clone(m.trains[i])
	m.mu.Unlock()
	m.probes.read()
	m.probes.mu.Lock()
	defer m.probes.mu.Unlock()
	for _, t := range starts {
		at := int(t.firstSeq) - int(m.probes.firstSeq[i])
		if at < 0 || at+m.count > len(m.probes.sent[i]) {
			continue
		}
		run := m.probes.sent[i][at : at+m.count]
		if w.Contain(t.sentAt, t.sentAt.Add(stats.Quantile(probeDelays(run), 1))) {
			out = append(out, slices.Clone(run))
		}
	}
	return out
}

// trainRates returns the rate in bits per second that each packet train of link i measured within the time ranges w.
func (m *rateMeter) trainRates(i int, w fault.Spans) (out []float64) {
	for _, run := range m.trainsIn(i, w) {
		if r, ok := arrivalRate(run, m.size+frameHeadersLen); ok {
			out = append(out, r)
		}
	}
	return out
}

// A rateEstimate is the measured bandwidth of a link.
type rateEstimate struct {
	bitsPerSec, stdDev float64 // the rate and its standard deviation, in bits per second
	relError           float64 // relative error that bitsPerSec may have
	n                  int     // number of packet trains that could be used
}

// estimateRate returns the bandwidth of link i, from its packet trains within the time ranges w. If packets are
// reordered, the dispersion of a train is meaningless. In that case estimateRate fits a line to each train's arrival
// times, and uses the mean slope.
func (m *rateMeter) estimateRate(i int, w fault.Spans) rateEstimate {
	imp := m.impairments[i].combined
	// Duplicates also use up the limited rate, and so do packets that are corrupted after the queue.
	overheadFactor := (1 + imp.Duplicate) / max(1-imp.Corrupt, 0.01)
	if !jitterReorders(imp) && imp.Reorder == 0 {
		got := m.trainRates(i, w)
		return rateEstimate{
			overheadFactor * stats.Quantile(got, 0.5), overheadFactor * robustStdDev(got),
			m.relativeTolerance(got), len(got),
		}
	}
	var slopes []float64
	for _, run := range m.trainsIn(i, w) {
		if s, ok := fitPacketGap(run); ok {
			slopes = append(slopes, s)
		}
	}
	if len(slopes) < minTrains {
		return rateEstimate{}
	}
	var mean, sum float64
	n := float64(len(slopes))
	for _, s := range slopes {
		mean += s / n
	}
	for _, s := range slopes {
		sum += (s - mean) * (s - mean)
	}
	off := 4 * math.Sqrt(sum/(n-1)/n)
	bits := overheadFactor * float64((m.size+frameHeadersLen)*8) * 1e9
	mean = max(mean, off/4, 1) // keep the divisor positive: an unlimited link has a slope of about 0
	return rateEstimate{bits / mean, bits / mean * math.Sqrt(sum/(n-1)) / mean, rateTolerance + off/mean, len(slopes)}
}

// fitPacketGap returns the time between consecutive packets of a train in nanoseconds, by a least-squares fit. Like
// arrivalRate, it assumes that lost packets never entered the queue.
func fitPacketGap(run []probeRecord) (ns float64, ok bool) {
	var xs, ys []float64
	for _, p := range run {
		if !p.lost() {
			xs = append(xs, float64(len(xs)))
			ys = append(ys, float64(p.delay()))
		}
	}
	if len(xs) < 3 || len(xs)*2 < len(run) {
		return 0, false
	}
	var x, y, xy, xx float64
	for i := range xs {
		x, y = x+xs[i]/float64(len(xs)), y+ys[i]/float64(len(xs))
	}
	for i := range xs {
		xy += (xs[i] - x) * (ys[i] - y)
		xx += (xs[i] - x) * (xs[i] - x)
	}
	return xy / xx, true
}

// arrivalRate returns the rate at which the packets of a train arrived; frame is their size in bytes. It ignores lost
// packets: a full queue drops them on entry, and the other packets still leave at the link's rate.
func arrivalRate(run []probeRecord, frame int) (bitsPerSec float64, ok bool) {
	var arrived int
	var first, last time.Duration
	for _, p := range run {
		if p.lost() {
			continue
		}
		arrived++
		if first == 0 || p.arrivedWall < first {
			first = p.arrivedWall
		}
		last = max(last, p.arrivedWall)
	}
	if arrived < 3 || arrived*2 < len(run) {
		return 0, false
	}
	const minSpread = time.Microsecond // the kernel may deliver all packets of a train at the same instant
	return float64((arrived-1)*frame*8) / max(last-first, minSpread).Seconds(), true
}

// robustStdDev estimates the standard deviation from the interquartile range, assuming a normal distribution. Outliers,
// such as packet trains that a busy host has interrupted, therefore do not affect it.
func robustStdDev(xs []float64) float64 {
	if len(xs) < 4 {
		return 0
	}
	xs = slices.Sorted(slices.Values(xs))
	return (fault.NearestRankQuantile(xs, 0.75) - fault.NearestRankQuantile(xs, 0.25)) / 1.349
}

// relativeTolerance returns the relative error that the median of the measured rates got may have. It allows for their
// scatter, and for the timing error of a short packet train.
func (m *rateMeter) relativeTolerance(got []float64) float64 {
	trainSeconds := float64((m.count-1)*(m.size+frameHeadersLen)*8) / m.limitBitsPerSec
	scatter := 4 * 1.25 * robustStdDev(got) / math.Sqrt(float64(max(len(got), 1))) / m.limitBitsPerSec
	return min(rateTolerance+max(scatter, trainTimingError.Seconds()/trainSeconds), 2*rateTolerance)
}

func (m *rateMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.limitBitsPerSec = d.Float("limit_bits_per_s")
	var early sync.WaitGroup
	fullQueueSeconds := float64(8*queueBytesOf(d)) / m.limitBitsPerSec
	if len(m.measuredSpans) == 0 && (m.trainsPerSecond < minTrainRate || fullQueueSeconds > 1) {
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
	m.probes.mu.Lock()
	bytes := m.probes.sentBytes
	m.probes.mu.Unlock()
	var bad []string
	findings := &fault.Findings{}
	var all, sds []float64
	masked := 0
	n := 0
	if m.baselineRate < m.limitBitsPerSec*(1+2*rateTolerance) {
		findings.Unknown(run.CauseLimitNotReached, "the baseline bandwidth of %s is not clearly above the limit",
			fault.FormatBitRate(m.baselineRate))
	}
	for i, l := range m.links {
		if m.impairments[i].partitionedByOthers() {
			masked++
			continue
		}
		got := m.estimateRate(i, m.measuredSpans)
		n += got.n
		all = append(all, got.bitsPerSec)
		sds = append(sds, got.stdDev)
		switch other := m.impairments[i].others.RateBitsPerSec; {
		case other > 0 && float64(other) <= m.limitBitsPerSec:
			findings.Unknown(run.CauseOtherFault, "%s: another limit of %s masks this one",
				l, fault.FormatBitRate(float64(other)))
		case got.n < minTrains:
			findings.TooFewSamples(max(m.timeForTrains(queueBytesOf(d)), 2*m.measuredSpans.Length()),
				"%s: only %d probe trains arrived in %s", l, got.n,
				fault.FormatDuration(max(m.measuredSpans.Length(), 0)))
		case got.relError > maxRateError:
			findings.TooFewSamples(fault.EstimateSamplingTime(m.measuredSpans.Length(), 1,
				math.Pow(got.relError/maxRateError, 2)),
				"%s: packets are reordered, and %d probe trains are too few to measure the rate within %.0f%%",
				l, got.n, 100*maxRateError)
		case got.bitsPerSec > m.limitBitsPerSec*(1+got.relError) || got.bitsPerSec < m.limitBitsPerSec*(1-got.relError):
			bad = append(bad, fmt.Sprintf("%s: %s (p50, n=%d), tolerance %.2g%%", l,
				fault.FormatBitRate(got.bitsPerSec), got.n,
				100*got.relError))
		}
	}
	values := map[string]any{"bits_per_s": stats.Quantile(all, 0.5), "sd_bits_per_s": stats.Quantile(sds,
		0.5), "n": n, "packets": m.count, "probe_bytes": bytes}
	why := fmt.Sprintf("bandwidth %s (requested %s); %d probe trains of %d packets, sd %s, %d bytes sent%s",
		fault.FormatBitRate(stats.Quantile(all, 0.5)), fault.FormatBitRate(m.limitBitsPerSec), n, m.count,
		fault.FormatBitRate(stats.Quantile(sds, 0.5)),
		bytes, m.tcp.summarize(values))
	return judgeWithFindings(values, why, bad, m.noteIfAllMasked(findings, masked))
}

// timeForTrains returns how long it takes until enough packet trains have passed a full queue of queue bytes.
func (m *rateMeter) timeForTrains(queue int) time.Duration {
	return time.Duration(((minTrains+1)/m.trainsPerSecond + float64(8*queue)/m.limitBitsPerSec) * float64(time.Second))
}

func (m *rateMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	rounds := minTrains
	for i, l := range m.links {
		_, _, asked := m.longestStablePeriod(l, from, from)
		m.impairments[i].combined, _ = m.b.composeImpairments(l, asked, wire.Impairment{})
		if jitterReorders(m.impairments[i].combined) {
			rounds = 4 * minTrains
		}
	}
	for range rounds {
		m.sendTrains()
		fault.Sleep(ctx, 30*time.Millisecond)
	}
	fault.Sleep(ctx, m.maxDelay())
	to := time.Now()
	n := 0
	var all []float64
	for i, l := range m.links {
		start, end, asked := m.longestStablePeriod(l, from, to) // other faults may have begun or ended meanwhile
		m.impairments[i].combined, _ = m.b.composeImpairments(l, asked, wire.Impairment{})
		got := m.estimateRate(i, fault.Spans{{From: start, To: end}})
		n += got.n
		all = append(all, got.bitsPerSec)
		need := min(2*m.limitBitsPerSec, (m.baselineRate+m.limitBitsPerSec)/2)
		if other := m.impairments[i].combined; (got.n == 0 && !end.Equal(to)) || other.Partition ||
			(other.RateBitsPerSec > 0 && float64(other.RateBitsPerSec) < need) {
			return fault.AnswerUnknown(run.CauseOtherFault, map[string]any{"n": got.n},
				"%s: other faults mask its bandwidth", l)
		}
		if got.bitsPerSec < need || got.n == 0 {
			return fault.AnswerNo(map[string]any{"bits_per_s": got.bitsPerSec, "n": got.n},
				"%s: bandwidth %s, expected at least %s (n=%d)", l, fault.FormatBitRate(got.bitsPerSec),
				fault.FormatBitRate(need), got.n)
		}
	}
	return fault.AnswerYes(map[string]any{"bits_per_s": stats.Quantile(all, 0.5), "n": n},
		"bandwidth %s (the limit was %s, n=%d)", fault.FormatBitRate(stats.Quantile(all, 0.5)),
		fault.FormatBitRate(m.limitBitsPerSec), n)
}

// Again resets the meter for the next fault on the same links.
func (m *rateMeter) Again() { m.reset() }

// Raised verifies that the rate limit was raised. It sends packet trains until every link is clearly faster than the
// old limit, or until ctx ends.
func (m *rateMeter) Raised(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	const pause = 100 * time.Millisecond
	from := time.Now()
	for {
		m.sendTrains()
		more := fault.Sleep(ctx, pause)
		n := 0
		minRate := 0.0
		slow := ""
		for i, l := range m.links {
			got := m.estimateRate(i, fault.Spans{{From: from, To: time.Now()}})
			n += got.n
			if i == 0 || got.bitsPerSec < minRate {
				minRate = got.bitsPerSec
			}
			if got.n < minTrains || got.bitsPerSec <= m.limitBitsPerSec*(1+2*rateTolerance) {
				slow = fmt.Sprintf("%s: bandwidth %s over %d probe trains (old limit %s)", l,
					fault.FormatBitRate(got.bitsPerSec),
					got.n, fault.FormatBitRate(m.limitBitsPerSec))
			}
		}
		r := fault.Reading{Values: map[string]any{"bits_per_s": minRate, "n": n}}
		switch {
		case slow == "":
			return fault.AnswerYes(r.Values, "bandwidth %s over %d probe trains (old limit %s)",
				fault.FormatBitRate(minRate), n,
				fault.FormatBitRate(m.limitBitsPerSec))
		case !more:
			return r, fault.Answer{Why: slow}, nil
		}
	}
}

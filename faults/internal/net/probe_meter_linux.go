package net

import (
	"context"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

// Probes per second on one link. The higher rates are for a cluster without load.
const (
	probeRate, idleProbeRate           = 200, 1000
	burstProbeRate, idleBurstProbeRate = 500, 16_000
)

// corruptProbeSize is a payload size at which nearly all bits of a frame belong to the UDP datagram.
const corruptProbeSize = 512

// A probeMeter measures a fault on packets with probes, which trust nothing that its enforcer reports. It serves
// calibrations and tests, in which no other fault begins or ends during a measurement.
type probeMeter struct {
	linkMeter
	effect    packetEffect
	requested wire.Impairment
	shape     trainShape // the probes that are sent back to back

	probers   []*prober
	streams   []probeStream
	hostDelay time.Duration // the median delay at the baseline
	since     time.Time     // earlier probes do not count
	wakeups   []time.Duration
}

// A probeStream is one kind of packet on one link.
type probeStream struct {
	prober     *prober
	index      int // of the link in the prober
	packet     wire.Packet
	isSelected bool // whether the fault must affect it
}

func newProbeMeter(base linkMeter, effect packetEffect, impairmentOf impairmentFunc, d fault.Dose) (fault.Meter, error) {
	requested, err := withFilter(impairmentOf)(d)
	if err != nil {
		return nil, err
	}

	singles, bursts := float64(probeRate), float64(burstProbeRate/burstLen)
	if base.b.Idle {
		singles, bursts = idleProbeRate, idleBurstProbeRate/burstLen
	}
	shape := trainShape{Size: probeSize, Count: burstLen, TrainsPerSecond: bursts}
	switch effect {
	case effectLimited:
		shape = base.b.trainShapeFor(float64(requested.RateBitsPerSec), queueBytesOf(d))
	case effectDelayed, effectDropped:
		shape = trainShape{Size: max(probeSize, base.filter.Above+1-ipUDPHeadersLen), Count: 1, TrainsPerSecond: singles}
	case effectCorrupted:
		shape.Size = corruptProbeSize
	}
	return &probeMeter{linkMeter: base, effect: effect, requested: requested, shape: shape}, nil
}

// Baseline starts the probes: those that the fault must affect, and those that differ in direction or in one condition
// of its filter.
func (m *probeMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	from := time.Now()
	for _, packet := range probePacketsFor(m.filter, m.shape.Size+ipUDPHeadersLen) {
		if err := m.startStreams(packet); err != nil {
			return fault.Reading{}, err
		}
	}
	clock.Sleep(ctx, baselineDuration)

	m.hostDelay = stats.Quantile(m.sample(from).Streams[0].addedDelays(), 0.5)
	if m.requested.LossFirst > 0 { // these losses may be over before Measure begins
		m.since = time.Now()
	}
	return fault.Reading{Values: map[string]any{"p50_ns": int64(m.hostDelay)}}, ctx.Err()
}

func (m *probeMeter) startStreams(packet wire.Packet) error {
	links := withReverseLinks(m.links)
	p, err := newProber(m.b, links, flowFor(packet))
	if err != nil {
		return err
	}
	m.probers = append(m.probers, p)
	if m.effect == effectLimited {
		if err := p.markTrains(); err != nil {
			return err
		}
	}

	for i := range links {
		m.streams = append(m.streams, probeStream{p, i, packet, i < len(m.links) && m.filter.Matches(packet)})
	}
	if m.b.Idle && m.shape.Count == burstLen { // a share needs all the samples that it can get
		p.maxCatchUpTicks, p.maxKeptProbes = 32, 1<<19
	}
	p.start(m.shape.TrainsPerSecond, func(int) {
		for i := range links {
			p.send(i, packet.Size-ipUDPHeadersLen, m.shape.Count)
		}
	})
	return nil
}

func (m *probeMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.since.IsZero() {
		m.since = time.Now()
	}
	wakeups := fault.StartWakeupProbe(true) // at real-time priority, which the link emulator also has
	<-ctx.Done()
	m.wakeups = append(m.wakeups, wakeups.Stop()...)

	return fault.Judge(judgeProbes, m.sample(m.since), d)
}

func (m *probeMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	threeTrains := time.Duration(minProbes / m.shape.TrainsPerSecond * float64(time.Second))
	clock.Sleep(ctx, max(healCheckDuration, threeTrains)+arrivalTimeout+m.b.linkDelay(m.links[0]))
	return fault.JudgeHeal(judgeProbesHeal, m.sample(from))
}

// sample returns the probes that were sent since from, and have had the time to arrive.
func (m *probeMeter) sample(from time.Time) probeSamples {
	s := probeSamples{Effect: m.effect, Requested: m.requested, WakeupLatencies: m.wakeups}
	for _, stream := range m.streams {
		link := stream.prober.links[stream.index]
		sparesProbes := func(imp wire.Impairment) bool { return !imp.Match.Matches(stream.packet) }
		others := slices.DeleteFunc(m.b.impairmentsAt(link, time.Now()), sparesProbes)
		probes := stream.prober.completedIn(stream.index, fault.Spans{{From: from, To: time.Now()}},
			arrivalTimeout+m.b.linkDelay(link))

		sample := streamSample{
			Link:       link,
			IsSelected: stream.isSelected,
			Others:     wire.Compose(withoutOne(others, m.requested)...),
			Affected:   m.effect.count(probes),
			Delays:     subtractDelay(probeDelays(probes), m.hostDelay),
		}
		for train := range slices.Chunk(probes, m.shape.Count) {
			if rate, ok := arrivalRate(arrivalsOf(train), m.shape.frameBytes()); ok {
				sample.Rates = append(sample.Rates, rate)
			}
		}
		if sender, ok := stream.prober.sockets[link.From].(craftedSocket); ok {
			sample.TooBigReplies = sender.FragmentationNeeded.Load()
		}
		s.Streams = append(s.Streams, sample)
	}
	return s
}

func (m *probeMeter) Close() error {
	for _, p := range m.probers {
		p.close()
	}
	return nil
}

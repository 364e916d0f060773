package net

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/bpf"
	"brownout/internal/wire"
)

const (
	traceStepTolerance = 100 * time.Millisecond // how late a step of a bandwidth trace may begin
	maxTCPWatchedLinks = 8                      // reading a sender's connections walks the host's whole table
)

// packetMeter returns the constructor of the meters for a fault on packets. A run reads the enforcer, and a
// calibration checks that enforcer with probes.
func packetMeter(effect packetEffect, impairmentOf impairmentFunc) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		m, err := newLinkMeter(b, site, d)
		if err != nil {
			return nil, err
		}
		if m.filter.Above >= b.linkMTU() {
			return nil, fault.ErrorWithRemedy("lower size", "no packet is above %dB, since network.mtu is %d",
				m.filter.Above, b.linkMTU())
		}

		trace, _ := plan.ParseRates(d.String("trace")) // nil for any other fault
		if !b.Played && trace == nil {
			return newProbeMeter(m, effect, impairmentOf, d)
		}
		return &enforcerMeter{linkMeter: m, effect: effect, impairmentOf: withFilter(impairmentOf), trace: trace}, nil
	}
}

// An enforcerMeter verifies a fault on packets where it is enforced. It reads the settings of the switch, netem and the
// link emulator back, together with what they did to the store's packets.
type enforcerMeter struct {
	linkMeter
	effect       packetEffect
	impairmentOf impairmentFunc
	trace        plan.RateTrace
	owner        fault.Owner

	firedAt         time.Time
	atInjection     map[fault.Link]bpf.Counters // of the fault's links and their reverse directions
	matchedBefore   uint64
	evidence        []linkEvidence
	wereLinksUsed   bool
	hadForeignConns bool // at the baseline

	othersAtInjection    map[fault.Link]bpf.Counters // of a sample of the links that a partition spares
	checksumErrorsBefore *int
}

func (*enforcerMeter) ReadsEnforcer() {}

func (m *enforcerMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.owner = fault.OwnerOf(ctx)
	if m.effect != effectDropped { // the link emulator is slower to read than the kernel; Undone checks all links
		m.links = sampleLinks(m.links)
	}
	for _, l := range m.links {
		m.evidence = append(m.evidence, linkEvidence{Link: l})
	}

	if m.effect == effectCorrupted {
		m.checksumErrorsBefore = m.b.countChecksumErrors(m.allFaultLinks)
	}

	m.Fires()
	reading := m.watchConns(m.links[:min(len(m.links), maxTCPWatchedLinks)])
	m.hadForeignConns = m.effect == effectDropped && slices.ContainsFunc(m.tcp.linkConns(), func(c linkConn) bool {
		return c.link.To != cluster.ClientName && isTargetConn(c)
	})
	return reading, nil
}

// Fires restarts the counts of the switch.
func (m *enforcerMeter) Fires() {
	m.firedAt = time.Now()
	m.matchedBefore = m.matchedPackets()
	m.atInjection = map[fault.Link]bpf.Counters{}
	for _, l := range m.allFaultLinks {
		m.atInjection[l] = m.b.counters(l)
		m.atInjection[reverse(l)] = m.b.counters(reverse(l))
	}

	if m.effect == effectDropped {
		m.othersAtInjection = map[fault.Link]bpf.Counters{}
		for _, l := range sampleLinks(m.b.allLinks()) {
			if !slices.Contains(m.allFaultLinks, l) {
				m.othersAtInjection[l] = m.b.counters(l)
			}
		}
	}
}

func (m *enforcerMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	requested, err := m.impairmentOf(paramsAtPeakRate(d))
	if err == nil {
		err = m.collect(ctx, requested)
	}
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	hasResetConns := requested.Reject && m.hadForeignConns
	m.wereLinksUsed = m.wereLinksUsed || hasResetConns || m.hasForeignTraffic() || m.hasPushedToClients()
	s := packetEvidence{
		Effect:       m.effect,
		Requested:    requested,
		FollowsTrace: m.trace != nil,
		Links:        m.evidence,
		TotalLinks:   len(m.allFaultLinks),
		Stray:        m.findStrayFault(ctx),
		TCP:          m.tcp.summarize(),

		OtherLinks:     m.countOtherLinks(),
		ChecksumErrors: m.newChecksumErrors(),
	}
	if m.filter != (wire.Filter{}) {
		s.Target = m.b.sampleTarget(m.allFaultLinks, m.filter, int64(m.matchedPackets()-m.matchedBefore))
	}

	reading, answer, err := fault.Judge(judgePackets, s, d)
	reading.Values[run.LinksUsedKey] = m.wereLinksUsed
	return reading, answer, err
}

// collect reads the links now and when ctx ends. In between, it follows a limit's load and a trace's steps.
func (m *enforcerMeter) collect(ctx context.Context, requested wire.Impairment) error {
	for i := range m.evidence {
		m.evidence[i].lastCounters = nil // the fault may have been off since the previous call
	}

	err := m.readLinks(ctx, requested)
	for m.effect == effectLimited && err == nil && clock.Sleep(ctx, usageInterval) {
		if needsTallies := m.trace != nil || m.filter != (wire.Filter{}); needsTallies {
			err = m.readLinks(ctx, requested)
			continue
		}
		for i := range m.evidence {
			m.countLoad(&m.evidence[i])
		}
	}
	if err != nil {
		return err
	}

	<-ctx.Done()
	return m.readLinks(ctx, requested)
}

func (m *enforcerMeter) readLinks(ctx context.Context, requested wire.Impairment) error {
	for i := range m.evidence {
		e := &m.evidence[i]
		state, err := m.b.readLink(ctx, e.Link, m.filter, m.owner)
		if err != nil {
			return err
		}

		e.Mismatch = cmp.Or(e.Mismatch, state.mismatch)
		if !m.isAsRequested(state.own, requested) {
			continue // a heal may have overtaken this reading, so Undone decides whether the fault ended early
		}
		e.WasRequested = true
		if state.isCutByOthers && m.effect != effectDropped {
			continue
		}

		e.addTally(linkTally{state.enforced, state.others, time.Now()})
		e.addCounts(switchCounts{
			Seen:    int(state.counters.Seen - m.atInjection[e.Link].Seen),
			Dropped: int(state.counters.Dropped - m.atInjection[e.Link].Dropped),
		})
		m.countLoad(e)
	}
	return nil
}

// countLoad updates the load that was offered to a link. Only the link emulator counts the bytes of a filter.
func (m *enforcerMeter) countLoad(e *linkEvidence) {
	bytes := int64(m.b.counters(e.Link).Bytes - m.atInjection[e.Link].Bytes)
	if m.filter != (wire.Filter{}) && e.isEmulated() {
		bytes = e.tallyBytes
	}
	e.setOffered(wire.Transfer{Bytes: bytes, Time: time.Since(m.firedAt)})
}

// isAsRequested reports whether own is the requested impairment, or the step of the trace that is due.
func (m *enforcerMeter) isAsRequested(own, requested wire.Impairment) bool {
	elapsed := time.Since(m.firedAt)
	for at := max(elapsed-traceStepTolerance, 0); m.trace != nil && at <= elapsed; {
		var step plan.RateStep
		step, at = m.trace.At(at)
		requested.RateBitsPerSec = max(step.BitsPerSec, 1)
		if own == requested {
			break
		}
	}
	return own == requested
}

// findStrayFault describes a link that has an impairment that no fault asked for, or returns "". It checks the
// reverse directions, and all links for a partition, where a single one can decide which side has a majority.
func (m *enforcerMeter) findStrayFault(ctx context.Context) string {
	others := withReverseLinks(sampleLinks(m.links))
	if m.effect == effectDropped {
		others = sampleLinks(m.b.allLinks())
	}

	for _, l := range others {
		if slices.Contains(m.allFaultLinks, l) {
			continue
		}
		state, err := m.b.readLink(ctx, l, m.filter, m.owner)
		hasOwnFault := m.owner != nil && state.own != wire.Impairment{}
		if err == nil && (state.mismatch != "" || hasOwnFault) {
			return fmt.Sprintf("%s should be unaffected, but %s", l, cmp.Or(state.mismatch, "it has this fault"))
		}
	}
	return ""
}

// countOtherLinks adds up the packets since the injection on the links that no partition has cut.
func (m *enforcerMeter) countOtherLinks() (sum switchCounts) {
	isPartition := func(imp wire.Impairment) bool { return imp.Partition }
	for l, before := range m.othersAtInjection {
		if slices.ContainsFunc(m.b.linkFaults.Timeline(l).Since(m.firedAt), isPartition) {
			continue
		}
		now := m.b.counters(l)
		sum.Seen += int(now.Seen - before.Seen)
		sum.Dropped += int(now.Dropped - before.Dropped)
	}
	return sum
}

// newChecksumErrors returns the receivers' checksum errors since the baseline, or nil if they are unknown.
func (m *enforcerMeter) newChecksumErrors() *int {
	if m.checksumErrorsBefore == nil {
		return nil
	}

	now := m.b.countChecksumErrors(m.allFaultLinks)
	if now == nil || *now < *m.checksumErrorsBefore {
		return nil
	}
	return new(*now - *m.checksumErrorsBefore)
}

func (m *enforcerMeter) matchedPackets() (packets uint64) {
	for _, l := range m.allFaultLinks {
		if from, to, err := m.b.switchPorts(l); err == nil {
			packets += m.b.Cluster.Switch().Matched(from, to, m.filter)
		}
	}
	return packets
}

// hasForeignTraffic reports whether a program other than brownout has sent on the links since the injection. Either
// direction counts, since acknowledgments take the other. What a node sends to the client may be a reply to brownout.
func (m *enforcerMeter) hasForeignTraffic() bool {
	for l, before := range m.atInjection {
		if l.To != cluster.ClientName && m.b.counters(l).Foreign > before.Foreign {
			return true
		}
	}
	return false
}

// hasPushedToClients reports whether a node has sent to a silent client since the injection, such as a subscriber.
func (m *enforcerMeter) hasPushedToClients() bool {
	const maxKernelTick = 10 * time.Millisecond

	links := slices.DeleteFunc(slices.Clone(m.links), func(l fault.Link) bool { return !l.Touches(cluster.ClientName) })
	watcher := newTCPWatcher(m.b, withReverseLinks(links))
	defer watcher.close()

	elapsed := time.Since(m.firedAt)
	conns := watcher.linkConns()
	return slices.ContainsFunc(conns, func(c linkConn) bool {
		isItsClient := func(peer linkConn) bool { return peer.Local.Port() == c.Remote.Port() && isTargetConn(peer) }
		hasSent := c.link.To == cluster.ClientName && c.LastSent+maxKernelTick < elapsed
		return hasSent && slices.ContainsFunc(conns, isItsClient)
	})
}

// Undone also notices a fault whose provider has changed or removed it.
func (m *enforcerMeter) Undone(ctx context.Context, d fault.Dose) (why string) {
	requested, _ := m.impairmentOf(paramsAtPeakRate(d)) // d was injected, so it is valid
	for _, l := range m.links {
		m.b.viewRequests(l, m.owner, func(_ []wire.Impairment, own wire.Impairment) {
			if !m.isAsRequested(own, requested) {
				why = fmt.Sprintf("%s has %s", l, describeImpairment(own))
			}
		})
	}
	return cmp.Or(why, m.linkMeter.Undone(ctx, d))
}

func (m *enforcerMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.checkSetting(ctx, wire.Impairment{}, map[string]any{"n": len(m.links)}, "the fault is gone from its links")
}

// Raised reads the raised limit back.
func (m *enforcerMeter) Raised(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	raised, _ := m.impairmentOf(d) // d was injected, so it is valid
	limit := float64(raised.RateBitsPerSec)
	values := map[string]any{"bits_per_s": limit, "n": len(m.links), run.ReadBackKey: true}
	return m.checkSetting(ctx, raised, values, "the bandwidth limit is now "+fault.FormatBitRate(limit))
}

// checkSetting checks that each link enforces want for this fault, beside whatever other faults ask for.
func (m *enforcerMeter) checkSetting(
	ctx context.Context, want wire.Impairment, values map[string]any, summary string,
) (fault.Reading, fault.Answer, error) {
	for _, l := range m.links {
		state, err := m.b.readLink(ctx, l, m.filter, m.owner)
		switch {
		case err != nil:
			return fault.Reading{}, fault.Answer{}, err
		case state.mismatch != "":
			return fault.AnswerNo(nil, "%s: %s", l, state.mismatch)
		case state.own != want:
			return fault.AnswerNo(nil, "%s still has %s", l, describeImpairment(state.own))
		}
	}
	return fault.AnswerYes(values, "%s", summary)
}

package net

import (
	"context"
	"errors"
	"slices"
	"time"

	"brownout/cluster/network"
	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

const (
	baselineDuration  = 400 * time.Millisecond
	healCheckDuration = 200 * time.Millisecond

	maxFullyProbedLinks = 100 // covers all pairs of ten endpoints
	linksPerRevertCheck = 2   // each takes a few tenths of a millisecond
)

// A linkMeter is the common part of the meters that verify network faults.
type linkMeter struct {
	b      *Bench
	links  []fault.Link
	filter wire.Filter
	tcp    *tcpWatcher

	measuredSpans fault.Spans       // the time ranges in which the fault was measured
	impairments   []wire.Impairment // of each link, during those ranges

	allFaultLinks   []fault.Link // all links that the fault depends on, which Undone checks
	nextLinkToCheck int
}

func newLinkMeter(b *Bench, site fault.Site, d fault.Dose) (linkMeter, error) {
	if len(site.Links) == 0 {
		return linkMeter{}, errors.New("no links")
	}
	filter, err := packetFilterOf(d)
	return linkMeter{b: b, links: site.Links, allFaultLinks: site.Links, filter: filter}, err
}

// watchConns begins to watch the target's connections on links, and returns their statistics.
func (m *linkMeter) watchConns(links []fault.Link) fault.Reading {
	m.tcp = newTCPWatcher(m.b, links)
	m.tcp.filter = m.filter

	values := map[string]any{"n": len(links)}
	m.tcp.recordBaseline(values)
	return fault.Reading{Values: values}
}

func (m *linkMeter) Close() error {
	m.tcp.close()
	return nil
}

// observe waits until ctx ends, and adds that time to m.measuredSpans. It starts over if other faults have changed the
// links since the previous call.
func (m *linkMeter) observe(ctx context.Context) {
	from := time.Now()
	<-ctx.Done()
	to := fault.MeasurementEnd(ctx).Add(-inFlightMargin)
	if to.Before(from) && m.measuredSpans != nil {
		return // the links may be healed already
	}

	var impairments []wire.Impairment
	for _, l := range m.links {
		impairments = append(impairments, wire.Compose(m.b.impairmentsAt(l, from.Add(to.Sub(from)/2))...))
	}
	if !slices.Equal(impairments, m.impairments) {
		m.measuredSpans, m.impairments = nil, impairments
	}
	m.measuredSpans.Extend(from, to, fault.WatchInterval)
}

// impairmentsAt returns the impairments that a link had at some time, including its fault-free one.
func (b *Bench) impairmentsAt(l fault.Link, when time.Time) []wire.Impairment {
	requests := slices.Concat(b.linkFaults.Timeline(l).At(when), b.netemFaults.Timeline(l).At(when))
	return append(requests, b.faultFreeImpairment(l))
}

// linkDelay returns the p99.9 delay that the current impairments cause on a link.
func (b *Bench) linkDelay(l fault.Link) time.Duration {
	return delayDistribution(wire.Compose(b.impairmentsAt(l, time.Now())...))(0.999)
}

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

// Undone returns a reason if the links no longer pass through the virtual switch and its impairments, and "" otherwise.
func (m *linkMeter) Undone(ctx context.Context, _ fault.Dose) string {
	for range min(linksPerRevertCheck, len(m.allFaultLinks)) {
		l := m.allFaultLinks[m.nextLinkToCheck%len(m.allFaultLinks)]
		from, to, err := m.b.switchPorts(l)
		if err != nil {
			return ""
		}
		if why := network.Tampered(m.b.Cluster.Switch().Intact(ctx, from, to)); why != "" {
			return why // the next call checks the same link again
		}
		m.nextLinkToCheck++
	}
	return ""
}

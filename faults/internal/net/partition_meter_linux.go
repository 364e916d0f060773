package net

import (
	"context"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

// A partitionMeter checks that no packet passes a partitioned link, and that packets pass all other links. It therefore
// probes every pair of endpoints.
type partitionMeter struct{ linkMeter }

func newPartitionMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	m.controlLinks = slices.DeleteFunc(b.allLinks(), func(l fault.Link) bool { return slices.Contains(m.links, l) })
	m.impairmentOf = dropImpairment
	m.probesAllLinks = d.IsPartialPartition()
	return &partitionMeter{m}, nil
}

func (m *partitionMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	size := max(probeSize, m.filter.Above+1-ipUDPHeadersLen)
	return m.startProbing(ctx, ratePerLink(len(m.links)+len(m.controlLinks), minProbeRate, probeRate/2, totalProbeRate),
		1, size)
}

// partitionLeakTimeout is how long a probe on a partitioned link has to arrive. A short timeout is enough, because a
// probe that is not dropped arrives at once.
const partitionLeakTimeout = 5 * time.Millisecond

func (m *partitionMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.observe(ctx, d)
	s := partitionSamples{
		TotalLinks:  len(m.allFaultLinks),
		IsLinkGraph: m.probesAllLinks,
		Filter:      m.filter,
		Duration:    m.measuredSpans.Length(),
	}

	for i := range m.links {
		l := partitionLink{probedLink: m.probedLink(i)}
		l.Timeout = partitionLeakTimeout + m.delayDists.of(l.AtBaseline)(0.999)
		l.Arrived = countProbes(m.probes.completedIn(i, m.measuredSpans, l.Timeout), (*probeRecord).arrived)
		s.Links = append(s.Links, l)
	}

	for j := range m.controlLinks {
		i := len(m.links) + j
		l := partitionLink{probedLink: m.probedLink(i)}
		l.Timeout = max(arrivalTimeout/2, 2*stats.Quantile(l.BaselineDelays, 1))
		l.Arrived = countProbes(m.faultFreeProbes(i, l.Timeout), (*probeRecord).arrived)
		s.Controls = append(s.Controls, l)
	}

	s.TCP = m.tcp.summarize()

	reading, answer, err := fault.Judge(judgePartition, s, d)
	m.slowDown(answer, float64(s.Links[0].Arrived.N), enoughProbes)
	return reading, answer, err
}

func (m *partitionMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.checkDelayHealed(ctx, maxHealedDelay)
}

// Again resets the meter for the next fault on the same links.
func (m *partitionMeter) Again() { m.reset() }

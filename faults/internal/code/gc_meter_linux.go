package code

import (
	"context"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

// A gcMeter verifies lengthened GC pauses by the node's own collections.
type gcMeter struct{ *meter }

// NewMeter implements [fault.MeteredProvider].
func (p *gcProvider) NewMeter(site fault.Site, _ fault.Dose) (fault.Meter, error) {
	if err := fault.CheckProbesEnabled(); err != nil {
		return nil, err
	}
	nodes, err := p.bench.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}

	m := &meter{bench: p.bench, request: p.requestFor(nodes...)}
	for _, n := range nodes {
		m.nodes = append(m.nodes, &meteredNode{Node: n})
	}
	return gcMeter{m}, nil
}

func (m gcMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()

	s := samples{Elapsed: time.Since(m.firedAt)}
	waitCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxPauseOverrun)
	defer cancel()
	for _, n := range m.nodes {
		if err := m.updateAfterPause(waitCtx, n); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		s.Nodes = append(s.Nodes, n.calls)
	}

	reading, answer, err := fault.Judge(judgeCollections, s, d)
	m.isUnverified = !answer.Yes
	return reading, answer, err
}

// updateAfterPause updates a node's log once no collection is held, or ctx has ended.
func (m gcMeter) updateAfterPause(ctx context.Context, n *meteredNode) error {
	for {
		stats, err := m.read(ctx, n)
		if err != nil {
			return err
		}
		n.calls.update(stats)
		if stats.Held == 0 || !clock.Sleep(ctx, pausePollInterval) {
			return nil
		}
	}
}

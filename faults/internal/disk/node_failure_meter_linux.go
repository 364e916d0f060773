package disk

import (
	"context"
	"errors"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
)

// A nodeFailureMeter verifies a percentage of failed or corrupted operations by the nodes' own operations. Its probe
// runs at full speed only during the fault, and only while the nodes perform too few operations.
type nodeFailureMeter struct {
	*failureRateMeter
	kind string
	// nodes is empty if the nodes' counters include operations that the fault does not select.
	nodes  []*cluster.Node
	counts []nodeFailures
}

// withNodeFailures wraps the constructor of a failureRateMeter.
func withNodeFailures(kind string, newProbeMeter meterConstructor) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		probe, err := newProbeMeter(b, site, d)
		if err != nil || d.Has("after") || b.Idle {
			return probe, err
		}

		m := &nodeFailureMeter{failureRateMeter: probe.(*failureRateMeter), kind: kind}
		if plan.FineSelectorParam(kind, d) == "" {
			m.nodes, err = b.Nodes(site.Nodes)
			m.counts = make([]nodeFailures, len(m.nodes))
		}
		return m, err
	}
}

func (m *nodeFailureMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	r, err := m.failureRateMeter.Baseline(ctx)
	if !fault.IsFastMode(ctx) {
		m.setProbeInterval(slowProbeInterval)
	}
	return r, err
}

func (m *nodeFailureMeter) Fires() { m.setProbeInterval(m.interval) }

func (m *nodeFailureMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	s := nodeFailureSamples{Op: m.probers[0].op, Want: m.wantFraction, Effect: m.effectText, Nodes: m.counts}
	if s.matchesRequest() {
		m.setProbeInterval(slowProbeInterval)
	} else {
		m.setProbeInterval(m.interval)
	}

	before := m.readCounts(ctx)
	r, answer, err := m.failureRateMeter.Measure(ctx, d)
	for i, after := range m.readCounts(ctx) {
		m.counts[i].Node = m.nodes[i].Name()
		if len(before[i]) > 0 && len(after) > 0 {
			ops, hits := after.countSince(before[i], m.kind, s.Op, false)
			m.counts[i].Ops += int(ops)
			m.counts[i].Hits += int(hits)
		}
	}

	// Only the probe sees the error number and the flipped bits, so it can still refute the fault.
	_, lacksSamples := errors.AsType[*fault.InconclusiveError](err)
	nodesSuffice := lacksSamples && s.matchesRequest()
	if !answer.Yes && !nodesSuffice {
		return r, answer, err
	}
	s.Probe = innerVerdictOf(r, answer)
	return fault.Judge(judgeNodeFailures, s, d)
}

// readCounts returns the counters of each node. They are empty if more than one layer of its disk can inject faults.
func (m *nodeFailureMeter) readCounts(ctx context.Context) []nodeOpCounts {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	all := make([]nodeOpCounts, len(m.nodes))
	for i, n := range m.nodes {
		countsTwice := n.Slowable() && len(n.Trapped()) > 0
		if n.Block() == "" && !countsTwice {
			all[i], _ = readNodeOps(ctx, n) // after an error, the probe decides
		}
	}
	return all
}

func (m *nodeFailureMeter) setProbeInterval(interval time.Duration) {
	for _, p := range m.probers {
		p.setInterval(interval)
	}
}

// Again discards the measurements, for a repetition of the fault.
func (m *nodeFailureMeter) Again() {
	m.failureRateMeter.Again()
	clear(m.counts)
}

package server

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/kvserver"
)

const (
	lockUsageInterval = 240 * time.Millisecond // the time between two readings of the nodes' metrics

	// A round of the probe takes the lock up to three times. With a pause of idleProbePauseFactor hold times, it holds
	// the lock for less than 2% of the time.
	idleProbePauseFactor = 150
	minIdleProbePause    = 100 * time.Millisecond
)

// A lockUsageMeter verifies a lock fault in a run, by the nodes' metrics of their own requests. A probe's requests
// would hold the same lock, so the meter sends a few only to idle nodes.
type lockUsageMeter struct {
	bench         *Bench
	nodeNames     []string
	evaluator     lockUsageEvaluator
	addedHold     time.Duration // how much longer a request holds the lock; 0 if the fault needs no request
	healCheckTime time.Duration

	nodes            []*cluster.Node
	otherFaultCounts []int       // the number of lock faults on each node at baseline
	empty            []lockUsage // holds only each node's name and baseline
	usage            []lockUsage
	probes           []*lockProbe // nil unless nodes are idle
}

func (m *lockUsageMeter) Baseline(ctx context.Context) (_ fault.Reading, err error) {
	if m.nodes, err = m.bench.Nodes(m.nodeNames); err != nil {
		return fault.Reading{}, err
	}
	baseline := make([]lockUsage, len(m.nodes))
	if err := m.addUsage(ctx, baseline, lockBaselineDuration); err != nil {
		return fault.Reading{}, err
	}

	for i, name := range m.nodeNames {
		m.empty = append(m.empty, lockUsage{Name: name, Baseline: baseline[i].Locks})
		m.otherFaultCounts = append(m.otherFaultCounts, m.bench.locks.NumFaults(name))
	}
	m.usage = slices.Clone(m.empty)

	return fault.Reading{Values: map[string]any{
		"write_p50_ns": int64(meanLatency(baseline[0].Writes)),
		"read_p50_ns":  int64(meanLatency(baseline[0].Reads)),
		"n":            int(baseline[0].Writes.Count),
	}}, nil
}

// addUsage adds the nodes' lock usage during the next length of time.
func (m *lockUsageMeter) addUsage(ctx context.Context, usage []lockUsage, length time.Duration) error {
	before, err := readMetrics(ctx, m.nodes)
	if err != nil {
		return err
	}
	clock.Sleep(ctx, length)
	after, err := readMetrics(ctx, m.nodes)
	for i := range after {
		usage[i].add(before[i], after[i])
	}
	return err
}

func readMetrics(ctx context.Context, nodes []*cluster.Node) ([]kvserver.Metrics, error) {
	all := make([]kvserver.Metrics, len(nodes))
	for i, n := range nodes {
		if err := admin.NewClient(n).Call(ctx, http.MethodGet, "/metrics", nil, &all[i]); err != nil {
			return nil, fmt.Errorf("read the lock metrics of %s: %w", n.Name(), err)
		}
	}
	return all, nil
}

func (m *lockUsageMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	for i := range m.usage {
		m.usage[i].Windows++
	}

	read := func() ([]kvserver.Metrics, error) { return readMetrics(ctx, m.nodes) }
	err := fault.SampleEvery(ctx, lockUsageInterval, read, func(before, now []kvserver.Metrics) {
		areAllIdle := true
		for i, name := range m.nodeNames {
			m.usage[i].add(before[i], now[i])
			m.usage[i].HasOtherFault = m.usage[i].HasOtherFault || !m.bench.locks.HasAtMostOneFault(name)
			areAllIdle = areAllIdle && m.usage[i].isIdle()
		}
		if areAllIdle && m.addedHold > 0 && m.probes == nil {
			m.startProbes(max(idleProbePauseFactor*m.addedHold*time.Duration(len(m.nodes)), minIdleProbePause))
		}
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	reading, answer, err := fault.Judge(m.evaluator.judgeUsage, slices.Clone(m.usage), d)
	if fault.ShouldDiscardSamples(ctx, reading, answer) {
		m.usage = slices.Clone(m.empty)
	}
	return reading, answer, err
}

func (m *lockUsageMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	m.stopProbes()
	defer m.stopProbes()

	usage := slices.Clone(m.empty)
	err := m.addUsage(ctx, usage, m.healCheckTime)
	if err == nil && slices.ContainsFunc(usage, func(u lockUsage) bool { return requestHolds(u.Locks) == 0 }) {
		m.startProbes(minIdleProbePause)
		err = m.addUsage(ctx, usage, lockHealCheckDuration)
	}
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	for i, name := range m.nodeNames {
		usage[i].HasOtherFault = m.bench.locks.HasOtherFaults(name, m.otherFaultCounts[i])
	}
	return fault.JudgeHeal(judgeLockUsageHeal, lockUsageHealSamples{m.evaluator, usage})
}

func (m *lockUsageMeter) startProbes(pause time.Duration) {
	for _, n := range m.nodes {
		m.probes = append(m.probes, startLockProbe(m.bench, n, n.Peers(), probeIntervals{writes: pause, reads: pause}))
	}
}

func (m *lockUsageMeter) stopProbes() {
	for _, p := range m.probes {
		p.close()
	}
	m.probes = nil
}

func (m *lockUsageMeter) Close() error {
	m.stopProbes()
	return nil
}

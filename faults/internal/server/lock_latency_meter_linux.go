package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/stats"
	"brownout/kvserver"
)

// A lockLatencyMeter calibrates a lock fault: a probe client's latency must agree with the target's lock metrics. The
// probe keeps the lock busy, so a run uses a [lockUsageMeter] instead.
type lockLatencyMeter struct {
	bench     *Bench
	nodeNames []string
	intervals probeIntervals
	evaluator lockEvaluator

	nodes        []*cluster.Node
	probes       []*lockProbe
	baseline     []lockSample
	startMetrics []kvserver.Locks // each node's lock metrics when Measure began
	measureStart time.Time
	startCounts  []int // how often each node had been started when Measure began
}

// These constants set how long a lock meter observes before a fault and after it.
const (
	lockBaselineDuration  = 400 * time.Millisecond
	lockHealCheckDuration = 300 * time.Millisecond
)

func (m *lockLatencyMeter) Baseline(ctx context.Context) (_ fault.Reading, err error) {
	if m.nodes, err = m.bench.Nodes(m.nodeNames); err != nil {
		return fault.Reading{}, err
	}
	for _, n := range m.nodes {
		m.probes = append(m.probes, startLockProbe(m.bench, n, n.Peers(), m.intervals))
	}
	from, locks, err := m.readLockMetrics(ctx)
	for end := time.Now().Add(lockBaselineDuration); err == nil; {
		if !clock.Sleep(ctx, lockBaselineDuration/4) {
			err = ctx.Err()
			break
		}
		if m.baseline, err = m.sampleSince(ctx, from, locks); err != nil ||
			(!time.Now().Before(end) && !slices.ContainsFunc(m.baseline, lockSample.hasTooFewRequests)) {
			break
		}
		if time.Since(end) > 10*lockBaselineDuration {
			err = errors.New("no node serves writes and reads")
		}
	}
	if err != nil {
		return fault.Reading{}, err
	}
	w := m.baseline[0].Writes
	r := m.baseline[0].Reads
	return fault.Reading{Values: map[string]any{"write_p50_ns": int64(stats.Quantile(w,
		0.5)), "read_p50_ns": int64(stats.Quantile(r, 0.5)), "n": len(w)}}, nil
}

// readLockMetrics returns the current time and the lock metrics of all nodes.
func (m *lockLatencyMeter) readLockMetrics(ctx context.Context) (at time.Time, all []kvserver.Locks, err error) {
	at = time.Now()
	metrics, err := readMetrics(ctx, m.nodes)
	for _, node := range metrics {
		all = append(all, node.Locks)
	}
	return at, all, err
}

// sampleSince returns each node's sample for the time since from. was holds the lock metrics at that time.
func (m *lockLatencyMeter) sampleSince(
	ctx context.Context, from time.Time, was []kvserver.Locks,
) ([]lockSample, error) {
	to, locks, err := m.readLockMetrics(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]lockSample, len(m.nodes))
	for i, p := range m.probes {
		l := &all[i]
		l.Locks = lockMetricsSince(locks[i], was[i])
		l.Duration = to.Sub(from)
		var rerr, werr error
		l.Reads, rerr = p.latencies(&p.reads, from, to)
		l.Writes, werr = p.latencies(&p.writes, from, to)
		if errors.Join(rerr, werr) != nil && m.measureStart.IsZero() && to.Sub(from) > 2*lockBaselineDuration {
			return nil, fmt.Errorf("probe %s: %w", p.nodeAddr, errors.Join(rerr, werr))
		}
	}
	return all, nil
}

// metricsContext returns the context for one read of the nodes' metrics. The returned context outlives ctx, because the
// read may follow the end of the measurement.
func metricsContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
}

func (m *lockLatencyMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	readCtx, cancel := metricsContext(ctx)
	defer cancel()
	// Start over after a restart, which resets the node's metrics.
	if startCounts := admin.StartCounts(m.nodes); m.measureStart.IsZero() || !slices.Equal(startCounts, m.startCounts) {
		at, metrics, err := m.readLockMetrics(readCtx)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		m.measureStart = at
		m.startMetrics = metrics
		m.startCounts = startCounts
	}
	<-ctx.Done()
	readCtx, cancel = metricsContext(ctx)
	defer cancel()
	all, err := m.sampleSince(readCtx, m.measureStart, m.startMetrics)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	if !slices.Equal(admin.StartCounts(m.nodes), m.startCounts) {
		return fault.Reading{}, fault.Answer{}, errors.New("a node restarted during the lock measurement")
	}
	return fault.Judge(judgeLock, m.withBaseline(all), d)
}

// withBaseline pairs each node's sample with its baseline.
func (m *lockLatencyMeter) withBaseline(current []lockSample) lockSamples {
	s := lockSamples{Evaluator: m.evaluator}
	for i, n := range m.nodes {
		s.Nodes = append(s.Nodes, lockNode{Name: n.Name(), Baseline: m.baseline[i], Current: current[i]})
	}
	return s
}

func (m *lockLatencyMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from, locks, err := m.readLockMetrics(ctx)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	// With a long period, a short check could fall between two lock convoys.
	if j, ok := m.evaluator.(convoyEvaluator); ok {
		clock.Sleep(ctx, min(j.cycleTime(), fault.RecurrenceTimeout)-lockHealCheckDuration)
	}

	var all []lockSample
	for range 5 { // it may take a while until a leader is elected and serves again
		clock.Sleep(ctx, lockHealCheckDuration)
		if all, err = m.sampleSince(ctx, from, locks); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if !slices.ContainsFunc(all, lockSample.hasTooFewRequests) {
			break
		}
	}
	return fault.JudgeHeal(judgeLockHeal, m.withBaseline(all))
}

func (m *lockLatencyMeter) Close() error {
	for _, p := range m.probes {
		p.close()
	}
	m.probes = nil
	return nil
}

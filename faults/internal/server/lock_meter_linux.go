package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/kvserver"
)

// A lockMeter measures lock contention by a probe client's latency and by the target's lock metrics. Both must agree,
// because latency has many causes and metrics can be wrong. For the load that the meter adds, see [probeIntervals].
type lockMeter struct {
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

	watchPeriod fault.WatchPeriod // tracks since when Undone has been called regularly
}

// A lockSample holds one node's request latencies and lock metrics over a period of time.
type lockSample struct {
	reads, writes []time.Duration
	locks         kvserver.Locks // how much the lock metrics grew during the period
	duration      time.Duration
}

// A lockEvaluator compares a sample with the node's baseline, during a lock fault and after its heal. The result named
// bad describes a deviation from the expected state, and is "" if there is none.
type lockEvaluator interface {
	evaluate(baseline, current lockSample, values map[string]any) (why, bad string)
	checkHealed(baseline, current lockSample) (bad string)
	// cycleTime returns the time within which the fault slows down at least one request.
	cycleTime() time.Duration
}

// These constants set how long a lockMeter observes before a fault and after it, and how much evidence it needs.
const (
	lockBaselineDuration  = 400 * time.Millisecond
	lockHealCheckDuration = 300 * time.Millisecond
	minLockRequests       = 5 // smallest number of reads, and of writes, that a sample needs
	// If no request slows down within this many times [lockEvaluator.cycleTime], that is evidence against the fault.
	minLockCycles = 4
)

func newLockMeter(b *Bench, site fault.Site, intervals probeIntervals, j lockEvaluator) (fault.Meter, error) {
	return &lockMeter{bench: b, nodeNames: site.Nodes, intervals: intervals, evaluator: j}, nil
}

func (m *lockMeter) Baseline(ctx context.Context) (_ fault.Reading, err error) {
	if m.nodes, err = m.bench.Nodes(m.nodeNames); err != nil {
		return fault.Reading{}, err
	}
	for _, n := range m.nodes {
		m.probes = append(m.probes, startLockProbe(m.bench, n, n.Peers(), m.intervals))
	}
	from, locks, err := m.readLockMetrics(ctx)
	for end := time.Now().Add(lockBaselineDuration); err == nil; {
		if !fault.Sleep(ctx, lockBaselineDuration/4) {
			err = ctx.Err()
			break
		}
		if m.baseline, err = m.sampleSince(ctx, from, locks); err != nil ||
			(!time.Now().Before(end) && m.hasBaseline()) {
			break
		}
		if time.Since(end) > 10*lockBaselineDuration {
			err = errors.New("no node serves writes and reads")
		}
	}
	if err != nil {
		return fault.Reading{}, err
	}
	w := m.baseline[0].writes
	r := m.baseline[0].reads
	return fault.Reading{Values: map[string]any{"write_p50_ns": int64(stats.Quantile(w,
		0.5)), "read_p50_ns": int64(stats.Quantile(r, 0.5)), "n": len(w)}}, nil
}

// hasBaseline reports whether the baselines of all nodes have enough requests.
func (m *lockMeter) hasBaseline() bool {
	return !slices.ContainsFunc(m.baseline,
		func(l lockSample) bool { return min(len(l.reads), len(l.writes)) < minLockRequests })
}

// readLockMetrics returns the current time and the lock metrics of all nodes.
func (m *lockMeter) readLockMetrics(ctx context.Context) (at time.Time, all []kvserver.Locks, err error) {
	at = time.Now()
	for _, n := range m.nodes {
		var got kvserver.Metrics
		err := admin.NewClient(n).Call(ctx, http.MethodGet, "/metrics", nil, &got)
		if err != nil {
			return at, nil, fmt.Errorf("read the lock metrics of %s: %w", n.Name(), err)
		}
		all = append(all, got.Locks)
	}
	return at, all, nil
}

// sampleSince returns each node's sample for the time since from. was holds the lock metrics at that time.
func (m *lockMeter) sampleSince(ctx context.Context, from time.Time, was []kvserver.Locks) ([]lockSample, error) {
	to, locks, err := m.readLockMetrics(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]lockSample, len(m.nodes))
	for i, p := range m.probes {
		l := &all[i]
		l.locks = lockMetricsSince(locks[i], was[i])
		l.duration = to.Sub(from)
		var rerr, werr error
		l.reads, rerr = p.latencies(&p.reads, from, to)
		l.writes, werr = p.latencies(&p.writes, from, to)
		if errors.Join(rerr, werr) != nil && m.measureStart.IsZero() && to.Sub(from) > 2*lockBaselineDuration {
			return nil, fmt.Errorf("probe %s: %w", p.nodeAddr, errors.Join(rerr, werr))
		}
	}
	return all, nil
}

// lockMetricsSince returns how much the lock metrics grew from was to now. A counter that has decreased belongs to a
// restarted process, and is returned unchanged.
func lockMetricsSince(now, was kvserver.Locks) kvserver.Locks {
	subtract := func(a *kvserver.Latency, b kvserver.Latency) {
		if b.Count <= a.Count {
			a.Count -= b.Count
			a.SumNS -= b.SumNS
		}
	}
	subtract(&now.ApplyWait, was.ApplyWait)
	subtract(&now.ApplyHold, was.ApplyHold)
	subtract(&now.ReadWait, was.ReadWait)
	subtract(&now.ReadHold, was.ReadHold)
	return now
}

func meanLatency(l kvserver.Latency) time.Duration { return time.Duration(l.SumNS / max(l.Count, 1)) }

// metricsContext returns the context for one read of the nodes' metrics. The returned context outlives ctx, because the
// read may follow the end of the measurement.
func metricsContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
}

func (m *lockMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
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
	values := map[string]any{}
	var whys, bad []string
	// A measurement that is shorter than this can verify the fault, but is no evidence against it.
	minDuration := minLockCycles * m.evaluator.cycleTime()
	for i, n := range m.nodes {
		why, wrong := m.evaluator.evaluate(m.baseline[i], all[i], values)
		whys = append(whys, n.Name()+": "+why)
		if wrong != "" {
			bad = append(bad, n.Name()+": "+wrong)
		}
	}
	why := strings.Join(whys, "; ")
	if bad != nil && all[0].duration < minDuration {
		var found fault.Findings
		found.TooFewSamples(minDuration+time.Second, "%s in only %s", strings.Join(bad, "; "),
			fault.FormatDuration(all[0].duration))
		return found.Answer(values, why)
	}
	return fault.AnswerFromDeviations(values, why, bad)
}

func (m *lockMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from, locks, err := m.readLockMetrics(ctx)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var all []lockSample
	if j, ok := m.evaluator.(convoyEvaluator); ok { // with a long period, a short check could fall between two lock convoys
		fault.Sleep(ctx, min(j.cycleTime(), fault.RecurrenceTimeout)-lockHealCheckDuration)
	}
	tooFew := false
	for try := 0; ; try++ { // it may take a while until a leader is elected and serves again
		fault.Sleep(ctx, lockHealCheckDuration)
		if all, err = m.sampleSince(ctx, from, locks); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		tooFew = slices.ContainsFunc(all,
			func(l lockSample) bool { return min(len(l.writes), len(l.reads)) < minLockRequests })
		if !tooFew || try == 4 {
			break
		}
	}
	values := map[string]any{}
	for i, n := range m.nodes {
		values["write_p50_ns"], values["hold_ns"], values["wait_ns"] = int64(stats.Quantile(all[i].writes,
			0.5)), int64(meanLatency(all[i].locks.ApplyHold)), int64(meanLatency(all[i].locks.ApplyWait))
		values["n"] = len(all[i].writes)
		bad := "no write or no read completed"
		if len(all[i].writes) > 0 && len(all[i].reads) > 0 {
			bad = m.evaluator.checkHealed(m.baseline[i], all[i])
		}
		if bad != "" {
			return fault.Reading{Values: values}, fault.Answer{Why: n.Name() + ": " + bad}, nil
		}
	}
	if tooFew {
		return fault.AnswerUnknown(run.CauseProbeStarved, values, "fewer than %d writes or reads completed",
			minLockRequests)
	}
	return fault.AnswerYes(values, "request latency is back at baseline; mean lock hold time %s",
		fault.FormatDuration(time.Duration(values["hold_ns"].(int64))))
}

func (m *lockMeter) Close() error {
	for _, p := range m.probes {
		p.close()
	}
	m.probes = nil
	return nil
}

// maxUnseenConvoys is how many periods of lock.convoy may pass without a blocked write before the fault counts as
// reverted. [fault.MaxPauseLateness] is added to that time.
const maxUnseenConvoys = 5

// Undone returns a reason if a lock.convoy no longer blocks writes periodically, and "" otherwise.
func (m *lockMeter) Undone(context.Context, fault.Dose) string {
	j, ok := m.evaluator.(convoyEvaluator)
	if !ok {
		return "" // for lock.hold, the mean hold time shows whether the fault was reverted
	}
	now := time.Now()
	began := m.watchPeriod.Since(now)
	window := maxUnseenConvoys*time.Duration(j.request.PeriodNS) + fault.MaxPauseLateness
	from := now.Add(-window)
	if from.Before(began) {
		return ""
	}
	for i, p := range m.probes {
		want := j.blockTime(m.baseline[i].locks)
		usual := stats.Quantile(m.baseline[i].writes, 0.5)
		writes, _ := p.latencies(&p.writes, from, now)
		if len(writes) >= minLockRequests && len(fault.LongestStalls(writes, usual, want, 1)) == 0 {
			return fmt.Sprintf("%s: none of %d writes was blocked in %s", m.nodes[i].Name(), len(writes),
				fault.FormatDuration(window))
		}
	}
	return ""
}

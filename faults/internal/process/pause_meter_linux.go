package process

import (
	"context"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/clock"
)

// The settings for reading the runtime's GC statistics.
const (
	gcStatsPath                          = "/debug/pprof/heap"
	gcStatsRetries, gcStatsRetryInterval = 5, 40 * time.Millisecond
)

// A pauseMeter measures pauses by sampling the scheduler state of the nodes' threads. A GC pause is invisible to the
// scheduler, so it is measured by pings. If the target reports its Go runtime's GC statistics, a GC pause must appear
// in them, and a freeze must not.
type pauseMeter struct {
	bench     *Bench
	nodes     []string
	realGC    bool // true if the pauses are real GC pauses, which the runtime must report
	isGCPause bool // true if the fault is gc.pause, which may be emulated

	pauseSchedule
	hasRandomLengths bool

	liveness.Monitors
	baselineGC  []admin.GCStats // the GC statistics of each node at the baseline; zero if the node reports none
	baselineEnd time.Time       // when the baseline ended

	measureStart time.Time         // when Measure was first called
	watchPeriod  fault.WatchPeriod // tracks since when Undone has been called regularly
}

func newProcessPauseMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return NewPauseMeter(b, site, d, false)
}

// NewPauseMeter returns the meter of process.pause or, if gc is true, the meter of gc.pause.
func NewPauseMeter(b *Bench, site fault.Site, d fault.Dose, gc bool) (fault.Meter, error) {
	m := &pauseMeter{
		bench: b, nodes: site.Nodes, isGCPause: gc,
		pauseSchedule: pauseSchedule{d.Duration("length"), d.Interval()},
	}
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m.Signal = liveness.ThreadSignal
	if name := d.String("process"); name != "" {
		m.Signal = liveness.NewThreadSignal(name, pidsByName)
	}
	m.realGC = gc && CanPauseGC(nodes)
	if m.realGC {
		m.Signal = liveness.PingSignal
	}
	m.hasRandomLengths = d.String("dist") == "pareto"
	return m, nil
}

func (m *pauseMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	minInterval := m.bench.Cluster.SampleInterval(time.Millisecond)
	maxInterval := m.bench.Cluster.SampleInterval(5 * time.Millisecond)
	interval := min(max(m.Length/50, minInterval), maxInterval)
	if m.Length == 0 {
		interval = maxInterval
	}
	m.QuickBaseline = fault.IsOnRequest(ctx) && !m.realGC
	if err := m.Start(ctx, m.bench.Bench, m.nodes, interval, max(m.Length/4, 2*interval)); err != nil {
		return fault.Reading{}, err
	}
	m.baselineGC = make([]admin.GCStats, len(m.Nodes))
	for i, n := range m.Nodes {
		gcStats, err := m.readGCStats(ctx, n)
		if err != nil && m.realGC {
			return fault.Reading{}, fmt.Errorf("read the GC pause statistics of %s: %w", n.Name(), err)
		}
		m.baselineGC[i] = gcStats
	}
	m.baselineEnd = time.Now()
	_, usual, _ := m.NodeMonitors[0].State(m.baselineEnd)
	return fault.Reading{Values: map[string]any{"gap_p50_ns": int64(usual)}}, nil
}

// readGCStats calls [GCStatsOf], unless the baseline has no time for that. The threads' states alone prove a freeze.
func (m *pauseMeter) readGCStats(ctx context.Context, n *cluster.Node) (admin.GCStats, error) {
	if m.QuickBaseline {
		return admin.GCStats{}, admin.ErrNoSocket
	}
	return GCStatsOf(ctx, n)
}

// GCStatsOf reads the GC statistics of a node's Go runtime, or returns [admin.ErrNoSocket] if the target has none.
func GCStatsOf(ctx context.Context, n *cluster.Node) (admin.GCStats, error) {
	if !cluster.Serves(n.Target(), gcStatsPath) {
		return admin.GCStats{}, admin.ErrNoSocket
	}
	return admin.NewClient(n).GCStats(ctx)
}

func (m *pauseMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.measureStart.IsZero() {
		m.measureStart = time.Now()
	}
	<-ctx.Done()
	end := fault.MeasurementEnd(ctx)
	if m.QuickBaseline && m.isInFirstPause(end) {
		return m.measureOngoingPause(ctx, d, end)
	}

	emulated := m.isGCPause && (!m.realGC || m.bench.isEmulated(m.nodes))
	m.realGC = m.isGCPause && !emulated

	// A node that is paused right now cannot report its statistics, so allow a second for the reply.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	s := pauseSamples{pauseSchedule: m.pauseSchedule, RealGC: m.realGC, Emulated: emulated, GapNoun: m.Signal.GapNoun}
	s.HasSparsePings = m.realGC && m.bench.Played
	s.HasRandomLengths = m.hasRandomLengths
	for i := range m.Nodes {
		n := m.samplePauses(ctx, i, end)
		if m.hasRandomLengths {
			n.RandomLengths = m.reproduceLengths(n, d)
		}
		s.Nodes = append(s.Nodes, n)
	}
	return fault.Judge(judgePauses, s, d)
}

// reproduceLengths returns the random lengths that the injection has drawn for a node's pauses.
func (m *pauseMeter) reproduceLengths(n pausedNode, d fault.Dose) (lengths []time.Duration) {
	next := m.bench.PauseLengthGenerator([]string{n.Name})
	for range max(len(n.Gaps), len(n.GCPauses)) {
		lengths = append(lengths, next(d))
	}
	return lengths
}

// isInFirstPause reports whether the first pause should, or within its tolerance does, still last at the time end.
func (m *pauseMeter) isInFirstPause(end time.Time) bool {
	if m.hasRandomLengths {
		return false
	}
	if m.Length == 0 || end.Sub(m.baselineEnd) < m.Length {
		return true
	}

	_, late := liveness.PauseTolerances(m.Length)
	for _, monitor := range m.NodeMonitors {
		if !monitor.LatestAbsence().SeenAfter.IsZero() {
			return false
		}
	}
	return m.Interval.Mean == 0 && end.Sub(m.measureStart) < m.Length+late
}

// measureOngoingPause judges a pause that lasts at the time end. If it was removed before the threads were sampled once,
// it waits for that sample, as the heal waits for the meter.
func (m *pauseMeter) measureOngoingPause(
	ctx context.Context, d fault.Dose, end time.Time,
) (fault.Reading, fault.Answer, error) {
	const maxWait = 200 * time.Millisecond

	for removedAt := end; ; end = time.Now() {
		reading, answer, err := fault.Judge(judgeOngoingPause, m.sampleOngoingPause(end), d)
		if err == nil || !fault.WasRemoved(ctx) || time.Since(removedAt) > maxWait {
			return reading, answer, err
		}
		clock.Sleep(context.WithoutCancel(ctx), time.Millisecond)
	}
}

func (m *pauseMeter) sampleOngoingPause(end time.Time) ongoingPauseSamples {
	s := ongoingPauseSamples{From: m.measureStart, To: end, Emulated: m.isGCPause}
	for i, monitor := range m.NodeMonitors {
		signal := m.Sample(i, m.baselineEnd)
		s.Nodes = append(s.Nodes, stoppedNode{signal.Name, signal.LastSeen, monitor.LatestAbsence()})
	}
	return s
}

// awaitDueEnd waits briefly for the end of a pause of node i that has reached its length. If the next fault kills the
// node at that instant, its threads stay blocked until they have exited.
func (m *pauseMeter) awaitDueEnd(ctx context.Context, i int, end time.Time) {
	const maxWait = 250 * time.Millisecond

	tolerance, _ := liveness.PauseTolerances(m.Length)
	for m.Length > 0 && time.Since(end) < maxWait {
		_, _, lastSeen := m.NodeMonitors[i].State(end)
		isDue := end.Sub(lastSeen) >= m.Length-tolerance
		if !isDue || !clock.Sleep(ctx, time.Millisecond) {
			return
		}
	}
}

// samplePauses samples node i, for a measurement that ended at end.
func (m *pauseMeter) samplePauses(ctx context.Context, i int, end time.Time) pausedNode {
	m.NodeMonitors[i].AwaitSignalAfter(ctx, end)
	m.awaitDueEnd(ctx, i, end)
	gcStats, err := m.readGCStats(ctx, m.Nodes[i])
	// If the node was paused until a moment ago, extend the measurement to include that pause.
	if err == nil && m.Sample(i, m.baselineEnd).LastSeen.Before(end) {
		end = time.Now()
		m.NodeMonitors[i].AwaitSignalAfter(ctx, end)
	}

	signal := m.Sample(i, m.baselineEnd)
	n := pausedNode{
		Name:       signal.Name,
		Elapsed:    end.Sub(m.baselineEnd),
		Gaps:       liveness.GapLengths(signal.Gaps),
		TypicalGap: signal.TypicalGap,
		OngoingGap: end.Sub(signal.LastSeen),
	}

	for try := 0; err == nil; try++ {
		n.GCPauses = gcStats.Since(m.baselineGC[i], m.minPause())
		// The runtime records a pause only at the end of its GC cycle, so the latest pause may still be missing.
		complete := !m.realGC || len(n.GCPauses) >= len(m.pausesOf(n))
		if complete || try == gcStatsRetries || !clock.Sleep(ctx, gcStatsRetryInterval) {
			break
		}
		gcStats, err = GCStatsOf(ctx, m.Nodes[i])
	}
	if err != nil {
		n.GCStatsError = err.Error()
	}

	if stuck, ok := m.bench.stuckThreads.Load(n.Name); ok {
		n.StuckThreads = stuck.(string)
	}
	return n
}

func (m *pauseMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	r, a, err := m.CheckAlive(ctx, liveness.MaxGapAfterPause(m.Length))
	if err != nil || !a.Yes {
		return r, a, err
	}

	s := pauseHealSamples{Liveness: innerResultOf(r, a)}
	for _, n := range m.Nodes {
		if pid, ok := liveness.FindSuspendedProcess(n); ok {
			byOtherFault := m.bench.IsPaused(n.Name()) || m.bench.namedPauses.HasFault(n.Name())
			s.Stopped = append(s.Stopped, stoppedProcess{n.Name(), pid, byOtherFault})
		}
	}
	return fault.JudgeHeal(judgePauseHeal, s)
}

// Relapse waits until the next pause would have been due, and returns a reason if one still happens. It cannot detect
// pauses that are shorter than the host's noise.
func (m *pauseMeter) Relapse(ctx context.Context) string {
	return m.Again(ctx, m.Length, m.Interval.Max())
}

func (m *pauseMeter) Close() error { m.Stop(); return nil }

// Undone returns a reason if a recurring pause has stopped recurring.
func (m *pauseMeter) Undone(context.Context, fault.Dose) string {
	if m.Interval.Mean <= 0 {
		return "" // a single pause is verified by its length alone
	}
	now := time.Now()
	began := m.watchPeriod.Since(now)
	for i := range m.Nodes {
		if why := m.describeOverduePause(m.Sample(i, began), began, now); why != "" {
			return why
		}
	}
	return ""
}

// Shown returns when the meter saw the first pause begin, or false if it saw no pause.
func (m *pauseMeter) Shown() (time.Time, bool) { return m.FirstGapStart(m.baselineEnd, m.minPause()) }

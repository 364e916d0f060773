package process

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/quantity"
	"brownout/internal/stats"
)

// The tolerances of GC pauses, and the settings for reading the runtime's GC statistics. A GC pause is measured with
// pings, so it may be longer than requested by more than other pauses may. The length that the runtime itself reports
// is precise, so it may be only slightly shorter than requested.
const (
	gcLateTolerance          = 60 * time.Millisecond
	gcStatsEarlyFraction     = 0.03
	minGCStatsEarlyTolerance = 5 * time.Millisecond

	gcStatsPath                          = "/debug/pprof/heap"
	gcStatsRetries, gcStatsRetryInterval = 5, 40 * time.Millisecond
)

// A pauseMeter measures pauses by sampling the scheduler state of the nodes' threads. A GC pause is invisible to the
// scheduler, so it is measured by 200 to 1000 pings per second. If the target reports its Go runtime's GC statistics, a
// GC pause must appear in them, and a freeze must not.
type pauseMeter struct {
	bench     *Bench
	nodes     []string
	realGC    bool // true if the pauses are real GC pauses, which the runtime must report
	isGCPause bool // true if the fault is gc.pause, which may be emulated
	length    time.Duration
	interval  quantity.Spread
	// nextLength returns the next randomly generated pause length. It is nil if all pauses have the same length.
	nextLength       func() time.Duration
	requestedLengths []time.Duration

	liveness.Monitors
	baselineGC  []admin.GCStats // the GC statistics of each node at the baseline; zero if the node reports none
	baselineEnd time.Time       // when the baseline ended

	watchPeriod fault.WatchPeriod // tracks since when Undone has been called regularly
}

func newProcessPauseMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return NewPauseMeter(b, site, d, false)
}

// NewPauseMeter returns the meter of process.pause or, if gc is true, the meter of gc.pause.
func NewPauseMeter(b *Bench, site fault.Site, d fault.Dose, gc bool) (fault.Meter, error) {
	m := &pauseMeter{
		bench: b, nodes: site.Nodes, isGCPause: gc, length: d.Duration("length"),
		interval: d.Interval(),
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
	if d.String("dist") == "pareto" {
		lengths := b.PauseLengthGenerator(site.Nodes)
		m.nextLength = func() time.Duration { return lengths(d) }
	}
	return m, nil
}

func (m *pauseMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	interval := min(max(m.length/50, time.Millisecond), 5*time.Millisecond)
	if err := m.Start(ctx, m.bench.Bench, m.nodes, interval, max(m.length/4, 2*interval)); err != nil {
		return fault.Reading{}, err
	}
	m.baselineGC = make([]admin.GCStats, len(m.Nodes))
	for i, n := range m.Nodes {
		gcStats, err := GCStatsOf(ctx, n)
		if err != nil && m.realGC {
			return fault.Reading{}, fmt.Errorf("read the GC pause statistics of %s: %w", n.Name(), err)
		}
		m.baselineGC[i] = gcStats
	}
	m.baselineEnd = time.Now()
	_, usual, _ := m.NodeMonitors[0].State(m.baselineEnd)
	return fault.Reading{Values: map[string]any{"gap_p50_ns": int64(usual)}}, nil
}

// GCStatsOf reads the GC statistics of a node's Go runtime, or returns [admin.ErrNoSocket] if the target has none.
func GCStatsOf(ctx context.Context, n *cluster.Node) (admin.GCStats, error) {
	if !cluster.Serves(n.Target(), gcStatsPath) {
		return admin.GCStats{}, admin.ErrNoSocket
	}
	return admin.NewClient(n).GCStats(ctx)
}

// requestedQuantile returns the q-quantile of the lengths of the first n requested pauses.
func (m *pauseMeter) requestedQuantile(q float64, n int) time.Duration {
	if m.nextLength == nil {
		return m.length
	}
	for len(m.requestedLengths) < n {
		m.requestedLengths = append(m.requestedLengths, m.nextLength())
	}
	return stats.Quantile(m.requestedLengths[:n], q)
}

func (m *pauseMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	end := time.Now()
	emulated := m.isGCPause && (!m.realGC || m.bench.isEmulated(m.nodes))
	m.realGC = m.isGCPause && !emulated
	// A node that is paused right now cannot report its statistics, so allow a second for the reply.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	var all, allReported []time.Duration
	var bad []string
	nodesWithStats := 0 // number of nodes whose GC statistics could be read
	for i, n := range m.Nodes {
		m.NodeMonitors[i].AwaitSignalAfter(ctx, end)
		gcStats, err := GCStatsOf(ctx, n)
		end := end
		// If the node was paused until a moment ago, extend the measurement to include that pause.
		if _, _, last := m.NodeMonitors[i].State(m.baselineEnd); err == nil && last.Before(end) {
			end = time.Now()
			m.NodeMonitors[i].AwaitSignalAfter(ctx, end)
		}
		gaps, usual, last := m.NodeMonitors[i].State(m.baselineEnd)
		observed := m.pausesAmong(liveness.GapLengths(gaps), usual, end.Sub(m.baselineEnd))
		all = append(all, observed...)
		var reported []time.Duration
		for try := 0; err == nil; try++ {
			reported = gcStats.Since(m.baselineGC[i], m.length/2)
			// The runtime records a pause only at the end of its GC cycle, so the latest pause may still be missing.
			if !m.realGC || len(reported) >= len(observed) || try == gcStatsRetries ||
				!fault.Sleep(ctx, gcStatsRetryInterval) {
				break
			}
			gcStats, err = GCStatsOf(ctx, n)
		}
		if err == nil {
			nodesWithStats++
		}
		allReported = append(allReported, reported...)
		why := m.checkPauses(observed, reported, err, end.Sub(last), usual)
		if why != "" {
			bad = append(bad, n.Name()+": "+why)
		}
	}
	values := map[string]any{
		"p50_ns": int64(stats.Quantile(all, 0.5)), "max_ns": int64(stats.Quantile(all,
			1)), "n": len(all), "runtime_n": len(allReported),
	}
	if len(allReported) > 0 {
		values["runtime_p50_ns"] = int64(stats.Quantile(allReported, 0.5))
	}
	why := ""
	if emulated {
		why = "emulated by stopping the process: "
		values["emulated"] = true
	}
	if bad != nil {
		return fault.Reading{Values: values}, fault.Answer{Why: why + strings.Join(bad, "; ")}, nil
	}
	why += fmt.Sprintf("paused for %s (requested %s); p50 of %s", fault.FormatDuration(stats.Quantile(all, 0.5)),
		fault.FormatDuration(m.requestedQuantile(0.5, len(all))), quantity.Plural(len(all), m.Signal.GapNoun))
	if m.nextLength != nil {
		why += fmt.Sprintf("; longest %s (requested %s)",
			fault.FormatDuration(stats.Quantile(all, 1)), fault.FormatDuration(m.requestedQuantile(1, len(all))))
		values["asked_p50_ns"], values["asked_max_ns"] = int64(m.requestedQuantile(0.5,
			len(all))), int64(m.requestedQuantile(1, len(all)))
	}
	if m.realGC {
		why += fmt.Sprintf("; the runtime reports GC pauses of %s (p50, n=%d)",
			fault.FormatDuration(stats.Quantile(allReported, 0.5)),
			len(allReported))
	} else {
		if nodesWithStats > 0 {
			why += "; the runtime reports no such GC pause"
		}
		for _, n := range m.Nodes {
			if stuck, _ := m.bench.stuckThreads.Load(n.Name()); stuck != nil && stuck != "" {
				why += fmt.Sprintf("; the freeze is pending for %s, which runs no user code until then", stuck)
			}
		}
	}
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: why}, nil
}

// pausesAmong returns the gaps in a node's activity that count as pauses. It returns no more pauses than were scheduled
// in the observed time.
func (m *pauseMeter) pausesAmong(gaps []time.Duration, usual, observed time.Duration) []time.Duration {
	maxPauses := 1
	if m.interval.Min() > 0 {
		maxPauses += int(observed / m.interval.Min())
	}
	return fault.LongestStalls(gaps, usual, m.length, maxPauses)
}

// checkPauses returns why one node's pauses do not match the requested pauses, or "" if they do. observed are the
// pauses that the meter measured, and reported are the pauses in the runtime's GC statistics.
func (m *pauseMeter) checkPauses(
	observed, reported []time.Duration, statsErr error, silent, usual time.Duration,
) string {
	if len(observed) == 0 {
		why := fmt.Sprintf("no %s of at least half the requested %s", m.Signal.GapNoun, fault.FormatDuration(m.length))
		if silent >= m.length/2 {
			why += fmt.Sprintf(" has ended yet (%s so far)", fault.FormatDuration(silent))
		}
		return why
	}
	for _, q := range m.quantilesToCompare() {
		got, want := stats.Quantile(observed, q), m.requestedQuantile(q, len(observed))
		early := shortPauseTolerance(want, usual)
		late := fault.Tolerance(want, liveness.LongPauseToleranceFraction, liveness.MinLongPauseTolerance)
		if m.realGC {
			late = max(late, gcLateTolerance)
		}
		if got < want-early || got > want+late {
			return fmt.Sprintf("paused for %s (requested %s); %s of %s, tolerance -%s +%s", fault.FormatDuration(got),
				fault.FormatDuration(want), quantileName(q), quantity.Plural(len(observed), m.Signal.GapNoun),
				fault.FormatDuration(early), fault.FormatDuration(late))
		}
	}
	if why := m.checkShortPauses(observed, reported, usual); why != "" {
		return why
	}
	switch {
	case !m.realGC && len(reported) > 0:
		return fmt.Sprintf("the runtime reports %d GC pauses of up to %s, so this was not only a freeze", len(reported),
			fault.FormatDuration(slices.Max(reported)))
	case !m.realGC:
		return ""
	case statsErr != nil:
		return fmt.Sprintf("cannot read the runtime's GC statistics: %v", statsErr)
	case len(reported) == 0:
		return fmt.Sprintf("pings stopped for %s, but the runtime reports no GC pause of at least half of %s",
			fault.FormatDuration(stats.Quantile(observed, 0.5)), fault.FormatDuration(m.length))
	}
	for _, q := range m.quantilesToCompare() {
		got, want := stats.Quantile(reported, q), m.requestedQuantile(q, len(reported))
		early := fault.Tolerance(want, gcStatsEarlyFraction, minGCStatsEarlyTolerance)
		late := fault.Tolerance(want, liveness.LongPauseToleranceFraction, liveness.MinLongPauseTolerance)
		if got < want-early || got > want+late {
			return fmt.Sprintf("the runtime reports GC pauses of %s (requested %s); %s, n=%d, tolerance -%s +%s",
				fault.FormatDuration(got), fault.FormatDuration(want), quantileName(q), len(reported),
				fault.FormatDuration(early),
				fault.FormatDuration(late))
		}
	}
	return ""
}

// shortPauseTolerance returns by how much a measured pause may fall short of its length. The typical gap between
// samples is subtracted from each pause, which is too much if the pause began right after a sample. This matters only
// on a busy host.
func shortPauseTolerance(length, usual time.Duration) time.Duration {
	return fault.Tolerance(length, liveness.ShortPauseToleranceFraction, liveness.MinShortPauseTolerance) +
		min(usual, length/4)
}

// checkShortPauses returns a reason if too many pauses were too short, which their median would hide. Noise never
// shortens a pause, but it can add a few short gaps that were not pauses, so a few short gaps are tolerated. If the
// runtime reports full-length pauses and the meter measured all of them, the remaining gaps are noise.
func (m *pauseMeter) checkShortPauses(observed, reported []time.Duration, usual time.Duration) string {
	minLength := m.length - shortPauseTolerance(m.length, usual)
	countShort := func(pauses []time.Duration) (n int) {
		for _, p := range pauses {
			if p < minLength {
				n++
			}
		}
		return n
	}
	few := func(n, of int) bool { return n <= 1+of/10 }
	n := countShort(observed)
	known := m.realGC && few(countShort(reported), len(reported)) && few(len(reported)-(len(observed)-n), len(reported))
	if m.nextLength != nil || known || few(n, len(observed)) {
		return ""
	}
	return fmt.Sprintf("%d of %d pauses were shorter than %s (requested %s)", n, len(observed),
		fault.FormatDuration(minLength),
		fault.FormatDuration(m.length))
}

// quantilesToCompare returns the quantiles of the pause lengths to check: the median, and for heavy-tailed lengths also
// the maximum.
func (m *pauseMeter) quantilesToCompare() []float64 {
	if m.nextLength == nil {
		return []float64{0.5}
	}
	return []float64{0.5, 1}
}

func quantileName(q float64) string {
	if q == 1 {
		return "max"
	}
	return fmt.Sprintf("p%g", 100*q)
}

func (m *pauseMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	r, a, err := m.CheckAlive(ctx, max(m.length/4, 5*liveness.MinShortPauseTolerance))
	for _, n := range m.Nodes {
		if pid, ok := liveness.FindSuspendedProcess(n); ok && a.Yes && !m.bench.IsPaused(n.Name()) &&
			!m.bench.namedPauses.HasFault(n.Name()) {
			return fault.AnswerNo(r.Values, "%s: process %d is still stopped", n.Name(), pid)
		}
	}
	return r, a, err
}

// Relapse waits until the next pause would have been due, and returns a reason if one still happens. It cannot detect
// pauses that are shorter than the host's noise.
func (m *pauseMeter) Relapse(ctx context.Context) string {
	return m.Again(ctx, m.length, m.interval.Max())
}

func (m *pauseMeter) Close() error { m.Stop(); return nil }

// Undone returns a reason if a recurring pause has stopped recurring.
func (m *pauseMeter) Undone(context.Context, fault.Dose) string {
	if m.interval.Mean <= 0 {
		return "" // a single pause is verified by its length alone
	}
	now := time.Now()
	began := m.watchPeriod.Since(now)
	for i, n := range m.Nodes {
		gaps, _, last := m.NodeMonitors[i].State(began)
		if now.Sub(last) >= m.length/2 { // the node is paused right now
			continue
		}
		from := began
		for _, g := range gaps {
			if g.To.Sub(g.From) >= m.length/2 && g.To.After(from) {
				from = g.To
			}
		}
		if since := now.Sub(from); since > m.interval.Max()+fault.MaxPauseLateness {
			return fmt.Sprintf("%s did not pause for %s (requested every %s)", n.Name(), fault.FormatDuration(since),
				fault.FormatInterval(m.interval))
		}
	}
	return ""
}

// Shown returns when the meter saw the first pause begin, or false if it saw no pause.
func (m *pauseMeter) Shown() (time.Time, bool) { return m.FirstGapStart(m.baselineEnd, m.length/2) }

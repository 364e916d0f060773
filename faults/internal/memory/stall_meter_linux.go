package memory

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/tenant"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A stallMeter verifies memory.stall. It runs a process in each node's cgroup that allocates memory continuously, and
// watches whether the nodes stall too. It pings the nodes if they support pings, and otherwise reads the state of their
// threads.
type stallMeter struct {
	b         *Bench
	nodeNames []string

	length   time.Duration
	interval quantity.Spread
	liveness.Monitors
	probes             []*stallProbe
	baseline           []memorySample
	baselineEnd        time.Time
	nodeDidNotAllocate bool // whether the latest Measure failed only because some node allocated no memory

	watchPeriod fault.WatchPeriod // tracks for how long the fault has been active, for Undone
}

// A stallProbe is a process that allocates memory continuously, and the stalls that it has reported.
type stallProbe struct {
	process *tenant.LoadProcess
	wg      sync.WaitGroup
	started chan struct{} // closed when the process has started to allocate, or has exited

	mu     sync.Mutex
	stalls []tenant.MemoryStall
}

func newStallMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m := &stallMeter{b: b, nodeNames: site.Nodes, length: d.Duration("length"), interval: d.Interval()}
	nodes, err := b.Nodes(site.Nodes)
	m.Signal = liveness.PingSignal
	if slices.ContainsFunc(nodes, func(n *cluster.Node) bool { return !liveness.SupportsPing(n) }) {
		m.Signal = liveness.AllocationSignal
	}
	return m, err
}

func (b *Bench) startStallProbe(n *cluster.Node) (*stallProbe, error) {
	t, err := tenant.StartLoadProcess(b.Bench, n.Group(), tenant.Load{ReportMemoryStalls: true}, nil)
	if err != nil {
		return nil, err
	}
	p := &stallProbe{process: t, started: make(chan struct{})}
	p.wg.Go(func() {
		markStarted := sync.OnceFunc(func() { close(p.started) })
		defer markStarted()
		for {
			var g tenant.MemoryStall
			if binary.Read(t.Stdout, binary.NativeEndian, &g) != nil {
				return
			}
			markStarted()
			p.mu.Lock()
			p.stalls = append(p.stalls, g)
			p.mu.Unlock()
		}
	})
	return p, t.Begin()
}

func (p *stallProbe) stop() {
	p.process.End()
	p.wg.Wait()
}

// stallsSince returns the stalls of at least minLength that ended after from, a time in CLOCK_MONOTONIC nanoseconds.
func (p *stallProbe) stallsSince(from int64, minLength time.Duration) (out []time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range p.stalls {
		if d := time.Duration(g.To - g.From); g.To > from && d >= minLength {
			out = append(out, d)
		}
	}
	return out
}

// lastStallEnd returns when the latest stall of at least minLength ended, or the zero time if there was none.
func (p *stallProbe) lastStallEnd(minLength time.Duration) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range slices.Backward(p.stalls) {
		if time.Duration(g.To-g.From) >= minLength {
			return time.Now().Add(-time.Duration(fault.Monotonic() - g.To))
		}
	}
	return time.Time{}
}

// awaitStalls is like stallsSince, but waits up to about 25 ms for a first stall. The probe needs to be scheduled
// before it can report a stall that has just ended.
func (p *stallProbe) awaitStalls(ctx context.Context, from int64, minLength time.Duration) []time.Duration {
	for range 25 {
		if gaps := p.stallsSince(from, minLength); gaps != nil || !p.process.Alive() ||
			!fault.Sleep(ctx, time.Millisecond) {
			return gaps
		}
	}
	return nil
}

func (m *stallMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	interval := min(max(m.length/50, time.Millisecond), 5*time.Millisecond)
	if err := m.Start(ctx, m.b.Bench, m.nodeNames, interval, max(m.length/4, 2*interval)); err != nil {
		return fault.Reading{}, err
	}
	for _, n := range m.Nodes {
		l, err := sampleMemory(n)
		var p *stallProbe
		if err == nil {
			p, err = m.b.startStallProbe(n)
		}
		if p != nil {
			m.probes = append(m.probes, p)
		}
		if err != nil {
			return fault.Reading{}, err
		}
		m.baseline = append(m.baseline, l)
	}
	for _, p := range m.probes {
		select {
		case <-p.started:
		case <-time.After(time.Second): // another fault may be stalling the probe
		case <-ctx.Done():
		}
	}
	m.baselineEnd = time.Now()
	return fault.Reading{Values: map[string]any{"used_bytes": m.baseline[0].Usage}}, nil
}

func (m *stallMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	begun := fault.Monotonic() - int64(time.Since(m.baselineEnd))
	<-ctx.Done()
	end := time.Now()
	var all []time.Duration
	var deviations, summaries []string
	idle := 0
	values := map[string]any{}
	for i, n := range m.Nodes {
		gaps := m.probes[i].awaitStalls(context.WithoutCancel(ctx), begun, m.length/2)
		all = append(all, gaps...)
		m.NodeMonitors[i].AwaitSignalAfter(context.WithoutCancel(ctx), end)
		pings, typical, last := m.NodeMonitors[i].State(m.baselineEnd)
		longest := max(0, liveness.LongestGap(pings)-typical, end.Sub(last)-typical)
		now, err := sampleMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["ping_gap_max_ns"] = int64(longest)
		values["hits"] = int64(now.Hits - m.baseline[i].Hits)
		if !m.probes[i].process.Alive() {
			summaries = append(summaries, fmt.Sprintf("%s: stalls not measured (requested %s)", n.Name(),
				fault.FormatDuration(m.length)))
			deviations = append(deviations, n.Name()+": the probe process exited")
			continue
		}
		got := stats.Quantile(gaps, 0.5)
		summaries = append(summaries,
			fmt.Sprintf("%s: allocations stalled for %s (requested %s); p50, n=%d; the node's "+
				"longest %s was %s", n.Name(), fault.FormatDuration(got), fault.FormatDuration(m.length), len(gaps),
				m.Signal.GapNoun, fault.FormatDuration(longest)))
		early := fault.Tolerance(m.length, liveness.ShortPauseToleranceFraction, liveness.MinShortPauseTolerance)
		late := fault.Tolerance(m.length, liveness.LongPauseToleranceFraction, liveness.MinLongPauseTolerance)
		switch {
		case len(gaps) == 0 || got < m.length-early || got > m.length+late:
			deviations = append(deviations, fmt.Sprintf("%s: tolerance -%s +%s", n.Name(), fault.FormatDuration(early),
				fault.FormatDuration(late)))
		case longest < m.length/4:
			idle++
			deviations = append(deviations, n.Name()+": the node never stalled, because it allocated no memory")
		}
	}
	values["p50_ns"], values["max_ns"], values["n"] = int64(stats.Quantile(all, 0.5)), int64(stats.Quantile(all,
		1)), len(all)
	why := strings.Join(summaries, "; ")
	m.nodeDidNotAllocate = idle > 0 && idle == len(deviations)
	if m.nodeDidNotAllocate {
		values = run.CauseNoAffectedCall.Mark(values)
	}
	return fault.AnswerFromDeviations(values, why, deviations)
}

// Spared reports whether the fault was active but did not affect a node, because the node allocated no memory.
func (m *stallMeter) Spared() bool { return m.nodeDidNotAllocate }

func (m *stallMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := fault.Monotonic()
	r, a, err := m.CheckAlive(ctx, max(m.length/4, 5*liveness.MinShortPauseTolerance))
	if err != nil || !a.Yes {
		return r, a, err
	}
	for i, n := range m.Nodes {
		if gaps := m.probes[i].stallsSince(from, 5*liveness.MinShortPauseTolerance); len(gaps) > 0 {
			return fault.AnswerNo(r.Values, "%s: a process waited %s for memory", n.Name(),
				fault.FormatDuration(gaps[0]))
		}
		if now, err := sampleMemory(n); err != nil || now.UnderOOM {
			return fault.AnswerNo(r.Values, "%s: a process in its cgroup still waits for memory (%v)", n.Name(), err)
		}
	}
	return r, a, nil
}

// Relapse waits until the next stall would have been due, and returns a reason if one still happens.
func (m *stallMeter) Relapse(ctx context.Context) string {
	return m.Again(ctx, m.length, m.interval.Max())
}

func (m *stallMeter) Close() error {
	for _, p := range m.probes {
		p.stop()
	}
	m.probes = nil
	m.Stop()
	return nil
}

// Undone returns a reason if a recurring stall has stopped recurring.
func (m *stallMeter) Undone(context.Context, fault.Dose) string {
	if m.interval.Mean <= 0 {
		return "" // a single stall is verified by its length alone
	}
	now := time.Now()
	began := m.watchPeriod.Since(now)
	for i, n := range m.Nodes {
		from := began
		if last := m.probes[i].lastStallEnd(m.length / 2); last.After(from) {
			from = last
		}
		if since := now.Sub(from); since > m.interval.Max()+m.length+fault.MaxPauseLateness &&
			m.probes[i].process.Alive() {
			return fmt.Sprintf("no allocation stall in %s's cgroup for %s (requested every %s)", n.Name(),
				fault.FormatDuration(since), fault.FormatInterval(m.interval))
		}
	}
	return ""
}

// Shown returns when a probe, which allocates all the time, first stalled after the baseline.
func (m *stallMeter) Shown() (at time.Time, ok bool) {
	begun := fault.Monotonic() - int64(time.Since(m.baselineEnd))
	now := time.Now()
	for _, p := range m.probes {
		p.mu.Lock()
		for _, g := range p.stalls {
			if from := now.Add(-time.Duration(fault.Monotonic() - g.From)); g.From > begun &&
				time.Duration(g.To-g.From) >= m.length/2 && (!ok || from.Before(at)) {
				at = from
				ok = true
			}
		}
		p.mu.Unlock()
	}
	return at, ok
}

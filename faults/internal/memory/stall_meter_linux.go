package memory

import (
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/quantity"
	"brownout/internal/run"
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

// openStallSetting opens the file of a node's cgroup that shows whether allocations block.
func openStallSetting(n *cluster.Node) (*os.File, error) {
	dir, version, err := n.Group().Dir("memory")
	if err != nil {
		return nil, err
	}
	if version == 1 {
		return os.Open(filepath.Join(dir, "memory.oom_control"))
	}
	return os.Open(filepath.Join(dir, "memory.high"))
}

func (b *Bench) startStallProbe(n *cluster.Node) (*stallProbe, error) {
	setting, err := openStallSetting(n)
	if err != nil {
		return nil, err
	}
	defer setting.Close()

	t, err := b.startInNode(n, tenant.Load{ReportMemoryStalls: true}, setting)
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

// awaitStall waits up to about 25 ms until stallsSince finds a stall. The probe needs to be scheduled before it can
// report a stall that has just ended.
func (p *stallProbe) awaitStall(ctx context.Context, from int64, minLength time.Duration) {
	for range 25 {
		if p.stallsSince(from, minLength) != nil || !p.process.Alive() || !clock.Sleep(ctx, time.Millisecond) {
			return
		}
	}
}

func (m *stallMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	interval := min(max(m.length/50, time.Millisecond), 5*time.Millisecond)
	if err := m.Start(ctx, m.b.Bench, m.nodeNames, interval, max(minNodeStall(m.length), 2*interval)); err != nil {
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

func (m *stallMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	begun := fault.Monotonic() - int64(time.Since(m.baselineEnd))
	<-ctx.Done()
	end := time.Now()

	samples := stallSamples{Length: m.length, GapNoun: m.Signal.GapNoun}
	for i, n := range m.Nodes {
		m.probes[i].awaitStall(context.WithoutCancel(ctx), begun, minProbeStall(m.length))
		stalls := m.probes[i].stallsSince(begun, 0)
		m.NodeMonitors[i].AwaitSignalAfter(context.WithoutCancel(ctx), end)
		pings, typical, last := m.NodeMonitors[i].State(m.baselineEnd)
		now, err := sampleMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}

		samples.Nodes = append(samples.Nodes, stallSample{
			Node:        n.Name(),
			ProbeExited: !m.probes[i].process.Alive(),
			ProbeStalls: stalls,
			LongestGap:  max(0, liveness.LongestGap(pings)-typical, end.Sub(last)-typical),
			Hits:        now.Hits - m.baseline[i].Hits,
		})
	}

	reading, answer, err := fault.Judge(judgeStall, samples, d)
	m.nodeDidNotAllocate = run.CauseOf(reading.Values) == run.CauseNoAffectedCall
	return reading, answer, err
}

// Spared reports whether the fault was active but did not affect a node, because the node allocated no memory.
func (m *stallMeter) Spared() bool { return m.nodeDidNotAllocate }

func (m *stallMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := fault.Monotonic()
	r, a, err := m.CheckAlive(ctx, liveness.MaxGapAfterPause(m.length))
	if err != nil || !a.Yes {
		return r, a, err
	}

	samples := stallHealSamples{Alive: innerVerdict{a, r.Values, r.Samples}}
	for i, n := range m.Nodes {
		s := stallHealSample{Node: n.Name(), ProbeStalls: m.probes[i].stallsSince(from, 0)}
		if now, err := sampleMemory(n); err != nil {
			s.ReadError = err.Error()
		} else {
			s.UnderOOM = now.UnderOOM
		}
		samples.Nodes = append(samples.Nodes, s)
	}
	return fault.JudgeHeal(judgeStallHeal, samples)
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
		from := fault.Latest(began, m.probes[i].lastStallEnd(minProbeStall(m.length)))
		why := overdueStallReason(n.Name(), now.Sub(from), m.length, m.interval)
		if why != "" && m.probes[i].process.Alive() {
			return why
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
				time.Duration(g.To-g.From) >= minProbeStall(m.length) && (!ok || from.Before(at)) {
				at = from
				ok = true
			}
		}
		p.mu.Unlock()
	}
	return at, ok
}

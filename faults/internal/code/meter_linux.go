package code

import (
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
	"brownout/internal/sys/tracer"
)

// healObservation is how long the tracer's counters must stay unchanged after a heal.
const healObservation = 50 * time.Millisecond

// A meter verifies a delay by the node's own calls of the function. It sends no requests.
type meter struct {
	bench   *Bench
	request delayRequest
	nodes   []*meteredNode
	firedAt time.Time

	isUnverified bool
}

type meteredNode struct {
	*cluster.Node
	calls callLog
	// activeIDs are the delays of the function that were active at the first measurement. One is the meter's own.
	activeIDs []int

	livesAtBaseline    int
	programsAtBaseline symbols.Programs
}

func newMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m := &meter{bench: b, request: requestOf(d)}
	for _, n := range nodes {
		m.nodes = append(m.nodes, &meteredNode{Node: n})
	}
	return m, nil
}

// Baseline starts the tracers and finds the function, so that the injection is quick.
func (m *meter) Baseline(ctx context.Context) (fault.Reading, error) {
	for _, n := range m.nodes {
		stats, err := m.read(ctx, n)
		if err != nil {
			return fault.Reading{}, err
		}
		n.calls = callLog{Node: n.Name(), Before: stats}
		n.livesAtBaseline = n.Lives()
		n.programsAtBaseline = m.bench.Programs.Of(n.Node)

		sites, _ := m.bench.sitesOf(n.Node, m.request) // the injection reports the error
		if len(sites) > 0 {
			n.calls.Function = sites[0].Function
		}
	}
	m.firedAt = time.Now()
	return fault.Reading{}, nil
}

// Fires excludes the calls of an earlier fault on the same function. It implements [fault.PreInjectionHook].
func (m *meter) Fires() {
	m.firedAt = time.Now()
	for _, n := range m.nodes {
		stats, err := m.read(context.Background(), n)
		if err == nil { // otherwise the injection fails too
			n.calls = callLog{Node: n.Name(), Function: n.calls.Function, Before: stats}
		}
	}
}

// read returns a node's counters, even if ctx has ended.
func (m *meter) read(ctx context.Context, n *meteredNode) (tracer.Stats, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ApplyTimeout)
	defer cancel()
	stats, err := n.CodeDelayStats(ctx, m.request.Counter)
	if err != nil {
		return stats, fmt.Errorf("read the delayed calls of %s: %w", n.Name(), err)
	}
	return stats, nil
}

func (m *meter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	for _, n := range m.nodes {
		if n.activeIDs == nil {
			n.activeIDs = m.bench.activeIDs(n.Name(), m.request.Counter)
		}
	}
	<-ctx.Done()

	s := samples{Elapsed: time.Since(m.firedAt)}
	for _, n := range m.nodes {
		stats, err := m.read(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		wasCalled := stats.Calls > n.calls.Now.Calls
		n.calls.WasRemoved = m.isRemovedByUpgrade(n) || (n.calls.WasRemoved && !wasCalled)
		n.calls.update(stats)
		s.Nodes = append(s.Nodes, n.calls)
	}

	reading, answer, err := fault.Judge(judgeDelay, s, d)
	m.isUnverified = !answer.Yes
	return reading, answer, err
}

// isRemovedByUpgrade reports whether a node has restarted with new files, and runs without the function.
func (m *meter) isRemovedByUpgrade(n *meteredNode) bool {
	if n.Lives() == n.livesAtBaseline || n.Starting() {
		return false
	}

	running := m.bench.Programs.Running(n.Node)
	isNew := func(p *symbols.Program) bool { return !slices.Contains(n.programsAtBaseline, p) }
	_, err := m.bench.search(running, m.request)
	return err != nil && slices.ContainsFunc(running, isNew)
}

// UnmetYet reports whether the latest Measure did not verify the fault. The nemesis then measures again soon.
func (m *meter) UnmetYet() bool { return m.isUnverified }

func (m *meter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	s := make([]healSample, len(m.nodes))
	for i, n := range m.nodes {
		stats, err := m.read(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		s[i] = healSample{Node: n.Name(), Before: stats}
	}

	clock.Sleep(ctx, healObservation)
	for i, n := range m.nodes {
		stats, err := m.read(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		s[i].After = stats
		s[i].HasTwin = m.hasOnlyTwins(n)
		s[i].TracedThreads = countTracedThreads(n.Node)
	}
	return fault.JudgeHeal(judgeHeal, s)
}

// hasOnlyTwins reports whether the meter's fault has ended on a node, while another one still delays the function.
func (m *meter) hasOnlyTwins(n *meteredNode) bool {
	active := m.bench.activeIDs(n.Name(), m.request.Counter)
	hasEnded := func(id int) bool { return !slices.Contains(active, id) }
	return active != nil && slices.ContainsFunc(n.activeIDs, hasEnded)
}

func (*meter) Close() error { return nil }

// countTracedThreads returns the number of a node's threads for which the kernel reports a tracer.
func countTracedThreads(n *cluster.Node) (count int) {
	pids, _ := n.Pids() // there are none while the node is down
	for _, pid := range pids {
		tids, _ := proc.Threads(pid) // the process may have exited
		for _, tid := range tids {
			status, err := proc.ReadStatus(tid)
			canStop := status.State != 'Z' && status.State != 'D' // the tracer detaches when a thread next stops
			if err == nil && canStop && status.TracerPID != 0 {
				count++
			}
		}
	}
	return count
}

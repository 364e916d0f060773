package cpu

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/internal/clock"
	"brownout/internal/sys/cgroup"
)

const (
	// busyLoopSettlePeriods pass before a busy loop is measured, because they compensate for earlier overruns.
	busyLoopSettlePeriods = 2

	// The number of periods for which the nodes are watched on each occasion.
	baselineLimitPeriods = 4
	healedQuotaPeriods   = 2
	raisedQuotaPeriods   = 5
)

// A quotaMeter reads each node's quota back from the kernel, together with its cgroup's CPU usage and throttling.
type quotaMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	params fault.Dose

	isBaselineLimit bool // whether the quota is a permanent resource limit, which is measured before the load begins
	hasBusyLoop     bool // whether a busy loop stands in for the load

	otherQuotaCounts map[string]int // maps each node to the number of faults that limited it at baseline
	samples          []quotaSample  // one for each node; nil before the first measurement

	// The remaining fields are the state of Undone and WrongCPUUsage.
	sawKernelQuota bool // whether Undone has found the quota in the kernel's bandwidth controller
	confinement    membership.CgroupWatcher
	escapeCheck    pacedCheck
	usageWindows   map[string]usageWindow // maps each node to the interval that checkFreezerQuota is measuring
}

func newQuotaMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := quotaOf(d, nil); err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	return &quotaMeter{b: b, nodes: nodes, params: d, hasBusyLoop: !b.Played}, err
}

func (m *quotaMeter) Baseline(context.Context) (fault.Reading, error) {
	if m.isBaselineLimit {
		return fault.Reading{}, nil
	}

	m.otherQuotaCounts = map[string]int{}
	for _, n := range m.nodes {
		m.otherQuotaCounts[n.Name()] = m.b.quotas.NumFaults(n.Name())
	}
	m.confinement.Members.DescribeEscape(m.nodes) // remembers the processes, so that Undone misses no early escape
	return fault.Reading{}, nil
}

func (m *quotaMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.params = d
	periods := 0
	if m.isBaselineLimit {
		periods = baselineLimitPeriods
	}

	samples, err := sampleNodes(m.nodes, func(i int, n *cluster.Node) (quotaSample, error) {
		if m.samples != nil {
			return m.extendSample(ctx, n, m.samples[i], periods)
		}
		return m.takeSample(ctx, n, d, periods)
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.samples = samples

	reading, answer, err := fault.Judge(judgeQuota, samples, d)
	if fault.ShouldDiscardSamples(ctx, reading, answer) {
		m.samples = nil
	}
	return reading, answer, err
}

// requestedQuota returns the quota that d requests for a node.
func (m *quotaMeter) requestedQuota(n *cluster.Node, d fault.Dose) (quota, error) {
	q, err := quotaOf(d, m.b.lastBaselineUsage())
	if err != nil {
		return q, err
	}
	return q.forNode(n.Name())
}

// takeSample is like extendSample for a new sample of the quota d.
func (m *quotaMeter) takeSample(ctx context.Context, n *cluster.Node, d fault.Dose, periods int) (quotaSample, error) {
	requested, err := m.requestedQuota(n, d)
	if err != nil {
		return quotaSample{}, err
	}

	s := quotaSample{
		Node:             n.Name(),
		CPUs:             len(n.CPUs()),
		RequestedPercent: requested.percent,
		Period:           requested.period,
		Burst:            requested.burst,
		OwnLimitCPUs:     n.Limits().CPUs,
		IsBaselineLimit:  m.isBaselineLimit,
		HasBusyLoop:      m.hasBusyLoop,
	}
	return m.extendSample(ctx, n, s, periods)
}

// extendSample adds a node's activity in the next periods to s. If periods is 0, it watches until ctx ends.
func (m *quotaMeter) extendSample(
	ctx context.Context, n *cluster.Node, s quotaSample, periods int,
) (quotaSample, error) {
	if s.HasBusyLoop {
		stop, err := startBusyLoop(m.b.Exe, n, BusyThreadsFor(s.RequestedPercent))
		if err != nil {
			return s, err
		}
		defer stop()
		clock.Sleep(ctx, limitToHalfOfDeadline(ctx, busyLoopSettlePeriods*s.Period))
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	kernelQuota := m.readKernelQuota(n)
	hasOtherQuota := !m.b.quotas.HasAtMostOneFault(n.Name())
	read := func() (cpuCounters, error) { return readCPUCounters(n) }
	if kernelQuota == nil {
		read = startFreezeCounter(ctx, n, s.Period).read
	}

	last, err := read()
	if err != nil {
		return s, err
	}

	var window cpuActivity
	add := func(_, now cpuCounters) {
		step := now.since(last)
		last = now
		window.add(step)
		// A reading that follows a late one covers too little time to show a peak.
		s.PeakPercent = max(s.PeakPercent, percentOf(step.Usage, max(step.Elapsed, counterInterval)))
		if periods > 0 && window.Elapsed.Round(counterInterval) >= time.Duration(periods)*s.Period {
			cancel()
		}
	}
	err = fault.SampleEvery(ctx, counterInterval, read, add)

	// The time since the last tick counts too, unless a heal has changed the quota already.
	if now, err := read(); err == nil && kernelQuota != nil && reflect.DeepEqual(kernelQuota, m.readKernelQuota(n)) {
		add(last, now)
	}

	if window.Elapsed > 0 {
		s.KernelQuota = kernelQuota
		s.HasOtherQuota = s.HasOtherQuota || hasOtherQuota || !m.b.quotas.HasAtMostOneFault(n.Name())
		s.Activity.add(window)
		s.Windows++
	}
	return s, err
}

// readKernelQuota returns the quota of a node's cgroup, or nil if it has none. The meter of a fault ignores the node's
// permanent limit.
func (m *quotaMeter) readKernelQuota(n *cluster.Node) *cgroup.Quota {
	if !m.isBaselineLimit && n.Group().AtOwnQuota() {
		return nil
	}
	q, err := n.Group().CPUQuota()
	if err != nil || q.Quota < 0 { // an error means that the host has no bandwidth controller
		return nil
	}
	return &q
}

func (m *quotaMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	samples, err := sampleNodes(m.nodes, func(_ int, n *cluster.Node) (quotaSample, error) {
		s, err := m.takeSample(ctx, n, m.params, healedQuotaPeriods)
		s.HasOtherQuota = m.b.quotas.HasOtherFaults(n.Name(), m.otherQuotaCounts[n.Name()])
		return s, err
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeQuotaHeal, samples)
}

func (m *quotaMeter) Close() error { return nil }

// Undone returns a reason if the kernel reports a higher quota than requested, or if a process has left its node's
// cgroup.
func (m *quotaMeter) Undone(_ context.Context, d fault.Dose) string {
	var why string
	for _, n := range m.nodes {
		why = cmp.Or(why, m.revertedReason(n, d))
	}
	return cmp.Or(why, m.escapeCheck.run(func() string { return m.confinement.Lost(m.nodes, "cpu") }))
}

func (m *quotaMeter) revertedReason(n *cluster.Node, d fault.Dose) string {
	requested, isLimited := m.currentQuota(n, d)
	if !isLimited {
		return ""
	}

	m.sawKernelQuota = m.sawKernelQuota || m.readKernelQuota(n) != nil
	if !m.sawKernelQuota {
		return ""
	}

	now, err := n.Group().CPUQuota()
	if err != nil {
		return ""
	}
	return kernelQuotaRevertedReason(n.Name(), now, requested.percent)
}

// currentQuota returns the quota that a node should have now. It returns false while a fix has lifted the quota.
func (m *quotaMeter) currentQuota(n *cluster.Node, d fault.Dose) (requested quota, isLimited bool) {
	requested, err := m.requestedQuota(n, d)
	return requested, err == nil && !anyUnlimited(m.b.quotas.Timeline(n.Name()).At(time.Now()))
}

// WrongCPUUsage returns a reason if a freezer enforces the quota, which cannot be read back, and a node exceeds it.
func (m *quotaMeter) WrongCPUUsage(d fault.Dose) (why string) {
	if m.sawKernelQuota {
		return ""
	}

	for _, n := range m.nodes {
		if requested, isLimited := m.currentQuota(n, d); isLimited {
			why = cmp.Or(why, m.checkFreezerQuota(n, requested))
		}
	}
	return why
}

// freezerUsageWindow is the minimum time over which a node's CPU usage is compared with a quota that a freezer
// enforces. It spans many periods, because an overrun in one period is compensated in the next ones.
const freezerUsageWindow = time.Second

// checkFreezerQuota returns a reason if a node used more CPU time than the quota that a freezer should enforce, and ""
// otherwise.
func (m *quotaMeter) checkFreezerQuota(n *cluster.Node, own quota) string {
	if m.usageWindows == nil {
		m.usageWindows = map[string]usageWindow{}
	}

	window := m.usageWindows[n.Name()]
	why := window.check(n.Group(), max(freezerUsageWindow, 10*own.period), func(used cpuActivity) string {
		return freezerQuotaRevertedReason(n.Name(), used, own.percent)
	})
	m.usageWindows[n.Name()] = window
	return why
}

// Raised reads the raised quota back from the kernel. If a freezer enforces the quota, it watches the nodes instead.
func (m *quotaMeter) Raised(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	samples, err := sampleNodes(m.nodes, func(_ int, n *cluster.Node) (raisedQuotaSample, error) {
		return m.sampleRaise(ctx, n, d)
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeRaisedQuota, samples, d)
}

func (m *quotaMeter) sampleRaise(ctx context.Context, n *cluster.Node, d fault.Dose) (raisedQuotaSample, error) {
	old, err := m.requestedQuota(n, m.params)
	if err != nil {
		return raisedQuotaSample{}, err
	}
	now, err := m.takeSample(ctx, n, d, raisedQuotaPeriods)
	if err != nil {
		return raisedQuotaSample{}, err
	}

	s := raisedQuotaSample{
		Node:             n.Name(),
		OldPercent:       old.percent,
		RequestedPercent: now.RequestedPercent,
		Percent:          now.Activity.percent(),
		Activity:         now.Activity,
	}
	if q, err := n.Group().CPUQuota(); err == nil && q.Quota >= 0 && m.b.quotas.HasFault(n.Name()) {
		s.IsKernelQuota = true
		s.Percent = q.Percent()
	}
	return s, nil
}
